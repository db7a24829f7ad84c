package io.aitta.topology.reconciler;

import io.aitta.common.NodeId;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Topology;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;

/**
 * Tracks how long nodes have been up or unreachable. The timers restart when a new orchestrator takes over. Not
 * thread-safe.
 */
final class NodeUptimes {
    private final Map<NodeId, Long> healthySince = new HashMap<>();
    private final Map<NodeId, Long> unreachableSince = new HashMap<>();
    private final Set<NodeId> inMaintenance = new HashSet<>();
    private Set<NodeId> up = Set.of();
    private Set<NodeId> lost = Set.of();
    private long nowNanos;

    /**
     * Updates the timers with the current state of the nodes.
     *
     * @return the nodes that have just come back, and whose replicas may have been rebuilt elsewhere in the meantime
     */
    Set<NodeId> update(Topology topology, Set<NodeId> reachable, Set<NodeId> unhealthy, long now, long lostAfterNanos) {
        nowNanos = now;
        var wasInMaintenance = Set.copyOf(inMaintenance);
        inMaintenance.clear();
        var present = new HashSet<NodeId>();
        var gone = new HashSet<NodeId>();
        var known = new HashSet<NodeId>();
        var returned = new HashSet<NodeId>();
        for (NodeInfo node : topology.nodes()) {
            NodeId id = node.id();
            known.add(id);
            boolean isUp = reachable.contains(id);
            if (isUp) {
                if (unreachableSince.remove(id) != null && (lost.contains(id) || isEligibleButEmpty(node, topology))) {
                    returned.add(id);
                }
                healthySince.compute(
                        id, (same, since) -> unhealthy.contains(id) ? null : Objects.requireNonNullElse(since, now));
                present.add(id);
            } else {
                healthySince.remove(id);
                unreachableSince.putIfAbsent(id, now);
            }
            if (node.inMaintenance()) {
                inMaintenance.add(id);
            } else if (wasInMaintenance.contains(id)) {
                // Restart the timer. The restart of a node can end its maintenance before the node counts as up, and
                // all its replicas would then be rebuilt elsewhere.
                unreachableSince.replace(id, now);
            }
            if (node.lost() || !node.inMaintenance() && unreachableFor(id) >= lostAfterNanos) {
                gone.add(id);
            }
        }
        healthySince.keySet().retainAll(known);
        unreachableSince.keySet().retainAll(known);
        returned.removeAll(gone);
        up = Set.copyOf(present);
        lost = Set.copyOf(gone);
        return returned;
    }

    /** Whether a node is eligible for replicas but has none. It may have been lost before this orchestrator started. */
    private static boolean isEligibleButEmpty(NodeInfo node, Topology topology) {
        return node.weight() > 0
                && !node.draining()
                && topology.partitionsOn(node.id()).isEmpty();
    }

    /** Nodes that can be reached. A node that was declared lost may be among them: its groups still need its vote. */
    Set<NodeId> up() {
        return up;
    }

    /** Nodes that were declared lost, or have been unreachable for too long and are not in maintenance. */
    Set<NodeId> lost() {
        return lost;
    }

    boolean isUp(NodeId node) {
        return up.contains(node);
    }

    boolean isInMaintenance(NodeId node) {
        return inMaintenance.contains(node);
    }

    boolean isHealthy(NodeId node) {
        return healthySince.containsKey(node);
    }

    /** How long the node has been up and healthy, in nanoseconds; 0 if it is unreachable or unhealthy. */
    long healthyFor(NodeId node) {
        Long since = healthySince.get(node);
        return since == null ? 0 : nowNanos - since;
    }

    /** How long the node has been unreachable, in nanoseconds; 0 if it is up. */
    long unreachableFor(NodeId node) {
        Long since = unreachableSince.get(node);
        return since == null ? 0 : nowNanos - since;
    }

    /**
     * The time in nanoseconds at which the next unreachable node will count as lost; {@link Long#MAX_VALUE} if there is
     * no such node.
     */
    long nextLossAt(long lostAfterNanos) {
        return unreachableSince.entrySet().stream()
                .filter(away -> !lost.contains(away.getKey()) && !isInMaintenance(away.getKey()))
                .mapToLong(away -> away.getValue() + lostAfterNanos)
                .min()
                .orElse(Long.MAX_VALUE);
    }

    boolean isMajorityUp(PartitionInfo partition) {
        List<NodeId> voters = partition.voters();
        return 2 * voters.stream().filter(up::contains).count() > voters.size();
    }
}
