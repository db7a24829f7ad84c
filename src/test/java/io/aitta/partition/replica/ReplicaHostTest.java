package io.aitta.partition.replica;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.LiveFiles;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.partition.agent.NodeAgentClient;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.raft.Input;
import io.aitta.raft.Input.Change;
import io.aitta.storage.journal.OfflineJournal;
import io.aitta.storage.rocksdb.RocksStore;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.Kill;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Replicas are added to n2 and removed from it, with real binlogs and stores. n1 is the only voter of {@link #P}. */
@Tag("slow")
class ReplicaHostTest {
    /** Bootstrapped by n1 alone. */
    private static final PartitionId P = new PartitionId("p", 3, 0);
    /** Bootstrapped by n2 alone. */
    private static final PartitionId Q = new PartitionId("q", 4, 0);

    @TempDir
    private Path dir;

    private final Assignments assignments = new Assignments();
    private LiveNode n1;
    private LiveNode n2;

    @BeforeEach
    void start() {
        assignments.found(P, Statuses.N1);
        assignments.found(Q, Statuses.N2);
        n1 = new LiveNode("n1", dir.resolve("n1"), assignments, null);
        startN2();
        n1.await("primary", () -> n1.isPrimary(P));
        n2.await("primary", () -> n2.isPrimary(Q));
    }

    private void startN2() {
        startN2(dir.resolve("n2"));
    }

    private void startN2(Path data) {
        n2 = new LiveNode("n2", data, assignments, n1);
        n1.await("n2", () -> n1.health.isReachable(Statuses.N2));
        n2.await("n1", () -> n2.health.isReachable(Statuses.N1));
    }

    /** Stops n2 and removes it from the cluster. With only two nodes, n1 would not declare n2 dead by itself. */
    private void endN2() {
        n2.close();
        n1.takeForDead(n2);
    }

    @AfterEach
    void stop() {
        n2.close();
        n1.close();
    }

    @Test
    void aRemovedReplicaLeavesNoDataAndCanBeAddedAgain() {
        n1.write(P, "k", new byte[] {1});
        bringPToN2();
        n2.await("the data", () -> n2.replicas.get(P).appliedIndex() == lastOfP());

        assertThat(isDescribed(n2, P)).isTrue();
        change(new Change.Remove(Statuses.N2));
        give(P, n1);
        n2.await("removed", () -> !isDescribed(n2, P));
        assertThat(hasAnythingOf(n2, P))
                .as("the node says that it holds it as long as any of it is left")
                .isFalse();
        assertThat(n1.read(P, "k", ReadLevel.STRONG)).containsExactly(1);

        n1.write(P, "k", new byte[] {2});
        bringPToN2();
        n2.await(
                "the data again",
                () -> n2.replicas.get(P) != null && n2.replicas.get(P).appliedIndex() == lastOfP());
        assertThat(n2.read(P, "k", ReadLevel.EVENTUAL)).containsExactly(2);
    }

    @Test
    void aReplicaThatFailedDuringRemovalLeavesNoData() {
        n1.write(P, "k", new byte[] {1});
        bringPToN2();
        n2.await("the data", () -> n2.replicas.get(P).appliedIndex() == lastOfP());
        n2.review();
        var front = n2.replicas.get(P).actor();
        change(new Change.Remove(Statuses.N2));
        Adapter.toClassic(front).tell(Kill.getInstance(), ActorRef.noSender());
        n2.await(
                "failed", () -> n2.replicas.get(P) == null || n2.replicas.get(P).actor() != front);
        give(P, n1);
        n2.await("removed", () -> !hasAnythingOf(n2, P));
    }

    @Test
    void aFailedReplicaIsRestarted() {
        var front = n2.replicas.get(Q).actor();
        n2.write(Q, "k", new byte[] {1});
        Adapter.toClassic(front).tell(Kill.getInstance(), ActorRef.noSender());
        n2.await(
                "begun again",
                () -> n2.replicas.get(Q) != null && n2.replicas.get(Q).actor() != front);
        n2.await("primary", () -> n2.isPrimary(Q));
        assertThat(n2.read(Q, "k", ReadLevel.STRONG)).containsExactly(1);
    }

    @Test
    void requestsForARemovedReplicaAreServedByThePrimary() {
        bringPToN2();
        change(new Change.Remove(Statuses.N2));
        give(P, n1);
        n2.await("removed", () -> !hasAnythingOf(n2, P));

        var requester = n1.kit.<Replica.Response>createTestProbe();
        var operation = Operations.set(ByteString.copyFromUtf8("k"), ByteString.copyFromUtf8("v"), null);
        n2.replicaOn(P, Statuses.N2).tell(Requests.write(7, false, 10_000, requester.getRef(), 0, List.of(operation)));
        var written = requester.expectMessageClass(Replica.Written.class);
        assertThat(written.correlation()).isEqualTo(7);
    }

    /** This happens when a primary is lost, and a new replica is created while the next primary is being elected. */
    @Test
    void requestsAtANonMemberReplicaAreForwardedOnceTheTopologyNamesThePrimary() {
        n1.await("primary", () -> n1.isPrimary(P));
        give(P, n1, n2);
        n2.await("begun", () -> n2.replicas.get(P) != null);
        var requester = n1.kit.<Replica.Response>createTestProbe();
        n2.replicaOn(P, Statuses.N2)
                .tell(Requests.read(ReadLevel.STRONG, 10_000, requester.getRef(), 7, 0, FakeStore.gets("k")));
        requester.expectNoMessage(Duration.ofMillis(200));
        assignments.primaries.put(P, Statuses.N1);
        requester.expectMessageClass(Replica.ReadValues.class);
    }

    /** The sender has a newer topology than the one that the node has acted on. */
    @Test
    void requestsWaitForAReplicaThatHasNotStarted() {
        var fresh = new PartitionId("r", 5, 0);
        assignments.ahead.put(fresh, List.of(Statuses.N2));
        var requester = n1.kit.<Replica.Response>createTestProbe();
        var operation = Operations.set(ByteString.copyFromUtf8("k"), ByteString.copyFromUtf8("v"), null);
        n1.replicaOn(fresh, Statuses.N2)
                .tell(Requests.write(7, false, 10_000, requester.getRef(), 0, List.of(operation)));
        requester.expectNoMessage(Duration.ofMillis(100));
        assignments.found(fresh, Statuses.N2);
        n2.review();
        requester.expectMessageClass(Replica.Written.class);
    }

    @Test
    void requestsWaitingForAReplicaToStartAreRejectedAtTheirDeadline() {
        var fresh = new PartitionId("r", 5, 0);
        assignments.ahead.put(fresh, List.of(Statuses.N2));
        var requester = n1.kit.<Replica.Response>createTestProbe();
        var operations = List.of(Operations.delete(ByteString.copyFromUtf8("k"), null));
        var absent = n1.replicaOn(fresh, Statuses.N2);
        absent.tell(Requests.write(1, false, 30_000, requester.getRef(), 0, operations));
        absent.tell(Requests.write(2, false, 200, requester.getRef(), 0, operations));
        var late = requester.expectMessageClass(Replica.Settled.class, Duration.ofSeconds(20));
        assertThat(late.correlation()).isEqualTo(2);
        assertThat(((Rejection) late.response()).reason()).isEqualTo(ErrorReason.NO_PRIMARY);
    }

    @Test
    void aRemovalInterruptedByACrashCompletesBeforeTheReplicaRestarts() {
        n2.write(Q, "k", new byte[] {1});
        endN2();
        try (var store = RocksStore.open(dir.resolve("n2").resolve("store"), 8 << 20, 4 << 20)) {
            store.replica(Q).leave();
        }
        assignments.give(Q, Statuses.N2);
        startN2();
        n2.await("begun anew", () -> n2.status(Q).isPresent());
        var status = n2.status(Q).orElseThrow();
        assertThat(status.membership().all()).isEmpty();
        assertThat(status.lastIndex().value()).isZero();
        assertThat(n2.store.replica(Q).applyState().getAppliedIndex()).isZero();
        assertThat(n2.store.replica(Q).applyState().getLeaving()).isFalse();
    }

    /** A replica without its binlog would miss the writes since its last checkpoint, and could vote twice. */
    @Test
    void aReplicaWithDataAndNoBinlogDoesNotStartButCanBeRemoved() {
        n2.write(Q, "k", new byte[] {1});
        endN2();
        OfflineJournal.drop(dir.resolve("n2").resolve("journal"), ReplicaLog.persistenceId(Statuses.N2, Q));
        startN2();
        n2.await("a replica", () -> n2.replicas.get(Q) != null);
        n2.await("its log has failed", () -> !n2.replicas.get(Q).isStarting());
        assertThat(n2.resources.corruption().isFound()).isTrue();
        assertThat(n2.status(Q)).isEmpty();

        assignments.give(Q, Statuses.N1);
        n2.review();
        n2.await("removed", () -> !n2.store.partitions().contains(Q));
    }

    /** The store is ahead if it installed a snapshot, but flushing that to disk has failed, and the log with it. */
    @Test
    void aStoreThatIsAheadOfTheBinlogIsFlushedBeforeTheBinlogReliesOnIt() {
        n2.write(Q, "k", new byte[] {1});
        var status = n2.status(Q).orElseThrow();
        n2.store
                .replica(Q)
                .skip(status.lastIndex().next().value(), status.lastTerm().value(), status.membership());
        n2.replicas.get(Q).actor().tell(new Replica.Task(() -> {
            throw new IllegalStateException("the log fails, as the test wants it");
        }));
        n2.await(
                "begun again",
                () -> n2.status(Q)
                        .filter(now -> now.serving() && now.term().isNewerThan(status.term()))
                        .isPresent());

        LiveFiles.copy(dir.resolve("n2"), dir.resolve("power-cut"));
        endN2();
        startN2(dir.resolve("power-cut"));
        n2.await("primary", () -> n2.isPrimary(Q));
        assertThat(n2.read(Q, "k", ReadLevel.STRONG)).containsExactly(1);
    }

    @Test
    void aReplicaReassignedBeforeItsRemovalBeganKeepsItsData() {
        n2.write(Q, "k", new byte[] {1});
        endN2();
        assignments.give(Q, Statuses.N1);
        assignments.give(Q, Statuses.N2);
        startN2();
        n2.await("primary", () -> n2.isPrimary(Q));
        assertThat(n2.read(Q, "k", ReadLevel.STRONG)).containsExactly(1);
    }

    @Test
    void aNodeThatHasForgottenItsReplicasRemovesOnlyDroppedTables() {
        n2.write(Q, "k", new byte[] {1});
        bringPToN2();
        n2.await("the data", () -> n2.replicas.get(P).appliedIndex() == lastOfP());
        endN2();
        assignments.known = false;
        assignments.give(Q, Statuses.N1);
        assignments.holders.remove(P);
        assignments.gone.add(P);
        startN2();
        n2.await("dropped", () -> !hasAnythingOf(n2, P));
        assertThat(hasAnythingOf(n2, Q)).isTrue();

        assignments.give(Q, Statuses.N2);
        n2.review();
        n2.await("primary", () -> n2.isPrimary(Q));
        give(Q, n1);
        n2.await("moved away", () -> !hasAnythingOf(n2, Q));
    }

    private static boolean isDescribed(LiveNode node, PartitionId partition) {
        return node.agents
                .status(node.id, NodeAgentClient.replicasOf(List.of(partition)).build(), Duration.ofSeconds(5))
                .toCompletableFuture()
                .join()
                .filter(told -> told.getReplicasCount() > 0)
                .isPresent();
    }

    private void bringPToN2() {
        give(P, n1, n2);
        change(new Change.AddLearner(Statuses.N2));
        n1.await("a learner", () -> n1.status(P).orElseThrow().membership().isLearner(Statuses.N2));
        n2.await("a replica", () -> n2.replicas.get(P) != null);
    }

    private void give(PartitionId partition, LiveNode... nodes) {
        assignments.give(
                partition, java.util.Arrays.stream(nodes).map(node -> node.id).toArray(io.aitta.common.NodeId[]::new));
        n1.review();
        n2.review();
    }

    private void change(Change change) {
        n1.replicas.get(P).actor().tell(new ReplicaLog.Decide(new Input.ChangeMembership(change)));
        boolean added = change instanceof Change.AddLearner;
        n1.await("the change", () -> n1.status(P).orElseThrow().membership().contains(Statuses.N2) == added);
    }

    private long lastOfP() {
        return n1.status(P).orElseThrow().lastIndex().value();
    }

    private static boolean hasAnythingOf(LiveNode node, PartitionId partition) {
        return node.replicas.get(partition) != null
                || node.store.partitions().contains(partition)
                || node.journal.binlogs().persistenceIds().contains(ReplicaLog.persistenceId(node.id, partition));
    }
}
