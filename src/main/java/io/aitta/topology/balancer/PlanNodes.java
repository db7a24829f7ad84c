package io.aitta.topology.balancer;

import static java.util.Objects.requireNonNull;

import io.aitta.common.NodeId;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Topology;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * The nodes as the planner sees them: their state, their free disk space, and the number of voters of all tables on
 * each. Throughout the planner, a node is identified by its position: its index when the nodes are sorted by id.
 */
final class PlanNodes {
    private final List<NodeInfo> infos;
    private final Map<NodeId, Integer> positions = new HashMap<>();
    private final int[] zoneOf;
    private final int[] weights;
    private final boolean[] up;
    private final boolean[] lost;
    // The voters of all tables on each node, as they will be after the moves in progress.
    private final int[] carried;
    private final DiskCapacity capacity;
    private final DiskBudget budget;
    private boolean hasLackedSpace;

    PlanNodes(Topology topology, Planner.Conditions conditions) {
        infos = List.copyOf(topology.nodes());
        capacity = conditions.capacity();
        budget = new DiskBudget(capacity, topology);
        int count = infos.size();
        zoneOf = new int[count];
        weights = new int[count];
        up = new boolean[count];
        lost = new boolean[count];
        carried = new int[count];
        var zones = new TreeMap<String, Integer>();
        infos.forEach(node -> zones.putIfAbsent(node.zone(), 0));
        int number = 0;
        for (Map.Entry<String, Integer> zone : zones.entrySet()) {
            zone.setValue(number++);
        }
        for (int node = 0; node < count; node++) {
            NodeInfo info = infos.get(node);
            positions.put(info.id(), node);
            zoneOf[node] = requireNonNull(zones.get(info.zone()));
            weights[node] = info.weight();
            lost[node] = info.lost() || conditions.lost().contains(info.id());
            // A node in maintenance may stop at any time, so the plan treats it as temporarily down.
            up[node] = conditions.up().contains(info.id()) && !info.inMaintenance();
        }
    }

    int count() {
        return infos.size();
    }

    int position(NodeId id) {
        return requireNonNull(positions.get(id), "the node is not in the topology");
    }

    NodeId id(int node) {
        return infos.get(node).id();
    }

    int zoneOf(int node) {
        return zoneOf[node];
    }

    String zoneName(int node) {
        return infos.get(node).zone();
    }

    int weight(int node) {
        return weights[node];
    }

    /** Whether the node can be reached, even if it was declared lost. */
    boolean isUp(int node) {
        return up[node];
    }

    boolean isLost(int node) {
        return lost[node];
    }

    /** Whether an administrator has declared the node lost. Its replicas then count as lost. */
    boolean isDeclaredLost(int node) {
        return infos.get(node).isDeclaredLost();
    }

    /**
     * Whether the node has lost its data directory, and waits to rejoin with a new one. False if the node is up,
     * because it has then come back with its former directory.
     */
    boolean hasLostDisk(int node) {
        return infos.get(node).hasLostDisk() && !up[node];
    }

    boolean isDraining(int node) {
        return infos.get(node).draining();
    }

    /**
     * Whether the node is a carrier: a node that should hold replicas, because it has a weight above 0 and is neither
     * lost nor draining. A carrier may be temporarily down.
     */
    boolean isCarrier(int node) {
        return weights[node] > 0 && !lost[node] && !isDraining(node);
    }

    /** Whether the node can get replicas now. */
    boolean canAcceptReplicas(int node) {
        return up[node] && isCarrier(node);
    }

    /** Whether the node has the disk space for a replica of the partition, after all moves that are planned so far. */
    boolean hasSpaceFor(ProjectedPartition projected, int node) {
        boolean fits = projected.learners().contains(node) ? !isDiskFull(node) : budget.fits(projected.id(), id(node));
        hasLackedSpace |= !fits;
        return fits;
    }

    /** Whether {@link #hasSpaceFor} has returned false at any time during this plan. */
    boolean hasLackedSpace() {
        return hasLackedSpace;
    }

    boolean isDiskFull(int node) {
        return capacity.isFull(id(node));
    }

    void reserveSpace(PlannedMove move) {
        budget.reserve(move);
    }

    /**
     * The position of the node that was named to take over the replicas of a draining node; -1 if none was named, so
     * that the planner chooses.
     */
    int replacementOf(int node) {
        return infos.get(node).replacedBy().map(positions::get).orElse(-1);
    }

    int carried(int node) {
        return carried[node];
    }

    void carryMore(int node, int more) {
        carried[node] += more;
    }
}
