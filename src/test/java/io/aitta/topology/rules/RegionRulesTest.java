package io.aitta.topology.rules;

import static io.aitta.proto.v1.ErrorReason.BAD_ZONE;
import static io.aitta.proto.v1.ErrorReason.NOT_ENOUGH_NODES;
import static io.aitta.topology.rules.AdminRequests.moveToRegion;
import static io.aitta.topology.rules.AdminRequests.place;
import static io.aitta.topology.rules.TopologyDriver.byAdmin;
import static io.aitta.topology.rules.TopologyDriver.id;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Maps;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.common.Zones;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.SetPlacementRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Regions;
import io.aitta.topology.Rejection;
import io.aitta.topology.ReplicaEnd;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.SplitPoints;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.TopologyCommand.RegisterNode;
import io.aitta.topology.membership.DowningRule;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A cluster with three nodes in the region east, which hold {@code _meta}, and two in west. */
class RegionRulesTest {
    private static final NodeId E1 = id("e1");
    private static final NodeId W1 = id("w1");
    private static final NodeId W2 = id("w2");
    private static final Set<NodeId> WEST = Set.of(W1, W2);

    private final TopologyDriver cluster = new TopologyDriver("e1", "e2", "e3");

    @BeforeEach
    void placeInEast() {
        cluster.accept(AdminRequests.dropTable("default"));
        WEST.forEach(node -> cluster.accept(new RegisterNode(TopologyStateTest.node(node.value(), 1))));
        Map.of("e1", "east.a", "e2", "east.b", "e3", "east.c", "w1", "west", "w2", "west")
                .forEach((node, zone) -> cluster.accept(AdminRequests.setNodeZone(id(node), zone)));
        cluster.accept(place("east", Map.of("west", 2)));
        create("t");
    }

    // ---- placing ------------------------------------------------------------------------------------------------

    @Test
    void aNewTableInheritsThePlacementOfTheCluster() {
        assertThat(cluster.table("t").voterZones()).containsExactly("east");
        assertThat(cluster.table("t").learners()).isEqualTo(Map.of("west", 2));
        assertThat(cluster.topology().partitionsOf("t"))
                .allSatisfy(partition -> assertThat(partition.voters()).doesNotContainAnyElementsOf(WEST));
        cluster.unchangedBy(place("east", Map.of()));
    }

    @Test
    void aRegionWithTooFewNodesGetsAsManyVotersOfANewTableAsItCan() {
        cluster.accept(moveToRegion("west"));
        create("u");
        assertThat(cluster.topology().partitionsOf("u")).allSatisfy(partition -> {
            assertThat(partition.voters()).hasSize(3).containsAll(WEST);
            assertThat(partition.preferredPrimary()).isIn(WEST);
        });
    }

    @Test
    void zonesThatCannotHoldAMajorityOrAPrimaryAreRejected() {
        assertThat(cluster.rejected(place("north", Map.of())).message()).startsWith("no node is in zone 'north'");
        assertThat(cluster.rejected(place("east.a", Map.of())).message())
                .contains("needs 2 nodes in east.a", "not in maintenance");
        assertThat(cluster.rejected(place("east", Map.of("west", 3))).reason()).isEqualTo(NOT_ENOUGH_NODES);
        assertThat(cluster.rejected(byAdmin(moveToRegion("west"), cluster.upBut("w2")))
                        .reason())
                .isEqualTo(NOT_ENOUGH_NODES);
        var fourZones =
                place("east", Map.of()).toBuilder().addVoterZones("west").addPrimaryZones("west");
        assertThat(cluster.rejected(fourZones.build()).message()).contains("might have no voter there");
    }

    @Test
    void commandsThatThePlannerWouldUndoAreRejected() {
        var toWest = AdminRequests.moveReplica("t", 0, Optional.of(E1), Optional.of(W1), false, OptionalLong.empty());
        assertThat(cluster.rejected(toWest).reason()).isEqualTo(BAD_ZONE);
        cluster.accept(
                place("east", Map.of()).toBuilder().addPrimaryZones("east.b").build());
        assertThat(cluster.rejected(AdminRequests.preferPrimary("t", 0, E1)).message())
                .contains("such as e2");
    }

    // ---- moving -------------------------------------------------------------------------------------------------

    @Test
    void aMoveSwapsTheRegionsAndLeavesOtherTablesWhereTheyAre() {
        create("local");
        cluster.accept(SetPlacementRequest.newBuilder()
                .setTable("local")
                .setAnywhere(true)
                .build());
        cluster.accept(moveToRegion("west"));

        for (String table : List.of("_meta", "t")) {
            assertThat(cluster.table(table).voterZones()).containsExactly("west");
            assertThat(cluster.table(table).learners()).isEqualTo(Map.of("east", 2));
        }
        assertThat(cluster.table("local").voterZones()).isEmpty();
        cluster.unchangedBy(moveToRegion("west"));
    }

