package io.aitta.partition.agent;

import static io.aitta.partition.agent.NodeAgentClient.replicasOf;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_MANUAL;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.tuple;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.partition.replica.Assignments;
import io.aitta.partition.replica.Declined;
import io.aitta.partition.replica.LiveNode;
import io.aitta.partition.replica.Statuses;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.platform.metrics.SlowRequest;
import io.aitta.platform.metrics.WriteStages;
import io.aitta.proto.record.v1.NodeQuery;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.v1.DiskSpace;
import io.aitta.proto.v1.Role;
import io.aitta.raft.Term;
import io.aitta.topology.Epoch;
import io.aitta.topology.Move;
import io.aitta.topology.Moves;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Primary;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Two nodes with real binlogs and stores. Most requests come from n1. */
class NodeAgentTest {
    private static final NodeId N1 = Statuses.N1;
    private static final NodeId N2 = Statuses.N2;
    private static final NodeId N9 = new NodeId("n9");
    private static final TableInfo TABLE = new TableInfo("t", new Epoch(3), 3, 1);
    /** Bootstrapped by n2 alone. */
    private static final PartitionId P = TABLE.partition(0);
    /** Bootstrapped by n1 alone. */
    private static final PartitionId Q = TABLE.partition(1);
    /** Bootstrapped by n2 alone, and never moved. */
    private static final PartitionId R = TABLE.partition(2);

    private static final Duration LIMIT = Duration.ofSeconds(10);

    @TempDir
    private static Path dir;

    private static final Assignments ASSIGNMENTS = new Assignments();
    private static LiveNode n1;
    private static LiveNode n2;

    @BeforeAll
    static void start() {
        ASSIGNMENTS.found(P, N2);
        ASSIGNMENTS.found(Q, N1);
        ASSIGNMENTS.found(R, N2);
        ASSIGNMENTS.wants(topology(Moves.NONE, TABLE.newPartition(P.partition(), List.of(N2))));
        n1 = new LiveNode("n1", dir.resolve("n1"), ASSIGNMENTS, null);
        n2 = new LiveNode("n2", dir.resolve("n2"), ASSIGNMENTS, n1);
        n1.await("primary", () -> n1.isPrimary(Q));
        n2.await("primaries", () -> n2.isPrimary(P) && n2.isPrimary(R));
        n1.await("the other node", () -> n1.health.isReachable(N2));
        n2.await("the other node", () -> n2.health.isReachable(N1));
    }

    @AfterAll
    static void stop() {
        n2.close();
        n1.close();
    }

    @Test
    void onlyPrimariesReportOnTheirGroups() {
        var reports = join(n1.agents.reports(N2, List.of(R, Q), LIMIT));
        assertThat(reports).hasSize(1);
        var report = reports.get(0);
        assertThat(report.partition()).isEqualTo(R);
        assertThat(report.primary()).isEqualTo(N2);
        assertThat(report.serving()).isTrue();
        assertThat(report.settled()).isTrue();
        assertThat(report.membership().voters()).containsExactly(N2);
        assertThat(report.peers()).isEmpty();
        assertThat(report.slowedFor()).isNull();
        assertThat(report.epoch()).isEqualTo(ASSIGNMENTS.topology().epoch());
        assertThat(report.last()).isEqualTo(report.commit());
    }

    @Test
    void aNodeQueriesItselfWithoutTheNetwork() {
        assertThat(join(n1.agents.reports(N1, List.of(Q), LIMIT))).hasSize(1);
        assertThat(status(N1, replicasOf(List.of(Q))).getReplicasMap()).containsOnlyKeys(Q.encoded());
    }

    @Test
    void aNonMemberYieldsAnEmptyResult() {
        assertThat(join(n1.agents.reports(N9, List.of(P), LIMIT))).isEmpty();
        assertThat(join(n1.agents.status(N9, NodeQuery.getDefaultInstance(), LIMIT)))
                .isEmpty();
        var command = new ReplicaCommand.Transfer(P, N9, new Term(1), N1);
        assertThat(join(n1.agents.perform(N9, List.of(command), LIMIT)))
                .extracting(Declined::command, Declined::message)
                .containsExactly(tuple(command, "node n9 did not respond in time"));
    }

