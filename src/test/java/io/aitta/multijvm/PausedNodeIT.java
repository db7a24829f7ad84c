package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.Topology;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Node processes are paused without noticing it: SIGSTOP, then SIGCONT. */
@Timeout(360)
@Tag("shared")
@Tag("forked")
class PausedNodeIT {
    /** How often a node is paused. More: {@code -Daitta.pause.rounds=5}. */
    private static final int ROUNDS = Integer.getInteger("aitta.pause.rounds", 1);
    /** Further rounds while no request has failed. A pause can be hardly longer than the deadline of the load. */
    private static final int SPARE_ROUNDS = 5;

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void aNodePausedUntilItsRemovalServesNoStaleReadAndRejoinsByItself() {
        var cluster = stage.shared(Cluster.Plan.forked(3));
        var table = stage.ownTable();
        try (var load = Load.on(cluster, table, stage.random()).withTransactions(stage.random())) {
            var paused = cluster.orchestrator();
            Await.until(paused + " has primaries", Duration.ofSeconds(60), () -> cluster.primariesOn(paused) > 0);
            var stale = StaleReader.of(paused, cluster, table, stage.random());
            int restarts = cluster.restarts();
            stage.say("pauses %s", paused);
            paused.pause();
            load.awaitProgress();
            stale.overwriteAll();
            // A silent node is removed only when something waits for that, such as a command for its orchestrator.
            AdminGrpc.newBlockingStub(cluster.allBut(paused).get(0).channel())
                    .withDeadlineAfter(60, TimeUnit.SECONDS)
                    .createTable(CreateTableRequest.newBuilder()
                            .setName("made-during-a-pause")
                            .setPartitions(1)
                            .setReplicas(1)
                            .build());
            Await.until(
                    () -> paused + " is removed",
                    Duration.ofSeconds(60),
                    () -> cluster.allBut(paused).stream()
                            .allMatch(node -> isDown(cluster.topology(List.of(node)), paused)));
            stage.say("%s is removed", paused);
            // The node serves waiting requests as soon as it resumes. It must not respond with its outdated state.
            var responses = stale.readFromTheNode();
            paused.resume();
            stage.say("%s resumes", paused);
            responses.verifyNoneIsStale();
            cluster.awaitWhole();
            stage.say("%s is back", paused);
            // Other tests assert that there was no restart, which proves nothing unless one is counted.
            assertThat(cluster.restarts()).isGreaterThan(restarts);
            load.awaitProgress();
            load.verify();
            stage.say(load.summary());
        }
    }

    @Test
    void aNodePausedSlightlyLongerThanItsLeaseReadsNothingStale() {
        var cluster = stage.shared(Cluster.Plan.forked(3));
        var table = stage.ownTable();
        try (var load = Load.on(cluster, table, stage.random()).withTransactions(stage.random())) {
            for (int i = 0; i < ROUNDS + (load.failures().isEmpty() ? SPARE_ROUNDS : 0); i++) {
                var paused = cluster.withMostPrimaries();
                var stale = StaleReader.of(paused, cluster, table, stage.random());
                paused.pause();
                // This succeeds only after other nodes have won the elections.
                stale.overwriteAll();
                var responses = stale.readFromTheNode();
                paused.resume();
                responses.verifyNoneIsStale();
                cluster.awaitWhole();
                load.awaitProgress();
            }
            load.verify();
            stage.say(load.summary());
            assertThat(load.failures().size()).isPositive();
        }
    }

    @Test
    void anExpiredKeyIsNeverSeenOnANodeThatWasPausedWhenItExpired() {
        var cluster = stage.shared(Cluster.Plan.forked(3));
        try (var keys = ExpiringKeys.on(cluster, stage.ownTable(), "paused-")) {
            var paused = cluster.withMostPrimaries();
            keys.awaitExpired(0.25);
            stage.say("pauses %s", paused);
            paused.pause();
            keys.awaitExpired(0.6);
            paused.resume();
            stage.say("%s resumes", paused);
            keys.awaitExpired(1);
            keys.awaitReadEverywhere();
            keys.verify();
            stage.say("%s", keys);
        }
    }

    private static boolean isDown(Topology topology, ClusterNode wanted) {
        return topology.getNodesList().stream()
                .anyMatch(node -> node.getId().equals(wanted.id) && node.getState() == NodeState.NODE_STATE_DOWN);
    }
}
