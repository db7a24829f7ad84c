package io.aitta.topology.legacy;

import io.aitta.common.NodeId;
import io.aitta.proto.v1.Table;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import java.util.List;

/** Converts the topology of a cluster version that this release no longer runs at. */
public final class LegacyTopology {
    private LegacyTopology() {}

    /**
     * Adds the conversion to a change of the topology, so that both are written in one epoch. Adds nothing to a converted topology.
     *
     * @param next a builder of {@code topology}
     */
    public static TopologyBuilder convert(Topology topology, TopologyBuilder next) {
        int stored = topology.storedClusterVersion();
        if (stored == topology.clusterVersion()) {
            return next;
        }
        // The floors that the old cluster version has implied must outlast it.
        next.put(topology.versionFloors())
                .setClusterVersion(topology.clusterVersion())
                .describe("the cluster was converted from cluster version %d to %d", stored, topology.clusterVersion());
        Topology changed = next.preview();
        for (TableInfo table : changed.tables()) {
            // Tables have coordinators since cluster version 3.
            if (table.partitions() > 1 && !next.hasCoordinator(table)) {
                next.addCoordinator(table, votersOfCoordinator(changed, table))
                        .describe("table '%s' got its coordinator", table.name());
            }
            if (table.message().hasMerge() && !isEmptied(table.message())) {
                next.put(table.withoutMerge()).describe("the merge of table '%s' was cancelled", table.name());
            }
        }
        return next;
    }

    /**
     * Which nodes are up says little while a cluster starts, so the coordinator goes where the table's partitions are. The
     * planner then places it like any partition.
     */
    private static List<NodeId> votersOfCoordinator(Topology topology, TableInfo table) {
        var usable = topology.nodes().stream()
                .filter(node -> !node.lost() && !node.hasLostDisk())
                .map(NodeInfo::id)
                .toList();
        var holders = topology.partitionsOf(table.name()).stream().flatMap(partition -> partition.voters().stream());
        var voters = holders.filter(usable::contains)
                .distinct()
                .limit(table.replicas())
                .toList();
        // A table that has lost all its replicas must not block the conversion.
        return voters.isEmpty() ? topology.partitionsOf(table.name()).get(0).voters() : voters;
    }

    /**
     * A merge of release 0.4.0 paused the table, backed it up, replaced it with an empty table, and restored the backup. After the
     * replacement it cannot be cancelled, and the cluster does not know the backup's location. So the table stays paused.
     */
    private static boolean isEmptied(Table table) {
        return !table.getMerge().getBackup().isEmpty();
    }

    /** Why a table that has a {@code merge} is paused, and what ends the pause. */
    public static String unfinishedMerge(Table table) {
        String paused =
                "table '" + table.getName() + "' is paused by an unfinished 'aitta table merge' of release 0.4.0";
        if (!isEmptied(table)) {
            return paused + ", which the cluster cancels as soon as a majority of its nodes has started";
        }
        // The name of a backup's directory begins with its number.
        String directory = table.getMerge().getBackup();
        return paused + ". Its keys are in the backup " + directory
                + ", in the location that the merge was given. Complete the"
                + " merge with 'aitta restore LOCATION --table " + table.getName() + " --until "
                + directory.replaceFirst("^0*([0-9]+)-.*", "$1") + " --partitions 1 --overwrite'";
    }
}
