package io.aitta.testkit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.client.AittaException;
import io.aitta.proto.v1.DescribePartitionRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Role;
import io.aitta.storage.rocksdb.RocksStore;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Some tests leave the cluster broken. Each must find it ready. */
@Timeout(360)
class InProcessClusterIT {
    /** Without checkpoints, only a graceful stop flushes the store. */
    @RegisterExtension
    static final AittaExtension aitta =
            AittaExtension.inProcessCluster(3).withLinks().set("aitta.store.checkpoint-interval", "1h");

    @Test
    void aKilledNodeLosesWhatItsStoreHasNotFlushed() {
        var table = aitta.createTable(1);
        // A node that an earlier test has cut off may still have counted as unreachable when the table was placed.
        Await.until("the table has three voters", Duration.ofSeconds(120), () -> voters(table.name()) == 3);
        table.increment("visits", 1).await();
        var victim = aitta.primaryOf(table.name(), "visits");

        long version = table.set("unflushed", "kept").await();

        victim.kill();

        try (var store = RocksStore.open(victim.dataDir().resolve("store"), 8 << 20, 4 << 20)) {
            assertThat(store.partitions())
                    .filteredOn(partition -> partition.table().equals(table.name()))
                    .allMatch(partition -> store.replica(partition).applyState().getRevision() < version);
        }
        assertThat(table.increment("visits", 1).await().value()).isEqualTo(2);
    }

    private static long voters(String table) {
        var request = DescribePartitionRequest.newBuilder().setTable(table).build();
        return aitta.client().admin().describePartition(request).getPartition().getReplicasList().stream()
                .filter(replica -> replica.getRole() == Role.ROLE_PRIMARY || replica.getRole() == Role.ROLE_SECONDARY)
                .count();
    }

    @Test
    void acknowledgedWritesSurviveTheCrashOfAllNodes() {
        var table = aitta.client().table("default");
        table.set("greeting", "hello").await();

        TestNode.kill(aitta.nodes());
        aitta.nodes().forEach(TestNode::start);
        aitta.nodes().forEach(TestNode::awaitReady);

        assertThat(table.get("greeting").await().orElseThrow().utf8()).isEqualTo("hello");
    }

    @Test
    void theMajorityReplacesAPrimaryThatIsCutOff() {
        var primary = aitta.primaryOf("default", "cut");

        aitta.links().isolate(primary);

        Await.until("the node has noticed that it is alone", () -> !primary.isReady());
        assertThat(aitta.client().table("default").increment("cut", 1).await().value())
                .isOne();
    }

    @Test
    void aDelayAppliesToOpenConnections() {
        var table = aitta.client().table("default");
        table.set("far", "no").await();

        aitta.links().delay(Duration.ofMillis(200));

        long begun = System.nanoTime();
        table.set("far", "yes").await();
        assertThat(Duration.ofNanos(System.nanoTime() - begun)).isGreaterThan(Duration.ofMillis(175));
    }

    /** With the limits of a node that has the heap to itself, a few large writes would exhaust the shared heap. */
    @Test
    void aNodeHasTheSizeLimitsOfAForkedNode() {
        var table = aitta.client().table("default");
        String largest = "x".repeat(4 << 20);

        table.set("large", largest).await();

        assertThatThrownBy(() -> table.set("large", largest + "x").await())
                .isInstanceOfSatisfying(
                        AittaException.class,
                        rejected -> assertThat(rejected.reason()).isEqualTo(ErrorReason.VALUE_TOO_LARGE));
    }

    @Test
    void misuseIsExplained() {
        assertThatThrownBy(aitta.nodes().get(0)::pause).hasMessageContaining("use AittaExtension.cluster(n)");
        assertThatThrownBy(AittaExtension.inProcessCluster(3)::links).hasMessageContaining("withLinks()");
        var misspelt = new Deployment.Spec(1, Map.of("aitta.grpc.prot", "1"), Optional.empty(), false);
        assertThatThrownBy(misspelt::start)
                .hasMessageContainingAll("n1 has exited with status 2", "did you mean aitta.grpc.port?");
    }
}
