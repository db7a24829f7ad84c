package io.aitta.topology.reconciler;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_BALANCE;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_EXCESS;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_FILL;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_MANUAL;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_REPAIR;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_ZONE;
import static io.aitta.topology.reconciler.Groups.TERM;
import static io.aitta.topology.reconciler.Groups.group;
import static io.aitta.topology.reconciler.Groups.some;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.MoveCause;
import io.aitta.raft.GroupStatus;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.topology.Epoch;
import io.aitta.topology.Move;
import io.aitta.topology.Move.Outcome;
import io.aitta.topology.Moves;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Primary;
import io.aitta.topology.ReplicaInfo.Role;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.reconciler.MoveSteps.Next;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;

class MoveStepsTest {
    private static final PartitionId P = new PartitionId("t", 1, 0);
    private static final Move REPLACE = move(some("n4"), some("n1"), Role.VOTER, MOVE_CAUSE_BALANCE);
    private static final Move ADD = move(some("n4"), Optional.empty(), Role.VOTER, MOVE_CAUSE_FILL);
    private static final Move ADD_LEARNER = move(some("n4"), Optional.empty(), Role.LEARNER, MOVE_CAUSE_FILL);
    private static final Move REMOVE = move(Optional.empty(), some("n3"), Role.VOTER, MOVE_CAUSE_EXCESS);

    private static final Move SWAP = Move.begun(
            1, PlannedMove.replace(P, id("n3"), id("n4"), MOVE_CAUSE_ZONE).inPlace(true, true), 0);

    @Nested
    class Forward {
        @Test
        void theNewReplicaIsAddedAsALearner() {
            assertThat(next(REPLACE, group(P, "n1", "n2", "n3"))).isEqualTo(addLearner("n1", "n4"));
        }

        @Test
        void theMoveOfALearnerEndsOnceTheOldReplicaIsRemovedEvenIfTheNewOneIsLost() {
            var move = move(some("n5"), some("n4"), Role.LEARNER, MOVE_CAUSE_MANUAL);
            assertThat(next(move, group(P, "n1", "n2", "n3").learners("n5").unreachable("n5")))
                    .isInstanceOf(Next.End.class);
        }

        @Test
        void aVoterStaysWhileTheOthersWouldHaveNoMajorityWithData() {
            var manual = move(Optional.empty(), some("n3"), Role.VOTER, MOVE_CAUSE_MANUAL);
            assertThat(next(REMOVE, group(P, "n1", "n2", "n3").needsSnapshot("n2")))
                    .isInstanceOf(Next.Wait.class);
            assertThat(next(manual, group(P, "n1", "n2", "n3").needsSnapshot("n2")))
                    .isInstanceOf(Next.Wait.class);
        }

        @Test
        void aLearnerIsPromotedWhenItHasCaughtUpAndNotBefore() {
            var learning = group(P, "n1", "n2", "n3").learners("n4");
            assertThat(next(REPLACE, learning)).isEqualTo(promote("n1", "n4"));
            assertThat(next(REPLACE, group(P, "n1", "n2", "n3").learners("n4").needsSnapshot("n4")))
                    .isEqualTo(new Next.Wait("receiving a snapshot"));
            assertThat(next(REPLACE, group(P, "n1", "n2", "n3").learners("n4").lagging("n4")))
                    .isEqualTo(new Next.Wait("catching up"));
            assertThat(next(REPLACE, group(P, "n1", "n2", "n3").learners("n4").unreachable("n4")))
                    .isInstanceOf(Next.Wait.class);
        }

        /** The move waits for its learner, not for a majority, which could make it fail. Found by seed 8200259. */
        @Test
        void aLearnerThatHasReconnectedIsNotPromotedBeforeItResponds() {
            var group = group(P, "n1", "n2", "n3").learners("n4").reconnected("n4");
            assertThat(next(ADD, group)).isEqualTo(new Next.Wait("catching up"));
            assertThat(next(ADD, group.unreachable("n2"))).isEqualTo(new Next.Wait("catching up"));
        }

