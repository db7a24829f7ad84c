package io.aitta.topology;

import com.google.protobuf.UnknownFieldSet;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.common.Zones;
import io.aitta.proto.record.v1.TableRecord;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.RedisMode;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TableOptions;
import java.util.Collection;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.function.ToIntFunction;
import java.util.function.UnaryOperator;

/** A table, without its partitions. */
public final class TableInfo extends RecordView<TableRecord> {
    private static final TableOptions DEFAULT_OPTIONS = TableOptions.newBuilder()
            .setDefaultTimeToLiveMillis(0)
            .setDefaultReadConsistency(ReadConsistency.READ_CONSISTENCY_STRONG)
            .setMaxValueBytes(0)
            .build();

    TableInfo(TableRecord record) {
        super(record);
        if (partitions() < 1 || replicas() < 1) {
            throw new IllegalArgumentException(
                    "table '" + name() + "' with " + partitions() + " partitions of " + replicas() + " replicas");
        }
    }

    /** A new table with the default options. It is sharded if it has several partitions. */
    public TableInfo(String name, Epoch createdEpoch, int partitions, int replicas) {
        this(TableRecord.newBuilder()
                .setTable(Table.newBuilder()
                        .setName(name)
                        .setCreatedEpoch(createdEpoch.value())
                        .setPartitions(partitions)
                        .setSharded(partitions > 1)
                        .setReplicas(replicas)
                        .setOptions(DEFAULT_OPTIONS))
                .build());
    }

    public Table message() {
        return record.getTable();
    }

    public String name() {
        return message().getName();
    }

    /**
     * The topology epoch in which the table was created. It tells a table from a dropped table of the same name.
     * {@link Epoch#ZERO} only for {@code _meta}.
     */
    public Epoch createdEpoch() {
        return new Epoch(message().getCreatedEpoch());
    }

    public int partitions() {
        return message().getPartitions();
    }

    /** Whether the table splits by itself. Any other table splits only on command. */
    public boolean isSharded() {
        return message().getSharded();
    }

    /** The number of partitions after the splits that an administrator or the policy has requested. */
    public int partitionsWanted() {
        return Math.max(partitions(), message().getPartitionsWanted());
    }

    /**
     * Whether some requested splits have not begun yet. Balancing waits for these splits, because balancing moves would
     * delay them, and would be wasted.
     */
    public boolean awaitsSplits() {
        return partitionsWanted() > partitions();
    }

    /** The total number of voters and learners that the table wants, over all its {@link #partitionsWanted}. */
    public long totalReplicasWanted() {
        return (long) partitionsWanted()
                * message().getLearnersMap().values().stream().reduce(replicas(), Integer::sum);
    }

    /** The wanted number of voters of each partition. There may be fewer if nodes are missing. */
    public int replicas() {
        return message().getReplicas();
    }

    /** The wanted number of learners of each partition, by zone or region; each above 0. */
    public SortedMap<String, Integer> learners() {
        return new TreeMap<>(message().getLearnersMap());
    }

    /**
     * The learner group of a zone: the key in {@link #learners} under which a learner in this zone is counted. This is
     * the zone's region if the table wants learners in the region but none in the zone itself, and otherwise the zone.
     */
    public String learnerGroupOf(String zone) {
        String region = Zones.regionOf(zone);
        return !message().containsLearners(zone) && message().containsLearners(region) ? region : zone;
    }

    /**
     * The number of learners that each partition should have in the zone's learner group ({@link #learnerGroupOf}); 0
     * if none.
     */
    public int learnersWantedIn(String zone) {
        return message().getLearnersOrDefault(learnerGroupOf(zone), 0);
    }

    /**
     * The zones or regions that should hold the table's voters. Voters go elsewhere only if these have too few nodes.
     * Empty if voters may be in any zone.
     */
    public List<String> voterZones() {
        return message().getVoterZonesList();
    }

    /** The zones or regions that should hold the table's primaries; empty if any of the {@link #voterZones} will do. */
    public List<String> primaryZones() {
        return message().getPrimaryZonesList();
    }

    public boolean isVoterZone(String zone) {
        return Zones.allow(voterZones(), zone);
    }

