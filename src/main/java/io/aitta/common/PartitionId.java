package io.aitta.common;

/**
 * The unique name of a partition. A table that is dropped and recreated is a different table, so the name contains the
 * topology epoch in which the table was created.
 *
 * @param table the table's name
 * @param tableEpoch the topology epoch in which the table was created; 0 only for {@link #META}
 * @param partition the partition's number within the table, assigned in order from 0, or {@link #COORDINATOR}.
 *     The number says nothing about which keys the partition has: see {@link SlotMap}
 */
public record PartitionId(String table, long tableEpoch, int partition) implements Comparable<PartitionId> {
    /** The one partition of the system table that holds the topology. */
    public static final PartitionId META = new PartitionId("_meta", 0, 0);

    /**
     * The number of a table's coordinator: the hidden partition that owns no slots, and runs the transactions whose
     * keys are in several partitions. It is above the number of every partition that can own slots.
     */
    public static final int COORDINATOR = KeyHash.BUCKETS;

    /** What operators read and type instead of {@link #COORDINATOR}. */
    public static final String COORDINATOR_LABEL = "coordinator";

    public PartitionId {
        if (table.isEmpty() || tableEpoch < 0 || partition < 0) {
            throw new IllegalArgumentException("no partition: " + table + "@" + tableEpoch + "/" + partition);
        }
    }

    /** Parses the format of {@link #encoded()}. Table names contain neither '@' nor '/'. */
    public static PartitionId parse(String text) {
        int at = text.lastIndexOf('@');
        int slash = text.lastIndexOf('/');
        if (at < 1 || slash < at) {
            throw new IllegalArgumentException("not a partition id: '" + text + "', expected TABLE@EPOCH/PARTITION");
        }
        return new PartitionId(
                text.substring(0, at),
                Long.parseLong(text.substring(at + 1, slash)),
                Integer.parseInt(text.substring(slash + 1)));
    }

    /** Another partition of the same table. */
    public PartitionId sibling(int id) {
        return new PartitionId(table, tableEpoch, id);
    }

    public boolean isCoordinator() {
        return partition == COORDINATOR;
    }

    /** The id that the coordinator of this partition's table has, if the table has a coordinator. */
    public PartitionId coordinator() {
        return sibling(COORDINATOR);
    }

    @Override
    public int compareTo(PartitionId other) {
        int byTable = table.compareTo(other.table);
        if (byTable != 0) {
            return byTable;
        }
        int byEpoch = Long.compare(tableEpoch, other.tableEpoch);
        return byEpoch != 0 ? byEpoch : Integer.compare(partition, other.partition);
    }

    /** The id on disk and between nodes, such as "users@7/256". The format must never change. */
    public String encoded() {
        return table + "@" + tableEpoch + "/" + partition;
    }

    /** A partition's number as operators read and type it: "3", or "coordinator". */
    public static String label(int partition) {
        return partition == COORDINATOR ? COORDINATOR_LABEL : Integer.toUnsignedString(partition);
    }

    /** Such as "users/3", or "users/coordinator". */
    public static String label(String table, int partition) {
        return table + "/" + label(partition);
    }

    public String label() {
        return label(table, partition);
    }

    /** Only for logs and messages, such as "users@7/coordinator". Programs need {@link #encoded()}. */
    @Override
    public String toString() {
        return table + "@" + tableEpoch + "/" + label(partition);
    }
}