        @Test
        void noLearnerIsPromotedIntoAGroupThatWouldHaveNoMajority() {
            assertThat(next(ADD, group(P, "n1", "n2").unreachable("n2").learners("n4")))
                    .isEqualTo(promote("n1", "n4"));
            assertThat(next(
                            ADD,
                            group(P, "n1", "n2", "n3").unreachable("n2", "n3").learners("n4")))
                    .isInstanceOf(Next.Wait.class);
        }

        @Test
        void thePrimaryIsTransferredBeforeItsRemovalPreferablyToTheNewReplica() {
            assertThat(next(REPLACE, group(P, "n1", "n2", "n3", "n4"))).isEqualTo(transfer("n1", "n4"));
            assertThat(next(REPLACE, group(P, "n1", "n2", "n3", "n4").lagging("n4", "n2")))
                    .isEqualTo(transfer("n1", "n3"));
        }

        @Test
        void aPrimaryStaysWhileNoReplicaCanTakeOver() {
            assertThat(next(
                            REPLACE,
                            group(P, "n1", "n2", "n3", "n4").lagging("n2", "n3").unreachable("n4")))
                    .isInstanceOf(Next.Wait.class);
        }

        @Test
        void theOldReplicaIsRemovedWhenTheNewReplicaIsAVoter() {
            assertThat(next(REPLACE, group(P, "n1", "n2", "n3", "n4").primary("n2")))
                    .isEqualTo(remove("n2", "n1"));
        }

        @Test
        void aReachableReplicaStaysUntilItsSuccessorIsReachableToo() {
            assertThat(next(
                            REPLACE,
                            group(P, "n1", "n2", "n3", "n4").primary("n2").unreachable("n4")))
                    .isInstanceOf(Next.Wait.class);
            assertThat(next(
                            REPLACE,
                            group(P, "n1", "n2", "n3", "n4", "n5").primary("n2").unreachable("n1", "n4")))
                    .isInstanceOf(Next.Wait.class);
        }

        @Test
        void oneOfTwoUnreachableVotersIsRemovedOnlyWhenItsNodeIsLost() {
            var twoAway = group(P, "n1", "n2", "n3", "n4").primary("n2").unreachable("n1", "n4");
            assertThat(next(REPLACE, twoAway)).isEqualTo(MoveSteps.NO_SPARE_COPY);
            assertThat(next(REPLACE.cancelled(), twoAway)).isEqualTo(MoveSteps.NO_SPARE_COPY);
            assertThat(MoveSteps.next(REPLACE, twoAway.report(), Set.of(id("n1"))))
                    .isEqualTo(remove("n2", "n1"));
            assertThat(MoveSteps.next(REPLACE.cancelled(), twoAway.report(), Set.of(id("n4"))))
                    .isEqualTo(remove("n2", "n4"));
            assertThat(next(move(some("n4"), some("n1"), Role.VOTER, MOVE_CAUSE_REPAIR), twoAway))
                    .isEqualTo(remove("n2", "n1"));
        }

        @Test
        void aWorkingVoterStaysWhileAnotherIsAwayEvenIfItsNodeWasLost() {
            var oneAway = group(P, "n1", "n2", "n3", "n4").primary("n2").unreachable("n3");
            var repair = move(some("n4"), some("n1"), Role.VOTER, MOVE_CAUSE_REPAIR);
            assertThat(List.of(REPLACE, REPLACE.cancelled(), repair))
                    .allSatisfy(move -> assertThat(MoveSteps.obstacle(move, oneAway.report()))
                            .contains("waiting for the remaining replicas: node n3 does not respond"));
        }

        @Test
        void noReplicaIsRemovedIfTheRemainingVotersWouldHaveNoMajority() {
            assertThat(next(
                            REPLACE,
                            group(P, "n1", "n2", "n3", "n4").primary("n2").unreachable("n1", "n3", "n4")))
                    .isInstanceOf(Next.Wait.class);
            assertThat(next(REMOVE, group(P, "n1", "n2", "n3").unreachable("n2")))
                    .isInstanceOf(Next.Wait.class);
        }

        @Test
        void aMoveIsDoneWhenTheOldReplicaIsRemoved() {
            assertThat(next(REPLACE, group(P, "n2", "n3", "n4"))).isEqualTo(end(Outcome.DONE));
            assertThat(next(ADD, group(P, "n1", "n2", "n3", "n4"))).isEqualTo(end(Outcome.DONE));
            assertThat(next(REMOVE, group(P, "n1", "n2"))).isEqualTo(end(Outcome.DONE));
        }