    @Test
    void onlyTheRegionOfTheVotersCountsForAMajorityOfTheNodes() {
        assertThat(new Regions(cluster.topology()).distantNodes()).isEqualTo(WEST);
        cluster.accept(moveToRegion("west"));
        Topology moved = cluster.topology().toBuilder()
                .update(PartitionId.META, meta -> PartitionInfo.bootstrapped(meta.id(), List.of(W1, W2, E1)))
                .build();

        assertThat(DowningRule.hasQuorum(WEST, cluster.up(), moved)).isTrue();
        assertThat(DowningRule.hasQuorum(cluster.upBut("w1", "w2"), cluster.up(), moved))
                .isFalse();
        assertThat(DowningRule.hasQuorum(cluster.upBut("w1"), cluster.up(), moved))
                .isTrue();
    }

    @Test
    void theOrchestratorLeavesTheRegionOfLearnersIfAnotherNodeCanTakeIt() {
        var regions = new Regions(cluster.topology());
        assertThat(regions.shouldOrchestratorLeave(W1, cluster.up())).isTrue();
        assertThat(regions.shouldOrchestratorLeave(W1, WEST)).isFalse();
        assertThat(regions.shouldOrchestratorLeave(E1, cluster.up())).isFalse();
    }

    // ---- failing over -------------------------------------------------------------------------------------------

    @Test
    void aFailoverNeedsALostMajorityAndASurvivorInTheRegion() {
        Topology topology = cluster.topology();
        assertThat(obstacle(topology, "west", cluster.upBut("e1"), Map.of()).map(Rejection::reason))
                .contains(ErrorReason.RECOVERY_NOT_NEEDED);
        assertThat(obstacle(topology, "east", WEST, Map.of()).map(Rejection::reason))
                .contains(ErrorReason.NODE_NOT_UP);
        assertThat(obstacle(topology, "west", WEST, Map.of())).isEmpty();
    }

    @Test
    void aRegionThatIsLostDuringAMoveCanBeFailedOverAlthoughMetaHasMoved() {
        cluster.accept(moveToRegion("west"));
        var moved = Membership.ofVoters(W1, W2, E1);
        Topology topology = withLearners().toBuilder()
                .update(PartitionId.META, meta -> PartitionInfo.bootstrapped(meta.id(), moved.voters()))
                .build();

        assertThat(obstacle(topology, "west", WEST, Map.of(t(0), end(0, 1, 90))))
                .isEmpty();
        var arrived = Map.of(t(0), new ReplicaEnd(SlotRange.evenPart(0, 2), new Term(1), 90, 1, moved, null));
        assertThat(obstacle(topology, "west", WEST, arrived).map(Rejection::reason))
                .contains(ErrorReason.RECOVERY_NOT_NEEDED);
    }

    @Test
    void aRepeatedFailoverDoesNotLeaveOutASurvivorThatIsStillRestarting() {
        var ends = Map.of(t(0), end(0, 1, 90));
        Topology successor = failOver(withLearners(), ends, ends).topology();

        for (NodeId running : WEST) {
            var survivors = new ForcedTopology.Survivors(successor, Map.of(running, ends), Set.of());
            assertThat(FailoverRules.obstacle(survivors, "west", Set.of(running), 0))
                    .map(Rejection::message)
                    .hasValueSatisfying(message -> assertThat(message).contains("has taken over already, and waits"));
            assertThat(FailoverRules.obstacle(survivors, "west", Set.of(running), FailoverRules.RESTART_MILLIS))
                    .isEmpty();
        }
    }

    @Test
    void aFailoverIsDecidedByASurvivorThatFencesTheOthersOrSaysThatThereIsNone() {
        Topology topology = cluster.topology();
        assertThat(FailoverRules.inOrderOfAdoption(topology, Set.of(E1, W2)))
                .extracting(NodeInfo::id)
                .containsExactly(W2, E1);
        assertThat(FailoverRules.unfenced(topology, Set.of(W2))).isEmpty();
        assertThat(FailoverRules.unfenced(topology, Set.of(E1))).containsExactly(id("e2"), id("e3"));
    }

    @Test
    void aNodeThatReturnsEmptyAfterAFailoverHasTheZoneThatWasSetForIt() {
        cluster.accept(AdminRequests.setNodeWeight(E1, 5));
        Topology successor = failOver(withLearners(), Map.of(), Map.of()).topology();
        var empty = NodeInfo.unregistered(E1, "empty", "e1", 1, 2, 3, Zones.DEFAULT, 1);
        var moved = NodeInfo.unregistered(E1, "empty", "e1", 1, 2, 3, "west", 1);

        Topology returned = Topologies.after(successor, new RegisterNode(empty));
        assertThat(returned.zoneOf(E1)).isEqualTo("east.a");
        assertThat(returned.node(E1).orElseThrow().weight()).isEqualTo(5);
        assertThat(Topologies.changes(returned, new RegisterNode(empty)))
                .as("at its next start")
                .isEmpty();
        assertThat(Topologies.after(successor, new RegisterNode(moved)).zoneOf(E1))
                .isEqualTo("west");
    }

