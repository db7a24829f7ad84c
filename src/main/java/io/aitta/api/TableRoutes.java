package io.aitta.api;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotMap;
import io.aitta.common.SlotRange;
import io.aitta.kv.KeySlots;
import io.aitta.partition.replica.requests.Write;
import io.aitta.platform.config.LimitSettings;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.PartitionRoute;
import io.aitta.proto.v1.PipelineOrder;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.RedisMode;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.topology.TableInfo;
import io.aitta.topology.legacy.LegacyTopology;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/** The partitions of one table with their primaries, and the table's defaults for requests. Only its {@link RoutingTable} fills it. */
public final class TableRoutes {
    private final int clusterHash;
    private final long knownEpoch;
    private final int clusterVersion;
    final Table table;
    private final SlotMap slots;
    private final PartitionId[] ids;
    final PartitionRoute[] routes;
    final String[] entryNodes;
    final Map<Integer, List<Replica>> replicas = new HashMap<>();
    final BitSet children = new BitSet();

    TableRoutes(int clusterHash, Topology topology, Table table, SlotMap slots) {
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

    /** Whether a load has created this generation. */
    public boolean beginsWithLoad() {
        return hasReplaced(0);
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
            throw ApiException.of(ErrorReason.TABLE_PAUSED, LegacyTopology.unfinishedMerge(table));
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
            case READ_CONSISTENCY_LEASE -> ReadConsistency.READ_CONSISTENCY_LEASE;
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
