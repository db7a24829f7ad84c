package io.aitta.topology.rules;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_BALANCE;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_EXCESS;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_FILL;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_MANUAL;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_REPAIR;
import static io.aitta.topology.rules.AdminRequests.cancelMove;
import static io.aitta.topology.rules.AdminRequests.drainNode;
import static io.aitta.topology.rules.AdminRequests.dropTable;
import static io.aitta.topology.rules.AdminRequests.moveReplica;
import static io.aitta.topology.rules.AdminRequests.recoverPartition;
import static io.aitta.topology.rules.AdminRequests.setLearners;
import static io.aitta.topology.rules.AdminRequests.setReplicas;
import static io.aitta.topology.rules.TopologyDriver.byAdmin;
import static io.aitta.topology.rules.TopologyDriver.id;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import com.google.protobuf.Message;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TableOptions;
import io.aitta.raft.Term;
import io.aitta.topology.Move;
import io.aitta.topology.Move.Outcome;
import io.aitta.topology.Moves;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Preference;
import io.aitta.topology.Primary;
import io.aitta.topology.Rejection;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.ReplicaInfo.Role;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.BeginMoves;
import io.aitta.topology.TopologyCommand.ByAdmin;
import io.aitta.topology.TopologyCommand.EndMoves;
import io.aitta.topology.TopologyCommand.MoveEnd;
import io.aitta.topology.TopologyCommand.PreferPrimaries;
import io.aitta.topology.TopologyCommand.PrimaryReport;
import io.aitta.topology.TopologyCommand.RegisterNode;
import io.aitta.topology.TopologyCommand.ReportPrimaries;
import io.aitta.topology.TopologyCommand.ReportPromoted;
import io.aitta.topology.TopologyCommand.ReportRecovered;
import io.aitta.topology.balancer.Planner;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class MoveRulesTest {
    private static final Optional<NodeId> NOBODY = Optional.empty();
    private static final OptionalLong ANY_EPOCH = OptionalLong.empty();

    private final TopologyDriver cluster = new TopologyDriver("n1", "n2", "n3");

    @BeforeEach
    void twoMoreNodesThatHoldNothing() {
        cluster.accept(new RegisterNode(TopologyStateTest.node("n4", 1)));
        cluster.accept(new RegisterNode(TopologyStateTest.node("n5", 1)));
    }

    // ---- the course of a move -----------------------------------------------------------------------------------

    @Test
    void aPartitionStaysPlacedByHandUntilTheNextRebalanceCommand() {
        cluster.accept(migrate(0, nodes(0).get(1).value(), "n4"));
        cluster.accept(new EndMoves(List.of(new MoveEnd(1, Move.Outcome.DONE, "")), 0));
        assertThat(cluster.partition("default", 0).isPlacedByHand()).isTrue();
        cluster.accept(AdminRequests.rebalance(Optional.empty(), ANY_EPOCH));
        assertThat(cluster.partition("default", 0).isPlacedByHand()).isFalse();
        cluster.accept(AdminRequests.preferPrimary("default", 0, id("n4")));
        assertThat(cluster.partition("default", 0).isPlacedByHand()).isTrue();
        cluster.accept(new TopologyCommand.ReportBalanced(cluster.topology().epoch(), List.of("default")));
        cluster.accept(new TopologyCommand.ReportReturned());
        assertThat(cluster.partition("default", 0).isPlacedByHand()).isTrue();
    }

    @Test
    void aTransferToThePreferredPrimaryKeepsTheBalancerAwayToo() {
        cluster.accept(AdminRequests.preferPrimary("default", 0, nodes(0).get(0)));
        assertThat(cluster.partition("default", 0).isPlacedByHand()).isTrue();
    }

    @Test
    void theHistoryTellsTheReasonsOfTheBalancer() {
        var id = cluster.id("default", 0);
        String busy = "node n1 has 180 % of its share of CPU time";
        var transfer = new Preference(id, nodes(0).get(1), busy);
        assertThat(cluster.changes(new PreferPrimaries(List.of(transfer))))
                .singleElement()
                .asString()
                .endsWith("as its primary, because " + busy);
        var move =
                PlannedMove.replace(id, id("n1"), id("n4"), MOVE_CAUSE_BALANCE).because(busy);
        assertThat(cluster.changes(new BeginMoves(cluster.topology(), List.of(move), 0)))
                .singleElement()
                .asString()
                .endsWith("(for the balance), because " + busy);
        assertThat(cluster.partition("default", 0).isPlacedByHand()).isFalse();
    }

    @Test
    void aMoveGivesTheNewReplicaTheOldOnesPlaceInTheOrder() {
        List<NodeId> before = nodes(0);
        NodeId second = before.get(1);
        cluster.accept(migrate(0, second.value(), "n4"));
        assertThat(nodes(0)).containsExactly(before.get(0), second, before.get(2), id("n4"));
        assertThat(cluster.partition("default", 0).learners()).containsExactly(id("n4"));
        Move move = cluster.topology().moves().inProgress(1).orElseThrow();
        assertThat(move.cause()).isEqualTo(MOVE_CAUSE_MANUAL);
        assertThat(move.message().getStartedMillis()).isEqualTo(TopologyDriver.NOW_MILLIS);

        cluster.accept(new ReportPromoted(List.of(new Preference(cluster.id("default", 0), id("n4")))));
        assertThat(cluster.partition("default", 0).learners()).isEmpty();
        cluster.unchangedBy(new ReportPromoted(List.of(new Preference(cluster.id("default", 0), id("n4")))));
        assertThat(cluster.partition("default", 0).initialVoters()).isEqualTo(before);

        cluster.accept(end(1, Outcome.DONE));
        assertThat(nodes(0)).containsExactly(before.get(0), id("n4"), before.get(2));
        assertThat(cluster.partition("default", 0).initialVoters()).isEmpty();
        assertThat(cluster.partition("default", 0).replicasWanted()).isZero();
        assertThat(cluster.topology().moves().inProgress()).isEmpty();
        assertThat(cluster.topology().moves().ended(1)).contains(move.finished(Outcome.DONE, "said", 88));
        cluster.unchangedBy(end(1, Outcome.DONE));
    }

    @Test
    void aNewReplicaThatWasPreferredMeanwhileStaysFirst() {
        String last = nodes(0).get(2).value();
        cluster.accept(migrate(0, last, "n4"));
        cluster.accept(new ReportPromoted(List.of(new Preference(cluster.id("default", 0), id("n4")))));
        cluster.accept(prefer(0, "n4"));
        cluster.accept(end(1, Outcome.DONE));
        assertThat(nodes(0).get(0)).isEqualTo(id("n4"));
    }

    @Test
    void aCancelledMoveLeavesNoTrace() {
        PartitionInfo before = cluster.partition("default", 0);
        cluster.accept(migrate(0, "n1", "n4"));
        cluster.accept(cancelMove(1));
        assertThat(cluster.topology().moves().inProgress(1).orElseThrow().cancelling())
                .isTrue();
        cluster.unchangedBy(cancelMove(1));
        cluster.accept(end(1, Outcome.CANCELLED));
        assertThat(cluster.partition("default", 0)).isEqualTo(before);
    }

    @Test
    void aFinishedAdvancedOrUnknownMoveCannotBeCancelled() {
        Rejection unknown = cluster.rejected(cancelMove(1));
        assertThat(unknown.reason()).isEqualTo(ErrorReason.MOVE_NOT_FOUND);
        assertThat(cluster.rejected(cancelMove(0)).reason()).isEqualTo(ErrorReason.MOVE_NOT_FOUND);
        cluster.accept(migrate(0, "n1", "n4"));
        cluster.accept(new ReportPromoted(List.of(new Preference(cluster.id("default", 0), id("n4")))));
        assertThat(cluster.rejected(cancelMove(1)).message()).contains("n4 is a voter already");
        cluster.accept(end(1, Outcome.DONE));
        Rejection over = cluster.rejected(cancelMove(1));
        assertThat(over.reason()).isEqualTo(ErrorReason.MOVE_NOT_CANCELLABLE);
        assertThat(over.message()).contains("is over (DONE)");
    }

    @Test
    void endedMovesAreRememberedUpToALimit() {
        for (int i = 0; i < Moves.ENDED_KEPT + 5; i++) {
            cluster.accept(migrate(0, "n1", "n4"));
            cluster.accept(end(i + 1, Outcome.FAILED));
        }
        assertThat(cluster.topology().moves().ended()).hasSize(Moves.ENDED_KEPT);
        assertThat(cluster.rejected(cancelMove(1)).reason()).isEqualTo(ErrorReason.MOVE_NOT_CANCELLABLE);
    }

    @Test
    void droppingATableRemovesItsMoves() {
        cluster.accept(migrate(0, "n1", "n4"));
        cluster.accept(dropTable("default"));
        assertThat(cluster.topology().moves().inProgress()).isEmpty();
        cluster.unchangedBy(end(1, Outcome.DONE));
    }

    @Test
    void aReportedPrimaryIsForgottenWhenItsReplicaIsRemoved() {
        var primary = new Primary(new Term(3), id("n1"));
        cluster.accept(new ReportPrimaries(List.of(new PrimaryReport(cluster.id("default", 0), primary))));
        cluster.accept(migrate(0, "n1", "n4"));
        assertThat(cluster.partition("default", 0).primary()).contains(primary);
        cluster.accept(end(1, Outcome.DONE));
        assertThat(cluster.partition("default", 0).primary()).isEmpty();
    }

    // ---- manual moves -------------------------------------------------------------------------------------------

    @Test
    void addingOrRemovingAVoterManuallyChangesTheWantedNumberOfReplicas() {
        cluster.accept(add(0, "n4"));
        assertThat(wanted(0)).isEqualTo(4);
        cluster.accept(end(1, Outcome.DONE));
        assertThat(cluster.partition("default", 0).voters()).hasSize(4);
        cluster.accept(remove(0, "n1"));
        assertThat(wanted(0)).as("as the table wants").isZero();
        cluster.accept(end(2, Outcome.DONE));
        cluster.accept(remove(0, "n2"));
        assertThat(wanted(0)).isEqualTo(2);
        cluster.accept(end(3, Outcome.DONE));
        cluster.accept(add(0, "n5"));
        assertThat(wanted(0)).isZero();

        cluster.accept(remove(1, "n1"));
        cluster.accept(setReplicas("default", 3));
        assertThat(wanted(1)).as("forgotten").isZero();
    }

    @Test
    void aCancelledOrFailedMoveResetsTheWantedNumberOfReplicas() {
        cluster.accept(add(0, "n4"));
        cluster.accept(cancelMove(1));
        assertThat(wanted(0)).isZero();
        cluster.accept(end(1, Outcome.CANCELLED));
        assertThat(wanted(0)).isZero();
        cluster.accept(add(0, "n4"));
        cluster.accept(end(2, Outcome.FAILED));
        assertThat(wanted(0)).isZero();
        cluster.accept(remove(0, "n1"));
        assertThat(wanted(0)).isEqualTo(2);
        cluster.accept(cancelMove(3));
        assertThat(wanted(0)).isZero();
    }

    @Test
    void cancellingAMoveRestoresThePreviouslyWantedNumberOfReplicas() {
        cluster.accept(remove(0, "n1"));
        cluster.accept(end(1, Outcome.DONE));
        cluster.accept(add(0, "n4"));
        cluster.accept(cancelMove(2));
        assertThat(wanted(0)).isEqualTo(2);

        cluster.accept(add(1, "n4"));
        cluster.accept(setReplicas("default", 4));
        cluster.accept(cancelMove(3));
        assertThat(wanted(1)).as("as the table wants since").isZero();

        cluster.accept(remove(2, "n1"));
        cluster.accept(byAdmin(recoverPartition("default", 2, List.of(id("n3"))), cluster.upBut("n1", "n2")));
        assertThat(wanted(2)).as("the move has failed").isZero();
    }

    @Test
    void cancellingAMoveThatKeptTheWantedNumberOfReplicasKeepsItToo() {
        var lost = PlannedMove.remove(cluster.id("default", 0), id("n1"), MOVE_CAUSE_REPAIR);
        var more = PlannedMove.add(cluster.id("default", 1), id("n4"), Role.VOTER, MOVE_CAUSE_FILL);
        cluster.accept(new BeginMoves(cluster.topology(), List.of(lost, more), 1));
        cluster.accept(end(1, Outcome.DONE));
        cluster.accept(end(2, Outcome.DONE));

        cluster.accept(add(0, "n4"));
        cluster.accept(cancelMove(3));
        assertThat(wanted(0)).as("two of three voters are there").isZero();
        cluster.accept(remove(1, "n4"));
        cluster.accept(cancelMove(4));
        assertThat(wanted(1)).as("four of three voters are there").isZero();
    }

    @Test
    void addingOrRemovingALearnerDoesNotChangeTheWantedNumberOfVoters() {
        var lost = PlannedMove.remove(cluster.id("default", 0), id("n1"), MOVE_CAUSE_REPAIR);
        cluster.accept(new BeginMoves(cluster.topology(), List.of(lost), 1));
        cluster.accept(end(1, Outcome.DONE));
        cluster.accept(moveReplica("default", 0, NOBODY, Optional.of(id("n4")), true, ANY_EPOCH));
        cluster.accept(end(2, Outcome.DONE));
        cluster.accept(remove(0, "n4"));
        assertThat(wanted(0)).isZero();
    }

    @Test
    void learnersThatWereChosenManuallyStayUntilTheTableGetsANewNumber() {
        cluster.accept(new TopologyCommand.ReportBalanced(cluster.topology().epoch(), List.of("default")));
        cluster.accept(moveReplica("default", 0, NOBODY, Optional.of(id("n4")), true, ANY_EPOCH));
        cluster.accept(end(1, Outcome.DONE));
        assertThat(planned()).isEmpty();
        cluster.accept(setLearners("default", "z", 0));
        assertThat(planned())
                .containsExactly(PlannedMove.remove(cluster.id("default", 0), id("n4"), MOVE_CAUSE_EXCESS));

        cluster.accept(setLearners("default", "z", 1));
        cluster.accept(remove(0, "n4"));
        cluster.accept(end(2, Outcome.DONE));
        assertThat(planned())
                .as("15 partitions and the coordinator")
                .hasSize(16)
                .noneMatch(move -> move.partition().partition() == 0);
        cluster.accept(setLearners("default", "z", 1));
        assertThat(planned()).hasSize(17);
    }

    @Test
    void addingAReplicaToAnUnderReplicatedPartitionKeepsTheWantedNumber() {
        var single = new TopologyDriver("n1");
        single.accept(new RegisterNode(TopologyStateTest.node("n2", 1)));
        single.accept(add(0, "n2"));
        assertThat(single.partition("default", 0).replicasWanted()).isZero();
    }

    @Test
    void aMovedReplicaKeepsItsRole() {
        cluster.accept(moveReplica("default", 0, NOBODY, Optional.of(id("n4")), true, ANY_EPOCH));
        cluster.accept(end(1, Outcome.DONE));
        assertThat(cluster.partition("default", 0).learners()).containsExactly(id("n4"));
        assertThat(wanted(0)).isZero();
        cluster.accept(migrate(0, "n4", "n5"));
        cluster.accept(end(2, Outcome.DONE));
        assertThat(cluster.partition("default", 0).learners()).containsExactly(id("n5"));
        assertThat(cluster.partition("default", 0).initialVoters()).hasSize(3);
    }

    @Test
    void metaIsMovedLikeAnyOtherPartition() {
        cluster.accept(moveReplica("_meta", 0, Optional.of(id("n1")), Optional.of(id("n4")), false, ANY_EPOCH));
        cluster.accept(end(1, Outcome.DONE));
        assertThat(cluster.partition("_meta", 0).voters()).containsExactly(id("n4"), id("n2"), id("n3"));
    }

    @Test
    void aMemberThatIsAddedToMetaManuallyStaysUntilAnotherOneIsRemoved() {
        cluster.accept(new TopologyCommand.ReportBalanced(cluster.topology().epoch(), List.of("default")));
        cluster.accept(moveReplica("_meta", 0, NOBODY, Optional.of(id("n4")), false, ANY_EPOCH));
        cluster.accept(end(1, Outcome.DONE));
        assertThat(planned()).isEmpty();
        cluster.accept(moveReplica("_meta", 0, Optional.of(id("n1")), NOBODY, false, ANY_EPOCH));
        cluster.accept(end(2, Outcome.DONE));
        assertThat(planned()).isEmpty();
        assertThat(cluster.partition("_meta", 0).voters()).containsExactly(id("n2"), id("n3"), id("n4"));
    }

    @Test
    void anInvalidMoveIsRejectedAndChangesNothing() {
        Topology before = cluster.topology();
        assertThat(reason(migrate(0, "n9", "n4"))).isEqualTo(ErrorReason.NODE_NOT_FOUND);
        assertThat(reason(migrate(0, "n1", "n9"))).isEqualTo(ErrorReason.NODE_NOT_FOUND);
        assertThat(reason(migrate(0, "n5", "n4"))).isEqualTo(ErrorReason.NOT_A_REPLICA);
        assertThat(reason(migrate(0, "n1", "n2"))).isEqualTo(ErrorReason.ALREADY_A_REPLICA);
        assertThat(reason(migrate(0, "n1", "n1"))).isEqualTo(ErrorReason.ALREADY_A_REPLICA);
        assertThat(reason(migrate(16, "n1", "n4"))).isEqualTo(ErrorReason.PARTITION_NOT_FOUND);
        assertThat(cluster.rejected(migrate(16, "n1", "n4")).message()).contains("0 to 15, not 16");
        assertThat(reason(moveReplica("none", 0, Optional.of(id("n1")), NOBODY, false, ANY_EPOCH)))
                .isEqualTo(ErrorReason.TABLE_NOT_FOUND);
        var former = new Preference(new PartitionId("default", 99, 0), id("n1"));
        assertThat(reason(new PreferPrimaries(List.of(former))))
                .as("a table of that name that was dropped")
                .isEqualTo(ErrorReason.TABLE_NOT_FOUND);
        assertThat(reason(moveReplica("default", 0, NOBODY, NOBODY, false, ANY_EPOCH)))
                .isEqualTo(ErrorReason.NODE_NOT_FOUND);
        assertThat(reason(inEpoch(2))).isEqualTo(ErrorReason.STALE_EPOCH);
        assertThat(cluster.topology()).isSameAs(before);

        cluster.accept(inEpoch(before.epoch().value()));
        Rejection second = cluster.rejected(migrate(0, "n2", "n5"));
        assertThat(second.reason()).isEqualTo(ErrorReason.MOVE_IN_PROGRESS);
        assertThat(second.message()).contains("number 1");
    }

    @Test
    void aTargetMustBeUpAndNotBeDrained() {
        assertThat(cluster.rejected(byAdmin(migrate(0, "n1", "n4"), cluster.upBut("n4")))
                        .reason())
                .isEqualTo(ErrorReason.NODE_NOT_UP);
        cluster.accept(drainNode(id("n4"), Optional.empty()));
        assertThat(cluster.rejected(migrate(0, "n1", "n4")).message()).contains("drained");
    }

    @Test
    void nothingIsDoneThatWouldMakeThePartitionDependOnNodesThatAreDown() {
        Set<NodeId> withoutOne = cluster.upBut("n3");
        var dependent = byAdmin(remove(0, "n2"), withoutOne);
        assertThat(cluster.rejected(dependent).reason()).isEqualTo(ErrorReason.QUORUM_AT_RISK);
        assertThat(cluster.rejected(dependent).message()).contains("1 of 2 voters would be up");
        cluster.accept(byAdmin(remove(0, "n3"), withoutOne));
        cluster.accept(byAdmin(migrate(1, "n2", "n4"), withoutOne));

        Rejection lost = cluster.rejected(byAdmin(migrate(2, "n2", "n4"), cluster.upBut("n2", "n3")));
        assertThat(lost.reason()).isEqualTo(ErrorReason.QUORUM_AT_RISK);
        assertThat(lost.message()).contains("no majority now: 1 of 3");
    }

    @Test
    void aPartitionKeepsOneToSevenVoters() {
        cluster.accept(remove(0, "n1"));
        cluster.accept(end(1, Outcome.DONE));
        cluster.accept(remove(0, "n2"));
        cluster.accept(end(2, Outcome.DONE));
        Rejection last = cluster.rejected(remove(0, "n3"));
        assertThat(last.reason()).isEqualTo(ErrorReason.QUORUM_AT_RISK);
        assertThat(last.message()).contains("without a voter");

        for (int node = 6; node <= 8; node++) {
            cluster.accept(new RegisterNode(TopologyStateTest.node("n" + node, 1)));
        }
        for (int node = 4; node <= 7; node++) {
            cluster.accept(add(1, "n" + node));
            cluster.accept(end(node - 1, Outcome.DONE));
        }
        assertThat(reason(add(1, "n8"))).isEqualTo(ErrorReason.BAD_REPLICAS);
    }

    // ---- planned moves ------------------------------------------------------------------------------------------

    @Test
    void aPlanIsBegunAsFarAsItFits() {
        cluster.accept(migrate(3, "n1", "n4"));
        cluster.accept(drainNode(id("n5"), Optional.empty()));
        var plan = List.of(
                planned(0, "n1", "n4"),
                planned(0, "n2", "n4"),
                planned(1, "n9", "n4"),
                planned(1, "n1", "n9"),
                planned(1, "n1", "n2"),
                planned(1, "n1", "n5"),
                planned(3, "n2", "n4"),
                planned(99, "n2", "n4"),
                PlannedMove.add(cluster.id("default", 2), id("n4"), Role.LEARNER, MOVE_CAUSE_FILL));
        assertThat(reason(new BeginMoves(Topology.EMPTY, plan, 1))).isEqualTo(ErrorReason.STALE_EPOCH);
        cluster.accept(new BeginMoves(cluster.topology(), plan, 5));
        assertThat(cluster.topology().moves().inProgress())
                .extracting(Move::id, move -> move.partition().partition())
                .containsExactly(tuple(1L, 3), tuple(2L, 0), tuple(3L, 2));
        cluster.unchangedBy(new BeginMoves(cluster.topology(), plan, 6));
    }

    @Test
    void newTablesAndPrimariesDoNotVoidAPlan() {
        var begin = new BeginMoves(cluster.topology(), List.of(planned(0, "n1", "n4")), 1);
        cluster.accept(AdminRequests.createTable(
                "other", OptionalInt.of(1), OptionalInt.of(3), TableOptions.getDefaultInstance()));
        cluster.accept(prefer(0, nodes(0).get(2).value()));
        cluster.accept(new ReportPrimaries(
                List.of(new PrimaryReport(cluster.id("default", 0), new Primary(new Term(7), id("n2"))))));

        cluster.accept(begin);

        assertThat(cluster.topology().moves().byPartition()).containsOnlyKeys(cluster.id("default", 0));
    }

    @Test
    void aPlannedMoveIsLeftOutIfItsPartitionWantsOtherReplicasNow() {
        var begin = new BeginMoves(cluster.topology(), List.of(planned(0, "n1", "n4")), 1);
        cluster.accept(setReplicas("default", 5));
        cluster.unchangedBy(begin);
    }

    @Test
    void aPlanIsVoidOnceOtherMovesHaveBegunOrANodeHasChanged() {
        var plan = List.of(planned(0, "n1", "n4"));
        var beforeMove = new BeginMoves(cluster.topology(), plan, 1);
        cluster.accept(migrate(3, "n1", "n4"));
        assertThat(reason(beforeMove)).isEqualTo(ErrorReason.STALE_EPOCH);

        var beforeDrain = new BeginMoves(cluster.topology(), plan, 1);
        cluster.accept(drainNode(id("n2"), Optional.empty()));
        assertThat(reason(beforeDrain)).isEqualTo(ErrorReason.STALE_EPOCH);
    }

    // ---- primaries ----------------------------------------------------------------------------------------------

    @Test
    void aPreferredPrimaryComesFirstInTheOrder() {
        String last = nodes(0).get(2).value();
        cluster.accept(prefer(0, last));
        assertThat(cluster.partition("default", 0).preferredPrimary()).isEqualTo(id(last));
        cluster.unchangedBy(prefer(0, last));
        assertThat(reason(prefer(0, "n4"))).isEqualTo(ErrorReason.NOT_A_REPLICA);
        assertThat(reason(prefer(0, "n9"))).isEqualTo(ErrorReason.NODE_NOT_FOUND);
        assertThat(reason(prefer(16, "n1"))).isEqualTo(ErrorReason.PARTITION_NOT_FOUND);
        cluster.accept(migrate(0, "n1", "n4"));
        assertThat(cluster.rejected(prefer(0, "n4")).message()).contains("learner");
    }

    @Test
    void theLearnerOfAMoveDoesNotMakeAMajorityThatPreventsARecovery() {
        cluster.accept(AdminRequests.createTable(
                "two", OptionalInt.of(1), OptionalInt.of(2), TableOptions.getDefaultInstance()));
        var voters = cluster.partition("two", 0).voters();
        var learner = Stream.of("n1", "n2", "n3")
                .map(NodeId::new)
                .filter(node -> !voters.contains(node))
                .findFirst();
        cluster.accept(moveReplica("two", 0, Optional.empty(), learner, false, OptionalLong.empty()));
        cluster.accept(new ByAdmin(
                recoverPartition("two", 0, List.of(voters.get(0))),
                cluster.upBut(voters.get(1).value())));
        assertThat(cluster.partition("two", 0).recovering()).isTrue();
        assertThat(cluster.topology().table("two").orElseThrow().message().getRecoveries())
                .isOne();
    }

    /** The group may have removed n1 just after n2 died. Found by seed 8100210. */
    @Test
    void aVoterThatAMoveRemovesDoesNotMakeAMajorityThatPreventsARecovery() {
        cluster.accept(moveReplica("default", 0, Optional.of(id("n1")), Optional.empty(), false, OptionalLong.empty()));
        assertThat(reason(recover(List.of("n3"), cluster.upBut("n1")))).isEqualTo(ErrorReason.RECOVERY_NOT_NEEDED);
        cluster.accept(recover(List.of("n3"), cluster.upBut("n2")));
    }

    /** The log of one survivor may have removed the other, and the recovery then never ended. Found by seed 6010727. */
    @Test
    void aRecoveryWithSeveralSurvivorsIsRejected() {
        cluster.accept(migrate(0, "n1", "n4"));
        var rejected = cluster.rejected(recover(List.of("n3", "n4"), cluster.upBut("n1", "n2")));
        assertThat(rejected.reason()).isEqualTo(ErrorReason.BAD_OPTION);
        assertThat(rejected.message()).contains("name one survivor");
    }

    @Test
    void aRecoveryThatAnEarlierReleaseBeganWithSeveralSurvivorsCanBeRepeatedWithOne() {
        var id = cluster.id("default", 0);
        var begun = cluster.topology().toBuilder()
                .update(id, partition -> partition.without(id("n1")).withRecovering(true))
                .build();
        assertThat(TopologyState.decide(begun, recover(List.of("n3"), cluster.upBut("n1"))))
                .isInstanceOfSatisfying(
                        Decision.Changed.class,
                        changed -> assertThat(changed.next()
                                        .partition(id)
                                        .orElseThrow()
                                        .voters())
                                .containsExactly(id("n3")));
    }

    @Test
    void aPartitionWithoutAMajorityContinuesWithTheSurvivor() {
        cluster.accept(migrate(0, "n1", "n4"));
        Set<NodeId> up = cluster.upBut("n1", "n2");
        assertThat(reason(recover(List.of("n3"), cluster.upBut("n1")))).isEqualTo(ErrorReason.RECOVERY_NOT_NEEDED);
        assertThat(reason(recover(List.of("n5"), up))).isEqualTo(ErrorReason.NOT_A_REPLICA);
        assertThat(reason(recover(List.of("n9"), up))).isEqualTo(ErrorReason.NODE_NOT_FOUND);
        assertThat(reason(recover(List.of("n1"), up))).isEqualTo(ErrorReason.NODE_NOT_UP);
        assertThat(cluster.rejected(recover(List.of(), up)).message()).contains("n3, n4");

        cluster.accept(recover(List.of("n3"), up));
        PartitionInfo after = cluster.partition("default", 0);
        assertThat(after.replicas()).containsExactly(ReplicaInfo.voter(id("n3")));
        assertThat(after.initialVoters()).isEmpty();
        assertThat(after.recovering()).isTrue();
        assertThat(cluster.topology().moves().inProgress()).isEmpty();
        assertThat(cluster.topology().moves().ended(1).orElseThrow().outcome()).isEqualTo(Outcome.FAILED);

        cluster.accept(new ReportRecovered(List.of(after.id(), cluster.id("default", 1))));
        assertThat(cluster.partition("default", 0).recovering()).isFalse();
        cluster.unchangedBy(new ReportRecovered(List.of(after.id())));
    }

    // ---- helpers ------------------------------------------------------------------------------------------------

    private List<NodeId> nodes(int partition) {
        return cluster.partition("default", partition).replicas().stream()
                .map(ReplicaInfo::node)
                .toList();
    }

    private int wanted(int partition) {
        return cluster.partition("default", partition).replicasWanted();
    }

    private ErrorReason reason(Message adminCommand) {
        return cluster.rejected(adminCommand).reason();
    }

    private ErrorReason reason(TopologyCommand command) {
        return cluster.rejected(command).reason();
    }

    private List<PlannedMove> planned() {
        return Planner.plan(cluster.topology(), new Planner.Conditions(cluster.up(), Set.of()))
                .moves();
    }

    private PlannedMove planned(int partition, String from, String to) {
        return PlannedMove.replace(cluster.id("default", partition), id(from), id(to), MOVE_CAUSE_MANUAL);
    }

    private static Message migrate(int partition, String from, String to) {
        return moveReplica("default", partition, Optional.of(id(from)), Optional.of(id(to)), false, ANY_EPOCH);
    }

    private static Message inEpoch(long expected) {
        return moveReplica(
                "default", 0, Optional.of(id("n1")), Optional.of(id("n4")), false, OptionalLong.of(expected));
    }

    private static Message add(int partition, String to) {
        return moveReplica("default", partition, NOBODY, Optional.of(id(to)), false, ANY_EPOCH);
    }

    private static Message remove(int partition, String from) {
        return moveReplica("default", partition, Optional.of(id(from)), NOBODY, false, ANY_EPOCH);
    }

    private PreferPrimaries prefer(int partition, String node) {
        return new PreferPrimaries(List.of(new Preference(cluster.id("default", partition), id(node))));
    }

    private static TopologyCommand recover(List<String> survivors, Set<NodeId> up) {
        var nodes = survivors.stream().map(NodeId::new).toList();
        return byAdmin(recoverPartition("default", 0, nodes), up);
    }

    private static EndMoves end(long id, Outcome outcome) {
        return new EndMoves(List.of(new MoveEnd(id, outcome, "said")), 88);
    }
}