        @Test
        void aLearnerThatIsToRemainOneIsNeverPromoted() {
            assertThat(next(ADD_LEARNER, group(P, "n1").learners("n4").needsSnapshot("n4")))
                    .isEqualTo(new Next.Wait("receiving a snapshot"));
            assertThat(next(ADD_LEARNER, group(P, "n1").learners("n4"))).isEqualTo(end(Outcome.DONE));
            var replace = move(some("n4"), some("n5"), Role.LEARNER, MOVE_CAUSE_ZONE);
            assertThat(next(replace, group(P, "n1", "n2").learners("n4", "n5"))).isEqualTo(remove("n1", "n5"));
            assertThat(next(replace, group(P, "n1", "n2").learners("n4"))).isEqualTo(end(Outcome.DONE));
        }

        @Test
        void aDistantLearnerNeedNotCatchUpToEndItsMove() {
            var learners = new Membership(List.of(id("n1")), List.of(id("n4")));
            var behind = Map.of(id("n4"), new GroupStatus.Peer(new LogIndex(5), true, false, false, false));
            var last = new LogIndex(5_000);
            var report = new PartitionReport(
                    P, id("n1"), TERM, true, false, true, null, last, last, learners, behind, Epoch.ZERO);
            assertThat(MoveSteps.next(ADD_LEARNER, report)).isEqualTo(end(Outcome.DONE));
            assertThat(MoveSteps.next(ADD, report)).isEqualTo(new Next.Wait("catching up"));
        }

        @Test
        void aLearnerAndAVoterSwapTheirRolesWithoutASnapshot() {
            assertThat(next(SWAP, group(P, "n1", "n2", "n3").learners("n4"))).isEqualTo(promote("n1", "n4"));
            assertThat(next(SWAP, group(P, "n1", "n2", "n3", "n4"))).isEqualTo(remove("n1", "n3"));
            assertThat(next(SWAP, group(P, "n1", "n2", "n4"))).isEqualTo(addLearner("n1", "n3"));
            assertThat(next(SWAP.cancelled(), group(P, "n1", "n2", "n4"))).isEqualTo(addLearner("n1", "n3"));
            assertThat(next(SWAP, group(P, "n1", "n2", "n4").learners("n3"))).isEqualTo(end(Outcome.DONE));
        }

        @Test
        void aCancelledPromotionLeavesTheLearnerWithItsData() {
            Move cancelled = SWAP.cancelled();
            assertThat(next(cancelled, group(P, "n1", "n2", "n3", "n4"))).isEqualTo(remove("n1", "n4"));
            assertThat(next(cancelled, group(P, "n1", "n2", "n3"))).isEqualTo(addLearner("n1", "n4"));
            assertThat(next(cancelled, group(P, "n1", "n2", "n3").learners("n4")))
                    .isEqualTo(end(Outcome.CANCELLED));
            var promoted = PartitionInfo.bootstrapped(P, Groups.ids("n1", "n2", "n3", "n4"));
            assertThat(cancelled.ended(promoted, false).learners()).containsExactly(id("n4"));
        }

        @Test
        void aSurplusReplicaStaysWhileAnotherIsUnreachableUnlessItsRemovalIsManual() {
            var oneAway = group(P, "n1", "n2", "n3", "n4", "n5").unreachable("n2");
            assertThat(next(REMOVE, oneAway)).isInstanceOf(Next.Wait.class);
            assertThat(next(move(Optional.empty(), some("n3"), Role.VOTER, MOVE_CAUSE_MANUAL), oneAway))
                    .isEqualTo(remove("n1", "n3"));
            assertThat(next(move(Optional.empty(), some("n2"), Role.VOTER, MOVE_CAUSE_EXCESS), oneAway))
                    .isEqualTo(remove("n1", "n2"));
        }

        @Test
        void theLastVoterIsNeverRemoved() {
            var last = move(Optional.empty(), some("n1"), Role.VOTER, MOVE_CAUSE_MANUAL);
            Next next = next(last, group(P, "n1").learners("n2"));
            assertThat(next)
                    .isInstanceOfSatisfying(
                            Next.End.class,
                            over -> assertThat(over.end().outcome()).isEqualTo(Outcome.FAILED));
        }

