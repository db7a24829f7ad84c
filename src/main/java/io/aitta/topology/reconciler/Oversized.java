package io.aitta.topology.reconciler;

import io.aitta.common.NodeId;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.balancer.DiskCapacity;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.ToDoubleFunction;
import java.util.stream.Collectors;

/**
 * Recognizes a partition that is so large a part of a node's load or bytes that moving it would only move the problem.
 * The node must be busy or full, and clearly above the mean, and another node must be able to take a half. Nodes without
 * measurements are ignored. Immutable.
 */
final class Oversized {
    /** A split is the last remedy, and makes writes more expensive. So the node must be close to its limit. */
    private static final double MIN_CPU_SHARE = 0.7;

    private static final double MIN_DISK_SHARE = 0.5;
    private static final double ABOVE_MEAN = 1.25;

    /** Moves can balance the nodes with partitions that are at most this part of a node's fair share. */
    private static final double MAX_PART = 0.5;

    private record Level(double used, double capacity) {
        double share() {
            return used / capacity;
        }
    }

    // Both have the nodes that may hold the table's voters.
    private final Map<NodeId, Level> cpu = new HashMap<>();
    private final Map<NodeId, Level> disks = new HashMap<>();

    private final Set<NodeId> forPrimaries;

    /** The sources of the moves in progress, which may be remedy enough. */
    private final Set<NodeId> relieved;

    Oversized(Topology topology, ClusterUsage usage, TableInfo table) {
        List<NodeInfo> nodes = topology.nodes().stream()
                .filter(node -> node.takesReplicas() && table.isVoterZone(node.zone()))
                .toList();
        for (NodeInfo node : nodes) {
            NodeUsage measured = usage.nodes().get(node.id());
            if (measured != null && measured.capacityBytes() > 0) {
                cpu.put(node.id(), new Level(measured.usedCores(), measured.cores()));
                disks.put(node.id(), new Level((double) measured.storedBytes(), (double) measured.capacityBytes()));
            }
        }
        forPrimaries = nodes.stream()
                .filter(node -> table.isPrimaryZone(node.zone()))
                .map(NodeInfo::id)
                .collect(Collectors.toSet());
        relieved = topology.moves().inProgress().stream()
                .flatMap(move -> move.from().stream())
                .collect(Collectors.toSet());
    }

    /** Whether any partition can be oversized. Cheap, and usually false. */
    static boolean isPossible(ClusterUsage usage) {
        return usage.nodes().values().stream()
                .anyMatch(node -> node.usedCores() >= MIN_CPU_SHARE * node.cores()
                        || node.storedBytes() >= MIN_DISK_SHARE * node.capacityBytes());
    }

    boolean byLoad(PartitionInfo partition, PartitionLoad load) {
        // If the only other nodes have a replica already, a transfer of the primary is all that can follow a split.
        boolean canMove = forPrimaries.stream().anyMatch(node -> cpu.containsKey(node) && !partition.isHeldBy(node));
        double movable = load.primaryCores() - (canMove ? 0 : load.secondaryCores());
        return partition
                .primary()
                .filter(primary -> exceeds(cpu, primary.node(), movable, MIN_CPU_SHARE, 1, forPrimaries::contains))
                .isPresent();
    }

    boolean byBytes(PartitionInfo partition, long bytes) {
        double watermark = DiskCapacity.WATERMARK_PERCENT / 100.0;
        return partition.voters().stream()
                .anyMatch(voter -> exceeds(
                        disks, voter, (double) bytes, MIN_DISK_SHARE, watermark, node -> !partition.isHeldBy(node)));
    }

    /** @param maxShare the share of its capacity up to which a node may take a half */
    private boolean exceeds(
            Map<NodeId, Level> levels,
            NodeId node,
            double cost,
            double minShare,
            double maxShare,
            Predicate<NodeId> mayTake) {
        Level own = levels.get(node);
        if (own == null || own.share() < minShare || relieved.contains(node)) {
            return false;
        }
        double mean = sum(levels, Level::used) / sum(levels, Level::capacity);
        if (own.share() <= ABOVE_MEAN * mean || cost <= MAX_PART * mean * own.capacity()) {
            return false;
        }
        // The lowest shares that a node would have after it has taken all of the partition, or half.
        double withAll = Double.MAX_VALUE;
        double withHalf = Double.MAX_VALUE;
        for (var other : levels.entrySet()) {
            if (!other.getKey().equals(node) && mayTake.test(other.getKey())) {
                Level level = other.getValue();
                withAll = Math.min(withAll, (level.used() + cost) / level.capacity());
                withHalf = Math.min(withHalf, (level.used() + cost / 2) / level.capacity());
            }
        }
        return withAll > ABOVE_MEAN * mean && withHalf < Math.min(maxShare, own.share() / ABOVE_MEAN);
    }

    private static double sum(Map<NodeId, Level> levels, ToDoubleFunction<Level> value) {
        return levels.values().stream().mapToDouble(value).sum();
    }
}
