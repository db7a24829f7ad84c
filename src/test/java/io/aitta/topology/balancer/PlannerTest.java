package io.aitta.topology.balancer;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_BALANCE;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_DRAIN;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_EXCESS;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_FILL;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_REPAIR;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_ZONE;
import static io.aitta.topology.balancer.PlanWorld.id;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.NumberedDatabases;
import io.aitta.common.PartitionId;
import io.aitta.raft.Term;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Primary;
import io.aitta.topology.ReplicaInfo.Role;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class PlannerTest {
    private static final PartitionId FIRST = new PartitionId("t", 1, 0);

    @Test
    void theNumberedDatabasesFollowThePrimaryOfDefault() {
        var world = new PlanWorld()
                .nodes("n1", "n2", "n3", "n4")
                .table("default", 3, "n1 n2 n3")
                .table("1", 3, "n2 n3 n1")
                .table("15", 3, "n3 n2 n1")
                .table("2", 1, "n4")
                .table("16", 3, "n2 n3 n1");
        Supplier<List<String>> primaries = () -> {
            world.settle();
            return Stream.of("1", "15", "2", "16")
                    .map(table -> world.partition(table, 0).preferredPrimary().value())
                    .toList();
        };
        assertThat(primaries.get()).containsExactly("n1", "n1", "n4", "n2");

        world.down("n1").change("default", 0, first -> first.withPrimary(new Primary(new Term(2), id("n3"))));
        assertThat(primaries.get()).containsExactly("n3", "n3", "n4", "n2");

        world.back("n1");
        assertThat(primaries.get()).containsExactly("n1", "n1", "n4", "n2");
    }

    @Test
    void balancingKeepsTheNumberedDatabasesTogether() {
        var world = new PlanWorld().nodes("n1", "n2", "n3");
        NumberedDatabases.TABLES.forEach(
                table -> world.table(table, 3, "n1 n2 n3").balance(table));
        world.settle();
        assertThat(NumberedDatabases.TABLES)
                .extracting(table -> world.partition(table, 0).preferredPrimary())
                .containsOnly(world.partition("default", 0).preferredPrimary());
    }

    // ---- repair ---------------------------------------------------------------------------------------------------

    @Test
    void nothingIsPlannedForANewlyCreatedTable() {
        PlanWorld world =
                new PlanWorld().nodes("n1", "n2", "n3", "n4").placed("t", 3, 50).balance("t");
        assertThat(world.plan())
                .usingRecursiveComparison()
                .ignoringFields("balance")
                .isEqualTo(new Planner.Plan(List.of(), List.of(), tables()));
    }

    @Test
    void aLostReplicaIsReplacedByTheLeastLoadedNodeOfTheBestZone() {
        var world = new PlanWorld()
                .node("a1", "a", 1)
                .node("b1", "b", 1)
                .node("b2", "b", 1)
                .node("b3", "b", 1)
                .node("c1", "c", 1)
                .table("t", 3, "a1 b1 c1", "a1 b2 c1", "a1 b2 c1")
                .lost("b1");
        assertThat(world.planned()).containsExactly(PlannedMove.replace(FIRST, id("b1"), id("b3"), MOVE_CAUSE_REPAIR));
    }

    @Test
    void theLoadOfANodeIsRelativeToItsWeight() {
        var world = new PlanWorld()
                .nodes("n1", "n2")
                .node("big", "z", 4)
                .table("t", 1, "n1", "n2", "big", "big")
                .table("u", 2, "n1 big", "n1 n2")
                .change("t", 0, partition -> partition.withReplicasWanted(2));
        assertThat(world.planned()).containsExactly(PlannedMove.add(FIRST, id("big"), Role.VOTER, MOVE_CAUSE_FILL));
    }

    @Test
    void aNodeThatReturnsBeforeItIsLostChangesNothing() {
        PlanWorld world =
                new PlanWorld().nodes("n1", "n2", "n3", "n4").placed("t", 3, 20).down("n2");
        assertThat(world.planned()).isEmpty();
        assertThat(world.back("n2").planned()).isEmpty();
    }

    @Test
    void aNodeThatIsBackAfterItWasReplacedGetsItsShareWhenBalanced() {
        PlanWorld world =
                new PlanWorld().nodes("n1", "n2", "n3", "n4").placed("t", 3, 20).lost("n2");
        world.settle();
        assertThat(world.voters("t")).containsOnlyKeys("n1", "n3", "n4");
        assertThat(world.back("n2").planned()).isEmpty();
        world.balance("t").settle();
        assertThat(world.voters("t").values()).containsOnly(15);
    }

    @Test
    void withoutAReplacementALostVoterIsKeptUntilItsNodeIsDeclaredLost() {
        PlanWorld world = new PlanWorld()
                .nodes("n1", "n2", "n3")
                .table("t", 3, "n1 n2 n3")
                .lost("n3");
        assertThat(world.planned()).isEmpty();
        world.override("n3", NodeInfo::declaredLost);
        assertThat(world.planned()).containsExactly(PlannedMove.remove(FIRST, id("n3"), MOVE_CAUSE_REPAIR));
    }

    @Test
    void aNodeThatWasDeclaredLostAndIsBackStillHasAVoteUntilItIsReplaced() {
        PlanWorld world =
                new PlanWorld().nodes("n1", "n2", "n3").table("t", 2, "n1 n2").override("n2", NodeInfo::declaredLost);
        assertThat(world.planned()).containsExactly(PlannedMove.replace(FIRST, id("n2"), id("n3"), MOVE_CAUSE_REPAIR));
    }

    @Test
    void aLostReplicaBeyondTheWantedNumberIsJustRemoved() {
        var world = new PlanWorld()
                .nodes("n1", "n2", "n3", "n4", "n5")
                .table("t", 3, "n1 n2 n3 n4")
                .lost("n2");
        assertThat(world.planned()).containsExactly(PlannedMove.remove(FIRST, id("n2"), MOVE_CAUSE_REPAIR));
    }

    @Test
    void nothingIsPlannedForAPartitionWithoutAMajority() {
        var world = new PlanWorld().nodes("n1", "n2", "n3", "n4", "n5").table("t", 3, "n1 n2 n3");
        world.lost("n2").lost("n3").balance("t");
        assertThat(world.planned()).isEmpty();
    }

    @Test
    void repairsArePlannedBeforeLessUrgentMoves() {
        var world = new PlanWorld()
                .nodes("n1", "n2", "n3", "n4")
                .table("t", 3, "n1 n2", "n1 n3 n4", "n1 n2 n3")
                .lost("n3");
        assertThat(world.planned())
                .extracting(PlannedMove::cause)
                .containsExactly(MOVE_CAUSE_REPAIR, MOVE_CAUSE_REPAIR, MOVE_CAUSE_FILL);
    }

    // ---- filling up -----------------------------------------------------------------------------------------------

    @Test
    void theTableOfASingleNodeGainsReplicasAsNodesJoin() {
        PlanWorld world = new PlanWorld()
                .nodes("n1")
                .table("t", 3, "n1", "n1", "n1", "n1")
                .balance("t");
        assertThat(world.planned()).isEmpty();
        world.nodes("n2").settle();
        assertThat(world.voters("t")).isEqualTo(Map.of("n1", 4, "n2", 4));
        world.nodes("n3").settle();
        assertThat(world.voters("t")).isEqualTo(Map.of("n1", 4, "n2", 4, "n3", 4));
        world.nodes("n4").settle();
        assertThat(world.voters("t")).isEqualTo(Map.of("n1", 3, "n2", 3, "n3", 3, "n4", 3));
        assertThat(world.primaries("t").values()).containsOnly(1);
    }

    @Test
    void changingFromThreeReplicasToFiveAndBackLeavesEveryNodeItsShare() {
        PlanWorld world =
                new PlanWorld().nodes("n1", "n2", "n3", "n4", "n5", "n6").placed("t", 3, 24);
        world.change("t", table -> table.withReplicas(5)).settle();
        assertThat(world.voters("t").values()).containsOnly(20);
        assertThat(world.done)
                .extracting(PlannedMove::cause)
                .containsOnly(MOVE_CAUSE_FILL)
                .hasSize(48);
        world.change("t", table -> table.withReplicas(3)).settle();
        assertThat(world.voters("t").values()).containsOnly(12);
        assertThat(world.done).hasSize(96);
    }

    @Test
    void aPartitionsReplicaCountOverridesThatOfItsTable() {
        var world = new PlanWorld().nodes("n1", "n2", "n3", "n4").table("t", 2, "n1 n2", "n3 n4");
        world.change("t", 0, partition -> partition.withReplicasWanted(4)).settle();
        assertThat(world.partition("t", 0).voters()).hasSize(4);
        assertThat(world.partition("t", 1).voters()).hasSize(2);
    }

    @Test
    void surplusReplicasAreRemovedFromDrainingNodesFirstAndKeepTheMajority() {
        var world = new PlanWorld()
                .nodes("n1", "n2", "n3", "n4", "n5")
                .table("t", 3, "n1 n2 n3 n4 n5")
                .drain("n3");
        assertThat(world.planned()).containsExactly(PlannedMove.remove(FIRST, id("n3"), MOVE_CAUSE_EXCESS));
        world = new PlanWorld()
                .nodes("n1", "n2", "n3", "n4", "n5")
                .table("t", 3, "n1 n2 n3 n4 n5")
                .drain("n3");
        world.down("n1").down("n2").settle();
        assertThat(world.partition("t", 0).voters())
                .contains(id("n4"), id("n5"))
                .hasSize(3);
    }

    // ---- draining -------------------------------------------------------------------------------------------------

    @Test
    void aDrainedNodeLosesAllItsReplicasAndItsPrimariesAtOnce() {
        PlanWorld world =
                new PlanWorld().nodes("n1", "n2", "n3", "n4").placed("t", 3, 20).drain("n2");
        Planner.Plan plan = world.plan();
        assertThat(plan.preferences()).hasSize(5);
        assertThat(plan.moves()).hasSize(15).extracting(PlannedMove::cause).containsOnly(MOVE_CAUSE_DRAIN);
        world.settle();
        assertThat(world.voters("t")).isEqualTo(Map.of("n1", 20, "n3", 20, "n4", 20));
        assertThat(world.primaries("t")).doesNotContainKey("n2");
    }

    @Test
    void aReplacementGetsAllReplicasOfTheDrainedNodeAsFarAsZonesAllow() {
        var world = new PlanWorld()
                .node("a1", "a", 1)
                .node("a2", "a", 1)
                .node("b1", "b", 1)
                .node("b2", "b", 1)
                .table("t", 2, "a1 b1", "a1 b2", "a2 b1")
                .override("a1", overrides -> overrides.drained(Optional.of(id("b2"))));
        assertThat(world.planned())
                .as("b2 would put both replicas in one zone")
                .extracting(PlannedMove::to)
                .containsOnly(Optional.of(id("a2")));
        world.node("a3", "a", 1).override("a1", overrides -> overrides.drained(Optional.of(id("a3"))));
        assertThat(world.planned()).extracting(PlannedMove::to).containsOnly(Optional.of(id("a3")));
    }

    @Test
    void drainedReplicasStayIfNoNodeCanTakeThem() {
        PlanWorld world =
                new PlanWorld().nodes("n1", "n2", "n3").placed("t", 3, 10).balance("t");
        world.drain("n1").settle();
        assertThat(world.done).isEmpty();
        assertThat(world.primaries("t")).doesNotContainKey("n1");
        assertThat(UnmovableReplicas.on(
                        world.topology(), PlanWorld.id("n1"), world.conditions().up()))
                .extracting(UnmovableReplicas::sentence)
                .containsExactly(
                        "10 replicas cannot be moved: table 't' wants 3 of each partition, and 2 nodes can hold"
                                + " them; add a node or lower the replicas of table 't'");
        world.drain("n2").drain("n3");
        assertThat(world.planned()).as("all are drained").isEmpty();
    }

    // ---- balance --------------------------------------------------------------------------------------------------

    @Test
    void aNewNodeIsFilledOnlyWhenBalanceIsDueAndNotPaused() {
        PlanWorld world =
                new PlanWorld().nodes("n1", "n2", "n3").placed("t", 3, 40).nodes("n4");
        assertThat(world.plan())
                .usingRecursiveComparison()
                .ignoringFields("balance")
                .isEqualTo(new Planner.Plan(List.of(), List.of(), tables()));
        world.balance("t");
        assertThat(world.planned()).hasSize(30).extracting(PlannedMove::cause).containsOnly(MOVE_CAUSE_BALANCE);
        world.pauseBalancing();
        assertThat(world.plan())
                .usingRecursiveComparison()
                .ignoringFields("balance")
                .isEqualTo(new Planner.Plan(List.of(), List.of(), tables("t")));
    }

    @Test
    void weightsOneTwoSevenGetProportionalShares() {
        PlanWorld world = new PlanWorld().node("n1", "z", 1).placed("t", 1, 100);
        world.node("n2", "z", 2).node("n3", "z", 7).balance("t").settle();
        assertThat(world.voters("t")).isEqualTo(Map.of("n1", 10, "n2", 20, "n3", 70));
        assertThat(world.done).hasSize(90);
    }

    @Test
    void threeReplicasInTwoZonesAreSplitTwoToOne() {
        PlanWorld world = new PlanWorld()
                .node("a1", "a", 1)
                .node("a2", "a", 1)
                .node("a3", "a", 1)
                .placed("t", 3, 30);
        world.node("b1", "b", 1).node("b2", "b", 1).node("b3", "b", 1).balance("t");
        assertThat(world.planned()).hasSize(30).extracting(PlannedMove::cause).containsOnly(MOVE_CAUSE_ZONE);
        world.settle();
        assertThat(world.voters("t").values()).containsOnly(15);
        assertThat(world.done).as("the fewest there can be").hasSize(45);
        for (PartitionInfo partition : world.partitions("t")) {
            var zones = new HashSet<String>();
            partition.voters().forEach(node -> zones.add(world.info(node).zone()));
            assertThat(zones).hasSize(2);
        }
    }

    @Test
    void aNodeOfWeightZeroIsEmptiedWhenBalancedAndGetsNothing() {
        PlanWorld world =
                new PlanWorld().nodes("n1", "n2", "n3").placed("t", 2, 30).node("n3", "z", 0);
        assertThat(world.planned()).isEmpty();
        world.balance("t").settle();
        assertThat(world.voters("t")).isEqualTo(Map.of("n1", 30, "n2", 30));
        world.change("t", table -> table.withReplicas(3));
        assertThat(world.planned()).isEmpty();
    }

    @Test
    void aNodeOfWeightZeroKeepsReplicasThatNoOtherNodeCanTake() {
        PlanWorld world = new PlanWorld()
                .nodes("n1", "n2", "n3")
                .placed("t", 3, 10)
                .node("n3", "z", 0)
                .balance("t");
        world.settle();
        assertThat(world.voters("t").values()).containsOnly(10);
        assertThat(world.primaries("t")).isEqualTo(Map.of("n1", 5, "n2", 5));
        assertThat(world.plan().unbalanced()).isEmpty();
    }

    @Test
    void aMoveInProgressCountsAsDoneAndItsPartitionIsLeftAlone() {
        PlanWorld world =
                new PlanWorld().nodes("n1", "n2").table("t", 1, "n1", "n1").balance("t");
        assertThat(world.planned()).hasSize(1);
        world.begin(PlannedMove.replace(FIRST, id("n1"), id("n2"), MOVE_CAUSE_BALANCE));
        assertThat(world.plan())
                .usingRecursiveComparison()
                .ignoringFields("balance")
                .isEqualTo(new Planner.Plan(List.of(), List.of(), tables("t")));
        assertThat(world.lost("n2").planned()).isEmpty();
    }

    @Test
    void aNodeThatIsDownForAWhileKeepsItsShareAndIsWaitedFor() {
        PlanWorld world =
                new PlanWorld().nodes("n1", "n2", "n3").placed("t", 1, 30).nodes("n4", "n5");
        world.balance("t").down("n5");
        world.settle();
        assertThat(world.voters("t").getOrDefault("n4", 0)).isEqualTo(6);
        assertThat(world.plan().unbalanced()).containsExactly("t");
        world.back("n5").settle();
        assertThat(world.voters("t").values()).containsOnly(6);
        assertThat(world.plan().unbalanced()).isEmpty();
        assertThat(world.done).hasSize(12);
    }

    @Test
    void aChainOfMovesIsFoundWhereNoDirectOneIsPossible() {
        // n1 has a replica too many and n2 one too few, but n2 already holds every partition of n1.
        var world = new PlanWorld()
                .node("n1", "z", 1)
                .node("n2", "z", 3)
                .node("n3", "z", 2)
                .node("n4", "z", 2)
                .table("t", 2, "n1 n2", "n1 n2", "n1 n2", "n2 n3", "n2 n4", "n3 n4", "n3 n4", "n3 n4")
                .balance("t");
        world.settle();
        assertThat(world.voters("t")).isEqualTo(Map.of("n1", 2, "n2", 6, "n3", 4, "n4", 4));
        assertThat(world.done).hasSize(2);
    }

    @Test
    void aNewNodeGetsItsPartOfManySmallTablesToo() {
        PlanWorld world = new PlanWorld().nodes("n1", "n2", "n3");
        for (int table = 0; table < 40; table++) {
            world.table("small-" + table, 3, "n1 n2 n3");
        }
        world.nodes("n4");
        assertThat(world.planned()).isEmpty();
        List.copyOf(world.tables()).forEach(world::balance);
        world.settle();
        assertThat(world.done).as("as few as will do").hasSize(30);
        int held = 0;
        int led = 0;
        for (String table : world.tables()) {
            held += world.voters(table).getOrDefault("n4", 0);
            led += world.primaries(table).getOrDefault("n4", 0);
        }
        assertThat(held).isEqualTo(30);
        assertThat(led).isBetween(9, 11);
    }

    @Test
    void aNewNodeThatIsDownDoesNotKeepSmallTablesFromAnother() {
        PlanWorld world = new PlanWorld().nodes("n1", "n2", "n3", "n4").down("n3");
        for (int table = 0; table < 8; table++) {
            world.table("small-" + table, 2, "n1 n2").balance("small-" + table);
        }
        assertThat(world.planned()).hasSize(4).extracting(PlannedMove::to).containsOnly(Optional.of(id("n4")));
    }

    @Test
    void preferredPrimariesAreEvenedOutOverChainsWithoutAnyMove() {
        var world = new PlanWorld()
                .nodes("n1", "n2", "n3")
                .table("t", 2, "n1 n2", "n1 n2", "n1 n2", "n1 n2", "n2 n3", "n2 n3", "n3 n1", "n3 n1")
                .change("t", table -> table.withReplicas(2));
        assertThat(world.plan().preferences()).isEmpty();
        world.balance("t").settle();
        assertThat(world.done.stream().filter(move -> move.cause() != MOVE_CAUSE_BALANCE))
                .isEmpty();
        assertThat(world.primaries("t").values()).allMatch(count -> count == 2 || count == 3);
    }

    // ---- learners -------------------------------------------------------------------------------------------------

    @Test
    void learnersAreKeptInTheirRequestedZoneAsFarAsItHasNodes() {
        var world = new PlanWorld()
                .node("a1", "a", 1)
                .node("a2", "a", 1)
                .table("t", 1, "a1", "a2")
                .change("t", table -> table.withLearners("far", 2));
        assertThat(world.planned()).as("no node there").isEmpty();
        world.node("f1", "far", 1).settle();
        assertThat(world.learners("t")).isEqualTo(Map.of("f1", 2));
        world.node("f2", "far", 1).node("f3", "far", 1).settle();
        assertThat(world.learners("t")).isEqualTo(Map.of("f1", 2, "f2", 1, "f3", 1));
        world.lost("f1").settle();
        assertThat(world.learners("t")).isEqualTo(Map.of("f2", 2, "f3", 2));
        world.change("t", table -> table.withLearners("far", 1)).settle();
        assertThat(world.learners("t")).isEqualTo(Map.of("f2", 1, "f3", 1));
        world.node("f4", "far", 1).drain("f2").settle();
        assertThat(world.learners("t")).isEqualTo(Map.of("f3", 1, "f4", 1));
        world.change("t", table -> table.withLearners("far", 0)).settle();
        assertThat(world.learners("t")).isEmpty();
        assertThat(world.voters("t")).isEqualTo(Map.of("a1", 1, "a2", 1));
    }

    @Test
    void learnersAreBalancedWithinTheirZone() {
        String[] places = new String[12];
        java.util.Arrays.fill(places, "a1 +f1");
        var world = new PlanWorld()
                .node("a1", "a", 1)
                .node("f1", "far", 0 + 1)
                .table("t", 1, places)
                .change("t", table -> table.withLearners("far", 1))
                .node("f2", "far", 1)
                .node("f3", "far", 1);
        assertThat(world.planned()).isEmpty();
        world.balance("t").settle();
        var voters = world.voters("t");
        var learners = world.learners("t");
        for (String node : List.of("f1", "f2", "f3")) {
            assertThat(voters.getOrDefault(node, 0) + learners.getOrDefault(node, 0))
                    .isBetween(6, 8);
        }
    }

    @Test
    void aNodeOfWeightZeroLosesAllItsLearnersWhenBalanced() {
        var world = new PlanWorld().node("a1", "a", 1).node("f1", "far", 0).node("f2", "far", 1);
        world.table("t", 1, "a1 +f1", "a1 +f2", "a1 +f2").change("t", table -> table.withLearners("far", 1));
        world.zones("t", List.of("a"), List.of()).balance("t").settle();
        assertThat(world.learners("t")).isEqualTo(Map.of("f2", 3));
    }

    @Test
    void aLearnerIsPromotedIfAVoterHasNoOtherNode() {
        var world = new PlanWorld()
                .nodes("n1", "n2", "n3")
                .table("t", 3, "n1 n2 +n3")
                .change("t", table -> table.withLearners("z", 1));
        world.settle();
        assertThat(world.partition("t", 0).voters()).hasSize(3);
        assertThat(world.done).singleElement().matches(PlannedMove::promotes);
    }

    // ---- _meta ----------------------------------------------------------------------------------------------------

    @Test
    void metaGrowsOnlyByTwoMembersAtATime() {
        PlanWorld world = new PlanWorld().nodes("n1").table("_meta", 5, "n1");
        assertThat(world.nodes("n2").planned()).isEmpty();
        world.nodes("n3").settle();
        assertThat(meta(world)).hasSize(3);
        assertThat(world.nodes("n4").planned()).isEmpty();
        world.nodes("n5").settle();
        assertThat(meta(world)).hasSize(5);
    }

    @Test
    void drainingShrinksMetaToTheNextOddNumberButNeverToOneMember() {
        PlanWorld world = new PlanWorld().nodes("n1", "n2", "n3", "n4", "n5").table("_meta", 5, "n1 n2 n3 n4 n5");
        world.drain("n1").settle();
        assertThat(meta(world)).hasSize(3).doesNotContain(id("n1"));
        world.drain("n2").settle();
        assertThat(meta(world)).containsExactlyInAnyOrder(id("n3"), id("n4"), id("n5"));
        world.drain("n3").settle();
        assertThat(meta(world)).containsExactlyInAnyOrder(id("n4"), id("n5"));
        world.nodes("n6").settle();
        assertThat(meta(world)).containsExactlyInAnyOrder(id("n4"), id("n5"), id("n6"));
    }

    @Test
    void aLostMemberOfMetaIsReplacedAndOneDeclaredLostIsRemoved() {
        PlanWorld world = new PlanWorld()
                .nodes("n1", "n2", "n3", "n4")
                .table("_meta", 3, "n1 n2 n3")
                .lost("n2");
        world.settle();
        assertThat(meta(world)).containsExactly(id("n1"), id("n4"), id("n3"));
        world.lost("n3");
        assertThat(world.planned()).isEmpty();
        world.override("n3", NodeInfo::declaredLost).settle();
        assertThat(meta(world)).containsExactly(id("n1"), id("n4"));
    }

    @Test
    void metaIsRepairedBeforeTablesWhoseNamesComeFirst() {
        PlanWorld world = new PlanWorld()
                .nodes("n1", "n2", "n3", "n4")
                .table("Users", 3, "n1 n2 n3")
                .table("_meta", 3, "n1 n2 n3")
                .lost("n2");
        assertThat(world.planned()).extracting(move -> move.partition().table()).containsExactly("_meta", "Users");
    }

    @Test
    void aLostMemberIsRemovedFirstIfMetaHasTooManyMembers() {
        PlanWorld world = new PlanWorld()
                .nodes("n1", "n2", "n3", "n4")
                .table("_meta", 5, "n4 n1 n2 n3")
                .lost("n4");
        assertThat(world.planned()).containsExactly(PlannedMove.remove(PartitionId.META, id("n4"), MOVE_CAUSE_EXCESS));
        world = new PlanWorld()
                .nodes("n1", "n2", "n3", "n4", "n5")
                .table("_meta", 5, "n1 n2 n3 n4 n5")
                .lost("n5")
                .drain("n4");
        assertThat(world.planned()).containsExactly(PlannedMove.remove(PartitionId.META, id("n5"), MOVE_CAUSE_REPAIR));
        world.settle();
        assertThat(meta(world)).containsExactly(id("n1"), id("n2"), id("n3"));
    }

    @Test
    void metaIsSpreadOverZonesWhenBalancedAndStaysOnNodesWithoutWeight() {
        var world = new PlanWorld()
                .node("n1", "a", 0)
                .node("n2", "a", 1)
                .node("n3", "a", 1)
                .table("_meta", 3, "n1 n2 n3")
                .node("n4", "b", 1)
                .node("n5", "c", 1)
                .node("n6", "d", 0)
                .balance("_meta");
        world.settle();
        assertThat(meta(world)).contains(id("n4"), id("n5")).hasSize(3).doesNotContain(id("n6"));
        assertThat(world.done).extracting(PlannedMove::cause).containsExactly(MOVE_CAUSE_ZONE, MOVE_CAUSE_ZONE);
    }

    private static SortedSet<String> tables(String... names) {
        return new TreeSet<>(List.of(names));
    }

    private static List<NodeId> meta(PlanWorld world) {
        return world.partition("_meta", 0).voters();
    }
}
