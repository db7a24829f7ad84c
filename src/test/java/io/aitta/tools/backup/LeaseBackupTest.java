package io.aitta.tools.backup;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.client.Lease;
import io.aitta.proto.v1.DescribeLockRequest;
import io.aitta.proto.v1.FinishLoadRequest;
import io.aitta.proto.v1.GrantLeaseRequest;
import io.aitta.proto.v1.KeepAliveRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.LockingGrpc;
import io.aitta.proto.v1.MultiSetRequest;
import io.aitta.proto.v1.RenewRequest;
import io.aitta.proto.v1.RevokeLeaseRequest;
import io.aitta.proto.v1.SetRequest;
import io.aitta.tools.backup.restore.Restore;
import io.aitta.tools.backup.restore.RestoreTarget;
import io.aitta.tools.backup.restore.RowsAtCut;
import io.aitta.tools.cli.Shell;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Keys stay attached to their leases through backups and restores. */
class LeaseBackupTest extends BackupFixture {
    private static final String TABLE = "leased";

    private final ManagedChannel channel = Grpc.newChannelBuilderForAddress(
                    aitta.endpoint().host(), aitta.endpoint().port(), InsecureChannelCredentials.create())
            .build();
    private final KvGrpc.KvBlockingStub kv = KvGrpc.newBlockingStub(channel);

    @TempDir
    Path root;

    @TempDir
    Path temporary;

    @AfterEach
    void close() {
        channel.shutdownNow();
    }

    @Test
    void aRestoredLeaseGoesOnIfItIsStillAliveAndOtherwiseEndsAgain() throws IOException {
        var table = createTable(TABLE, 2);
        String alive = grant();
        String revoked = grant();
        attach(revoked, IntStream.range(0, 100).mapToObj(i -> "flushed" + i).toList());
        schedule(root);
        // The log has the flush, which spares the leases of the full backup.
        table.flush().await();
        attach(alive, List.of("a", "b"));
        attach(revoked, List.of("c", "d", "detached", "expiring", "chunked"));
        table.set("detached", "v").await();
        table.expire("expiring", Duration.ofHours(1)).await();
        table.append("chunked", "x".repeat(20_000)).await();
        schedule(root);
        revoke(revoked);
        String later = grant();
        attach(later, List.of("late", "detached"));
        attach(alive, List.of("not in the backup"));

        restore(3);
        Await.until("the revoked lease has ended again", () -> keys().equals(List.of("a", "b", "detached")));
        assertThat(List.of(alive, revoked, later)).map(this::isAlive).containsExactly(true, false, false);
        // The restore has overwritten this lease, which therefore takes no key and deletes none.
        var set = SetRequest.newBuilder()
                .setTable(TABLE)
                .setKey(copyFromUtf8("late"))
                .setLease(later);
        assertThatThrownBy(() -> kv.set(set.build())).hasMessageContaining("the lease has ended");
        revoke(later);
        assertThat(keys()).containsExactly("a", "b", "detached");

        var exported = new ArrayList<ByteString>();
        var rows = new RowsAtCut(source, TABLE, temporary.resolve("export"), key -> true, warning -> {});
        rows.forEach(rows.copy(progress -> {}), bytes -> {}, (row, expiry) -> exported.add(row.key()));
        assertThat(exported).hasSize(3);

        root = temporary.resolve("full");
        schedule(root);
        restore(1);
        revoke(alive);
        assertThat(keys()).containsExactly("detached");
    }

    @Test
    @Tag("slow")
    void aRestoreThatWasInterruptedAfterEndingALeaseCanBeResumed() throws IOException {
        createTable(TABLE, 1);
        String revoked = grant();
        attach(revoked, List.of("a"));
        schedule(root);
        revoke(revoked);
        var failing = intercepted(
                request -> {
                    if (request instanceof FinishLoadRequest finish) {
                        var withBadCommand = finish.toBuilder();
                        withBadCommand
                                .addCommandsBuilder()
                                .addArguments(copyFromUtf8("ft.dropindex"))
                                .addArguments(copyFromUtf8("missing"));
                        assertThatThrownBy(() -> target.loads().finish(withBadCommand.build()))
                                .hasMessageContaining("Unknown Index name");
                        throw new IllegalStateException("interrupted");
                    }
                },
                response -> response);
        assertThatThrownBy(() -> restoreInto(failing, 1).run()).hasMessageContaining("interrupted");
        assertThat(target.tables().getLoadsList()).hasSize(1);

        restoreInto(target, 1).resume();

        assertThat(isAlive(revoked)).isFalse();
        Await.until("the revoked lease has lost its key", () -> keys().isEmpty());
    }

