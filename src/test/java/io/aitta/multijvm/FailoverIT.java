package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.Prerequisites;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.CreateTableRequest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Measures how long partitions accept no writes when a node dies or is half broken, with default settings. */
@Timeout(360)
@Tag("shared")
@Tag("timing")
@Tag("forked")
class FailoverIT {
    /** The limit that README.md and docs/concepts/consistency.md state. */
    private static final Duration LIMIT = Duration.ofSeconds(5);

    private static final Duration LONG_TIMEOUT = Duration.ofSeconds(60);

    @RegisterExtension
    final Stage stage = new Stage();

    private Cluster cluster;
    private String tableName;

    @BeforeEach
    void takeCluster() {
        cluster = stage.shared(Cluster.Plan.forked(3));
        tableName = stage.ownTable();
    }

    @Test
    void writesResumeSoonAfterANodeIsKilled() {
        var victim = cluster.withMostPrimaries();
        try (var gaps = new WriteGaps(cluster, tableName, cluster.allBut(victim))) {
            cluster.kill(victim);
            assertShort(gaps, "kill -9");
        }
    }

    @Test
    void aPausedNodeIsNotRemoved() {
        var victim = cluster.withMostPrimaries();
        int restarts = cluster.restarts();
        try (var gaps = new WriteGaps(cluster, tableName, cluster.allBut(victim))) {
            victim.pause();
            Await.pass(Duration.ofSeconds(8));
            victim.resume();
            assertShort(gaps, "SIGSTOP");
        }
        cluster.awaitWhole();
        assertThat(cluster.restarts()).isEqualTo(restarts);
    }

    /** The first cut is so long that TCP would retransmit only 23 s after it, which no run allows. */
    @Test
    void writesResumeSoonWhenANetworkPartitionMovesToAnotherNode() {
        var first = cluster.orchestrator();
        var second = cluster.allBut(first).get(0);
        int restarts = cluster.restarts();
        try (var firewall = new Firewall(cluster);
                var gaps = new WriteGaps(cluster, tableName, cluster.allBut(first))) {
            firewall.isolate(first);
            Await.pass(Duration.ofSeconds(28));
            assertShort(gaps, "black hole");
            // Only through the node that comes back, which must be able to forward requests again.
            gaps.via(List.of(first));
            firewall.isolate(second);
            assertShort(gaps, "moving partition");
        }
        cluster.awaitWhole();
        assertThat(cluster.restarts()).isEqualTo(restarts);
    }

    @Test
    void aNodeThatWasRemovedForAnAdminCommandVotesBeforeItRejoins() {
        var first = cluster.orchestrator();
        var second = cluster.allBut(first).get(0);
        try (var firewall = new Firewall(cluster);
                var gaps = new WriteGaps(cluster, tableName, cluster.allBut(first))) {
            firewall.isolate(first);
            createTable(cluster.allBut(first));
            gaps.longest();
            gaps.via(cluster.allBut(second));
            firewall.isolate(second);
            assertShort(gaps, "moving partition after a removal");
            Probes.awaitFailure(first, "/ready", "was removed from the cluster");
        }
        cluster.awaitWhole();
    }

    @Test
    void aNodeWhoseReplicationPortIsBlockedLosesItsPrimariesAndTheOrchestrator() {
        var victim = cluster.orchestrator();
        try (var firewall = new Firewall(cluster);
                var gaps = new WriteGaps(cluster, tableName, cluster.allBut(victim))) {
            firewall.blockPort(victim, victim.ports().replication());
            Probes.awaitFailure(victim, "/ready", "replication port");
            assertShort(gaps, "blocked replication port");
            createTable(cluster.allBut(victim));
            Await.until("the orchestrator has moved", LONG_TIMEOUT, () -> cluster.orchestrator() != victim);
        }
        cluster.awaitWhole();
    }

    @Test
    void aNodeWhoseClusterPortIsBlockedServesItsPrimariesUntilItHasTransferredThem() {
        var victim = withPrimariesButNotTheOrchestrator();
        try (var firewall = new Firewall(cluster);
                var gaps = new WriteGaps(cluster, tableName, cluster.allBut(victim))) {
            firewall.blockPort(victim, victim.ports().cluster());
            Probes.awaitFailure(victim, "/ready", "cluster port");
            Await.until(victim + " has no primaries", LONG_TIMEOUT, () -> cluster.primariesOn(victim) == 0);
            assertShort(gaps, "blocked cluster port");
            long epoch = cluster.topology().getEpoch();
            Await.until(
                    victim + " knows the new primaries",
                    LONG_TIMEOUT,
                    () -> cluster.topology(List.of(victim)).getEpoch() >= epoch);
        }
        cluster.awaitWhole();
    }

    @Test
    void aNodeThatLosesLargePacketsIsNotReady() {
        var victim = withPrimariesButNotTheOrchestrator();
        try (var firewall = new Firewall(cluster);
                var gaps = new WriteGaps(cluster, tableName, cluster.allBut(victim))) {
            firewall.dropLargePackets(victim);
            Probes.awaitFailure(victim, "/ready", "large packets");
            assertShort(gaps, "lost large packets");
            Await.until(victim + " has no primaries", LONG_TIMEOUT, () -> cluster.primariesOn(victim) == 0);
        }
        cluster.awaitWhole();
    }

    @Test
    void aNodeWithASlowDiskLosesItsPrimaries() throws IOException {
        Prerequisites.require(
                Files.isExecutable(Path.of("/usr/bin/strace")) && "root".equals(System.getProperty("user.name")),
                "root and strace");
        var victim = withPrimariesButNotTheOrchestrator();
        var delay = new ProcessBuilder(
                        "strace",
                        "-qqf",
                        "--output=/dev/null",
                        "--attach=" + victim.pid(),
                        "--trace=fsync,fdatasync",
                        "--inject=fsync,fdatasync:delay_exit=300000")
                .redirectErrorStream(true)
                .start();
        try {
            long begun = System.nanoTime();
            Await.until(victim + " has no primaries", LONG_TIMEOUT, () -> cluster.primariesOn(victim) == 0);
            var took = Duration.ofNanos(System.nanoTime() - begun);
            Timing.check(stage, "slow disk, until the primaries are gone", took, Duration.ofSeconds(15));
            Probes.awaitFailure(victim, "/ready", "the disk of node " + victim.id + " is slow");
        } finally {
            delay.destroy();
            delay.onExit().join();
        }
        cluster.awaitWhole();
    }

    private ClusterNode withPrimariesButNotTheOrchestrator() {
        var others = cluster.allBut(cluster.orchestrator());
        var node =
                others.stream().max(Comparator.comparing(cluster::primariesOn)).orElseThrow();
        Await.until(node + " has primaries", LONG_TIMEOUT, () -> cluster.primariesOn(node) > 0);
        return node;
    }

    private void createTable(List<ClusterNode> via) {
        long begun = System.nanoTime();
        AdminGrpc.newBlockingStub(via.get(0).channel())
                .withDeadlineAfter(LONG_TIMEOUT.toSeconds(), TimeUnit.SECONDS)
                .createTable(CreateTableRequest.newBuilder()
                        .setName("made-during-a-fault")
                        .setPartitions(1)
                        .setReplicas(1)
                        .build());
        stage.say("an admin command took %d ms", (System.nanoTime() - begun) / 1_000_000);
    }

    private void assertShort(WriteGaps gaps, String fault) {
        Timing.check(stage, fault + ", the longest write gap", gaps.longest(), LIMIT);
    }
}
