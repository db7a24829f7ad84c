package io.aitta.topology.rules;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_FILL;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_REPAIR;
import static io.aitta.topology.rules.AdminRequests.createTable;
import static io.aitta.topology.rules.AdminRequests.drainNode;
import static io.aitta.topology.rules.AdminRequests.removeNode;
import static io.aitta.topology.rules.AdminRequests.setLearners;
import static io.aitta.topology.rules.AdminRequests.setNodeWeight;
import static io.aitta.topology.rules.AdminRequests.setNodeZone;
import static io.aitta.topology.rules.AdminRequests.setReplicas;
import static io.aitta.topology.rules.AdminRequests.undrainNode;
import static io.aitta.topology.rules.TopologyDriver.byAdmin;
import static io.aitta.topology.rules.TopologyDriver.id;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.proto.record.v1.RemovedNodeRecord;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DrainNodeRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TableOptions;
import io.aitta.topology.Move;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Rejection;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TopologyCommand.BeginMoves;
import io.aitta.topology.TopologyCommand.EndMoves;
import io.aitta.topology.TopologyCommand.MoveEnd;
import io.aitta.topology.TopologyCommand.RegisterNode;
import io.aitta.topology.TopologyCommand.ReportBalanced;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class NodeRulesTest {
    private final TopologyDriver cluster = new TopologyDriver("n1", "n2", "n3");

    @Test
    void aNewNodeMakesABalanceDueExceptForMeta() {
        cluster.accept(register("n4"));
        assertThat(cluster.table("default").balanceDue()).isTrue();
        assertThat(cluster.table("_meta").balanceDue()).isFalse();
        cluster.accept(balanced("default", "_meta", "none"));
        assertThat(cluster.table("default").balanceDue()).isFalse();
        cluster.unchangedBy(balanced("default"));
    }

    @Test
    void aBalanceReportFromBeforeAnotherNodeJoinedIsRejected() {
        cluster.accept(register("n4"));
        ReportBalanced early = balanced("default");
        cluster.accept(register("n5"));
        assertThat(cluster.rejected(early).reason()).isEqualTo(ErrorReason.STALE_EPOCH);
        assertThat(cluster.table("default").balanceDue()).isTrue();
    }

    @Test
    void aTableCreatedWhileANodeIsAwayIsBalancedWhenTheNodeReturns() {
        cluster.accept(create("t"));
        assertThat(cluster.table("t").balanceDue()).isFalse();
        cluster.accept(byAdmin(create("u"), cluster.upBut("n3")));
        assertThat(cluster.table("u").balanceDue()).isTrue();
        cluster.accept(setNodeWeight(id("n3"), 0));
        cluster.accept(byAdmin(create("v"), cluster.upBut("n3")));
        assertThat(cluster.table("v").balanceDue()).as("it gets nothing anyway").isFalse();
    }

    @Test
    void overridesOutliveANodesOwnSettings() {
        cluster.accept(setNodeWeight(id("n1"), 7));
        cluster.accept(setNodeZone(id("n1"), "east"));
        cluster.unchangedBy(register("n1"));
        cluster.accept(new RegisterNode(TopologyStateTest.node("n1", 3).withRedisEndpoint("n1:6379")));
        assertThat(cluster.node("n1").weight()).isEqualTo(7);
        assertThat(cluster.node("n1").message().getRedisEndpoint()).isEqualTo("n1:6379");
        assertThat(cluster.node("n1").zone()).isEqualTo("east");
    }

    @Test
    void onlyAnEffectiveChangeMakesABalanceDue() {
        cluster.accept(setNodeWeight(id("n1"), 1));
        assertThat(cluster.table("default").balanceDue()).as("it was 1 before").isFalse();
        cluster.accept(setNodeWeight(id("n1"), 2));
        assertThat(cluster.table("default").balanceDue()).isTrue();
        cluster.unchangedBy(setNodeWeight(id("n1"), 2));
        cluster.accept(balanced("default"));
        cluster.accept(setNodeZone(id("n2"), "west"));
        assertThat(cluster.table("default").balanceDue()).isTrue();
    }

    @Test
    void weightsAndZonesOutOfRangeAndUnknownNodesAreRejected() {
        assertThat(cluster.rejected(setNodeWeight(id("n9"), 1)).reason()).isEqualTo(ErrorReason.NODE_NOT_FOUND);
        assertThat(cluster.rejected(setNodeWeight(id("n9"), 1)).message()).contains("n1, n2, n3");
        assertThat(cluster.rejected(setNodeWeight(id("n1"), 10_001)).reason()).isEqualTo(ErrorReason.BAD_WEIGHT);
        assertThat(cluster.rejected(setNodeWeight(id("n1"), -1)).message()).contains("4294967295");
        cluster.accept(setNodeWeight(id("n1"), 0));
        cluster.accept(setNodeWeight(id("n1"), 10_000));
        assertThat(cluster.rejected(setNodeZone(id("n9"), "z")).reason()).isEqualTo(ErrorReason.NODE_NOT_FOUND);
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "a b", "ä", "a/b", "a\n"})
    void aMalformedZoneIsRejected(String zone) {
        assertThat(cluster.rejected(setNodeZone(id("n1"), zone)).reason()).isEqualTo(ErrorReason.BAD_ZONE);
        assertThat(cluster.rejected(setNodeZone(id("n1"), "z".repeat(65))).reason())
                .isEqualTo(ErrorReason.BAD_ZONE);
    }

    @Test
    void aDrainedNodeGetsNothingOfANewTableUntilItIsUndrained() {
        cluster.accept(register("n4"));
        cluster.accept(balanced("default"));
        cluster.accept(drain("n2"));
        assertThat(cluster.node("n2").draining()).isTrue();
        assertThat(cluster.table("default").balanceDue()).isFalse();
        cluster.accept(create("t"));
        assertThat(cluster.partition("t", 0).voters()).containsExactlyInAnyOrder(id("n1"), id("n3"), id("n4"));
        cluster.unchangedBy(drain("n2"));

        cluster.accept(undrainNode(id("n2")));
        assertThat(cluster.node("n2")).isEqualTo(TopologyStateTest.node("n2", 1));
        assertThat(cluster.table("default").balanceDue()).isTrue();
        cluster.unchangedBy(undrainNode(id("n2")));
        assertThat(cluster.rejected(undrainNode(id("n9"))).reason()).isEqualTo(ErrorReason.NODE_NOT_FOUND);
    }

    @Test
    void theLastNodeThatCouldHoldAnythingIsNotDrained() {
        assertThat(cluster.rejected(drain("n9")).reason()).isEqualTo(ErrorReason.NODE_NOT_FOUND);
        assertThat(cluster.rejected(byAdmin(drainNode(id("n1"), Optional.empty()), Set.of(id("n1"))))
                        .reason())
                .isEqualTo(ErrorReason.NOT_ENOUGH_NODES);
        cluster.accept(setNodeWeight(id("n1"), 0));
        cluster.accept(setNodeWeight(id("n2"), 0));
        Rejection last = cluster.rejected(drain("n3"));
        assertThat(last.reason()).isEqualTo(ErrorReason.NOT_ENOUGH_NODES);
        assertThat(last.message()).contains("n3").contains("undrain");
    }

    @Test
    void aDrainThatWouldLeaveATableWithTooFewNodesIsRejectedWithAdvice() {
        Rejection rejection = cluster.rejected(drain("n3"));
        assertThat(rejection.reason()).isEqualTo(ErrorReason.NOT_ENOUGH_NODES);
        assertThat(rejection.message())
                .isEqualTo(
                        "node n3 cannot be drained: table 'default' wants 3 replicas of each partition, and 2 node(s)"
                                + " would be left that can hold them (up, not being drained and with a weight above 0); start"
                                + " another one first, or lower the number: aitta table set-replicas default 2");
        assertThat(cluster.rejected(drainNode(id("n3"), Optional.of(id("n1")))).message())
                .contains("table 'default'");
        cluster.accept(setReplicas("default", 2));
        cluster.accept(drain("n3"));
        assertThat(cluster.rejected(drain("n2")).message())
                .contains("1 node(s)")
                .endsWith("set-replicas default 1");
    }

    @Test
    void aNodeThatProvidesCapacityForADrainMustBeUpAndTakeReplicas() {
        cluster.accept(register("n4"));
        assertThat(cluster.rejected(byAdmin(drainNode(id("n3"), Optional.empty()), cluster.upBut("n4")))
                        .message())
                .contains("2 node(s)");
        cluster.accept(setNodeWeight(id("n4"), 0));
        assertThat(cluster.rejected(drain("n3")).message()).contains("2 node(s)");
        cluster.accept(setNodeWeight(id("n4"), 1));
        cluster.accept(drain("n3"));
        assertThat(cluster.rejected(drain("n4")).message())
                .as("it holds nothing, but what n3 has is to go there")
                .contains("node n4 cannot be drained")
                .contains("table 'default'");
        cluster.unchangedBy(drain("n3"));
    }

    @Test
    void replicasThatStayWhereTheyAreNeedNoCapacity() {
        cluster.accept(register("n4"));
        cluster.accept(setNodeWeight(id("n1"), 0));
        var n2IsDown = byAdmin(drainNode(id("n3"), Optional.empty()), cluster.upBut("n2"));
        assertThat(cluster.changes(n2IsDown))
                .as("n1 of weight 0 and n2, which is down, keep theirs")
                .isNotEmpty();
    }

    @Test
    void anUnderReplicatedTableBlocksOnlyTheDrainOfNodesThatHoldIt() {
        var pair = new TopologyDriver("n1", "n2");
        assertThat(pair.table("default").replicas()).isEqualTo(3);
        assertThat(pair.rejected(drainNode(id("n2"), Optional.empty())).message())
                .contains("wants 3 replicas")
                .endsWith("set-replicas default 1");
        pair.accept(register("n3"));
        pair.accept(drainNode(id("n3"), Optional.empty()));
        pair.accept(undrainNode(id("n3")));
        pair.accept(drainNode(id("n2"), Optional.empty()));
    }

    @Test
    void theMetaTableDoesNotBlockADrainThatLeavesItFewerReplicas() {
        cluster.accept(setReplicas("default", 1));
        cluster.accept(drain("n3"));
        cluster.accept(drain("n2"));
    }

    @Test
    void learnersNeedAnotherNodeOfTheirZone() {
        cluster.accept(register("n4"));
        cluster.accept(setNodeZone(id("n4"), "west"));
        cluster.accept(setLearners("default", "west", 1));
        var learner = PlannedMove.add(cluster.id("default", 0), id("n4"), ReplicaInfo.Role.LEARNER, MOVE_CAUSE_FILL);
        cluster.accept(new BeginMoves(cluster.topology(), List.of(learner), 1));
        cluster.accept(new EndMoves(List.of(new MoveEnd(1, Move.Outcome.DONE, "")), 2));
        assertThat(cluster.rejected(drain("n4")).message())
                .contains("wants 1 learner(s) of each partition in zone 'west', and 0 node(s) there")
                .endsWith("set-learners default west 0");
        cluster.accept(setLearners("default", "west", 0));
        cluster.accept(drain("n4"));
    }

    @Test
    void aReplacementMustBeAnotherNodeThatIsUpAndTakesReplicas() {
        assertThat(replace("n1", "n9", cluster.up())).isEqualTo(ErrorReason.NODE_NOT_FOUND);
        assertThat(replace("n1", "n1", cluster.up())).isEqualTo(ErrorReason.BAD_OPTION);
        assertThat(replace("n1", "n2", cluster.upBut("n2"))).isEqualTo(ErrorReason.NODE_NOT_UP);
        cluster.accept(register("n4"));
        cluster.accept(register("n5"));
        cluster.accept(drain("n2"));
        assertThat(replace("n1", "n2", cluster.up())).isEqualTo(ErrorReason.NODE_NOT_UP);
        cluster.accept(setNodeWeight(id("n3"), 0));
        assertThat(replace("n1", "n3", cluster.up())).isEqualTo(ErrorReason.NOT_ENOUGH_NODES);

        cluster.accept(drainNode(id("n1"), Optional.of(id("n4"))));
        assertThat(cluster.node("n1").replacedBy()).contains(id("n4"));
        cluster.accept(removeNode(id("n4"), false));
        assertThat(cluster.node("n1"))
                .as("a replacement that is gone is none")
                .isEqualTo(TopologyStateTest.node("n1", 1).drained(Optional.empty()));
    }

    @Test
    void aNodeThatHoldsNothingIsRemovedAndItsDataDirectoryCannotComeBack() {
        cluster.accept(register("n4"));
        cluster.accept(removeNode(id("n4"), false));
        assertThat(cluster.topology().node(id("n4"))).isEmpty();
        assertThat(cluster.topology().removed())
                .containsExactly(RemovedNodeRecord.newBuilder()
                        .setNode("n4")
                        .setIncarnation("i-n4")
                        .setRemovedEpoch(cluster.topology().epoch().value())
                        .build());
        Rejection back = cluster.rejected(register("n4"));
        assertThat(back.reason()).isEqualTo(ErrorReason.NODE_REMOVED);
        assertThat(back.message()).contains("n4").contains("epoch 3").contains("delete the content");
        assertThat(cluster.rejected(drain("n4")).message()).contains("removed in epoch 3");

        cluster.accept(new RegisterNode(NodeInfo.unregistered(id("n4"), "i-new", "n4", 1, 2, 3, "z", 1)));
        cluster.accept(removeNode(id("n4"), false));
        assertThat(cluster.rejected(register("n4")).reason())
                .as("nor after another one had its id")
                .isEqualTo(ErrorReason.NODE_REMOVED);
    }

    @Test
    void aNodeWithReplicasIsNotRemovedUnlessItIsPermanentlyLost() {
        Rejection full = cluster.rejected(byAdmin(removeNode(id("n1"), false), cluster.upBut("n1")));
        assertThat(full.reason()).isEqualTo(ErrorReason.NODE_NOT_EMPTY);
        assertThat(full.message()).contains("18 replica(s)").contains("drain").contains("--force");
        assertThat(cluster.rejected(removeNode(id("n1"), true)).reason()).isEqualTo(ErrorReason.NODE_IS_UP);
        assertThat(cluster.rejected(removeNode(id("n9"), true)).reason()).isEqualTo(ErrorReason.NODE_NOT_FOUND);

        cluster.accept(byAdmin(removeNode(id("n1"), true), cluster.upBut("n1")));
        assertThat(cluster.node("n1")).isEqualTo(TopologyStateTest.node("n1", 1).declaredLost());
        cluster.unchangedBy(byAdmin(removeNode(id("n1"), true), cluster.upBut("n1")));
    }

    @Test
    void aNodeThatWasDeclaredLostIsRemovedOnceAllItsReplicasAreReplaced() {
        cluster.accept(byAdmin(removeNode(id("n1"), true), cluster.upBut("n1")));
        for (PartitionInfo held : cluster.topology().partitionsOn(id("n1"))) {
            var away = PlannedMove.remove(held.id(), id("n1"), MOVE_CAUSE_REPAIR);
            cluster.accept(new BeginMoves(cluster.topology(), List.of(away), 1));
            long move = cluster.topology().moves().begun();
            cluster.accept(new EndMoves(List.of(new MoveEnd(move, Move.Outcome.DONE, "")), 2));
        }
        cluster.accept(byAdmin(removeNode(id("n1"), true), cluster.upBut("n1")));
        assertThat(cluster.topology().node(id("n1"))).isEmpty();
        assertThat(cluster.table("default").balanceDue()).isTrue();
    }

    @Test
    void theLastNodeAndTheLastMemberOfMetaCannotBeRemoved() {
        var single = new TopologyDriver("n1");
        assertThat(single.rejected(byAdmin(removeNode(id("n1"), true), Set.of()))
                        .reason())
                .isEqualTo(ErrorReason.NOT_ENOUGH_NODES);
        single.accept(register("n2"));
        Rejection meta = single.rejected(byAdmin(removeNode(id("n1"), true), Set.of(id("n2"))));
        assertThat(meta.reason()).isEqualTo(ErrorReason.NOT_ENOUGH_NODES);
        assertThat(meta.message()).contains("_meta");
    }

    private ErrorReason replace(String node, String replacement, Set<NodeId> up) {
        return cluster.rejected(byAdmin(drainNode(id(node), Optional.of(id(replacement))), up))
                .reason();
    }

    private DrainNodeRequest drain(String node) {
        return drainNode(id(node), Optional.empty());
    }

    private ReportBalanced balanced(String... tables) {
        return new ReportBalanced(cluster.topology().epoch(), List.of(tables));
    }

    private static RegisterNode register(String node) {
        return new RegisterNode(TopologyStateTest.node(node, 1));
    }

    private CreateTableRequest create(String name) {
        return createTable(name, OptionalInt.of(1), OptionalInt.empty(), TableOptions.getDefaultInstance());
    }
}