    public boolean isPrimaryZone(String zone) {
        return isVoterZone(zone) && Zones.allow(primaryZones(), zone);
    }

    /**
     * Returns a function that ranks the voters of a partition as candidates for primary; lower is better. The rank is 0
     * in the primary zones, 1 in the other voter zones, and 2 elsewhere. All voters have rank 0 while the voter zones
     * lack a majority of the voters, because each write of a primary there would wait for another region.
     */
    public <T> ToIntFunction<T> electionRank(List<T> voters, Function<T, String> zoneOf) {
        if (voterZones().isEmpty()
                || 2 * voters.stream().map(zoneOf).filter(this::isVoterZone).count() <= voters.size()) {
            return voter -> 0;
        }
        return voter -> isPrimaryZone(zoneOf.apply(voter)) ? 0 : isVoterZone(zoneOf.apply(voter)) ? 1 : 2;
    }

    /** Whether the table is marked for balancing, for example because a node has joined. */
    public boolean balanceDue() {
        return record.getBalanceDue();
    }

    /**
     * Returns a copy with the options that are set in {@code options}; the other options keep their values. Protobuf
     * fields that this release does not know are not stored.
     */
    public TableInfo withOptions(TableOptions options) {
        var known = options.toBuilder().setUnknownFields(UnknownFieldSet.getDefaultInstance());
        return with(table -> table.mergeOptions(known.build()));
    }

    public TableInfo withSharded(boolean sharded) {
        return with(table -> table.setSharded(sharded));
    }

    public TableInfo withPartitionsWanted(int wanted) {
        return with(table -> table.setPartitionsWanted(wanted > partitions() ? wanted : 0));
    }

    /**
     * Returns the table as it is after a split: with one more partition, and without the ordered index, which a split
     * drops.
     */
    public TableInfo afterSplit() {
        return with(table -> table.setPartitions(partitions() + 1)
                        .setOptions(table.getOptions().toBuilder().clearOrderedIndex()))
                .withPartitionsWanted(partitionsWanted());
    }

    /** Returns a copy that splits only on command. A table that was a Redis Cluster stays one for its clients. */
    public TableInfo withManualSplits() {
        boolean isCluster = isSharded() && message().getOptions().getRedisMode() != RedisMode.REDIS_MODE_STANDALONE;
        var cluster = TableOptions.newBuilder()
                .setRedisMode(RedisMode.REDIS_MODE_CLUSTER)
                .build();
        return (isCluster ? withOptions(cluster) : this).withSharded(false);
    }

    /** Whether a load has created this generation. */
    public boolean beginsWithLoad() {
        return !message().getLoadSource().isEmpty();
    }

    /** Whether a load has created this generation after the table of that epoch. */
    public static boolean hasReplaced(Table generation, long earlierTableEpoch) {
        return generation.getCreatedEpoch() > earlierTableEpoch
                && !generation.getLoadSource().isEmpty();
    }

    /** Returns an empty generation with this table's settings, whose Raft groups begin in the given recovery epoch. */
    public TableInfo generation(Epoch created, int partitions, int recoveryEpoch, String source) {
        return with(table -> table.setCreatedEpoch(created.value())
                        .setPartitions(partitions)
                        .clearPartitionsWanted()
                        .clearMerge()
                        .setLoadSource(source))
                .beginningIn(recoveryEpoch);
    }

    /** Returns a copy of a new table whose Raft groups, and so its versions, begin in the given recovery epoch. */
    public TableInfo beginningIn(int recoveryEpoch) {
        return with(table -> table.setRecoveries(recoveryEpoch).setInitialRecoveries(recoveryEpoch));
    }

    /** Returns a copy with the options of another generation, except for the ordered index, which depends on the rows. */
    public TableInfo withOptionsOf(TableInfo other) {
        var options = other.message().getOptions().toBuilder().clearOrderedIndex();
        if (message().getOptions().hasOrderedIndex()) {
            options.setOrderedIndex(message().getOptions().getOrderedIndex());
        }
        return with(table -> table.setOptions(options).setSharded(other.isSharded()));
    }

