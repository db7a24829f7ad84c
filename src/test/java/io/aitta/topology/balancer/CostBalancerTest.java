package io.aitta.topology.balancer;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_BALANCE;
import static io.aitta.topology.balancer.PlanWorld.id;
import static java.util.concurrent.TimeUnit.MINUTES;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Preference;
import io.aitta.topology.ReplicaInfo;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** Nodes have 4 cores and 1 TiB, and partitions cost nothing, unless a test says otherwise. */
class CostBalancerTest {
    private static final long GIB = 1L << 30;

    private final PlanWorld world = new PlanWorld();
    private final Map<PartitionId, Costs.Cost> costs = new HashMap<>();
    private final Map<NodeId, Costs.Capacity> capacities = new HashMap<>();
    private final Map<NodeId, Long> availableBytes = new HashMap<>();
    private final Set<PartitionId> resting = new HashSet<>();
    private final Set<PartitionId> unmeasured = new HashSet<>();
    private boolean automatic = true;

    @Test
    void aBusyNodeGivesAPrimaryAwayOnceTheImbalanceHasLasted() {
        twoBusyPrimaries();
        assertThat(after(0).preferences()).isEmpty();
        assertThat(after(0).balance()).endsWith("waiting to see whether this lasts");
        assertThat(after(60).moves()).isEmpty();
        assertThat(after(1).preferences())
                .containsExactly(new Preference(partition(0), id("n2"), "node n1 has 250 % of its share of CPU time"));
    }

    @Test
    void aNodeThatIsAlmostIdleIsNotRelieved() {
        world.nodes("n1", "n2", "n3").table("t", 3, "n1 n2 n3", "n1 n2 n3");
        cost(0, 0.1, 0, 1);
        assertThat(after(60).preferences()).isEmpty();
        assertThat(after(60).balance()).isEqualTo("no node is far from its share of CPU time and bytes");
    }

    @Test
    void aPauseStopsTransfers() {
        twoBusyPrimaries().pauseBalancing();
        assertThat(after(60).preferences()).isEmpty();
        assertThat(after(60).balance()).endsWith("balancing is paused");
    }

    @Test
    void withoutAutomaticBalancingOnlyATableThatIsDueIsRelieved() {
        world.nodes("n1", "n2").table("t", 1, "n1", "n1");
        cost(GIB, 0, 0, 1);
        automatic = false;
        assertThat(after(60).moves()).isEmpty();
        assertThat(after(60).balance()).endsWith("run 'aitta rebalance'");
        world.balance("t");
        assertThat(after(0).moves()).hasSize(1);
        assertThat(after(0).unbalanced()).containsExactly("t");
    }

    @Test
    void partitionsThatRestOrWerePlacedByHandStay() {
        twoBusyPrimaries().change("t", 0, partition -> partition.withPlacedByHand(true));
        assertThat(after(60).preferences()).extracting(Preference::partition).containsExactly(partition(1));
        resting.add(partition(1));
        assertThat(after(60).preferences()).isEmpty();
        assertThat(after(60).balance()).contains("no transfer or move helps now");
    }

    @Test
    void anUnknownLoadKeepsItsNodesOutOfBalancing() {
        twoBusyPrimaries().table("new", 2, "n2 n3");
        unmeasured.add(world.partition("new", 0).id());
        assertThat(after(60).preferences()).isEmpty();
    }

    @Test
    void theRedisDatabasesKeepTheirPrimariesTogether() {
        world.nodes("n1", "n2", "n3");
        for (String table : List.of("default", "1")) {
            world.table(table, 3, "n1 n2 n3").change(table, info -> info.withSharded(false));
            costs.put(world.partition(table, 0).id(), new Costs.Cost(0, 1, 0.1));
        }
        assertThat(after(60).preferences()).isEmpty();
    }

    @Test
    void aPrimaryStaysInThePrimaryZones() {
        world.node("n1", "a", 1).node("n2", "b", 1).node("n3", "c", 1).table("t", 3, "n1 n2 n3", "n1 n2 n3");
        world.zones("t", List.of("a", "b", "c"), List.of("a", "c"));
        cost(0, 1, 0, 1);
        assertThat(after(1).preferences()).extracting(Preference::primary).containsExactly(id("n3"));
    }

    @Test
    void aReplicaMovesForCpuTimeOnlyAfterFifteenMinutes() {
        world.nodes("n1", "n2").table("t", 1, "n1", "n1");
        cost(0, 1, 0, 1);
        assertThat(after(14).moves()).isEmpty();
        assertThat(after(15).moves()).hasSize(1);
    }

    @Test
    void largePartitionsSpreadByTheCapacitiesOfTheNodesOrElseByUnequalWeights() {
        world.nodes("n1", "n2").table("t", 1, "n1", "n1", "n1", "n1");
        cost(GIB, 0, 0, 1, 2, 3);
        capacities.put(id("n2"), new Costs.Capacity(3_072 * GIB, 4));
        assertThat(after(1).moves()).hasSize(3);
        world.node("n1", "z", 3);
        assertThat(after(1).moves()).hasSize(1);
    }

    @Test
    void aMoveInProgressCountsAsDone() {
        world.nodes("n1", "n2").table("t", 1, "n1", "n1");
        cost(GIB, 0, 0, 1);
        world.begin(PlannedMove.replace(partition(0), id("n1"), id("n2"), MOVE_CAUSE_BALANCE));
        assertThat(after(60).moves()).isEmpty();
    }

