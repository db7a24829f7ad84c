package io.aitta.client;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.DescribeLeaseRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GrantLeaseRequest;
import io.aitta.proto.v1.GrantLeaseResponse;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.RenewAllRequest;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.TableOptions;
import io.grpc.ManagedChannelBuilder;
import io.grpc.Status;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** {@code MutexTest} and {@code RenewalsTest} have the other cases of the renewals, which locks and keys share. */
@Timeout(60)
class KeyLeaseTest extends SingleNodeFixture {
    private static final Duration HOUR = Duration.ofHours(1);

    private final AittaTable table = aitta.client().table("default").withDeadline(Duration.ofSeconds(30));

    private static long keys(AittaTable table) {
        return table.countExactly(KeyRange.all()).await().keys();
    }

    @Test
    void closingALeaseRemovesTheKeysOfEachKindOfWrite() {
        var sharded = createTable("t", 4);
        var lease = sharded.lease(HOUR);
        var attached = SetOptions.DEFAULT.attachedTo(lease);
        try (lease) {
            sharded.set("set", "1", attached).await();
            sharded.typed(Codec.string())
                    .multiSet(Map.of("a", "1", "b", "2"), attached)
                    .await();
            sharded.transaction(Transaction.of(Operation.set("c", "3", attached)))
                    .await();
            sharded.transact(tx -> {
                tx.set("d", "4", attached);
                tx.set("stays", "5");
                return null;
            });
            assertThat(keys(sharded)).isEqualTo(6);
            assertThat(lease.isHeld()).isTrue();
        }
        assertThat(keys(sharded)).isOne();
        assertThat(lease.isHeld()).isFalse();
        assertThat(lease.lost().toCompletableFuture()).isNotDone();
        assertThatThrownBy(() -> sharded.set("late", "1", attached).await())
                .isInstanceOfSatisfying(
                        AittaException.Rejected.class,
                        e -> assertThat(e.reason()).isEqualTo(ErrorReason.LEASE_NOT_FOUND));
    }

    @Test
    void renewalsKeepAKeyBeyondTheDurationOfItsLease() {
        // On a slow machine, a short lease can be lost. The next round then has a longer one.
        boolean isKept = false;
        for (var duration = Duration.ofSeconds(1); !isKept; duration = duration.multipliedBy(3)) {
            try (var lease = table.lease(duration)) {
                var written = table.set("a", "1", SetOptions.DEFAULT.attachedTo(lease));
                Await.pass(duration.multipliedBy(3).dividedBy(2));
                written.handle((result, leaseHasEnded) -> true).join();
                boolean exists = table.exists("a").await();
                isKept = lease.isHeld();
                assertThat(exists || !isKept)
                        .as("the key of a held lease exists")
                        .isTrue();
            }
        }
    }

    @Test
    void closingTheClientReportsTheLossAndRevokesTheLease() {
        KeyLease lease;
        try (var client = AittaClient.builder().endpoints(endpoints()).build()) {
            lease = client.table("default").lease(HOUR);
            table.set("a", "1", SetOptions.DEFAULT.attachedTo(lease.id())).await();
        }
        lease.lost().toCompletableFuture().join();
        Await.until("the key is gone", () -> keys(table) == 0);
    }

    @Test
    void aHolderWhoseRenewalsFailLearnsOfTheLoss() {
        try (var proxy = new GrpcProxy(aitta.endpoint());
                var client = proxy.connect()) {
            proxy.hangOn(request -> request instanceof RenewAllRequest);
            try (var lease = client.table("default").lease(Duration.ofSeconds(1))) {
                lease.lost().toCompletableFuture().join();
                assertThat(lease.remaining()).isZero();
            }
        }
    }

    @Test
    void eachReadShowsTheLeaseAndASetCanKeepIt() {
        try (var lease = table.lease(HOUR)) {
            table.set("a", "1", SetOptions.DEFAULT.attachedTo(lease)).await();
            var keeping = SetOptions.DEFAULT.keepingLease();
            table.set("a", "2", keeping).await();
            var read = table.transaction(Transaction.of(Operation.set("a", "3", keeping), Operation.get("a")));

            assertThat(List.of(
                            read.await().got(1).orElseThrow().lease(),
                            table.get("a").await().orElseThrow().lease(),
                            table.timeToLive("a").await().orElseThrow().lease(),
                            ((ReadOutcome.Found) table.multiGet(List.of(copyFromUtf8("a")))
                                            .await()
                                            .getFirst())
                                    .value()
                                    .lease(),
                            table.scan(KeyRange.all(), ScanOptions.DEFAULT.keysOnly())
                                    .next()
                                    .value()
                                    .lease(),
                            table.typed(Codec.string())
                                    .scan(KeyRange.all(), ScanOptions.DEFAULT)
                                    .next()
                                    .lease()))
                    .containsOnly(Optional.of(lease.id()));
            assertThatIllegalArgumentException()
                    .isThrownBy(() -> table.typed(Codec.string()).multiSet(Map.of("a", "4"), keeping));

            table.set("a", "4", keeping.detached()).await();
            assertThat(table.get("a").await().orElseThrow().lease()).isEmpty();
        }
    }

