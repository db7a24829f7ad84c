package io.aitta.topology.reconciler;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_BALANCE;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_DRAIN;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_EXCESS;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_REPAIR;
import static io.aitta.topology.reconciler.Groups.TERM;
import static io.aitta.topology.reconciler.Groups.group;
import static io.aitta.topology.reconciler.Groups.ids;
import static io.aitta.topology.reconciler.Groups.some;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.MoveCause;
import io.aitta.raft.Term;
import io.aitta.topology.Epoch;
import io.aitta.topology.Move;
import io.aitta.topology.Move.Outcome;
import io.aitta.topology.Moves;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Preference;
import io.aitta.topology.Primary;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.ReplicaInfo.Role;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.AbortMove;
import io.aitta.topology.TopologyCommand.BeginMoves;
import io.aitta.topology.TopologyCommand.ByAdmin;
import io.aitta.topology.TopologyCommand.EndMoves;
import io.aitta.topology.TopologyCommand.MoveEnd;
import io.aitta.topology.balancer.DiskCapacity;
import io.aitta.topology.balancer.Planner;
import io.aitta.topology.balancer.SpaceShortage;
import io.aitta.topology.reconciler.Reconciler.Actions;
import io.aitta.topology.rules.AdminRequests;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class ReconcilerTest {
    private IndexReadiness indexes = IndexReadiness.NONE;
    private static final long S = 1_000_000_000L;
    private static final Reconciler.Settings SETTINGS =
            new Reconciler.Settings(3, 2, 2, 600 * S, 10 * S, 60 * S, 5 * S, true, SplitSettings.MANUAL);

    private Reconciler reconciler = reconciler(SETTINGS);
    private Planner.Plan plan = new Planner.Plan(List.of(), List.of(), Set.of());
    private int plannings;
    private DiskCapacity capacity = DiskCapacity.UNLIMITED;
    private final Map<NodeId, NodeInfo> nodes = new HashMap<>();
    private final Set<NodeId> up = new HashSet<>();
    private final Set<NodeId> unhealthy = new HashSet<>();
    private List<PartitionInfo> partitions = new ArrayList<>();
    private Moves moves = Moves.NONE;
    private boolean balanceDue;
    private long epoch = 10;
    private long now = 1000 * S;
    private final Map<PartitionId, PartitionReport> reports = new HashMap<>();

    ReconcilerTest() {
        Stream.of("n1", "n2", "n3", "n4", "n5").map(NodeId::new).forEach(node -> {
            nodes.put(node, NodeInfo.unregistered(node, "i-" + node, "h", 1, 2, 3, "z", 1));
            up.add(node);
        });
        IntStream.range(0, 6).forEach(number -> partitions.add(partition(number, "n1", "n2", "n3")));
    }

    // ---- beginning moves ----------------------------------------------------------------------------------------

    @Test
    void aPlannedMoveIsBegunForTheEpochItWasPlannedIn() {
        plan(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN));
        assertThat(decide().writes()).singleElement().isInstanceOfSatisfying(BeginMoves.class, begin -> {
            assertThat(begin.basis().epoch()).isEqualTo(new Epoch(10));
            assertThat(begin.moves()).containsExactly(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN));
            assertThat(begin.nowMillis()).isEqualTo(42);
        });
    }

    @Test
    void concurrentMovesAreLimitedForTheClusterAndForEachNode() {
        plan(
                replace(0, "n1", "n4", MOVE_CAUSE_DRAIN),
                replace(1, "n1", "n4", MOVE_CAUSE_DRAIN),
                replace(2, "n1", "n5", MOVE_CAUSE_DRAIN),
                replace(3, "n2", "n5", MOVE_CAUSE_DRAIN),
                replace(4, "n2", "n5", MOVE_CAUSE_DRAIN));
        Actions actions = decide();
        assertThat(begun(actions))
                .extracting(move -> move.partition().partition())
                .containsExactly(0, 1, 3);
        assertThat(actions.planned()).isEqualTo(5);
        begin(begun(actions));
        assertThat(begun(decide())).isEmpty();
        assertThat(decide().planned()).isEqualTo(2);
    }

    @Test
    void balancingWaitsForRepairs() {
        kill("n3");
        plan(
                replace(0, "n3", "n4", MOVE_CAUSE_REPAIR),
                replace(1, "n3", "n4", MOVE_CAUSE_REPAIR),
                replace(2, "n3", "n4", MOVE_CAUSE_REPAIR),
                replace(3, "n1", "n5", MOVE_CAUSE_BALANCE));
        begin(begun(decide()));
        assertThat(moves.inProgress()).extracting(Move::cause).containsExactly(MOVE_CAUSE_REPAIR, MOVE_CAUSE_REPAIR);
        assertThat(begun(decide()))
                .as("n4 has two already, and balancing waits")
                .isEmpty();
        end(0);
        begin(begun(decide()));
        assertThat(begun(decide())).extracting(PlannedMove::cause).containsExactly(MOVE_CAUSE_BALANCE);
    }

    @Test
    void aChangeOfRepairAfterAppliesToANodeThatIsAlreadyDown() {
        var lost = new ArrayList<Set<NodeId>>();
        reconciler = new Reconciler(SETTINGS, (topology, conditions) -> {
            lost.add(conditions.lost());
            return plan;
        });
        kill("n3");
        decide();
        reconciler.setRepairAfter(3_600 * S);
        now += 1_000 * S;
        decide();
        assertThat(lost).allMatch(Set::isEmpty);
        reconciler.setRepairAfter(900 * S);
        decide();
        assertThat(lost).last().isEqualTo(Set.of(node("n3")));
    }

    @Test
    void aGroupWithoutAMajorityGetsNoNewMovesAndBlocksNoOtherMoves() {
        begin(List.of(
                replace(0, "n1", "n4", MOVE_CAUSE_DRAIN),
                replace(1, "n1", "n4", MOVE_CAUSE_DRAIN),
                replace(2, "n1", "n5", MOVE_CAUSE_DRAIN)));
        partitions.set(3, partition(3, "n4", "n5"));
        kill("n2");
        kill("n3");
        plan(replace(3, "n4", "n1", MOVE_CAUSE_DRAIN), replace(4, "n2", "n4", MOVE_CAUSE_REPAIR));
        assertThat(begun(decide()))
                .extracting(move -> move.partition().partition())
                .containsExactly(3);
    }

    @Test
    void aNodeThatWasDeclaredLostAndIsBackCountsForTheMajority() {
        partitions.set(0, partition(0, "n1", "n2"));
        override("n2", node -> node.declaredLost());
        plan(replace(0, "n2", "n4", MOVE_CAUSE_REPAIR));
        assertThat(begun(decide())).hasSize(1);
    }

    @Test
    void aSurplusReplicaStaysWhileAnotherIsUnreachable() {
        plan(PlannedMove.remove(id(0), new NodeId("n1"), MOVE_CAUSE_EXCESS));
        kill("n2");
        assertThat(begun(decide())).isEmpty();
        revive("n2");
        assertThat(begun(decide())).hasSize(1);
    }

    @Test
    void theReconcilerReplansOnlyWhenTheInputsOfThePlanHaveChanged() {
        plan(
                replace(0, "n1", "n4", MOVE_CAUSE_DRAIN),
                replace(1, "n1", "n4", MOVE_CAUSE_DRAIN),
                replace(2, "n1", "n4", MOVE_CAUSE_DRAIN));
        begin(begun(decide()));
        epoch++;
        decide();
        end(0);
        begin(begun(decide()));
        assertThat(plannings).as("the plan is not used up").isEqualTo(1);
        plan();
        end(1);
        decide();
        assertThat(plannings).as("used up, and a move has ended").isEqualTo(2);
        decide();
        assertThat(plannings).isEqualTo(2);
        kill("n5");
        decide();
        assertThat(plannings).as("a node is away").isEqualTo(3);
    }

    @Test
    void aMoveThatWaitsForANodeDoesNotDelayTheNextStepsOfOthers() {
        kill("n3");
        plan(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN), PlannedMove.remove(id(1), node("n1"), MOVE_CAUSE_EXCESS));
        begin(begun(decide()));
        plan(PlannedMove.remove(id(1), node("n1"), MOVE_CAUSE_EXCESS));
        assertThat(begun(decide())).as("n3 is away, so n1 keeps its replica").isEmpty();
        int before = plannings;
        end(0);
        decide();
        assertThat(plannings).isEqualTo(before + 1);
        decide();
        assertThat(plannings).isEqualTo(before + 1);
    }

    // ---- advancing moves ----------------------------------------------------------------------------------------

    @Test
    void aMoveRecordsThePromotionInTheTopologyBeforeItRemovesAReplica() {
        begin(List.of(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN)));
        assertThat(decide().watch()).contains(id(0));
        report(group(id(0), "n1", "n2", "n3"));
        assertThat(decide().commands())
                .containsExactly(new ReplicaCommand.AddLearner(id(0), node("n1"), TERM, node("n4")));
        report(group(id(0), "n1", "n2", "n3").learners("n4"));
        assertThat(decide().commands())
                .containsExactly(new ReplicaCommand.Promote(id(0), node("n1"), TERM, node("n4")));
        report(group(id(0), "n1", "n2", "n3", "n4"));
        Actions promoted = decide();
        assertThat(promoted.commands()).isEmpty();
        assertThat(promoted.writes())
                .containsExactly(new TopologyCommand.ReportPromoted(List.of(new Preference(id(0), node("n4")))));
        promote(0, "n4");
        assertThat(decide().commands())
                .containsExactly(new ReplicaCommand.Transfer(id(0), node("n1"), TERM, node("n4")));
        report(group(id(0), "n1", "n2", "n3", "n4").primary("n4"));
        assertThat(decide().commands()).containsExactly(new ReplicaCommand.Remove(id(0), node("n4"), TERM, node("n1")));
        report(group(id(0), "n2", "n3", "n4").primary("n4"));
        assertThat(decide().writes()).containsExactly(new EndMoves(List.of(new MoveEnd(1, Outcome.DONE, "")), 42));
    }

    @Test
    void aCommandIsResentOnlyAfterADelay() {
        begin(List.of(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN)));
        report(group(id(0), "n1", "n2", "n3"));
        assertThat(decide().commands()).hasSize(1);
        assertThat(decide().commands()).isEmpty();
        now += S;
        assertThat(decide().commands()).hasSize(1);
    }

    @Test
    void aCommandIsResentAtOnceWhenItsNodeHasANewerTopology() {
        begin(List.of(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN)));
        report(group(id(0), "n1", "n2", "n3").atEpoch(new Epoch(epoch)));
        assertThat(decide().commands()).hasSize(1);
        report(group(id(0), "n1", "n2", "n3").atEpoch(new Epoch(epoch + 1)));
        assertThat(decide().commands()).hasSize(1);
        assertThat(decide().commands()).isEmpty();
    }

    @Test
    void aReportOfANodeThatDoesNotKnowTheMoveYetIsIgnored() {
        begin(List.of(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN)));
        report(group(id(0), "n1", "n2", "n3").atEpoch(new Epoch(epoch - 1)));
        assertThat(decide().commands()).isEmpty();
        report(group(id(0), "n1", "n2", "n3").atEpoch(new Epoch(epoch)));
        assertThat(decide().commands()).hasSize(1);
        cancel(1);
        assertThat(decide().writes()).as("a learner may have come since").isEmpty();
        report(group(id(0), "n1", "n2", "n3").atEpoch(new Epoch(epoch)));
        assertThat(decide().writes()).containsExactly(new EndMoves(List.of(new MoveEnd(1, Outcome.CANCELLED, "")), 42));
    }

    @Test
    void aReportOfAnEarlierTermThanTheTopologyKnowsIsIgnored() {
        partitions.set(0, partitions.get(0).withPrimary(new Primary(TERM.next(), node("n2"))));
        begin(List.of(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN)));
        report(group(id(0), "n1", "n2", "n3"));
        assertThat(decide().commands()).isEmpty();
    }

    @Test
    void writesAreThrottledWhenALearnerWithItsSnapshotDoesNotCatchUp() {
        begin(List.of(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN)));
        report(group(id(0), "n1", "n2", "n3").learners("n4").needsSnapshot("n4"));
        decide();
        now += 100 * S;
        assertThat(decide().commands()).isEmpty();
        report(group(id(0), "n1", "n2", "n3").learners("n4").lagging("n4"));
        assertThat(decide().commands()).isEmpty();
        now += 5 * S;
        var slowDown = new ReplicaCommand.SlowDown(id(0), node("n1"), TERM, node("n4"));
        assertThat(decide().commands()).containsExactly(slowDown);
        now += S;
        assertThat(decide().commands()).containsExactly(slowDown);
        report(group(id(0), "n1", "n2", "n3").learners("n4"));
        assertThat(decide().commands()).doesNotContain(slowDown);
    }

    @Test
    void writesAreNotThrottledForALearnerThatMakesNoProgress() {
        begin(List.of(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN)));
        report(group(id(0), "n1", "n2", "n3").learners("n4").lagging("n4"));
        decide();
        now += 5 * S;
        assertThat(decide().commands()).singleElement().isInstanceOf(ReplicaCommand.SlowDown.class);
        now += 60 * S;
        assertThat(decide().commands()).isEmpty();
    }

    @Test
    void aLearnerWhoseDiskFillsUpIsRemovedInsteadOfPromoted() {
        begin(List.of(replace(0, "n1", "n4", MOVE_CAUSE_BALANCE)));
        report(group(id(0), "n1", "n2", "n3").learners("n4"));
        capacity = new DiskCapacity(Map.of(node("n4"), -1L), Map.of());
        Actions full = decide();
        assertThat(full.commands()).isEmpty();
        assertThat(full.writes()).containsExactly(new AbortMove(1));
        cancel(1);
        report(group(id(0), "n1", "n2", "n3"));
        assertThat(decide().writes())
                .containsExactly(
                        new EndMoves(List.of(new MoveEnd(1, Outcome.FAILED, "node n4 has run out of disk space")), 42));
    }

    @Test
    void aRepairIsCancelledOnlyIfTheOldReplicaWorksBeforeTheNewOneHasData() {
        begin(List.of(replace(0, "n3", "n4", MOVE_CAUSE_REPAIR), replace(1, "n3", "n4", MOVE_CAUSE_BALANCE)));
        report(copyingToN4(1));
        for (var group : List.of(
                copyingToN4(0).unreachable("n3"),
                copyingToN4(0).reconnected("n3"),
                copyingToN4(0).lagging("n3"),
                copyingToN4(0).needsSnapshot("n3"),
                group(id(0), "n1", "n2", "n3").learners("n4").lagging("n4"))) {
            report(group);
            assertThat(decide().writes()).isEmpty();
        }
        report(copyingToN4(0));
        unhealthy.add(node("n3"));
        assertThat(decide().writes()).isEmpty();
        unhealthy.clear();
        assertThat(decide().writes()).containsExactly(new AbortMove(1));
        override("n3", node -> node.declaredLost());
        now += S;
        assertThat(decide().writes()).doesNotContain(new AbortMove(1));
    }

    @Test
    void aNodesReturnCancelsRepairsOnceADay() {
        begin(List.of(replace(0, "n3", "n4", MOVE_CAUSE_REPAIR)));
        report(copyingToN4(0));
        assertThat(decide().writes()).containsExactly(new AbortMove(1));
        cancel(1);
        begin(List.of(replace(1, "n3", "n4", MOVE_CAUSE_REPAIR)));
        report(copyingToN4(1));
        now += NeedlessRepairs.ONCE_PER_NANOS - S;
        assertThat(decide().writes()).isEmpty();
        now += S;
        assertThat(decide().writes()).containsExactly(new AbortMove(2));
    }

    private static Groups copyingToN4(int number) {
        return group(id(number), "n1", "n2", "n3").learners("n4").needsSnapshot("n4");
    }

    @Test
    void aPlannedMoveBeginsOnlyIfItStillFits() {
        plan(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN), replace(1, "n1", "n4", MOVE_CAUSE_DRAIN));
        capacity = new DiskCapacity(Map.of(node("n4"), 150L), Map.of(id(0), 100L, id(1), 100L));
        assertThat(begun(decide())).containsExactly(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN));
    }

    @Test
    void theReconcilerReplansPeriodicallyWhileDiskSpaceIsLow() {
        IntStream.range(0, 6).forEach(number -> report(group(id(number), "n1", "n2", "n3")));
        var shortages = List.of(new SpaceShortage(MOVE_CAUSE_DRAIN, node("n4"), 1, 100));
        plan = new Planner.Plan(List.of(), List.of(), Set.of(), shortages);
        decide();
        Actions waiting = decide();
        assertThat(waiting.shortages()).isEqualTo(shortages);
        assertThat(waiting.wakeAtNanos()).isEqualTo(now + Reconciler.RECHECK_INTERVAL_NANOS);
        plan(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN));
        now = waiting.wakeAtNanos();
        assertThat(begun(decide())).hasSize(1);
    }

    @Test
    void aMoveWhoseTargetIsAwayForLongIsCancelledWithAReason() {
        begin(List.of(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN)));
        report(group(id(0), "n1", "n2", "n3").learners("n4").unreachable("n4"));
        kill("n4");
        decide();
        now += 60 * S;
        assertThat(decide().writes()).isEmpty();
        now += 1;
        assertThat(decide().writes()).containsExactly(new AbortMove(1));
        cancel(1);
        assertThat(decide().commands()).containsExactly(new ReplicaCommand.Remove(id(0), node("n1"), TERM, node("n4")));
        report(group(id(0), "n1", "n2", "n3"));
        assertThat(decide().writes())
                .containsExactly(new EndMoves(
                        List.of(new MoveEnd(1, Outcome.FAILED, "node n4 has been away for too long")), 42));
    }

    @Test
    void aMoveToANodeThatIsUpButStartsNoReplicaIsCancelledWithAReason() {
        begin(List.of(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN)));
        report(group(id(0), "n1", "n2", "n3").learners("n4").lagging("n4").reconnected("n4"));
        decide();
        now += 180 * S;
        assertThat(decide().writes()).isEmpty();
        now += 1;
        assertThat(decide().writes()).containsExactly(new AbortMove(1));
        cancel(1);
        report(group(id(0), "n1", "n2", "n3"));
        String why = "no progress for 180 s: node n4 is connected, but its replica has not responded";
        assertThat(decide().writes()).containsExactly(new EndMoves(List.of(new MoveEnd(1, Outcome.FAILED, why)), 42));
    }

    @Test
    void aMoveThatWaitsTooLongForAnotherVoterEndsAndKeepsAllCopies() {
        begin(List.of(replace(0, "n2", "n4", MOVE_CAUSE_DRAIN)));
        promote(0, "n4");
        report(group(id(0), "n1", "n2", "n3", "n4").reconnected("n3"));
        assertThat(decide().commands()).isEmpty();
        now += 181 * S;
        String why = "no progress for 180 s: waiting for the remaining replicas: node n3 is connected, but its replica"
                + " has not responded";
        assertThat(decide().writes())
                .containsExactly(new EndMoves(List.of(new MoveEnd(1, Outcome.FAILED, why, true)), 42));
    }

    @Test
    void aSnapshotMayTakeHours() {
        begin(List.of(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN)));
        report(copyingToN4(0));
        decide();
        now += 36_000 * S;
        assertThat(decide().writes()).isEmpty();
    }

    @Test
    void aMoveFinishesOnlyTogetherWithAReportOfItsTerm() {
        begin(List.of(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN)));
        var bootstrapped = PartitionInfo.bootstrapped(id(0), ids("n1", "n2", "n3"));
        partitions.set(0, bootstrapped.with(ReplicaInfo.learner(node("n4"))).withRole(ReplicaInfo.voter(node("n4"))));
        report(group(id(0), "n2", "n3", "n4"));
        assertThat(decide().writes())
                .containsExactly(
                        new TopologyCommand.ReportPrimaries(
                                List.of(new TopologyCommand.PrimaryReport(id(0), new Primary(TERM, node("n2"))))),
                        new EndMoves(List.of(new MoveEnd(1, Outcome.DONE, "")), 42));
    }

    @Test
    void aMoveIsKeptWhenItsSourceOrThePrimaryIsAway() {
        begin(List.of(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN)));
        kill("n1");
        decide();
        now += 10_000 * S;
        assertThat(decide().writes()).noneMatch(AbortMove.class::isInstance);
    }

    @Test
    void aMoveThatHasGoneTooFarIsNotCancelledAlthoughItsTargetIsAway() {
        begin(List.of(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN)));
        promote(0, "n4");
        report(group(id(0), "n2", "n3", "n4").unreachable("n4"));
        kill("n4");
        decide();
        now += 100 * S;
        assertThat(decide().writes()).containsExactly(new EndMoves(List.of(new MoveEnd(1, Outcome.DONE, "")), 42));
    }

    @Test
    void anotherReconcilerContinuesWhereTheFirstOneStopped() {
        begin(List.of(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN)));
        report(group(id(0), "n1", "n2", "n3").learners("n4"));
        decide();
        reconciler = reconciler(SETTINGS);
        assertThat(decide().commands())
                .containsExactly(new ReplicaCommand.Promote(id(0), node("n1"), TERM, node("n4")));
    }

    // ---- primaries ----------------------------------------------------------------------------------------------

    @Test
    void aPreferredPrimaryThatIsBackLongEnoughRegainsItsPartitionsAFewAtATime() {
        kill("n1");
        decide();
        led("n2", 0, 1, 2);
        revive("n1");
        assertThat(decide().commands()).isEmpty();
        now += 9 * S;
        assertThat(decide().commands()).isEmpty();
        now += S;
        assertThat(decide().commands()).containsExactly(transfer(0, "n2", "n1"), transfer(1, "n2", "n1"));
        led("n1", 0);
        assertThat(decide().commands()).containsExactly(transfer(2, "n2", "n1"));
    }

    @Test
    void aPreferredPrimaryRegainsItsPartitionOnlyWhenItsSearchIndexesAreReady() {
        led("n2", 0);
        now += 60 * S;
        indexes = new IndexReadiness(Map.of(id(0), Map.of(node("n1"), 1L, node("n2"), 0L, node("n3"), 1L)));
        decide();
        now += 60 * S;
        assertThat(decide().commands()).isEmpty();
        indexes = new IndexReadiness(Map.of(id(0), Map.of(node("n1"), 0L, node("n2"), 0L)));
        assertThat(decide().commands()).containsExactly(transfer(0, "n2", "n1"));
    }

    /** Otherwise the table could split between FT.DROPINDEX and FT.CREATE, and never take its index again. */
    @Test
    void aTableWithASearchIndexStopsSplittingByItself() {
        assertThat(decide().writes()).isEmpty();
        indexes = new IndexReadiness(Map.of(id(0), Map.of(node("n1"), 0L)));
        var alter = AlterTableRequest.newBuilder().setName("t").setManualSplits(true);
        assertThat(decide().writes()).containsExactly(new TopologyCommand.ByAdmin(alter.build(), up));
    }

    @Test
    void aPrimaryWhoseSearchIndexesStayUnreadyYieldsToAReadyReplica() {
        led("n1", 0);
        indexes = new IndexReadiness(Map.of(id(0), Map.of(node("n1"), 500L, node("n2"), 500L, node("n3"), 0L)));
        assertThat(decide().commands()).isEmpty();
        indexes = new IndexReadiness(Map.of(id(0), Map.of(node("n1"), 5000L, node("n2"), 5000L, node("n3"), 0L)));
        assertThat(decide().commands()).containsExactly(transfer(0, "n1", "n3"));
    }

    @Test
    void theNextTransferDoesNotWaitForTheEpochThatShowsTheLastOne() {
        reconciler =
                reconciler(new Reconciler.Settings(3, 2, 1, 600 * S, 0, 60 * S, 5 * S, true, SplitSettings.MANUAL));
        led("n2", 0, 1);
        assertThat(decide().commands()).containsExactly(transfer(0, "n2", "n1"));
        report(group(id(0), "n1", "n2", "n3"));
        assertThat(decide().commands()).containsExactly(transfer(1, "n2", "n1"));
    }

    @Test
    void inALargeClusterWritesWaitForTheBandwidthOfTheLastEpochAndNoneIsLost() {
        IntStream.rangeClosed(6, 1_000).mapToObj(number -> node("n" + number)).forEach(node -> {
            nodes.put(node, NodeInfo.unregistered(node, "i-" + node, "h", 1, 2, 3, "z", 1));
            up.add(node);
        });
        plan(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN));
        begin(begun(decide()));
        report(group(id(0), "n1", "n2", "n3").learners("n4"));
        plan = new Planner.Plan(List.of(), List.of(new Preference(id(1), node("n2"))), Set.of());

        Actions waiting = decide();
        assertThat(waiting.writes()).isEmpty();
        assertThat(waiting.commands()).hasSize(1);
        assertThat(waiting.wakeAtNanos()).isBetween(now + S / 10, now + S - 1);
        now = waiting.wakeAtNanos();
        assertThat(decide().writes()).containsExactly(new TopologyCommand.PreferPrimaries(plan.preferences()));
    }

    @Test
    void anUnhealthyNodeGetsNoPrimaryBackUntilItHasBeenHealthyForLongEnough() {
        unhealthy.add(node("n1"));
        led("n2", 0);
        decide();
        now += 60 * S;
        assertThat(decide().commands()).doesNotContain(transfer(0, "n2", "n1"));
        unhealthy.clear();
        assertThat(decide().commands()).doesNotContain(transfer(0, "n2", "n1"));
        now += 10 * S;
        assertThat(decide().commands()).contains(transfer(0, "n2", "n1"));
    }

    @Test
    void aFailedTransferFreesItsSlotAndIsRetriedLater() {
        reconciler =
                reconciler(new Reconciler.Settings(3, 2, 1, 600 * S, 0, 60 * S, 5 * S, true, SplitSettings.MANUAL));
        led("n2", 0, 1);
        assertThat(decide().commands()).containsExactly(transfer(0, "n2", "n1"));
        now += PrimaryTransfers.ATTEMPT_TIMEOUT_NANOS;
        assertThat(decide().commands()).containsExactly(transfer(1, "n2", "n1"));
        led("n1", 1);
        assertThat(decide().commands()).isEmpty();
        now += 5 * S;
        assertThat(decide().commands()).containsExactly(transfer(0, "n2", "n1"));
    }

    @Test
    void aDrainingNodeTransfersItsPrimariesAtOnceEvenWhileTheirReplicasMove() {
        led("n1", 0, 1);
        override("n1", node -> node.drained(Optional.empty()));
        begin(List.of(replace(0, "n1", "n4", MOVE_CAUSE_DRAIN)));
        report(group(id(0), "n1", "n2", "n3").learners("n4").needsSnapshot("n4"));
        assertThat(decide().commands()).containsExactly(transfer(0, "n1", "n2"), transfer(1, "n1", "n2"));
    }

    @Test
    void thereIsNoTransferToAPreferredPrimaryThatLagsOrIsUnreachable() {
        reconciler =
                reconciler(new Reconciler.Settings(3, 2, 1, 600 * S, 0, 60 * S, 5 * S, true, SplitSettings.MANUAL));
        led("n2", 0);
        report(group(id(0), "n2", "n1", "n3").lagging("n1"));
        assertThat(decide().commands()).isEmpty();
        report(group(id(0), "n2", "n1", "n3").unreachable("n1"));
        assertThat(decide().commands()).isEmpty();
    }

    @Test
    void preferencesOfThePlanAreWrittenOnce() {
        plan = new Planner.Plan(List.of(), List.of(new Preference(id(0), node("n2"))), Set.of());
        assertThat(decide().writes()).containsExactly(new TopologyCommand.PreferPrimaries(plan.preferences()));
        plan();
        assertThat(decide().writes()).isEmpty();
    }

    @Test
    void aReplicaThatIsNotAVoterYetDoesNotDelayThePreferencesOfOthers() {
        begin(List.of(replace(0, "n1", "n4", MOVE_CAUSE_BALANCE)));
        var possible = new Preference(id(1), node("n2"));
        plan = new Planner.Plan(List.of(), List.of(new Preference(id(0), node("n4")), possible), Set.of());
        assertThat(decide().writes()).containsExactly(new TopologyCommand.PreferPrimaries(List.of(possible)));
    }

    // ---- balance, nodes, leftovers ------------------------------------------------------------------------------

    @Test
    void aTableIsBalancedWhenNothingIsPlannedAndNothingInProgress() {
        balanceDue = true;
        plan(replace(0, "n1", "n4", MOVE_CAUSE_BALANCE));
        begin(begun(decide()));
        plan();
        assertThat(decide().writes()).isEmpty();
        end(0);
        assertThat(decide().writes())
                .containsExactly(new TopologyCommand.ReportBalanced(new Epoch(epoch), List.of("t")));
    }

    @Test
    void aTableIsNotMarkedAsBalancedWhileThePlannerReportsItUnbalanced() {
        balanceDue = true;
        plan = new Planner.Plan(List.of(), List.of(), Set.of("t"));
        assertThat(decide().writes()).isEmpty();
    }

    @Test
    void newNodesTriggerNoRebalanceIfAutomaticBalancingIsOff() {
        reconciler = reconciler(
                new Reconciler.Settings(3, 2, 2, 600 * S, 10 * S, 60 * S, 5 * S, false, SplitSettings.MANUAL));
        decide();
        nodes.put(node("n6"), NodeInfo.unregistered(node("n6"), "i-n6", "h", 1, 2, 3, "z", 1));
        up.add(node("n6"));
        plan(replace(0, "n1", "n6", MOVE_CAUSE_BALANCE));
        balanceDue = true;
        epoch++;
        assertThat(decide().writes()).contains(new TopologyCommand.ReportBalanced(new Epoch(epoch), List.of("t")));
    }

    @Test
    void aNodeThatComesBackAfterItsReplicasWereRebuiltElsewhereIsFilledAgain() {
        // It still has some of its replicas.
        kill("n3");
        decide();
        now += 600 * S;
        decide();
        revive("n3");
        assertThat(decide().writes()).containsExactly(new TopologyCommand.ReportReturned());
    }

    @Test
    void anEmptyNodeThatComesBackIsFilledAlsoIfAnEarlierOrchestratorEmptiedIt() {
        kill("n5");
        decide();
        now += S;
        revive("n5");
        assertThat(decide().writes()).containsExactly(new TopologyCommand.ReportReturned());
    }

    @Test
    void aNodeThatHoldsReplicasOrTakesNoneStartsNoRebalanceAfterARestart() {
        override("n4", node -> node.withWeight(0));
        override("n5", node -> node.drained(Optional.empty()));
        List.of("n3", "n4", "n5").forEach(this::kill);
        decide();
        now += S;
        List.of("n3", "n4", "n5").forEach(this::revive);
        assertThat(decide().writes()).isEmpty();
    }

    @Test
    void aMissingVoterReportedByAPrimaryOfAnEarlierTermIsIgnored() {
        partitions.set(0, partition(0, "n1", "n2", "n3", "n4").withPrimary(new Primary(TERM.next(), node("n2"))));
        report(group(id(0), "n1", "n2", "n3"));
        assertThat(begun(decide())).isEmpty();
    }

    @Test
    void aNodeThatWasDeclaredLostIsRemovedWhenItHoldsNothing() {
        kill("n5");
        override("n5", node -> node.declaredLost());
        assertThat(decide().writes()).containsExactly(new ByAdmin(AdminRequests.removeNode(node("n5"), true), up));
        kill("n3");
        override("n3", node -> node.declaredLost());
        assertThat(decide().writes()).doesNotContain(new ByAdmin(AdminRequests.removeNode(node("n3"), true), up));
    }

    @Test
    void nodesThatAreAwayForLongCountAsLostForThePlanner() {
        var lost = new ArrayList<Set<NodeId>>();
        reconciler = new Reconciler(SETTINGS, (topology, conditions) -> {
            lost.add(conditions.lost());
            return plan;
        });
        kill("n3");
        assertThat(decide().wakeAtNanos()).isLessThanOrEqualTo(now + 600 * S);
        now += 599 * S;
        decide();
        now += S;
        decide();
        assertThat(lost).containsExactly(Set.of(), Set.of(node("n3")));
    }

    @Test
    void theSurvivorGetsRecoveryCommandsUntilItIsTheGroup() {
        partitions.set(0, partition(0, "n1").withRecovering(true));
        report(group(id(0), "n1", "n2", "n3").notServing());
        assertThat(decide().commands()).containsExactly(new ReplicaCommand.Recover(id(0), node("n1"), Term.ZERO));
        report(group(id(0), "n1"));
        assertThat(decide().writes()).containsExactly(new TopologyCommand.ReportRecovered(List.of(id(0))));
    }

    @Test
    void aRecoveryOfAnEarlierReleaseWithSeveralSurvivorsGetsNoCommandsButMayComplete() {
        partitions.set(0, partition(0, "n1", "n2").withRecovering(true));
        assertThat(decide().commands()).isEmpty();
        report(group(id(0), "n2", "n1"));
        assertThat(decide().writes()).containsExactly(new TopologyCommand.ReportRecovered(List.of(id(0))));
    }

    @Test
    void aMemberThatHoldsNothingIsRemovedFromTheGroup() {
        decide();
        report(group(id(0), "n1", "n2", "n3").learners("n5"));
        report(group(id(1), "n5", "n1", "n2", "n3"));
        assertThat(decide().commands())
                .containsExactly(
                        new ReplicaCommand.Remove(id(0), node("n1"), TERM, node("n5")), transfer(1, "n5", "n1"));
    }

    @Test
    void aReplicaThatIsNotAMemberIsRemovedFromTheTopology() {
        decide();
        report(group(id(0), "n1", "n2"));
        assertThat(begun(decide())).containsExactly(PlannedMove.remove(id(0), node("n3"), MOVE_CAUSE_REPAIR));
    }

    @Test
    void aStableClusterIsLeftAlone() {
        IntStream.range(0, 6).forEach(number -> report(group(id(number), "n1", "n2", "n3")));
        decide();
        Actions calm = decide();
        assertThat(calm.writes()).isEmpty();
        assertThat(calm.commands()).isEmpty();
        assertThat(calm.watch()).isEmpty();
        assertThat(calm.wakeAtNanos()).isEqualTo(Long.MAX_VALUE);
    }

    // ---- the simulated cluster ----------------------------------------------------------------------------------

    private Reconciler reconciler(Reconciler.Settings settings) {
        return new Reconciler(settings, (topology, conditions) -> {
            plannings++;
            return plan;
        });
    }

    private Actions decide() {
        partitions.replaceAll(partition ->
                partition.withSlots(SlotRange.evenPart(partition.id().partition(), partitions.size())));
        var table = new TableInfo("t", new Epoch(1), partitions.size(), 3).withBalanceDue(balanceDue);
        var topology = new Topology(new Epoch(epoch), "c", nodes.values(), Map.of(table, partitions), moves, List.of());
        return reconciler.decide(
                topology,
                up,
                unhealthy,
                new ClusterUsage(capacity, Map.of(), Set.of(), Map.of(), indexes),
                reports,
                now,
                42);
    }

    private void plan(PlannedMove... planned) {
        plan = new Planner.Plan(List.of(planned), List.of(), planned.length > 0 ? Set.of("t") : Set.of());
    }

    private static List<PlannedMove> begun(Actions actions) {
        return actions.writes().stream()
                .filter(BeginMoves.class::isInstance)
                .flatMap(write -> ((BeginMoves) write).moves().stream())
                .toList();
    }

    /** Begins moves in the same way as the topology does. */
    private void begin(List<PlannedMove> planned) {
        var inProgress = new ArrayList<>(moves.inProgress());
        long begun = moves.begun();
        for (PlannedMove one : planned) {
            inProgress.add(Move.begun(++begun, one, 0));
            int number = one.partition().partition();
            one.to()
                    .ifPresent(
                            to -> partitions.set(number, partitions.get(number).with(ReplicaInfo.learner(to))));
        }
        moves = new Moves(begun, inProgress, moves.ended(), moves.balancingPaused());
        epoch++;
    }

    private void promote(int number, String node) {
        partitions.set(number, partitions.get(number).withRole(ReplicaInfo.voter(node(node))));
        epoch++;
    }

    private void end(int number) {
        Move over = moves.byPartition().get(id(number));
        var inProgress = new ArrayList<>(moves.inProgress());
        inProgress.remove(over);
        promote(number, over.to().orElseThrow().value());
        partitions.set(number, partitions.get(number).without(over.from().orElseThrow()));
        moves = new Moves(
                moves.begun(), inProgress, List.of(over.finished(Outcome.DONE, "", 0)), moves.balancingPaused());
    }

    private void cancel(long move) {
        var inProgress = moves.inProgress().stream()
                .map(one -> one.id() == move ? one.cancelled() : one)
                .toList();
        moves = new Moves(moves.begun(), inProgress, moves.ended(), moves.balancingPaused());
        epoch++;
    }

    private void override(String node, UnaryOperator<NodeInfo> change) {
        nodes.computeIfPresent(node(node), (id, info) -> change.apply(info));
        epoch++;
    }

    private void kill(String node) {
        up.remove(node(node));
    }

    private void revive(String node) {
        up.add(node(node));
    }

    private void report(Groups group) {
        PartitionReport report = group.report();
        reports.put(report.partition(), report);
    }

    /** Makes the node the primary of these partitions, and reports their groups as healthy. */
    private void led(String primary, int... numbers) {
        for (int number : numbers) {
            partitions.set(number, partitions.get(number).withPrimary(new Primary(TERM, node(primary))));
            report(group(id(number), "n1", "n2", "n3").primary(primary));
        }
        epoch++;
    }

    private static ReplicaCommand transfer(int number, String from, String to) {
        return new ReplicaCommand.Transfer(id(number), node(from), TERM, node(to));
    }

    private static PlannedMove replace(int number, String from, String to, MoveCause cause) {
        return new PlannedMove(id(number), some(to), some(from), Role.VOTER, cause);
    }

    private static PartitionInfo partition(int number, String... voters) {
        return PartitionInfo.bootstrapped(id(number), ids(voters)).withPrimary(new Primary(TERM, node(voters[0])));
    }

    private static PartitionId id(int number) {
        return new PartitionId("t", 1, number);
    }

    private static NodeId node(String id) {
        return new NodeId(id);
    }
}