        @Test
        void nothingIsDoneWhileThePrimaryIsNotReadyOrTheLastStepIsNotCommitted() {
            for (var group : List.of(
                    group(P, "n1", "n2", "n3").notServing(),
                    group(P, "n1", "n2", "n3").transferring(),
                    group(P, "n1", "n2", "n3").unsettled())) {
                assertThat(next(REPLACE, group)).isInstanceOf(Next.Wait.class);
                assertThat(next(REPLACE.cancelled(), group)).isInstanceOf(Next.Wait.class);
            }
        }
    }

    @Nested
    class TakenBack {
        @Test
        void aCancelledMoveIsOverWhenTheNewReplicaIsNotAMember() {
            assertThat(next(REPLACE.cancelled(), group(P, "n1", "n2", "n3"))).isEqualTo(end(Outcome.CANCELLED));
            assertThat(next(REMOVE.cancelled(), group(P, "n1", "n2", "n3"))).isEqualTo(end(Outcome.CANCELLED));
        }

        @Test
        void aCancelledMoveRemovesTheNewReplicaWhetherLearnerOrVoter() {
            assertThat(next(
                            REPLACE.cancelled(),
                            group(P, "n1", "n2", "n3").learners("n4").needsSnapshot("n4")))
                    .isEqualTo(remove("n1", "n4"));
            assertThat(next(
                            REPLACE.cancelled(),
                            group(P, "n1", "n2", "n3", "n4").unreachable("n4")))
                    .isEqualTo(remove("n1", "n4"));
        }

        @Test
        void aCancelledMoveThatCannotBeRolledBackIsFinished() {
            assertThat(next(REPLACE.cancelled(), group(P, "n4", "n1", "n2", "n3")))
                    .isEqualTo(remove("n4", "n1"));
            assertThat(next(REPLACE.cancelled(), group(P, "n2", "n3", "n4"))).isEqualTo(end(Outcome.DONE));
            assertThat(next(REMOVE.cancelled(), group(P, "n1", "n2"))).isEqualTo(end(Outcome.DONE));
        }
    }

    @Nested
    class Allowed {
        private final ReplicaCommand.AddLearner add = new ReplicaCommand.AddLearner(P, id("n2"), TERM, id("n4"));
        private final ReplicaCommand.Promote promote = new ReplicaCommand.Promote(P, id("n2"), TERM, id("n4"));
        private final ReplicaCommand.Remove removeOld = new ReplicaCommand.Remove(P, id("n2"), TERM, id("n1"));
        private final ReplicaCommand.Remove removeNew = new ReplicaCommand.Remove(P, id("n2"), TERM, id("n4"));

        @Test
        void theStepsOfTheMoveInProgressAreAllowed() {
            Topology moving = topology(Optional.of(REPLACE), "n1", "n2", "n3", "n4");
            assertThat(allowed(moving)).containsExactly(add, promote, removeOld);
        }

        @Test
        void aPrimaryChangesNoMemberUntilItsTopologyHasItsTerm() {
            var partition = PartitionInfo.bootstrapped(P, Groups.ids("n1", "n2", "n3", "n4"));
            Topology beforeElection = unreported(partition, new Moves(1, List.of(REPLACE), List.of(), false));
            assertThat(allowed(beforeElection)).isEmpty();
            assertThat(MoveSteps.allows(beforeElection, new ReplicaCommand.Transfer(P, id("n2"), TERM, id("n3"))))
                    .isTrue();
        }

        @Test
        void aLateRemovalOfTheOldVoterIsNotAllowedWhileItsSuccessorIsALearner() {
            var partition = PartitionInfo.bootstrapped(P, Groups.ids("n1", "n2", "n3", "n4"))
                    .withDemoted(id("n4"));
            Topology repeated = topology(partition, new Moves(1, List.of(REPLACE), List.of(), false));
            assertThat(allowed(repeated)).containsExactly(add, promote);
        }

