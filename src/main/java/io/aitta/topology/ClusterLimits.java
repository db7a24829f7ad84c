package io.aitta.topology;

import java.util.ArrayList;
import java.util.Collection;

/** The limits that bound the size of a topology. */
public final class ClusterLimits {
    public static final int MAX_TABLES = 1_000;
    /** The maximum number of partitions of all tables. */
    public static final int MAX_PARTITIONS_OF_CLUSTER = 32_768;
    /** The maximum number of wanted voters and learners of all partitions. */
    public static final int MAX_REPLICAS_OF_CLUSTER = 131_072;

    public static final int MAX_USERS = 1_000;

    /** The maximum encoded size of all users together, in bytes. A user with one short grant takes about 110 bytes. */
    public static final int MAX_BYTES_OF_USERS = 256 << 10;

    private ClusterLimits() {}

    /**
     * Whether the cluster stays within its limits if {@code table} is added to {@code tables}, replacing any table of
     * the same name.
     */
    public static boolean allow(Collection<TableInfo> tables, TableInfo table) {
        var all = new ArrayList<>(tables);
        all.removeIf(other -> other.name().equals(table.name()));
        all.add(table);
        return all.size() <= MAX_TABLES
                && all.stream().mapToLong(TableInfo::partitionsWanted).sum() <= MAX_PARTITIONS_OF_CLUSTER
                && all.stream().mapToLong(TableInfo::totalReplicasWanted).sum() <= MAX_REPLICAS_OF_CLUSTER;
    }
}
