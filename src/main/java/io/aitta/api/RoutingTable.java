package io.aitta.api;

import com.google.common.collect.Lists;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotMap;
import io.aitta.common.SlotRange;
import io.aitta.common.Zones;
import io.aitta.partition.replica.requests.Response;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.PartitionRoute;
import io.aitta.proto.v1.Position;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import java.nio.charset.StandardCharsets;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * The parts of a topology that every request needs, arranged so that a look-up allocates nothing. Each
 * topology gets a new one. Immutable.
 */
public final class RoutingTable {
    private final Topology topology;
    private final Map<String, TableRoutes> tables = new HashMap<>();
    private final Set<String> unreachable;
    private final Map<String, String> zones = new HashMap<>();

    public RoutingTable(Topology topology) {
        this.topology = topology;
        this.unreachable = unreachable(topology);
        Map<String, String> endpoints = new HashMap<>();
        topology.getNodesList().forEach(node -> endpoints.put(node.getId(), node.getGrpcEndpoint()));
        topology.getNodesList().forEach(node -> zones.put(node.getId(), node.getZone()));
        int cluster = clusterHash(topology);
        Map<String, Map<Integer, SlotRange>> slots = new HashMap<>();
        for (var partition : topology.getPartitionsList()) {
            slots.computeIfAbsent(partition.getTable(), table -> new HashMap<>())
                    .put(partition.getPartition(), new SlotRange(partition.getFirstSlot(), partition.getLastSlot()));
        }
        for (Table table : topology.getTablesList()) {
            var owners = new SlotMap(slots.getOrDefault(table.getName(), Map.of()));
            tables.put(table.getName(), new TableRoutes(cluster, topology, table, owners));
        }
        for (var partition : topology.getPartitionsList()) {
            TableRoutes routes = tables.get(partition.getTable());
            if (routes != null && partition.getPartition() < routes.routes.length) {
                routes.replicas.put(
                        partition.getPartition(),
                        partition.getReplicasList().stream()
                                .filter(replica -> isReachable(replica.getNode()))
                                .toList());
                routes.children.set(partition.getPartition(), partition.hasParent());
                partition.getReplicasList().stream()
                        .filter(replica -> replica.getRole() != Role.ROLE_LEARNER && isReachable(replica.getNode()))
                        .min(Comparator.comparing((Replica replica) -> replica.getRole() != Role.ROLE_PRIMARY))
                        .ifPresent(replica -> routes.entryNodes[partition.getPartition()] = replica.getNode());
                partition.getReplicasList().stream()
                        .filter(replica -> replica.getRole() == Role.ROLE_PRIMARY && isReachable(replica.getNode()))
                        .findFirst()
                        .ifPresent(primary -> routes.routes[partition.getPartition()] = PartitionRoute.newBuilder()
                                .setPartition(partition.getPartition())
                                .setPrimaryNode(primary.getNode())
                                .setEndpoint(endpoints.getOrDefault(primary.getNode(), ""))
                                .build());
            }
        }
    }

    /**
     * The ids of the nodes to which clients should not be sent. Empty if this node cannot reach a majority: then this
     * node is probably the one that is isolated, and must not steer clients away from the others.
     */
    private static Set<String> unreachable(Topology topology) {
        if (isCutOff(topology)) {
            return Set.of();
        }
        return topology.getNodesList().stream()
                .filter(node -> node.getState() == NodeState.NODE_STATE_UNREACHABLE
                        || node.getState() == NodeState.NODE_STATE_DOWN)
                .map(Node::getId)
                .collect(Collectors.toSet());
    }

    private static boolean isCutOff(Topology topology) {
        long unreachable = count(topology, NodeState.NODE_STATE_UNREACHABLE);
        long up = count(topology, NodeState.NODE_STATE_UP) + count(topology, NodeState.NODE_STATE_DRAINING);
        return unreachable > 0 && unreachable >= up;
    }

    /** Whether this node cannot reach a majority of the nodes. */
    public boolean isCutOff() {
        return isCutOff(topology);
    }

    public Topology topology() {
        return topology;
    }

    private static long count(Topology topology, NodeState state) {
        return topology.getNodesList().stream()
                .filter(node -> node.getState() == state && !node.getDistant())
                .count();
    }

    /** Whether a node is in one of a table's voter zones. True if the table has no voter zones, or does not exist. */
    public boolean isInVoterZones(String node, String table) {
        TableRoutes routes = tables.get(table);
        return routes == null || Zones.allow(routes.table.getVoterZonesList(), zones.getOrDefault(node, ""));
    }

    /** Whether two nodes are both in the zones of a table's voters, or else in one region. */
    public boolean areNear(String node, String other, String table) {
        return isInVoterZones(node, table) && isInVoterZones(other, table)
                || Zones.distance(zones.getOrDefault(node, ""), zones.getOrDefault(other, "")) < 2;
    }

    /** Whether clients may be sent to a node. */
    public boolean isReachable(String node) {
        return !unreachable.contains(node);
    }

