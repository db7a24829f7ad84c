package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.client.AittaException;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The orchestrator's node is killed. {@link PrimaryCrashIT} kills a primary, and {@link StormIT} any node or all. */
@Timeout(360)
class NodeLossIT {
    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void tablesCanBeCreatedAfterTheOrchestratorsNodeIsKilled() {
        var cluster = stage.shared(Cluster.Plan.of(3));
        var table = stage.ownTable();
        try (var load = Load.on(cluster, table, stage.random())) {
            var victim = cluster.orchestrator();
            stage.say("kills %s", victim);
            cluster.kill(victim);
            load.awaitProgress();
            // Until the cluster notices that the orchestrator is dead, the outcome of requests to it is unknown.
            var admin = cluster.client(Duration.ofSeconds(2)).admin();
            Await.until("a table can be made", Duration.ofSeconds(80), () -> isMade(admin, "second"));
            stage.say("a table was made");
            assertThat(cluster.allBut(victim))
                    .as("the other nodes, which must have seen a crash and not a graceful stop")
                    .anyMatch(node -> node.log().contains(victim.clusterAddress() + " is marked as down"));
            var keys = cluster.client(Duration.ofSeconds(30)).table("second");
            keys.set(Load.bytes("a"), Load.bytes("b")).await();
            cluster.restart(victim);
            assertThat(keys.get(Load.bytes("a")).await().orElseThrow().utf8()).isEqualTo("b");
            load.verify();
            stage.say(load.summary());
        }
    }

    private static boolean isMade(AdminGrpc.AdminBlockingStub admin, String table) {
        try {
            return admin.createTable(CreateTableRequest.newBuilder()
                                    .setName(table)
                                    .setPartitions(4)
                                    .setReplicas(2)
                                    .build())
                            .getPartitionsNotReady()
                    == 0;
        } catch (AittaException.Rejected rejected) {
            return rejected.reason().equals(ErrorReason.TABLE_EXISTS);
        } catch (AittaException notNow) {
            return false;
        }
    }
}
