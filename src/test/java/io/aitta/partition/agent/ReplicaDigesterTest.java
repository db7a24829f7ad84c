package io.aitta.partition.agent;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.Assignments;
import io.aitta.partition.replica.LiveNode;
import io.aitta.partition.replica.Statuses;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.storage.rocksdb.Planted;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Compares two replicas of a partition by their digests. */
@Tag("slow")
class ReplicaDigesterTest {
    private static final NodeId N1 = Statuses.N1;
    private static final NodeId N2 = Statuses.N2;
    private static final PartitionId P = new PartitionId("p", 3, 0);
    private static final Duration LIMIT = Duration.ofSeconds(10);

    @TempDir
    private static Path dir;

    private static LiveNode n1;
    private static LiveNode n2;

    @BeforeAll
    static void start() {
        var assignments = new Assignments();
        assignments.found(P, N1, N2);
        n1 = new LiveNode("n1", dir.resolve("n1"), assignments, null);
        n2 = new LiveNode("n2", dir.resolve("n2"), assignments, n1);
        n1.await("n2", () -> n1.health.isReachable(N2));
        n2.await("n1", () -> n2.health.isReachable(N1));
        n1.await("a primary", () -> n1.isPrimary(P) || n2.isPrimary(P));
        for (int i = 0; i < 200; i++) {
            n1.write(P, "key " + i, new byte[10_000]);
        }
    }

    @AfterAll
    static void stop() {
        n2.close();
        n1.close();
    }

    private static Digest told(CompletionStage<Optional<Digest>> stage) {
        return stage.toCompletableFuture()
                .orTimeout(30, TimeUnit.SECONDS)
                .join()
                .orElseThrow();
    }

    private static void mark(String comparison) {
        var response = n1.router
                .write(P, Digest.marker(comparison), Acknowledgement.QUORUM, System.nanoTime() + LIMIT.toNanos())
                .toCompletableFuture()
                .join();
        assertThat(response).isInstanceOf(WriteReply.Done.class);
    }

    @Test
    void replicasAreReadAtTheSameIndexWhileTheyAreWrittenTo() throws Exception {
        var stop = new AtomicBoolean();
        var writer = new Thread(() -> {
            for (int i = 0; !stop.get(); i++) {
                n2.write(P, "key " + i % 300, new byte[100 + i % 100]);
            }
        });
        writer.start();
        try {
            for (String comparison : new String[] {"a", "b", "c"}) {
                assertThat(told(n1.agents.beginDigest(N1, P, comparison, LIMIT)).state())
                        .isEqualTo(Digest.State.WAITING);
                assertThat(told(n1.agents.beginDigest(N2, P, comparison, LIMIT)).state())
                        .isEqualTo(Digest.State.WAITING);
                mark(comparison);
                var one = told(n1.agents.digest(N1, P, comparison, LIMIT));
                var other = told(n1.agents.digest(N2, P, comparison, LIMIT));
                assertThat(one.state()).as(one.message()).isEqualTo(Digest.State.DONE);
                assertThat(other).isEqualTo(one);
                assertThat(one.content().rows()).isGreaterThanOrEqualTo(200);
                assertThat(told(n2.agents.digest(N2, P, comparison, LIMIT)))
                        .as("it is kept")
                        .isEqualTo(one);
            }
        } finally {
            stop.set(true);
            writer.join();
        }
    }

    @Test
    void aReplicaWithDifferentDataHasADifferentDigest() {
        var secondary = n1.isPrimary(P) ? n2 : n1;
        n1.write(P, "planted", new byte[] {1});
        secondary.await(
                "applied",
                () -> secondary.replicas.get(P).appliedIndex()
                        == (secondary == n1 ? n2 : n1).replicas.get(P).appliedIndex());
        Planted.value(secondary.replicas.get(P).store(), "planted", "other");
        told(n1.agents.beginDigest(N1, P, "d", LIMIT));
        told(n1.agents.beginDigest(N2, P, "d", LIMIT));
        mark("d");
        var one = told(n1.agents.digest(N1, P, "d", LIMIT));
        var other = told(n1.agents.digest(N2, P, "d", LIMIT));
        assertThat(other.index()).isEqualTo(one.index());
        assertThat(other.content().values()).isNotEqualTo(one.content().values());
        assertThat(other.content().applyState()).isEqualTo(one.content().applyState());
        n1.write(P, "planted", new byte[] {2});
    }

    @Test
    void aNodeWithoutTheReplicaOrTheComparisonReportsAFailure() {
        var other = new PartitionId("other", 3, 0);
        assertThat(told(n1.agents.beginDigest(N2, other, "e", LIMIT))).isEqualTo(Digest.failed("it is not there"));
        assertThat(told(n1.agents.digest(N2, P, "never begun", LIMIT)).message())
                .contains("not told");
    }

    @Test
    void aNodeThatWaitsForAMarkerRespondsBeforeTheTimeout() {
        told(n1.agents.beginDigest(N2, P, "f", LIMIT));
        var limit = Duration.ofMillis(300);
        var waiting = new Digest(Digest.State.WAITING, 0, 0, null, "");
        // A pause of the machine can make one response late, but not all.
        n1.await("a response before the timeout", () -> {
            long begun = System.nanoTime();
            var response =
                    n1.agents.digest(N2, P, "f", limit).toCompletableFuture().join();
            return System.nanoTime() - begun < limit.toNanos() && response.equals(Optional.of(waiting));
        });
    }

    @Test
    void comparisonsInProgressAreBounded() {
        Digest last = null;
        for (int i = 0; i <= ReplicaDigester.MAX_IN_PROGRESS; i++) {
            last = told(n2.agents.beginDigest(N1, P, "many " + i, LIMIT));
        }
        assertThat(last.message()).contains("comparisons already");
        for (int i = 0; i < ReplicaDigester.MAX_IN_PROGRESS; i++) {
            mark("many " + i);
        }
        assertThat(told(n2.agents.digest(N1, P, "many 0", LIMIT)).state()).isEqualTo(Digest.State.DONE);
        n1.await(
                "read",
                () -> told(n2.agents.beginDigest(N1, P, "one more", LIMIT)).state() == Digest.State.WAITING);
        mark("one more");
    }
}