    /**
     * A checksum that identifies the cluster in watch tokens and scan cursors. It is needed because another cluster may
     * have a table with the same name and table epoch.
     */
    private static int clusterHash(Topology topology) {
        var crc = new CRC32C();
        crc.update(topology.getClusterId().getBytes(StandardCharsets.UTF_8));
        return (int) crc.getValue();
    }

    boolean isOf(Topology other) {
        return topology == other;
    }

    public Collection<TableRoutes> tables() {
        return Collections.unmodifiableCollection(tables.values());
    }

    /** @throws ApiException if the table exists, and a merge has paused it */
    public void requireInService(String name) {
        TableRoutes routes = tables.get(name);
        if (routes != null) {
            routes.requireInService();
        }
    }

    /**
     * Whether {@link #requireInService} accepts the table: false only if the table exists, and a merge has paused it.
     */
    boolean isInService(String name) {
        TableRoutes routes = tables.get(name);
        return routes == null || !routes.table.hasMerge();
    }

    public boolean hasTable(String name) {
        return tables.containsKey(name);
    }

    /**
     * Whether a partition's table was dropped, and perhaps created again. False for a table that is newer than this
     * topology.
     */
    public boolean isDropped(PartitionId partition) {
        TableRoutes routes = tables.get(partition.table());
        return partition.tableEpoch() <= topology.getEpoch()
                && (routes == null || routes.tableEpoch() != partition.tableEpoch());
    }

    /** The generation with which a load has replaced a table; empty if the table is still in service, or was dropped. */
    public Optional<TableRoutes> successorOf(TableRoutes old) {
        var now = tables.get(old.name());
        return now != null && now.hasReplaced(old.tableEpoch()) ? Optional.of(now) : Optional.empty();
    }

    /** Null if there is no such table. */
    public @Nullable TableRoutes find(String name) {
        return tables.get(name);
    }

    /** @throws ApiException if there is no such table */
    public TableRoutes table(String name) {
        TableRoutes routes = tables.get(name);
        if (routes == null) {
            throw TableNames.unknown(name, topology);
        }
        return routes;
    }

    /** The header of a response for several partitions. */
    public ResponseHeader header(Iterable<Position> positions) {
        return ResponseHeader.newBuilder()
                .setEpoch(topology.getEpoch())
                .addAllPositions(positions)
                .build();
    }

    /**
     * Builds the header of a response from one partition. It includes the route to the partition if the client's
     * topology is older than this one.
     *
     * @param knownEpoch the topology epoch that the client knows; 0 if none, in which case no route is included
     * @param index the partition's log index
     */
    public ResponseHeader header(long knownEpoch, PartitionId partition, long index) {
        var header = ResponseHeader.newBuilder().setEpoch(topology.getEpoch()).addPositions(position(partition, index));
        if (knownEpoch != 0 && Long.compareUnsigned(knownEpoch, topology.getEpoch()) < 0) {
            PartitionRoute route = route(partition);
            if (route != null) {
                header.setRoute(route);
            }
        }
        return header.build();
    }

    /**
     * Builds the header of the response to a write. If the coordinator has evaluated the write, the header has the log
     * positions at which the partitions took the write's locks. That suffices for the client to read its own write: a
     * replica that has applied such a lock holds back session reads of those keys until it has the write's changes.
     */
    public ResponseHeader header(long knownEpoch, PartitionId partition, long index, Outcome outcome) {
        if (!partition.isCoordinator() && outcome.getLockedAtCount() == 0) {
            return header(knownEpoch, partition, index);
        }
        return header(Lists.transform(
                outcome.getLockedAtList(), lock -> position(partition.sibling(lock.getPartition()), lock.getIndex())));
    }

    public static Position position(PartitionId partition, long index) {
        return Position.newBuilder()
                .setPartition(partition.partition())
                .setIndex(index)
                .setTableEpoch(partition.tableEpoch())
                .build();
    }

    /** For each partition, the highest log index at which one of these writes was applied, locked or, if FAST, appended. */
    public static List<Position> positions(List<Response> responses) {
        var indexes = new TreeMap<PartitionId, Long>();
        for (Response response : responses) {
            PartitionId partition = response.partition();
            if (!partition.isCoordinator()) {
                indexes.merge(partition, response.reply().index(), Math::max);
            } else if (response.reply() instanceof WriteReply.Done done) {
                done.decode()
                        .getLockedAtList()
                        .forEach(lock ->
                                indexes.merge(partition.sibling(lock.getPartition()), lock.getIndex(), Math::max));
            }
        }
        return indexes.entrySet().stream()
                .filter(index -> index.getValue() != 0)
                .map(index -> position(index.getKey(), index.getValue()))
                .toList();
    }

    /** The current route to a partition; null if it was removed or has no reachable primary. */
    private @Nullable PartitionRoute route(PartitionId partition) {
        TableRoutes routes = tables.get(partition.table());
        if (routes == null || routes.tableEpoch() != partition.tableEpoch()) {
            return null;
        }
        return partition.partition() < routes.routes.length ? routes.routes[partition.partition()] : null;
    }
}