        @Test
        void onlyTheRollbackOfACancelledMoveIsAllowed() {
            Topology cancelled = topology(Optional.of(REPLACE.cancelled()), "n1", "n2", "n3", "n4");
            assertThat(allowed(cancelled)).containsExactly(removeNew);
            assertThat(MoveSteps.allows(cancelled, new ReplicaCommand.Remove(P, id("n4"), TERM, id("n1"))))
                    .as("the new one is primary already")
                    .isTrue();
        }

        @Test
        void theStepsOfAFinishedOrUnstartedMoveAreNotAllowed() {
            assertThat(allowed(topology(Optional.empty(), "n1", "n2", "n3", "n4")))
                    .isEmpty();
            assertThat(allowed(topology(
                            Optional.of(move(some("n1"), some("n4"), Role.VOTER, MOVE_CAUSE_BALANCE)),
                            "n1",
                            "n2",
                            "n3",
                            "n4")))
                    .containsExactly(removeNew);
        }

        @Test
        void theRemovalOfAMemberWithoutAReplicaIsAllowed() {
            assertThat(allowed(topology(Optional.empty(), "n2", "n3"))).containsExactly(removeOld, removeNew);
        }

        @Test
        void noCommandForAnUnknownPartitionIsAllowed() {
            assertThat(allowed(Topology.EMPTY)).isEmpty();
        }

        @Test
        void aRecoveryIsAllowedOnlyWhileInProgressAndForItsOnlySurvivor() {
            var survivors = List.of(id("n2"));
            var recover = new ReplicaCommand.Recover(P, id("n2"), TERM);
            PartitionInfo calm = PartitionInfo.bootstrapped(P, survivors);
            assertThat(MoveSteps.allows(topology(calm, Moves.NONE), recover)).isFalse();
            assertThat(MoveSteps.allows(topology(calm.withRecovering(true), Moves.NONE), recover))
                    .isTrue();
            PartitionInfo others = PartitionInfo.bootstrapped(P, List.of(id("n2"), id("n3")));
            assertThat(MoveSteps.allows(topology(others.withRecovering(true), Moves.NONE), recover))
                    .isFalse();
        }

        private List<ReplicaCommand> allowed(Topology topology) {
            return Stream.<ReplicaCommand>of(add, promote, removeOld, removeNew)
                    .filter(command -> MoveSteps.allows(topology, command))
                    .toList();
        }
    }

    private static Topology topology(Optional<Move> move, String... replicas) {
        var partition = PartitionInfo.bootstrapped(P, Groups.ids(replicas));
        return topology(partition, new Moves(1, move.stream().toList(), List.of(), false));
    }

    private static Topology topology(PartitionInfo partition, Moves moves) {
        return unreported(partition.withPrimary(new Primary(TERM, id("n2"))), moves);
    }

    private static Topology unreported(PartitionInfo partition, Moves moves) {
        var nodes = Stream.of("n1", "n2", "n3", "n4")
                .map(node -> NodeInfo.unregistered(id(node), "i-" + node, "h", 1, 2, 3, "z", 1))
                .toList();
        var table = new TableInfo("t", new Epoch(1), 1, 3);
        return new Topology(new Epoch(5), "c", nodes, Map.of(table, List.of(partition)), moves, List.of());
    }

    private static Next next(Move move, Groups group) {
        return MoveSteps.next(move, group.report());
    }

    private static Move move(Optional<NodeId> to, Optional<NodeId> from, Role role, MoveCause cause) {
        return Move.begun(1, new PlannedMove(P, to, from, role, cause), 0);
    }

    private static Next addLearner(String primary, String node) {
        return new Next.Tell(new ReplicaCommand.AddLearner(P, id(primary), TERM, id(node)));
    }

    private static Next promote(String primary, String node) {
        return new Next.Tell(new ReplicaCommand.Promote(P, id(primary), TERM, id(node)));
    }

    private static Next remove(String primary, String node) {
        return new Next.Tell(new ReplicaCommand.Remove(P, id(primary), TERM, id(node)));
    }

    private static Next transfer(String primary, String node) {
        return new Next.Tell(new ReplicaCommand.Transfer(P, id(primary), TERM, id(node)));
    }

    private static Next end(Outcome outcome) {
        return new Next.End(new TopologyCommand.MoveEnd(1, outcome, ""));
    }

    private static NodeId id(String node) {
        return new NodeId(node);
    }
}