    @Test
    void aNodeAlwaysReportsItsVitalsAndTheRestOnRequest() {
        var report = status(N2, NodeQuery.newBuilder());
        var vitals = report.getVitals();
        assertThat(vitals.getNode()).isEqualTo("n2");
        assertThat(vitals.getClockUncertaintyMillis()).isPositive();
        assertThat(vitals.getClockAheadMillis())
                .isBetween(-vitals.getClockUncertaintyMillis(), vitals.getClockUncertaintyMillis());
        assertThat(vitals.getDisksList())
                .extracting(
                        DiskSpace::getPath,
                        DiskSpace::getFreeBytes,
                        DiskSpace::getTotalBytes,
                        DiskSpace::getReserveBytes)
                .containsExactly(tuple(dir.resolve("n2").toString(), 400L, 1_000L, 100L));
        assertThat(report.hasLoad() || report.hasUsage() || report.getReplicasCount() > 0)
                .isFalse();
    }

    @Test
    void theUsageOfAllNodesIsCombined() {
        var usage = join(n1.agents.usage(List.of(N1, N2, N9), LIMIT));
        assertThat(usage.disks().availableBytes()).containsOnlyKeys(N1, N2);
        assertThat(usage.partitions()).containsKeys(Q, R);
        assertThat(usage.partitions().get(R).slots())
                .isEqualTo(SlotRanges.of(n2.replicas.get(R).store().applyState()));
        assertThat(status(N2, NodeQuery.newBuilder().setUsage(true)).getUsage().getBytesAboveReserve())
                .isEqualTo(300);
    }

    @Test
    void aNodeReportsItsSlowRequests() {
        var slow = new SlowRequest(
                1,
                "set",
                "t",
                0,
                "k",
                200_000_000,
                "ok",
                new WriteStages(1, 2, 3, 4),
                0,
                "id",
                "",
                SlowRequest.Sender.UNKNOWN,
                "",
                "");
        n2.metrics.slowLog().add(slow, null);
        var query = NodeQuery.newBuilder();
        query.getSlowLogBuilder().setTable("t").setLimit(10);
        assertThat(status(N2, query).getSlowRequestsList()).containsExactly(slow.message(N2));
        query.getSlowLogBuilder().setTable("other");
        assertThat(status(N2, query).getSlowRequestsList()).isEmpty();
    }

    @Test
    void commandsForAnotherNodeAreACallerError() {
        var stray = new ReplicaCommand.Transfer(P, N9, new Term(1), N1);
        assertThatThrownBy(() -> n1.agents.perform(N2, List.of(stray), LIMIT))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("n9");
    }

    @Test
    void eachDeclinedCommandHasAReason() {
        var term = report(R).term();
        var declined = join(n1.agents.perform(
                N2,
                List.of(
                        new ReplicaCommand.Transfer(R, N2, new Term(99), N1),
                        new ReplicaCommand.Transfer(R, N2, term, N1),
                        new ReplicaCommand.Transfer(Q, N2, term, N1),
                        new ReplicaCommand.AddLearner(R, N2, term, N1)),
                LIMIT));
        assertThat(declined)
                .extracting(Declined::message)
                .satisfiesExactly(
                        why -> assertThat(why).contains("is not primary in term"),
                        why -> assertThat(why).contains("is not a voter"),
                        why -> assertThat(why).contains("has no running replica"),
                        why -> assertThat(why).contains("does not ask for this change"));
        assertThat(declined.get(0).message()).contains("term 99").contains("term " + term);
    }

    @Test
    void anOversizedRequestIsSplitIntoSeveralMessages() {
        var many = new ArrayList<PartitionId>();
        for (int i = 0; i < 2 * NodeAgent.MAX_PER_MESSAGE; i++) {
            many.add(new PartitionId("nowhere", 1, i));
        }
        many.add(R);
        assertThat(join(n1.agents.reports(N2, many, LIMIT))).hasSize(1);
        var report = status(N2, replicasOf(many).setUsage(true));
        assertThat(report.getReplicasMap()).containsOnlyKeys(R.encoded());
        assertThat(report.hasUsage()).as("from the first response").isTrue();
        var commands = many.stream()
                .map(partition -> (ReplicaCommand) new ReplicaCommand.Transfer(partition, N2, new Term(99), N1))
                .toList();
        assertThat(join(n1.agents.perform(N2, commands, LIMIT)))
                .hasSize(commands.size())
                .last()
                .satisfies(last -> assertThat(last.message()).contains("is not primary in term"));
    }

