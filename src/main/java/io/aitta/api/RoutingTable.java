package io.aitta.api;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.common.Release;
import io.aitta.common.SlotMap;
import io.aitta.common.SlotRange;
import io.aitta.common.Zones;
import io.aitta.kv.KeySlots;
import io.aitta.partition.replica.requests.Response;
import io.aitta.partition.replica.requests.Write;
import io.aitta.platform.config.LimitSettings;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.PartitionRoute;
import io.aitta.proto.v1.PipelineOrder;
import io.aitta.proto.v1.Position;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.RedisMode;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.topology.TableInfo;
import java.nio.charset.StandardCharsets;
import java.util.BitSet;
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
import java.util.stream.IntStream;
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

    /** For each partition, the highest log index at which one of these writes was applied or, if FAST, appended. */
    public static List<Position> positions(List<Response> responses) {
        var indexes = new TreeMap<PartitionId, Long>();
        responses.forEach(
                response -> indexes.merge(response.partition(), response.reply().index(), Math::max));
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

    /** The partitions of one table with their primaries, and the table's defaults for requests. */
    public static final class TableRoutes {
        private final int clusterHash;
        private final long knownEpoch;
        private final int clusterVersion;
        private final Table table;
        private final SlotMap slots;
        private final PartitionId[] ids;
        private final PartitionRoute[] routes;
        private final String[] entryNodes;
        private final Map<Integer, List<Replica>> replicas = new HashMap<>();
        private final BitSet children = new BitSet();

        private TableRoutes(int clusterHash, Topology topology, Table table, SlotMap slots) {
            this.clusterHash = clusterHash;
            this.knownEpoch = topology.getEpoch();
            this.clusterVersion = topology.getClusterVersion();
            this.table = table;
            this.slots = slots;
            this.ids = new PartitionId[table.getPartitions()];
            this.routes = new PartitionRoute[table.getPartitions()];
            this.entryNodes = new String[table.getPartitions()];
            for (int i = 0; i < ids.length; i++) {
                ids[i] = new PartitionId(table.getName(), table.getCreatedEpoch(), i);
            }
        }

        public int clusterHash() {
            return clusterHash;
        }

        /**
         * The topology epoch from which these routes were built. The table may have been dropped and created again in a
         * later epoch.
         */
        public long knownEpoch() {
            return knownEpoch;
        }

        public int clusterVersion() {
            return clusterVersion;
        }

        public String name() {
            return table.getName();
        }

        /** The topology epoch in which the table was created. It tells apart tables that have had the same name. */
        public long tableEpoch() {
            return table.getCreatedEpoch();
        }

        /**
         * Whether a load has created this generation, later than the generation with the table epoch
         * {@code earlierTableEpoch}.
         */
        public boolean hasReplaced(long earlierTableEpoch) {
            return TableInfo.hasReplaced(table, earlierTableEpoch);
        }

        public int partitions() {
            return ids.length;
        }

        /**
         * The highest number of partitions among the earlier generations that loads have replaced; 0 if there were
         * none.
         */
        public int formerPartitions() {
            return table.getFormerPartitions();
        }

        /** The number of forced recoveries of the table. After one, a log index may refer to a different entry. */
        public int recoveries() {
            return table.getRecoveries();
        }

        /** Whether the partition was created by a split. If so, its earlier history is in its parent's log. */
        public boolean hasParent(int partition) {
            return children.get(partition);
        }

        /** Whether Redis clients are told that the table is a Redis Cluster. */
        public boolean isRedisCluster() {
            return redisMode() == RedisMode.REDIS_MODE_CLUSTER
                    || splitsByItself() && redisMode() != RedisMode.REDIS_MODE_STANDALONE;
        }

        /** Whether the table has several partitions, and a coordinator for the requests across them. */
        public boolean isCoordinated() {
            return ids.length > 1 && table.hasCoordinator();
        }

        /** Whether the commands of a plain Redis client keep their order across partitions, now or after a split. */
        public boolean ordersPipelinesAcrossPartitions() {
            return table.getOptions().getPipelineOrder() != PipelineOrder.PIPELINE_ORDER_PARTITION;
        }

        /** @throws ApiException if a merge of release 0.4.0 has paused the table */
        public void requireInService() {
            if (table.hasMerge()) {
                throw ApiException.of(ErrorReason.TABLE_PAUSED, Release.unfinishedMerge(name()));
            }
        }

        /** @throws ApiException if the table lacks keys, because a merge is restoring them */
        public void requireAllKeys() {
            if (!table.getMerge().getBackup().isEmpty()) {
                requireInService();
            }
        }

        public boolean splitsByItself() {
            return table.getSharded();
        }

        /** Whether the table has several partitions, or may get them at any time. */
        public boolean isSharded() {
            return table.getSharded() || ids.length > 1;
        }

        public SlotMap slots() {
            return slots;
        }

        public SlotRange slotsOf(int partition) {
            return requireNonNull(slots.ranges().get(partition));
        }

        /** The partitions that own any of these slots, in the order of their slots. */
        public IntStream partitionsIn(SlotRange range) {
            return slots.partitions().filter(partition -> slotsOf(partition).overlaps(range));
        }

        /** Returns the partition that owns a slot. */
        public PartitionId idOfSlot(int slot) {
            return ids[slots.partitionOfSlot(slot)];
        }

        /**
         * Returns the partition that owns all of these slots, or else the table's coordinator.
         *
         * @throws ApiException if the table has no coordinator, and was split while the request was in flight
         */
        public PartitionId idOf(SlotRange range) {
            var owner = idOfSlot(range.first());
            if (range.first() == range.last() || owner == idOfSlot(range.last())) {
                return owner;
            }
            if (!table.hasCoordinator()) {
                throw ApiException.of(ErrorReason.CROSS_SLOT, "the table '" + name() + "' has no coordinator");
            }
            return owner.coordinator();
        }

        public PartitionId id(int partition) {
            return ids[partition];
        }

        /** The id of the node with a partition's primary; empty if it is unknown or unreachable. */
        public String primaryOf(int partition) {
            return routes[partition] == null ? "" : routes[partition].getPrimaryNode();
        }

        /**
         * The id of the node to which clients should send a partition's requests; empty if there is none. Normally that
         * node has the primary. While there is no orchestrator, the topology keeps naming a primary that is lost; the
         * result is then a reachable voter, which forwards requests to the newly elected primary.
         */
        public String entryNodeOf(int partition) {
            return entryNodes[partition] == null ? "" : entryNodes[partition];
        }

        /** A partition's replicas on reachable nodes, including the primary, in order of election preference. */
        public List<Replica> replicasOf(int partition) {
            return replicas.getOrDefault(partition, List.of());
        }

        public PartitionId idOf(ByteString key) {
            return idOf(key.toByteArray());
        }

        public Write write(ByteString key, byte[] operation) {
            int slot = KeySlots.slotOf(key);
            return Write.toKeys(idOfSlot(slot), slot, operation);
        }

        /** Returns one write to all keys for each partition that owns any slot in the range. */
        public List<Write> writeAll(SlotRange range, byte[] operation) {
            return partitionsIn(range)
                    .mapToObj(partition -> Write.toAllKeys(id(partition), slotsOf(partition), operation))
                    .toList();
        }

        public PartitionId idOf(byte[] key) {
            return ids[slots.partitionOf(key)];
        }

        /** The time to live of values that are set without one. Unsigned; 0 if they never expire. */
        public long defaultTimeToLiveMillis() {
            return table.getOptions().getDefaultTimeToLiveMillis();
        }

        /**
         * The default read consistency. Falls back to STRONG, the safest level, if this node does not recognize the
         * table's setting.
         */
        public ReadConsistency defaultConsistency() {
            return switch (table.getOptions().getDefaultReadConsistency()) {
                case READ_CONSISTENCY_EVENTUAL -> ReadConsistency.READ_CONSISTENCY_EVENTUAL;
                case READ_CONSISTENCY_SESSION -> ReadConsistency.READ_CONSISTENCY_SESSION;
                case READ_CONSISTENCY_STRONG, READ_CONSISTENCY_UNSPECIFIED, UNRECOGNIZED ->
                    ReadConsistency.READ_CONSISTENCY_STRONG;
            };
        }

        /** The table's Redis mode. It is UNSPECIFIED if it was never set, which means the same as AUTO. */
        public RedisMode redisMode() {
            return table.getOptions().getRedisMode();
        }

        public String keyspaceEvents() {
            return table.getOptions().getKeyspaceEvents();
        }

        /** The size limit for a value: the smaller of the table's limit, if it has one, and the node's. */
        public int maxValueBytes(LimitSettings limits) {
            int nodesLimit = limits.valueBytes();
            int own = table.getOptions().getMaxValueBytes();
            return own == 0 || Integer.compareUnsigned(own, nodesLimit) > 0 ? nodesLimit : own;
        }

        /** What a replica needs to know to run a Redis command. */
        public TableSettings redisSettings(LimitSettings limits) {
            return TableSettings.newBuilder()
                    .setDefaultTimeToLiveMillis(defaultTimeToLiveMillis())
                    .setMaxKeyBytes(limits.maxKeyBytes())
                    .setMaxValueBytes(maxValueBytes(limits))
                    .setMaxNameBytes(limits.nameBytes())
                    .setMaxRequestBytes(limits.requestBytes())
                    .setSharded(isSharded())
                    .setMaxBitmapBytes(table.getOptions().getMaxValueBytes())
                    .setClusterVersion(clusterVersion)
                    .setIsDefault(name().equals("default"))
                    .setName(name())
                    .build();
        }
    }
}
