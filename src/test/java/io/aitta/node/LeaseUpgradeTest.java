package io.aitta.node;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.collect.Lists;
import io.aitta.Await;
import io.aitta.ReleaseFixtures;
import io.aitta.proto.v1.AcquireRequest;
import io.aitta.proto.v1.AcquireResponse;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.DeleteRequest;
import io.aitta.proto.v1.DescribeLeaseRequest;
import io.aitta.proto.v1.GrantLeaseRequest;
import io.aitta.proto.v1.KeepAliveRequest;
import io.aitta.proto.v1.KeyValue;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.ListLeasesRequest;
import io.aitta.proto.v1.LockingGrpc;
import io.aitta.proto.v1.MultiSetRequest;
import io.aitta.proto.v1.ReleaseRequest;
import io.aitta.proto.v1.RenewRequest;
import io.aitta.proto.v1.RevokeLeaseRequest;
import io.aitta.proto.v1.ScanRequest;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.stub.MetadataUtils;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A node on the data directory of 0.7.0 serves leases and locks as that release does, and keeps them when the upgrade is finalized. */
@Tag("slow")
class LeaseUpgradeTest {
    private static final long HOUR = 3_600_000;

    @TempDir
    Path dir;

    private KvGrpc.KvBlockingStub kv;
    private LockingGrpc.LockingBlockingStub locking;

    @Test
    void whatIsHeldStaysHeldAndWhatIsSilentEnds() throws IOException {
        Path data = DataFixturesTest.unzip(ReleaseFixtures.of("0.7.0").resolve("data.zip"), dir.resolve("data"));
        try (var node = DataFixturesTest.start(dir, data)) {
            var channel = Grpc.newChannelBuilder(node.endpoint(), InsecureChannelCredentials.create())
                    .build();
            try {
                connect(channel);
                upgrade(node);
            } finally {
                channel.shutdownNow();
            }
        }
    }

    private void connect(ManagedChannel channel) throws IOException {
        var headers = new Metadata();
        headers.put(
                Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER),
                "Bearer " + Files.readString(dir.resolve("token")));
        var token = MetadataUtils.newAttachHeadersInterceptor(headers);
        kv = KvGrpc.newBlockingStub(channel).withInterceptors(token).withDeadlineAfter(5, TimeUnit.MINUTES);
        locking = LockingGrpc.newBlockingStub(channel).withInterceptors(token).withDeadlineAfter(5, TimeUnit.MINUTES);
    }

    private void upgrade(AittaNode node) {
        DataFixturesTest.run(dir, node, "node end-maintenance n1");
        DataFixturesTest.run(dir, node, "table create jobs --partitions 2");
        DataFixturesTest.run(dir, node, "table create dropped");
        String held = leaseWithKey("held", HOUR);
        long token = acquire("jobs", "leader", "old").orElseThrow();
        assertThat(acquire("jobs", "wiped", "old")).isPresent();
        assertThat(acquire("dropped", "leader", "old")).isPresent();
        var waiter = locking.acquire(request("jobs", "leader", "waiter").build());
        waiter.next();
        kv.delete(DeleteRequest.newBuilder()
                .setTable("jobs")
                .setKey(copyFromUtf8("wiped"))
                .build());
        DataFixturesTest.run(dir, node, "table drop dropped --yes");
        assertThat(held).hasSize(32);
        assertThat(renew("leader", "old")).isTrue();
        assertThatThrownBy(() -> kv.listLeases(
                        ListLeasesRequest.newBuilder().setTable("jobs").build()))
                .hasMessageContaining("not finalized");
        leaseWithKey("silent", 5_000);

        DataFixturesTest.run(dir, node, "upgrade finalize --yes");

        Await.until(
                "the node knows the version", () -> leaseWithKey("new", HOUR).length() == 16);
        assertThat(acquire("jobs", "leader", "new")).isEmpty();
        assertThat(acquire("jobs", "wiped", "new")).isEmpty();
        assertThat(renew("leader", "old")).isTrue();
        assertThat(renew("wiped", "old")).isFalse();
        assertThatThrownBy(() -> waiter.forEachRemaining(response -> {})).hasMessageContaining("finalized just now");
        Await.until(
                "all records have moved",
                () -> DataFixturesTest.run(dir, node, "query --diff 1").contains("have moved from _meta"));
        Await.until("only the held keys are left", () -> keys().equals(List.of("held", "leader", "new")));
        assertThat(DataFixturesTest.run(dir, node, "-t _meta scan --prefix {leases}"))
                .doesNotContain("{leases}");

        DataFixturesTest.run(dir, node, "table create dropped");
        assertThat(acquire("dropped", "leader", "new")).isEmpty();
        release("dropped", "leader", "old");
        assertThat(acquire("dropped", "leader", "new")).isPresent();
        release("jobs", "leader", "old");
        assertThat(acquire("jobs", "leader", "new").orElseThrow()).isGreaterThan(token);
        assertThat(kv.keepAlive(KeepAliveRequest.newBuilder()
                                .setTable("jobs")
                                .setLease(held)
                                .build())
                        .getLeaseMillis())
                .isEqualTo(HOUR);
        assertThat(kv.describeLease(DescribeLeaseRequest.newBuilder()
                                .setTable("jobs")
                                .setLease(held)
                                .build())
                        .getKeysList())
                .containsExactly(copyFromUtf8("held"));
        kv.revokeLease(
                RevokeLeaseRequest.newBuilder().setTable("jobs").setLease(held).build());
        assertThat(keys()).containsExactly("leader", "new");
    }

    private String leaseWithKey(String key, long millis) {
        String lease = kv.grantLease(GrantLeaseRequest.newBuilder()
                        .setTable("jobs")
                        .setLeaseMillis(millis)
                        .build())
                .getLease();
        // On a slow machine, a short lease may have ended already. A batch reports that without an exception.
        kv.multiSet(MultiSetRequest.newBuilder()
                .setTable("jobs")
                .addEntries(KeyValue.newBuilder().setKey(copyFromUtf8(key)).setLease(lease))
                .build());
        return lease;
    }

    private List<String> keys() {
        return kv
                .scanPage(ScanRequest.newBuilder()
                        .setTable("jobs")
                        .setOrdered(true)
                        .build())
                .getEntriesList()
                .stream()
                .map(entry -> entry.getKey().toStringUtf8())
                .toList();
    }

    private static Claim claim(String id) {
        return Claim.newBuilder().setId(id).setLeaseMillis(HOUR).build();
    }

    private static AcquireRequest.Builder request(String table, String key, String id) {
        return AcquireRequest.newBuilder()
                .setTable(table)
                .setKey(copyFromUtf8(key))
                .setClaim(claim(id));
    }

    private Optional<Long> acquire(String table, String key, String id) {
        return Lists.newArrayList(
                        locking.acquire(request(table, key, id).setWaitMillis(0).build()))
                .stream()
                .filter(AcquireResponse::getAcquired)
                .map(AcquireResponse::getToken)
                .findAny();
    }

    private boolean renew(String key, String id) {
        return locking.renew(RenewRequest.newBuilder()
                        .setTable("jobs")
                        .setKey(copyFromUtf8(key))
                        .setClaim(claim(id))
                        .build())
                .getHeld();
    }

    private void release(String table, String key, String id) {
        locking.release(ReleaseRequest.newBuilder()
                .setTable(table)
                .setKey(copyFromUtf8(key))
                .setClaim(claim(id))
                .build());
    }
}