    /**
     * Returns a copy to which the Redis clients of {@code old}, the generation that this one replaces, can still
     * connect. The copy keeps the Sentinel master names of the old partitions. It also keeps the old Redis mode
     * (Cluster or standalone), because clients are configured for that mode.
     */
    public TableInfo reachedLike(TableInfo old) {
        RedisMode mode = old.message().getOptions().getRedisMode();
        boolean isChosen = isChosen(mode);
        boolean losesCluster = !isChosen
                && old.isSharded()
                && !isSharded()
                && !isChosen(message().getOptions().getRedisMode());
        var kept = TableOptions.newBuilder()
                .setRedisMode(isChosen ? mode : RedisMode.REDIS_MODE_CLUSTER)
                .build();
        int former = Math.max(old.partitions(), old.message().getFormerPartitions());
        return (isChosen || losesCluster ? withOptions(kept) : this).with(table -> table.setFormerPartitions(former));
    }

    private static boolean isChosen(RedisMode mode) {
        return mode == RedisMode.REDIS_MODE_CLUSTER || mode == RedisMode.REDIS_MODE_STANDALONE;
    }

    public TableInfo afterRecovery() {
        return with(table -> table.setRecoveries(table.getRecoveries() + 1));
    }

    public TableInfo withRecoveriesAtLeast(long recoveries) {
        return with(table -> table.setRecoveries(Math.max(table.getRecoveries(), Math.toIntExact(recoveries))));
    }

    /**
     * Advances the table's count of recoveries by two, for the replacement of its coordinator. One step is for the
     * replacement itself. The other is a safety margin: after {@code --force-new-cluster}, the topology may not know of
     * an earlier recovery of the old coordinator.
     */
    public TableInfo afterReplacedCoordinator() {
        return afterRecovery().afterRecovery();
    }

    public TableInfo withReplicas(int replicas) {
        return with(table -> table.setReplicas(replicas));
    }

    /** @param count the wanted number of learners of each partition in the zone; 0 removes the zone's entry */
    public TableInfo withLearners(String zone, int count) {
        return with(table -> count == 0 ? table.removeLearners(zone) : table.putLearners(zone, count));
    }

    public TableInfo withZones(Collection<String> ofVoters, Collection<String> ofPrimaries) {
        return with(table -> table.clearVoterZones()
                .addAllVoterZones(new TreeSet<>(ofVoters))
                .clearPrimaryZones()
                .addAllPrimaryZones(new TreeSet<>(ofPrimaries)));
    }

    /** Returns a copy with the voter zones, primary zones and learner counts of {@code other}. */
    public TableInfo placedLike(TableInfo other) {
        return withZones(other.voterZones(), other.primaryZones())
                .with(table -> table.clearLearners().putAllLearners(other.learners()));
    }

    /** Ends the pause of a merge of release 0.4.0. */
    public TableInfo withoutMerge() {
        return with(Table.Builder::clearMerge);
    }

    public TableInfo withBalanceDue(boolean due) {
        return new TableInfo(record.toBuilder().setBalanceDue(due).build());
    }

    private TableInfo with(UnaryOperator<Table.Builder> change) {
        return new TableInfo(
                record.toBuilder().setTable(change.apply(message().toBuilder())).build());
    }

    /** The wanted number of voters of a partition. */
    public int replicasWantedOf(PartitionInfo partition) {
        return partition.replicasWanted() > 0 ? partition.replicasWanted() : replicas();
    }

    /** Whether this is {@code _meta}, the table that stores the topology. */
    public boolean isMeta() {
        return name().equals(PartitionId.META.table());
    }

    /** @throws IllegalArgumentException if {@code partition} is not 0 to {@link #partitions} minus 1 */
    public PartitionId partition(int partition) {
        if (partition < 0 || partition >= partitions()) {
            throw new IllegalArgumentException(
                    "table '" + name() + "' has partitions 0 to " + (partitions() - 1) + ", not " + partition);
        }
        return new PartitionId(name(), createdEpoch().value(), partition);
    }

    /** The id that the table's coordinator has, if the table has one. */
    public PartitionId coordinator() {
        return partition(0).coordinator();
    }

    /** Creates partition number {@code index} of a new table, with an even share of the slots. */
    public PartitionInfo newPartition(int index, List<NodeId> voters) {
        return PartitionInfo.bootstrapped(partition(index), voters).withSlots(SlotRange.evenPart(index, partitions()));
    }
}
