package io.aitta.topology.balancer;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_ZONE;
import static io.aitta.topology.balancer.PlanWorld.id;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.topology.PlannedMove;
import io.aitta.topology.Topology;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Plans for three nodes in the region east, and two in west. */
class RegionPlanningTest {
    private final PlanWorld world = new PlanWorld()
            .node("e1", "east.a", 1)
            .node("e2", "east.b", 1)
            .node("e3", "east.c", 1)
            .node("w1", "west.a", 1)
            .node("w2", "west.b", 1);

    @Test
    void aRegionOfLearnersGetsNoVotesAndNoPrimaries() {
        world.placed("t", 3, 12).change("t", table -> table.withLearners("west", 1));
        world.zones("t", List.of("east"), List.of()).balance("t").settle();

        assertThat(world.voters("t")).isEqualTo(Map.of("e1", 12, "e2", 12, "e3", 12));
        assertThat(world.primaries("t")).isEqualTo(Map.of("e1", 4, "e2", 4, "e3", 4));
        assertThat(world.learners("t")).isEqualTo(Map.of("w1", 6, "w2", 6));
        assertThat(world.plan().unbalanced()).isEmpty();
    }

    @Test
    void primariesAreBalancedWithinTheirZones() {
        world.table("t", 3, "e1 e2 e3", "e1 e2 e3", "e1 e2 e3", "e1 e2 e3");
        world.zones("t", List.of("east"), List.of("east.b", "east.c"))
                .balance("t")
                .settle();

        Topology topology = world.topology();
        assertThat(topology.partitions())
                .extracting(partition -> topology.preferredPrimaryOf(partition).value())
                .containsExactlyInAnyOrder("e2", "e2", "e3", "e3");
        assertThat(world.done).isEmpty();
    }

    @Test
    void metaMovesIntoItsZonesAlthoughItIsNeverBalanced() {
        world.table("_meta", 3, "w1 e1 w2").zones("_meta", List.of("east"), List.of());
        world.pauseBalancing().settle();

        assertThat(world.voters("_meta")).containsOnlyKeys("e1", "e2", "e3");
    }

    @Test
    void aMoveToAnotherRegionCopiesOnlyTheExtraReplicaAndMovesThePrimaryLast() {
        world.table("t", 3, "e1 e2 e3 +w2").change("t", table -> table.withLearners("east", 1));
        world.zones("t", List.of("west"), List.of());

        world.carryOut(world.planned().get(0));
        assertThat(world.topology().preferredPrimaryOf(world.partition("t", 0))).isEqualTo(id("e1"));
        world.settle();

        var partition = world.partition("t", 0);
        assertThat(world.done)
                .containsExactly(
                        PlannedMove.replace(partition.id(), id("e3"), id("w2"), MOVE_CAUSE_ZONE)
                                .inPlace(true, true),
                        PlannedMove.replace(partition.id(), id("e2"), id("w1"), MOVE_CAUSE_ZONE));
        assertThat(partition.voters()).containsExactlyInAnyOrder(id("w1"), id("w2"), id("e1"));
        assertThat(partition.learners()).containsExactly(id("e3"));
        assertThat(world.topology().preferredPrimaryOf(partition)).isIn(id("w1"), id("w2"));
    }

    @Test
    void aLearnerThatIsToBecomeAVoterIsKeptWhileTheMoveWaitsForANode() {
        world.table("t", 3, "e1 e2 e3 +w1").zones("t", List.of("west"), List.of());
        world.down("w1").down("w2");

        assertThat(world.planned()).isEmpty();
    }

    @Test
    void aPromotionNeedsNoDiskSpace() {
        world.table("t", 3, "e1 e2 e3 +w1").zones("t", List.of("west"), List.of());
        world.spaceFor("w1", 0).spaceFor("w2", 0);

        assertThat(world.planned()).singleElement().matches(PlannedMove::promotes);
    }

    @Test
    void aLostVoterIsReplacedInTheOtherRegionOnlyUntilItsOwnHasANodeAgain() {
        world.table("t", 3, "e1 e2 e3 +w1").change("t", table -> table.withLearners("west", 1));
        world.zones("t", List.of("east"), List.of()).lost("e3").settle();
        assertThat(world.voters("t")).hasSize(3).containsKeys("e1", "e2").doesNotContainKey("e3");

        world.back("e3").settle();
        assertThat(world.voters("t")).containsOnlyKeys("e1", "e2", "e3");
        assertThat(world.learners("t")).hasSize(1);
    }
}
