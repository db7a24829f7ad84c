package io.aitta.topology.balancer;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.topology.Move;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Topology;
import java.util.HashMap;
import java.util.Map;

/**
 * Decides whether a replica fits on a node's disk, in addition to the replicas that are being moved there. A move in
 * progress counts in full, although part of its data may have arrived, so the estimate errs on the safe side. Not
 * thread-safe.
 */
public final class DiskBudget {
    private final DiskCapacity capacity;
    private final Map<NodeId, Long> reserved = new HashMap<>();

    public DiskBudget(DiskCapacity capacity, Topology topology) {
        this.capacity = capacity;
        for (Move move : topology.moves().inProgress()) {
            move.to().filter(to -> !move.promotes()).ifPresent(to -> reserve(move.partition(), to));
        }
    }

    /** The bytes that the node can still take, at least 0. */
    public long remainingBytes(NodeId node) {
        long available = capacity.availableBytes().getOrDefault(node, Long.MAX_VALUE);
        return Math.max(0, available - reserved.getOrDefault(node, 0L));
    }

    public boolean fits(PartitionId partition, NodeId node) {
        return !capacity.isFull(node) && capacity.bytesOf(partition) <= remainingBytes(node);
    }

    /** Whether the move's target node has the disk space for it. Always true for a move that only removes a replica. */
    public boolean fits(PlannedMove move) {
        return move.to()
                .map(to -> move.promotes() ? !capacity.isFull(to) : fits(move.partition(), to))
                .orElse(true);
    }

    public void reserve(PlannedMove move) {
        move.to().filter(to -> !move.promotes()).ifPresent(to -> reserve(move.partition(), to));
    }

    private void reserve(PartitionId partition, NodeId node) {
        reserved.merge(node, capacity.bytesOf(partition), Long::sum);
    }
}
