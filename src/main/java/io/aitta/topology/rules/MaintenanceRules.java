package io.aitta.topology.rules;

import io.aitta.common.NodeId;
import io.aitta.common.Zones;
import io.aitta.proto.record.v1.MaintenanceCommand;
import io.aitta.proto.v1.BeginMaintenanceRequest;
import io.aitta.proto.v1.EndMaintenanceRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Maintenance;
import io.aitta.proto.v1.StopObstacle;
import io.aitta.topology.Maintenances;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Rejection;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.ByAdmin;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.stream.Collectors;

/**
 * Rules for the planned absence of nodes. Maintenance is part of the topology, so it outlives an orchestrator. The
 * orchestrator's {@code MaintenanceTimers} decide when it is over.
 *
 * <p>A grant has two steps. The node that gets the request applies the {@link StopRules} to the replicas' live state.
 * The orchestrator then grants the request only if no other maintenance has begun since that check, and writes the grant
 * with a compare-and-set. So of two concurrent requests, the later one is always checked with the earlier one in place.
 */
public final class MaintenanceRules {
    private static final long MIN_MILLIS = 1_000;

    private static final int MAX_OBSTACLES_NAMED = 10;

    private MaintenanceRules() {}

    static void addTo(AdminRules rules) {
        rules.add(MaintenanceCommand.class, MaintenanceRules::begin);
        rules.add(EndMaintenanceRequest.class, MaintenanceRules::endEarly);
    }

    /**
     * The nodes that a request names, either by their ids or by their zone.
     *
     * @param failure makes the exception to throw if the request is invalid
     */
    public static Set<NodeId> select(
            Topology topology, List<String> ids, String zone, Function<Rejection, RuntimeException> failure) {
        try {
            return select(topology, ids, zone);
        } catch (Validation.Rejected rejected) {
            throw failure.apply(rejected.rejection());
        }
    }

    private static Set<NodeId> select(Topology topology, List<String> ids, String zone) {
        Validation.rejectField(
                ids.isEmpty() == zone.isEmpty(), ErrorReason.BAD_OPTION, "nodes", "name either nodes or a zone");
        var nodes = new TreeSet<NodeId>();
        if (zone.isEmpty()) {
            ids.forEach(id -> nodes.add(Validation.nodeId(topology, "nodes", id)));
            nodes.forEach(id -> Validation.node(topology, id));
        } else {
            Validation.checkZone(zone);
            Validation.requireZone(topology, zone);
            topology.nodes().stream()
                    .filter(node -> Zones.covers(zone, node.zone()))
                    .forEach(node -> nodes.add(node.id()));
        }
        return nodes;
    }

    /** The rejection of a request for maintenance that has these obstacles. */
    public static Rejection rejection(List<StopObstacle> obstacles) {
        int more = obstacles.size() - MAX_OBSTACLES_NAMED;
        return new Rejection(
                ErrorReason.QUORUM_AT_RISK,
                obstacles.stream()
                                .limit(MAX_OBSTACLES_NAMED)
                                .map(StopObstacle::getMessage)
                                .collect(Collectors.joining("; "))
                        + (more > 0 ? "; and " + more + " more" : ""));
    }

    private static TopologyBuilder begin(Topology topology, MaintenanceCommand command, ByAdmin now) {
        BeginMaintenanceRequest request = command.getRequest();
        long millis = request.getDurationMillis();
        Validation.rejectField(
                millis < MIN_MILLIS || millis > Maintenances.MAX_MILLIS,
                ErrorReason.BAD_OPTION,
                "duration_millis",
                "maintenance lasts 1 second to 24 hours, not " + Long.toUnsignedString(millis)
                        + " ms; for a longer absence, drain the node");
        Set<NodeId> nodes = select(topology, request.getNodesList(), request.getZone());
        for (NodeInfo other : topology.nodes()) {
            if (other.inMaintenance()
                    && !nodes.contains(other.id())
                    && other.maintenance().orElseThrow().getGrantedEpoch() > command.getCheckedEpoch()) {
                throw new Validation.Rejected(
                        ErrorReason.STALE_EPOCH,
                        "the maintenance of node " + other.id() + " began while this request was checked; try again");
            }
        }
        // A node may have failed, or a move may have begun, since the live state was checked.
        var obstacles = new StopRules(topology, now.up(), (partition, node) -> true)
                .obstacles(nodes, request.getAllowDowntime());
        if (!obstacles.isEmpty()) {
            throw new Validation.Rejected(
                    ErrorReason.QUORUM_AT_RISK, rejection(obstacles).message());
        }
        var wanted = Maintenance.newBuilder()
                .setEndMillis(now.nowMillis() + millis)
                .setUntilRestart(request.getUntilRestart())
                .setGrantedEpoch(topology.epoch().next().value())
                .build();
        var next = topology.toBuilder();
        for (NodeId id : nodes) {
            NodeInfo node = Validation.node(topology, id);
            Maintenance longer =
                    node.maintenance().map(old -> longerOf(old, wanted)).orElse(wanted);
            long before = node.maintenance()
                    .map(old -> Maintenances.longestMillis(old, now.nowMillis()))
                    .orElse(0L);
            Maintenance granted = longer.toBuilder()
                    .setRequests(longer.getRequests() + 1)
                    .setLongestMillis(Math.max(before, millis))
                    .setLastMillis(millis)
                    .build();
            next.put(node.withMaintenance(Optional.of(granted)))
                    .describe("node %s is in maintenance for %d s", id, millis / 1_000);
        }
        return next;
    }

    /** A script that restarts a node must not cut short the maintenance that an operator has announced for the node. */
    private static Maintenance longerOf(Maintenance old, Maintenance wanted) {
        return old.toBuilder()
                .setEndMillis(Math.max(old.getEndMillis(), wanted.getEndMillis()))
                .setUntilRestart(old.getUntilRestart() && wanted.getUntilRestart())
                .build();
    }

    private static TopologyBuilder endEarly(Topology topology, EndMaintenanceRequest request) {
        var next = topology.toBuilder();
        select(topology, request.getNodesList(), request.getZone()).stream()
                .map(id -> Validation.node(topology, id))
                .filter(NodeInfo::inMaintenance)
                .forEach(node -> end(next, node, "by command"));
        return next;
    }

    static TopologyBuilder expire(Topology topology, TopologyCommand.ExpireMaintenance expire) {
        var next = topology.toBuilder();
        topology.nodes().stream()
                .filter(node -> node.maintenance()
                        .filter(maintenance -> maintenance.equals(expire.over().get(node.id())))
                        .isPresent())
                .forEach(node -> end(next, node, "because its time is over"));
        return next;
    }

    /**
     * Whether a registration ends the maintenance of a node. A node registers with the maintenance in which it found
     * itself when it started, so a node that has been running since before the grant names none, or an earlier one.
     */
    static boolean hasRestarted(NodeInfo known, NodeInfo registering) {
        return known.maintenance()
                .filter(Maintenance::getUntilRestart)
                .flatMap(granted ->
                        registering.maintenance().filter(found -> found.getGrantedEpoch() == granted.getGrantedEpoch()))
                .isPresent();
    }

    static void end(TopologyBuilder next, NodeInfo node, String why) {
        next.put(node.withMaintenance(Optional.empty()))
                .describe("the maintenance of node %s ended %s", node.id(), why);
    }
}
