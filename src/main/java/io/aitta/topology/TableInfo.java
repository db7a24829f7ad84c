package io.aitta.topology;

import com.google.protobuf.UnknownFieldSet;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.TableRecord;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TableOptions;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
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

    /** {@link Epoch#ZERO} only for {@code _meta}. */
    public Epoch createdEpoch() {
        return new Epoch(message().getCreatedEpoch());
    }

    public int partitions() {
        return message().getPartitions();
    }

    /** Whether the table may split. */
    public boolean isSharded() {
        return message().getSharded();
    }

    /** The number of partitions after the splits that an administrator or the policy has requested. */
    public int partitionsWanted() {
        return Math.max(partitions(), message().getPartitionsWanted());
    }

    /** Whether requested splits have not begun. Balancing waits for them: its moves would delay them, and be wasted. */
    public boolean awaitsSplits() {
        return partitionsWanted() > partitions();
    }

    /** The wanted number of voters and learners of all wanted partitions. */
    public long totalReplicasWanted() {
        return (long) partitionsWanted()
                * message().getLearnersMap().values().stream().reduce(replicas(), Integer::sum);
    }

    /** The wanted number of voters of each partition. There may be fewer if nodes are missing. */
    public int replicas() {
        return message().getReplicas();
    }

    /** The wanted number of learners of each partition, by zone; each above 0. */
    public SortedMap<String, Integer> learners() {
        return new TreeMap<>(message().getLearnersMap());
    }

    public boolean balanceDue() {
        return record.getBalanceDue();
    }

    /** Options that are absent stay as they are. Fields that this build does not know are not stored. */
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

    /** With one more partition, and without the ordered index, which the split drops. */
    public TableInfo afterSplit() {
        return with(table -> table.setPartitions(partitions() + 1)
                        .setOptions(table.getOptions().toBuilder().clearOrderedIndex()))
                .withPartitionsWanted(partitionsWanted());
    }

    public TableInfo afterRecovery() {
        return with(table -> table.setRecoveries(table.getRecoveries() + 1));
    }

    public TableInfo withReplicas(int replicas) {
        return with(table -> table.setReplicas(replicas));
    }

    /** @param count 0: no learners in this zone any more */
    public TableInfo withLearners(String zone, int count) {
        return with(table -> count == 0 ? table.removeLearners(zone) : table.putLearners(zone, count));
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

    /** A partition of a new table, with an even share of the slots. */
    public PartitionInfo newPartition(int index, List<NodeId> voters) {
        return PartitionInfo.bootstrapped(partition(index), voters).withSlots(SlotRange.evenPart(index, partitions()));
    }
}
