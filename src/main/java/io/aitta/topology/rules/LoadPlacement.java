package io.aitta.topology.rules;

import io.aitta.common.NodeId;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.balancer.Placement;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Chooses the nodes of a new generation, which need space for it beside the old one. Its learners are members from the start,
 * so that a second region has its copy before the old generation is deleted.
 *
 * @param bytes the disk space of one replica of all partitions
 * @param available the bytes that each node can still take; a node that is not listed has no limit
 */
record LoadPlacement(TableInfo table, long bytes, Map<String, Long> available) {

    /** Places the partitions on some of these nodes. A lack of nodes lowers the number of replicas, but a lack of space does not. */
    List<PartitionInfo> on(List<Placement.Candidate> usable) {
        Validation.rejectIf(
                usable.isEmpty(),
                ErrorReason.NOT_ENOUGH_NODES,
                "no node can take table '" + table.name()
                        + "': all are down, in maintenance or being drained, or have the weight 0");
        var nodes = new ArrayList<>(usable);
        var partitions = place(nodes);
        for (var full = firstFull(nodes, partitions); full.isPresent(); full = firstFull(nodes, partitions)) {
            NodeId node = full.get();
            nodes.removeIf(candidate -> candidate.id().equals(node));
            var without = nodes.isEmpty() ? List.<PartitionInfo>of() : place(nodes);
            Validation.rejectIf(
                    replicasIn(without) < replicasIn(partitions) || votersInZones(nodes) < votersInZones(usable),
                    ErrorReason.NOT_ENOUGH_SPACE,
                    "the new generation of table '" + table.name() + "' needs about "
                            + (neededOn(node, partitions) >> 20) + " MiB on node " + node + ", which can take "
                            + (Math.max(0, availableOn(node)) >> 20)
                            + " MiB more. Nothing was changed; delete data or add capacity");
            partitions = without;
        }
        return partitions;
    }

    private long votersInZones(List<Placement.Candidate> nodes) {
        return nodes.stream()
                .filter(node -> table.isVoterZone(node.zone()))
                .limit(table.replicas())
                .count();
    }

    private static int replicasIn(List<PartitionInfo> partitions) {
        return partitions.stream()
                .mapToInt(partition -> partition.replicas().size())
                .sum();
    }

    private Optional<NodeId> firstFull(List<Placement.Candidate> nodes, List<PartitionInfo> partitions) {
        return nodes.stream()
                .map(Placement.Candidate::id)
                .filter(node -> neededOn(node, partitions) > Math.max(0, availableOn(node)))
                .findFirst();
    }

    private long availableOn(NodeId node) {
        return available.getOrDefault(node.value(), Long.MAX_VALUE);
    }

    private long neededOn(NodeId node, List<PartitionInfo> partitions) {
        return bytes
                / partitions.size()
                * partitions.stream()
                        .filter(partition -> partition.isHeldBy(node))
                        .count();
    }

    private List<PartitionInfo> place(List<Placement.Candidate> nodes) {
        var voters = TableRules.place(table, table.partitions(), nodes, Math.min(table.replicas(), nodes.size()));
        var partitions = new ArrayList<PartitionInfo>();
        for (int number = 0; number < table.partitions(); number++) {
            var empty = table.newPartition(number, voters.get(number));
            partitions.add(
                    withLearners(empty.replacedOn(voters.get(number), table).withSlots(empty.slots()), nodes));
        }
        return partitions;
    }

    private PartitionInfo withLearners(PartitionInfo voters, List<Placement.Candidate> nodes) {
        var partition = voters;
        for (var wanted : table.learners().entrySet()) {
            var free = nodes.stream()
                    .filter(node ->
                            table.learnerGroupOf(node.zone()).equals(wanted.getKey()) && !voters.isHeldBy(node.id()))
                    .toList();
            for (int i = 0; i < Math.min(wanted.getValue(), free.size()); i++) {
                partition = partition.withInitialLearner(
                        free.get((voters.id().partition() + i) % free.size()).id());
            }
        }
        return partition;
    }
}
