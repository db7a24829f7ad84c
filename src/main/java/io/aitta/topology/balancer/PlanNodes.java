package io.aitta.topology.balancer;

import io.aitta.common.Feature;
import io.aitta.common.NodeId;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Topology;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * The nodes of a plan, and the number of voters of all tables that each carries. Nodes are identified by their position
 * in the order of their ids.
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
    private final boolean promotesInPlace;
    private boolean hasLackedSpace;

    PlanNodes(Topology topology, Planner.Conditions conditions) {
        infos = List.copyOf(topology.nodes());
        promotesInPlace = Feature.REGIONS.isEnabledAt(topology.clusterVersion());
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
            zoneOf[node] = zones.get(info.zone());
            weights[node] = info.weight();
            lost[node] = info.lost() || conditions.lost().contains(info.id());
            up[node] = conditions.up().contains(info.id());
        }
    }

    int count() {
        return infos.size();
    }

    int position(NodeId id) {
        return positions.get(id);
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

    /** Whether a learner can become a voter with its data. Otherwise it is removed, and the voter gets a snapshot. */
    boolean promotesInPlace() {
        return promotesInPlace;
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
    boolean isGoneForGood(int node) {
        return infos.get(node).isDeclaredLost();
    }

    /** Whether the node waits to rejoin with a new data directory. If it is up, it is back with its former one. */
    boolean hasLostDisk(int node) {
        return infos.get(node).hasLostDisk() && !up[node];
    }

    boolean isDraining(int node) {
        return infos.get(node).draining();
    }

    /** Whether the node should carry replicas, even if it is temporarily down. */
    boolean isCarrier(int node) {
        return weights[node] > 0 && !lost[node] && !isDraining(node);
    }

    /** Whether the node can get replicas now. */
    boolean mayGet(int node) {
        return up[node] && isCarrier(node);
    }

    /** Whether the node has the disk space for a replica of the partition, after all moves that are planned so far. */
    boolean hasSpaceFor(ProjectedPartition holding, int node) {
        boolean fits = holding.learners().contains(node) && promotesInPlace
                ? !isDiskFull(node)
                : budget.fits(holding.id(), id(node));
        hasLackedSpace |= !fits;
        return fits;
    }

    /** Whether {@link #hasSpaceFor} has ever been false. */
    boolean hasLackedSpace() {
        return hasLackedSpace;
    }

    boolean isDiskFull(int node) {
        return capacity.isFull(id(node));
    }

    void reserveSpace(PlannedMove move) {
        budget.reserve(move);
    }

    /** The node that takes over the replicas of a draining node; -1: the planner chooses. */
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
