package io.aitta.topology;

import io.aitta.common.NodeId;
import io.aitta.common.RecoveryEpochs;
import io.aitta.proto.record.v1.LoadRecord;
import io.aitta.proto.record.v1.TableRecord;
import io.aitta.proto.v1.LoadMode;
import io.aitta.proto.v1.TableLoad;
import java.util.List;

/**
 * An unfinished load: the next generation of a table, which clients cannot see. Its partitions are neither moved nor split, and
 * it has no coordinator yet.
 */
public final class LoadInfo extends RecordView<LoadRecord> {
    private final TableInfo table;
    private final List<PartitionInfo> partitions;

    LoadInfo(LoadRecord record) {
        super(record);
        table = new TableInfo(
                TableRecord.newBuilder().setTable(message().getTable()).build());
        partitions = record.getPartitionsList().stream().map(PartitionInfo::new).toList();
    }

    /**
     * @param keepsOptions whether the new generation takes over the options that the old one has at the time of the
     *     switch
     */
    public static LoadInfo of(TableLoad load, List<PartitionInfo> partitions, boolean keepsOptions) {
        return new LoadInfo(LoadRecord.newBuilder()
                .setLoad(load)
                .setKeepsOptions(keepsOptions)
                .addAllPartitions(partitions.stream().map(PartitionInfo::record).toList())
                .build());
    }

    public TableLoad message() {
        return record.getLoad();
    }

    /** The new generation. */
    public TableInfo table() {
        return table;
    }

    public String name() {
        return table.name();
    }

    /** The topology epoch in which the load began, which identifies it. */
    public long generation() {
        return table.createdEpoch().value();
    }

    /** The version of the loaded keys, which is above all versions of the earlier generations. */
    public long version() {
        return RecoveryEpochs.firstRevisionOf(table.message().getInitialRecoveries());
    }

    /** Whether forced recoveries may have taken the versions of the old generation up to {@link #version}. */
    public boolean isOvertakenBy(TableInfo old) {
        return old.message().getRecoveries() >= table.message().getInitialRecoveries();
    }

    public List<PartitionInfo> partitions() {
        return partitions;
    }

    public boolean isMerge() {
        return message().getMode() == LoadMode.LOAD_MODE_MERGE;
    }

    /** Identifies where the loaded rows come from. All loads of one restore have the same source. */
    public String source() {
        return table.message().getLoadSource();
    }

    /**
     * Whether this load may have sealed the generation that is in service: a merge does so from its start, and any
     * other load during its switch.
     */
    public boolean pausesTable() {
        return isMerge() || isSwitching();
    }

    public boolean keepsOptions() {
        return record.getKeepsOptions();
    }

    public boolean isOn(NodeId node) {
        return partitions.stream().anyMatch(partition -> partition.isHeldBy(node));
    }

    /** The topology epoch in which the current attempt to switch began; 0 if no switch is in progress. */
    public long switchEpoch() {
        return record.getSwitchEpoch();
    }

    public boolean isSwitching() {
        return switchEpoch() != 0;
    }

    /** Whether the load relies on the seal of this topology epoch. */
    boolean hasSeal(long epoch) {
        return epoch == switchEpoch() || isMerge() && epoch == generation();
    }

    /**
     * Whether the old generation has gone through a forced recovery since {@link #sealing}. Such a recovery can lose
     * log entries, and with them a seal.
     */
    public boolean mayHaveLostSeal(TableInfo old) {
        return old.message().getRecoveries() != record.getSealedRecoveries();
    }

    /**
     * Returns a copy that remembers the old generation's count of recoveries at the time of sealing it: see
     * {@link #mayHaveLostSeal}.
     */
    public LoadInfo sealing(TableInfo old) {
        return new LoadInfo(record.toBuilder()
                .setSealedRecoveries(old.message().getRecoveries())
                .build());
    }

    public LoadInfo withSwitchEpoch(long epoch) {
        return new LoadInfo(record.toBuilder().setSwitchEpoch(epoch).build());
    }

    LoadInfo with(PartitionInfo changed) {
        return new LoadInfo(record.toBuilder()
                .setPartitions(changed.id().partition(), changed.record())
                .build());
    }

    /** Says what the load is, and what an operator can do about it. */
    public String advice() {
        return "table '" + name() + "' has an unfinished " + message().getDescription()
                + ". If that command is no longer running, resume it, or remove its data with 'aitta table cancel-load "
                + name() + "'";
    }

    /** The error for a request of a load that no longer exists, and has not switched. */
    public static String wasCancelled(String table) {
        return "the load of table '" + table + "' was cancelled, and has not changed the table. The cluster cancels a"
                + " load if its command was silent for too long, or if one of its nodes was lost; the orchestrator's log"
                + " has the reason. Start the command again";
    }
}