    @Test
    @Tag("slow")
    void aRestorePausesOnlyTheLocksThatAreHeldAndAMergeKeepsThem() throws IOException {
        var table = createTable(TABLE, 2);
        var locking = LockingGrpc.newBlockingStub(channel);
        Function<String, Optional<Lease>> tryLock = name -> {
            try {
                return table.mutex(name).withLease(Duration.ofHours(1)).tryAcquire(Duration.ZERO);
            } catch (InterruptedException e) {
                throw new AssertionError(e);
            }
        };
        var throughout = tryLock.apply("throughout").orElseThrow();
        var released = tryLock.apply("released").orElseThrow();
        schedule(root);
        released.close();
        var later = tryLock.apply("later").orElseThrow();

        restore(2);

        assertThat(tryLock.apply("later")).isEmpty();
        assertThat(tryLock.apply("throughout")).isEmpty();
        tryLock.apply("other").orElseThrow().close();
        Await.until("the lock that the backup has brought back is free", () -> {
            var free = tryLock.apply("released");
            free.ifPresent(Lease::close);
            return free.isPresent();
        });
        var describe = DescribeLockRequest.newBuilder().setTable(TABLE);
        assertThat(locking.describeLock(describe.setKey(copyFromUtf8("later")).build())
                        .getPausedMillis())
                .isEqualTo(3_600_000);
        var holder = locking.describeLock(
                        describe.setKey(copyFromUtf8("throughout")).build())
                .getLock()
                .getHolder()
                .getClaim();
        var renewal = RenewRequest.newBuilder()
                .setTable(TABLE)
                .setKey(copyFromUtf8("throughout"))
                .setClaim(holder)
                .build();
        assertThat(locking.renew(renewal).getToken()).isGreaterThan(later.token());
        later.close();
        try (var next = tryLock.apply("later").orElseThrow()) {
            assertThat(next.token()).isGreaterThan(later.token());
        }

        String lease = grant();
        attach(lease, List.of("a", "b"));
        var merge = new Shell(aitta.endpoint().toString()).runLine("--timeout 2m table merge " + TABLE + " --yes");
        assertThat(merge.status()).as(merge.err()).isZero();

        assertThat(locking.renew(renewal).getHeld()).isTrue();
        assertThat(isAlive(lease)).isTrue();
        throughout.close();
        revoke(lease);
        assertThat(keys()).isEmpty();
    }

    private void restore(int partitions) throws IOException {
        restoreInto(target, partitions).run();
    }

    private Restore restoreInto(RestoreTarget into, int partitions) {
        var options = new Restore.Options(
                new Manifest.Scope(Optional.of(TABLE), true),
                Optional.of(TABLE),
                OptionalInt.empty(),
                OptionalLong.empty(),
                OptionalLong.empty(),
                OptionalInt.of(partitions),
                true,
                temporary,
                false);
        return new Restore(BackupRepository.in(root), into, options, state -> {});
    }

    private static List<String> keys() {
        return content(TABLE).keySet().stream()
                .map(ByteString::toStringUtf8)
                .sorted()
                .toList();
    }

    private String grant() {
        return kv.grantLease(GrantLeaseRequest.newBuilder()
                        .setTable(TABLE)
                        .setLeaseMillis(3_600_000)
                        .build())
                .getLease();
    }

    private void attach(String lease, List<String> keys) {
        var request = MultiSetRequest.newBuilder().setTable(TABLE);
        keys.forEach(
                key -> request.addEntriesBuilder().setKey(copyFromUtf8(key)).setLease(lease));
        assertThat(kv.multiSet(request.build()).getWritesList()).noneMatch(write -> write.hasError());
    }

    private boolean isAlive(String lease) {
        return kv.keepAlive(KeepAliveRequest.newBuilder()
                        .setTable(TABLE)
                        .setLease(lease)
                        .build())
                .getAlive();
    }

    private void revoke(String lease) {
        kv.revokeLease(
                RevokeLeaseRequest.newBuilder().setTable(TABLE).setLease(lease).build());
    }
}