    @Test
    void anEventSaysWhetherItsKeyHasGoneWithItsLease() {
        var lease = table.lease(HOUR);
        table.set("deleted", "1", SetOptions.DEFAULT.attachedTo(lease)).await();
        table.set("ended", "1", SetOptions.DEFAULT.attachedTo(lease)).await();
        try (var before = table.snapshot();
                var feed = before.watch(WatchTarget.table())) {
            table.delete("deleted").await();
            lease.close();
            assertThat(List.of(feed.take(), feed.take()))
                    .map(Change::leaseEnded)
                    .containsExactly(false, true);
        }
    }

    @Test
    void aDetachedLeaseOutlivesItsClientAndIsTakenOver() {
        KeyLease first;
        try (var client = AittaClient.builder().endpoints(endpoints()).build()) {
            first = client.table("default").lease(HOUR);
            table.set("a", "1", SetOptions.DEFAULT.attachedTo(first)).await();
            assertThat(first.detach()).isEqualTo(first.id());
            first.close();
        }
        assertThat(first.isHeld()).isFalse();
        assertThat(first.lost().toCompletableFuture()).isNotDone();

        try (var second = table.takeOverLease(first.id())) {
            assertThat(second.remaining()).isBetween(Duration.ofMinutes(40), Duration.ofMinutes(48));
            assertThat(keys(table)).isOne();
        }

        assertThat(keys(table)).isZero();
        assertThatThrownBy(() -> table.takeOverLease(first.id()))
                .isInstanceOfSatisfying(
                        AittaException.Rejected.class,
                        e -> assertThat(e.reason()).isEqualTo(ErrorReason.LEASE_NOT_FOUND));
    }

    @Test
    void aLeaseIsRoutedLikeTheKeyBesideItAndNamesItsHolder() {
        var channel =
                ManagedChannelBuilder.forTarget(endpoints()).usePlaintext().build();
        try (var lease = table.lease(HOUR, LeaseOptions.DEFAULT.beside("{t}a").withHolder("ann"))) {
            assertThat(new Holdings.Granted("default", lease.id()).place())
                    .isEqualTo(new Router.Place("default", copyFromUtf8("{t}b").toByteArray()));

            var request = DescribeLeaseRequest.newBuilder().setTable("default").setLease(lease.id());
            var described = KvGrpc.newBlockingStub(channel)
                    .describeLease(request.build())
                    .getLease();
            assertThat(described.getHolder()).isEqualTo("ann");
            assertThat(described.getOwner().getProcess())
                    .matches(ProcessHandle.current().pid() + "@[!-~]+");
        } finally {
            channel.shutdownNow();
        }
    }

    @Test
    void aRegistrationWritesItsKeyAgainUntilItIsClosed() {
        try (var proxy = new GrpcProxy(aitta.endpoint());
                var client = proxy.connect()) {
            // The client counts on 1 s, but a slow machine cannot make the node end a lease.
            proxy.edit(
                    GrantLeaseRequest.class,
                    grant -> grant.toBuilder().setLeaseMillis(HOUR.toMillis()).build());
            var registration = client.table("default").withDeadline(HOUR).register("a", "1", Duration.ofSeconds(1));
            String first = table.get("a").await().orElseThrow().lease().orElseThrow();
            var isRejecting = new AtomicBoolean(true);
            proxy.edit(SetRequest.class, set -> {
                if (isRejecting.get()) {
                    throw GrpcProxy.error(
                            Status.Code.NOT_FOUND, "TABLE_NOT_FOUND", "no table", Duration.ZERO, Map.of());
                }
                return set;
            });

            Await.until("an attempt has failed", () -> {
                table.get("a")
                        .await()
                        .flatMap(VersionedValue::lease)
                        .map(table::revokeLease)
                        .ifPresent(AittaFuture::await);
                return registration.error().isPresent();
            });
            assertThat(registration.isRegistered()).isFalse();

            isRejecting.set(false);
            Await.until("an attempt has succeeded", () -> registration.error().isEmpty());
            assertThat(table.get("a").await().orElseThrow().lease())
                    .isPresent()
                    .get()
                    .isNotEqualTo(first);

            registration.close();
            assertThat(registration.isRegistered()).isFalse();
            Await.until("the key is gone", () -> keys(table) == 0);
        }
    }

    @Test
    void aRegistrationIgnoresTheTablesTimeToLiveAndRevokesTheLeaseOfAFailedWrite() {
        var expiring = createTable("t", 1);
        alterTable("t", TableOptions.newBuilder().setDefaultTimeToLiveMillis(HOUR.toMillis()));
        try (var registration = expiring.register("a", "1", HOUR)) {
            assertThat(registration.isRegistered()).isTrue();
            assertThat(expiring.get("a").await().orElseThrow().timeToLive()).isEmpty();
        }
        try (var proxy = new GrpcProxy(aitta.endpoint());
                var client = proxy.connect()) {
            assertThatThrownBy(() -> client.table("t").register("", "1", HOUR))
                    .isInstanceOf(AittaException.Rejected.class);
            String lease = proxy.responses(GrantLeaseResponse.class).getLast().getLease();
            assertThat(expiring.keepAlive(lease).await()).isFalse();
        }
    }

    @Test
    void aRenewalFindsThatAnotherClientHasRevokedTheLease() {
        try (var lease = table.lease(Duration.ofSeconds(2))) {
            table.revokeLease(lease.id()).await();
            lease.lost().toCompletableFuture().join();
            assertThat(table.keepAlive(lease.id()).await()).isFalse();
        }
    }
}