    @Test
    void aFailoverContinuesFromTheMostCompleteLogAndPromotesTheOtherLearner() {
        Topology last = withLearners();
        var forced = failOver(last, Map.of(t(0), end(0, 1, 90)), Map.of(t(0), end(0, 2, 80)));
        Topology topology = forced.topology();

        assertThat(topology.nodes()).extracting(NodeInfo::id).containsExactly(ForcedTopology.LOST, W1, W2);
        assertThat(topology.table("t").orElseThrow().voterZones()).containsExactly("west");
        assertThat(topology.table("t").orElseThrow().learners()).isEqualTo(Map.of("east", 2));
        assertThat(forced.sources().get(t(0)).node()).as("the later term").isEqualTo(W2);
        PartitionInfo kept = topology.partition(t(0)).orElseThrow();
        assertThat(kept.recovering()).isTrue();
        assertThat(kept.voters()).containsExactly(W2);
        assertThat(topology.moves().inProgress())
                .singleElement()
                .matches(move -> move.promotes() && move.to().equals(Optional.of(W1)));
        assertThat(topology.hasLostAllReplicas(topology.partition(t(1)).orElseThrow()))
                .isTrue();
        assertThat(TopologyCodec.decode(TopologyCodec.encode(topology))).isEqualTo(topology);
    }

    @Test
    void aPartitionWhoseMajorityHasSurvivedIsNotForced() {
        var group = Membership.ofVoters(W1, W2, E1);
        Topology last = cluster.topology().toBuilder()
                .update(
                        t(0),
                        old -> PartitionInfo.bootstrapped(t(0), group.voters()).withSlots(old.slots()))
                .build();
        var ends = Map.of(t(0), new ReplicaEnd(SlotRange.evenPart(0, 2), new Term(1), 90, 1, group, null));
        var forced = failOver(last, ends, ends);

        PartitionInfo kept = forced.topology().partition(t(0)).orElseThrow();
        assertThat(kept.recovering()).isFalse();
        assertThat(kept.voters()).containsExactly(W1, W2);
        assertThat(forced.sources().get(t(0)).isComplete()).isTrue();
    }

    @Test
    void aSplitThatOnlyTheLogOfOneSurvivorHasIsKept() {
        SlotRange slots = SlotRange.evenPart(0, 2);
        var split = Map.of(
                t(0), new ReplicaEnd(SplitPoints.lowerHalf(slots), new Term(1), 91, 1, Membership.NONE, null),
                t(2), new ReplicaEnd(SplitPoints.upperHalf(slots), new Term(1), 91, 1, Membership.NONE, null));
        Topology topology =
                failOver(withLearners(), Map.of(t(0), end(0, 1, 90)), split).topology();

        assertThat(topology.partition(t(2)).orElseThrow().slots()).isEqualTo(SplitPoints.upperHalf(slots));
        assertThat(topology.partitionsOn(W2)).extracting(PartitionInfo::id).containsExactly(t(0), t(2));
        assertThat(topology.moves().inProgress())
                .as("a partition that splits cannot move")
                .isEmpty();
    }

    @Test
    void onlyTheNodesOfTheVotersRegionDoNotSuspectEachOtherOfAFailover() {
        var regions = new Regions(cluster.topology());
        assertThat(regions.possibleSuccessors(E1)).containsExactly(W1, W2);
        assertThat(regions.possibleSuccessors(W1)).isEqualTo(cluster.upBut("w1"));
        cluster.accept(SetPlacementRequest.newBuilder().setAnywhere(true).build());
        assertThat(new Regions(cluster.topology()).possibleSuccessors(W1)).isEmpty();
    }

    /** @param ends the replicas of each survivor */
    private static Optional<Rejection> obstacle(
            Topology last, String region, Set<NodeId> survivors, Map<PartitionId, ReplicaEnd> ends) {
        var all = new ForcedTopology.Survivors(last, Maps.asMap(survivors, node -> ends), Set.of());
        return FailoverRules.obstacle(all, region, survivors, 0);
    }

    private void create(String table) {
        cluster.accept(AdminRequests.createTable(
                table, OptionalInt.of(2), OptionalInt.of(3), TableOptions.getDefaultInstance()));
    }

    private PartitionId t(int partition) {
        return cluster.id("t", partition);
    }

    private Topology withLearners() {
        return cluster.topology().toBuilder()
                .update(
                        t(0),
                        partition -> partition.with(ReplicaInfo.learner(W1)).with(ReplicaInfo.learner(W2)))
                .build();
    }

    private static ReplicaEnd end(int partition, long term, long index) {
        var group = new Membership(List.of(E1, id("e2"), id("e3")), List.of(W1, W2));
        return new ReplicaEnd(SlotRange.evenPart(partition, 2), new Term(term), index, 1, group, null);
    }

    private static ForcedTopology failOver(
            Topology last, Map<PartitionId, ReplicaEnd> onW1, Map<PartitionId, ReplicaEnd> onW2) {
        var survivors = new ForcedTopology.Survivors(last, Map.of(W1, onW1, W2, onW2), Set.of());
        return ForcedTopology.inRegion("west", survivors, "new", 0);
    }
}