    @Test
    void aNodeDescribesItselfAndItsReplicas() {
        n1.write(R, "k", new byte[100]);
        n2.read(R, "k", ReadLevel.STRONG);
        var query = replicasOf(List.of(R)).setLoad(true);
        var described = status(N2, query);
        var status = described.getLoad().getStatus();
        assertThat(status.getJournalBytes()).isPositive();
        assertThat(status.getUptimeMillis()).isPositive();
        assertThat(status.getRequestsInFlight()).isEqualTo(5);
        // Other tests of this class transfer primaries.
        assertThat(described.getLoad().getPrimaryTransferMillisList())
                .hasSameSizeAs(n2.resources.counters().primaryTransfers());
        var replica = described.getReplicasOrThrow(R.encoded());
        assertThat(replica.getRole()).isEqualTo(Role.ROLE_PRIMARY);
        assertThat(replica.getPrimary()).isEqualTo("n2");
        assertThat(replica.getState().getFailed()).isFalse();
        assertThat(replica.getState().getLogIndex()).isGreaterThan(1);
        n1.await("load", () -> {
            var now = status(N2, query).getLoad().getStatus();
            return now.getOperationsPerSecond() > 0 && now.getKeysReadPerSecond() > 0;
        });
    }

    /** Moves a replica from n2 to n1, with a command for each step. A command that is repeated does no harm. */
    @Test
    void aReplicaIsMovedByCommands() {
        n2.write(P, "k", new byte[] {7});
        var move = Move.begun(
                1, new PlannedMove(P, Optional.of(N1), Optional.of(N2), ReplicaInfo.Role.VOTER, MOVE_CAUSE_MANUAL), 0);
        ASSIGNMENTS.give(P, N2, N1);
        var moves = new Moves(1, List.of(move), List.of(), false);
        var learning = TABLE.newPartition(P.partition(), List.of(N2)).with(ReplicaInfo.learner(N1));
        ASSIGNMENTS.wants(
                topology(moves, learning.withPrimary(new Primary(report(P).term(), N2))));
        n1.review();
        n2.review();

        perform(new ReplicaCommand.AddLearner(P, N2, report(P).term(), N1));
        n1.await(
                "caught up",
                () -> report(P).peers().get(N1).caughtUp() && report(P).settled());
        assertThat(join(n1.agents.perform(
                        N2,
                        List.of(new ReplicaCommand.AddLearner(P, N2, report(P).term(), N1)),
                        LIMIT)))
                .extracting(Declined::message)
                .containsExactly("n1 belongs to the group already");
        perform(new ReplicaCommand.Promote(P, N2, report(P).term(), N1));
        n1.await(
                "promoted",
                () -> report(P).membership().isVoter(N1) && report(P).settled());
        var promoted = TABLE.newPartition(P.partition(), List.of(N2, N1));
        ASSIGNMENTS.wants(topology(moves, promoted));
        perform(new ReplicaCommand.Transfer(P, N2, report(P).term(), N1));
        n1.await("transferred", () -> n1.isPrimary(P));

        var mine = join(n1.agents.reports(N1, List.of(P), LIMIT)).get(0);
        var remove = new ReplicaCommand.Remove(P, N1, mine.term(), N2);
        assertThat(join(n2.agents.perform(N1, List.of(remove), LIMIT)))
                .as("declined, because the topology lacks the election")
                .hasSize(1);
        ASSIGNMENTS.wants(topology(moves, promoted.withPrimary(new Primary(mine.term(), N1))));
        assertThat(join(n2.agents.perform(N1, List.of(remove), LIMIT))).isEmpty();
        n1.await("removed", () -> !n1.status(P).orElseThrow().membership().contains(N2));
        assertThat(n1.read(P, "k", ReadLevel.STRONG)).containsExactly(7);
    }

    private static NodeReport status(NodeId node, NodeQuery.Builder query) {
        return join(n1.agents.status(node, query.build(), LIMIT)).orElseThrow();
    }

    private static PartitionReport report(PartitionId partition) {
        return join(n1.agents.reports(N2, List.of(partition), LIMIT)).get(0);
    }

    private static void perform(ReplicaCommand command) {
        assertThat(join(n1.agents.perform(N2, List.of(command), LIMIT))).isEmpty();
    }

    private static Topology topology(Moves moves, PartitionInfo moved) {
        return new Topology(
                new Epoch(4 + moves.begun()),
                "c",
                List.of(node(N1), node(N2)),
                Map.of(
                        TABLE,
                        List.of(
                                moved,
                                TABLE.newPartition(Q.partition(), List.of(N1)),
                                TABLE.newPartition(R.partition(), List.of(N2)))),
                moves,
                List.of());
    }

    private static NodeInfo node(NodeId id) {
        return NodeInfo.unregistered(id, "i-" + id, "h", 1, 2, 3, "z", 1);
    }

    private static <T> T join(CompletionStage<T> stage) {
        return stage.toCompletableFuture().orTimeout(30, TimeUnit.SECONDS).join();
    }
}