    @Test
    void aMoveNeedsDiskSpaceAndKeepsTheZonesApart() {
        world.node("a1", "a", 1).node("b1", "b", 1).node("b2", "b", 1).table("t", 2, "a1 b1", "a1 b1");
        cost(GIB, 0, 0, 1);
        assertThat(after(1).moves()).extracting(PlannedMove::from).containsExactly(Optional.of(id("b1")));
        availableBytes.put(id("b2"), GIB - 1);
        assertThat(after(1).moves()).isEmpty();
    }

    @Test
    void aLargeLearnerMovesWithinItsZone() {
        world.node("a1", "a", 1).node("b1", "b", 1).node("b2", "b", 1).table("t", 1, "a1 +b1", "a1 +b1");
        world.zones("t", List.of("a"), List.of()).change("t", table -> table.withLearners("b", 1));
        cost(GIB, 0, 0, 1);
        assertThat(after(1).moves()).extracting(PlannedMove::role).containsExactly(ReplicaInfo.Role.LEARNER);
    }

    @Test
    void countsDoNotUndoABalanceOfCosts() {
        world.nodes("n1", "n2")
                .table("t", 2, "n1 n2", "n2 n1", "n2 n1", "n2 n1")
                .balance("t");
        cost(0, 3, 0);
        cost(0, 1, 1, 2, 3);
        world.table("u", 1, "n1", "n2", "n2", "n2").balance("u");
        world.partitions("u")
                .forEach(one -> costs.put(one.id(), new Costs.Cost(one.id().partition() == 0 ? 3 * GIB : GIB, 0, 0)));
        assertThat(after(0).moves()).isEmpty();
        assertThat(after(0).preferences()).isEmpty();
        assertThat(after(0).unbalanced()).isEmpty();
    }

    @Test
    void aMoveForTheCountsNeverPutsTwoVotersIntoOneZone() {
        world.node("a1", "a", 1).node("b1", "b", 1).node("b2", "b", 100).node("c1", "c", 100);
        world.table("t", 2, "b1 a1", "b1 a1", "b1 a1").balance("t").table("u", 1, "b2");
        world.partitions("t").forEach(one -> costs.put(one.id(), new Costs.Cost(0, 1, 0)));
        costs.put(world.partition("u", 0).id(), new Costs.Cost(0, 1_000, 0));
        // The counts want b2 and c1. But b2 is too busy for the replica of b1, and c1 is down.
        world.down("c1");
        assertThat(after(0).moves()).isEmpty();
        world.back("c1");
        assertThat(after(0).moves()).extracting(PlannedMove::to).containsOnly(Optional.of(id("c1")));
    }

    @Test
    void aLargeLostReplicaIsRebuiltOnTheEmptiestNode() {
        world.nodes("n1", "n2", "n3", "n4", "n5").table("t", 3, "n1 n2 n3").lost("n3");
        world.table("large", 1, "n4").table("small", 1, "n5", "n5");
        cost(GIB, 0, 0);
        costs.put(world.partition("large", 0).id(), new Costs.Cost(GIB, 0, 0));
        assertThat(after(0).moves()).extracting(PlannedMove::to).containsExactly(Optional.of(id("n5")));
    }

    @Test
    void aNodeOfWeightZeroLosesItsLargeReplicasToo() {
        world.node("n1", "z", 0).nodes("n2").table("t", 1, "n1").balance("t");
        cost(GIB, 0, 0);
        assertThat(after(0).moves()).hasSize(1);
    }

    private PlanWorld twoBusyPrimaries() {
        world.nodes("n1", "n2", "n3").table("t", 3, "n1 n2 n3", "n1 n2 n3");
        cost(0, 1, 0, 1);
        return world;
    }

    private PartitionId partition(int number) {
        return world.partition("t", number).id();
    }

    /** A secondary costs a tenth of its primary. */
    private void cost(long bytes, double cores, int... partitions) {
        for (int number : partitions) {
            costs.put(partition(number), new Costs.Cost(bytes, cores, cores / 10));
        }
    }

    /** The plan when the present imbalances have lasted for this long. */
    private Planner.Plan after(int minutes) {
        var lasted = new HashMap<Imbalance, Long>();
        plan(Map.of()).imbalances().forEach(imbalance -> lasted.put(imbalance, MINUTES.toNanos(minutes)));
        return plan(lasted);
    }

    private Planner.Plan plan(Map<Imbalance, Long> lasted) {
        var topology = world.topology();
        topology.nodes().forEach(node -> capacities.putIfAbsent(node.id(), new Costs.Capacity(1_024 * GIB, 4)));
        topology.partitions().forEach(partition -> costs.putIfAbsent(partition.id(), new Costs.Cost(0, 0, 0)));
        costs.keySet().removeAll(unmeasured);
        var sizes = new HashMap<PartitionId, Long>();
        costs.forEach((id, cost) -> sizes.put(id, cost.bytes()));
        var nodes = world.conditions();
        return Planner.plan(
                topology,
                new Planner.Conditions(
                        nodes.up(),
                        nodes.lost(),
                        new DiskCapacity(availableBytes, sizes),
                        new Costs(capacities, costs, lasted, resting, automatic)));
    }
}
