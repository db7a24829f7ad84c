package io.aitta.topology.balancer;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_BALANCE;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_DRAIN;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_MANUAL;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_REPAIR;
import static io.aitta.topology.balancer.PlanWorld.PARTITION_BYTES;
import static io.aitta.topology.balancer.PlanWorld.id;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.proto.v1.MoveCause;
import io.aitta.topology.PlannedMove;
import org.junit.jupiter.api.Test;

/** Three nodes hold a table of four partitions, and a fourth one has space for only one of them. */
class DiskSpacePlanningTest {
    private final PlanWorld world = new PlanWorld()
            .nodes("n1", "n2", "n3")
            .placed("t", 3, 4)
            .nodes("n4")
            .spaceFor("n4", 1);

    @Test
    void balancingFillsANodeAsFarAsItsSpaceAllowsAndContinuesLater() {
        world.balance("t").settle();
        assertThat(world.voters("t")).containsEntry("n4", 1);
        assertThat(world.plan().shortages()).containsExactly(shortage(MOVE_CAUSE_BALANCE, 2));
        assertThat(world.plan().unbalanced()).containsExactly("t");

        world.spaceFor("n4", 3).settle();
        assertThat(world.voters("t")).containsEntry("n4", 3);
        assertThat(world.plan().shortages()).isEmpty();
    }

    @Test
    void theBalanceOfManySmallTablesStaysWithinTheSpaceToo() {
        var many = new PlanWorld().nodes("n1", "n2", "n3", "n4").spaceFor("n4", 1);
        for (int i = 0; i < 8; i++) {
            many.table("t" + i, 3, "n1 n2 n3").balance("t" + i);
        }
        many.settle();
        assertThat(many.done).hasSize(1);
    }

    @Test
    void aMoveInProgressHoldsItsSpace() {
        world.balance("t")
                .begin(PlannedMove.replace(world.partition("t", 0).id(), id("n1"), id("n4"), MOVE_CAUSE_MANUAL));
        assertThat(world.planned()).isEmpty();
    }

    @Test
    void aRepairGoesToTheNodesThatHaveSpace() {
        world.lost("n1").settle();
        assertThat(world.voters("t")).containsEntry("n4", 1);
        assertThat(world.plan().shortages()).containsExactly(shortage(MOVE_CAUSE_REPAIR, 3));

        world.nodes("n5").settle();
        assertThat(world.voters("t")).containsEntry("n4", 1).containsEntry("n5", 3);
    }

    @Test
    void aDrainLeavesReplicasInPlaceThatFitNowhereElse() {
        world.drain("n1").settle();
        assertThat(world.voters("t")).containsEntry("n4", 1).containsEntry("n1", 3);
        assertThat(world.plan().shortages()).containsExactly(shortage(MOVE_CAUSE_DRAIN, 3));
    }

    @Test
    void movesLeaveAFifthOfTheUsableSpaceFree() {
        assertThat(DiskCapacity.available(1_000, 0)).isEqualTo(800);
        assertThat(DiskCapacity.available(300, 700)).isEqualTo(100);
        assertThat(DiskCapacity.available(100, 900)).isZero();
        assertThat(DiskCapacity.available(-1, 0)).isNegative();
    }

    private static SpaceShortage shortage(MoveCause cause, int replicas) {
        return new SpaceShortage(cause, id("n4"), replicas, replicas * PARTITION_BYTES);
    }
}
