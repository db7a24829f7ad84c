package io.aitta.topology.reconciler;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.balancer.Costs;
import io.aitta.topology.balancer.Imbalance;
import io.aitta.topology.balancer.Planner;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Predicate;

/**
 * What the balancer remembers between plans: the last measurements, how long each imbalance has lasted, and which
 * partitions rest. A new orchestrator remembers nothing, so it waits before it changes anything. Not thread-safe.
 *
 * <p>The last measurement stands in for a missing one. Otherwise each late report would change the shares of all nodes,
 * and after a transfer the partition's nodes would be unusable until the new primary has its first average.
 */
public final class CostHistory {
    /** How often the balance is reviewed. A review is a new plan. */
    static final long REVIEW_NANOS = 20_000_000_000L;

    /** How long a partition is left alone after it was changed for its cost. */
    static final long REST_NANOS = 30 * 60_000_000_000L;

    private record MeasuredPartition(SlotRange slots, Costs.Cost cost) {}

    private final boolean automatic;
    private final Map<NodeId, Costs.Capacity> nodes = new HashMap<>();
    private final Map<PartitionId, MeasuredPartition> partitions = new HashMap<>();
    private final Map<Imbalance, Long> sinceNanos = new HashMap<>();
    private final Map<PartitionId, Long> changedAtNanos = new HashMap<>();
    /**
     * For each planned change, how to recognize it in the topology. A partition rests only from then on: a plan that is
     * made while the change is being written must find the same change again, instead of a second remedy.
     */
    private final Map<PartitionId, Predicate<PartitionInfo>> planned = new HashMap<>();

    CostHistory(boolean automatic) {
        this.automatic = automatic;
    }

    /** The costs by one measurement, without any history. */
    public static Costs costsOf(Topology topology, ClusterUsage usage) {
        return new CostHistory(true).update(topology, usage, 0);
    }

    /** Records a measurement, and returns the input for a plan. */
    Costs update(Topology topology, ClusterUsage usage, long now) {
        usage.nodes().forEach((id, node) -> nodes.put(id, new Costs.Capacity(node.capacityBytes(), node.cores())));
        nodes.keySet().removeIf(id -> topology.node(id).isEmpty());
        usage.partitions()
                .forEach((id, partition) -> partition.load().ifPresent(load -> {
                    long bytes = Math.max(partition.bytes(), usage.disks().bytesOf(id));
                    var cost = new Costs.Cost(bytes, load.primaryCores(), load.secondaryCores());
                    partitions.put(id, new MeasuredPartition(partition.slots(), cost));
                }));
        partitions
                .entrySet()
                .removeIf(entry -> topology.partition(entry.getKey())
                        .filter(partition -> partition.slots().equals(entry.getValue().slots))
                        .isEmpty());
        updateRests(topology, now);

        var costs = new HashMap<PartitionId, Costs.Cost>();
        partitions.forEach((id, partition) -> costs.put(id, partition.cost));
        var lasted = new HashMap<Imbalance, Long>();
        sinceNanos.forEach((imbalance, since) -> lasted.put(imbalance, now - since));
        // The last report of a silent node may show a burst that is long over.
        lasted.keySet().removeIf(imbalance -> !usage.nodes().containsKey(imbalance.node()));
        return new Costs(nodes, costs, lasted, changedAtNanos.keySet(), automatic);
    }

    private void updateRests(Topology topology, long now) {
        planned.forEach((id, isMade) -> {
            if (topology.partition(id).filter(isMade).isPresent()) {
                changedAtNanos.put(id, now);
            }
        });
        planned.clear();
        // The rest begins when the move is over.
        topology.moves().inProgress().forEach(move -> changedAtNanos.replace(move.partition(), now));
        changedAtNanos.values().removeIf(changedAt -> now - changedAt >= REST_NANOS);
    }

    /** Records the plan that was made from the result of {@link #update}. */
    void planned(Planner.Plan plan, long now) {
        sinceNanos.keySet().retainAll(plan.imbalances());
        plan.imbalances().forEach(imbalance -> sinceNanos.putIfAbsent(imbalance, now));
        plan.moves().stream()
                .filter(move -> !move.reason().isEmpty())
                .forEach(move -> planned.put(
                        move.partition(),
                        partition -> move.to().filter(partition::isHeldBy).isPresent()));
        plan.preferences().stream()
                .filter(transfer -> !transfer.reason().isEmpty())
                .forEach(transfer -> planned.put(
                        transfer.partition(),
                        partition -> partition.preferredPrimary().equals(transfer.primary())));
    }
}
