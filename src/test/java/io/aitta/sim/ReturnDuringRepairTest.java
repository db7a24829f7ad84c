package io.aitta.sim;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.topology.Move;
import io.aitta.topology.PartitionInfo;
import java.util.List;
import org.junit.jupiter.api.Test;

/** A node returns with its data while its replica is being rebuilt. The script waits for states, not for times. */
class ReturnDuringRepairTest {
    private final ClusterSimulation world = ClusterSimulation.withoutCrashes(1, 1, null);

    @Test
    void theFirstReturnCancelsTheRepairAndTheSecondDoesNot() {
        // A second of writes, so that the logs are trimmed and a new replica needs a snapshot.
        world.time.pass(1_000 * Plan.MS);
        world.end();
        world.maxSnapshotNanos = 50_000 * Plan.MS;
        List<NodeId> voters = partition().voters();
        SimNode flapping = voters.stream()
                .map(world::node)
                .filter(node -> node != world.orchestrator().host())
                .findFirst()
                .orElseThrow();

        Move first = repairDuringWhichReturns(flapping);
        assertThat(first.outcome()).isEqualTo(Move.Outcome.CANCELLED);
        assertThat(first.message().getMessage()).isEqualTo("node " + flapping.id + " has returned with its data");
        assertThat(partition().voters()).hasSameElementsAs(voters);
        world.end();

        assertThat(repairDuringWhichReturns(flapping).outcome()).isEqualTo(Move.Outcome.DONE);
        world.end();
    }

    private Move repairDuringWhichReturns(SimNode node) {
        node.crash();
        world.runUntil(
                "the repair has added a learner",
                () -> !world.groupOf(partition().id()).membership().learners().isEmpty());
        long id = world.topology().moves().byPartition().get(partition().id()).id();
        node.restart();
        world.runUntil(
                "the repair ends", () -> world.topology().moves().ended(id).isPresent());
        return world.topology().moves().ended(id).orElseThrow();
    }

    private PartitionInfo partition() {
        return world.topology().partitionsOf("t").get(0);
    }
}
