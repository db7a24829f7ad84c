package io.aitta.api.admin;

import com.google.rpc.Code;
import io.aitta.api.ApiException;
import io.aitta.api.TableNames;
import io.aitta.api.TextSanitizer;
import io.aitta.common.NodeId;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.rules.TopologyState;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * Validation shared by all methods of the Admin service. Changes are rejected here only if they can never be valid. The
 * orchestrator decides whether they are valid for the current topology, because this node's topology may be outdated.
 * Requests that only read are checked against this node's topology.
 */
final class AdminValidator {
    private static final int NODES_SHOWN = 10;
    private static final Pattern ZONE = Pattern.compile("[A-Za-z0-9._-]{1,64}");

    private AdminValidator() {}

    static ApiException noSuchPartition(String message) {
        return noSuchPartition(Optional.empty(), message);
    }

    /** The error for a partition number that does not exist. Unlike for a key request, it is not retryable. */
    private static ApiException noSuchPartition(Optional<String> field, String message) {
        return new ApiException(Code.NOT_FOUND, ErrorReason.PARTITION_NOT_FOUND, message, field, 0, Map.of());
    }

    /** @throws ApiException if the name is invalid. Names of system tables are accepted */
    static void tableName(String name) {
        if (!TableNames.isLegal(name) && !TableNames.isSystem(name)) {
            throw TableNames.illegal(name);
        }
    }

    /** @throws ApiException if there is no such table */
    static Table table(Topology topology, String name) {
        return tableIfKnown(topology, name).orElseThrow(() -> TableNames.unknown(name, topology));
    }

    static Optional<Table> tableIfKnown(Topology topology, String name) {
        return topology.getTablesList().stream()
                .filter(table -> table.getName().equals(name))
                .findFirst();
    }

    /** @throws ApiException if no topology can have this partition. A split may have just added one */
    static void partitionNumber(String table, int partition) {
        tableName(table);
        if (partition < 0 || partition >= TopologyState.MAX_PARTITIONS) {
            throw noSuchPartition(
                    Optional.of("partition"),
                    "there is no partition " + Integer.toUnsignedString(partition) + " in any table; they are"
                            + " numbered from 0, and a table has "
                            + TopologyState.MAX_PARTITIONS + " at most");
        }
    }

    /**
     * @throws ApiException if the partition number is invalid, or if this node knows the table and it has fewer
     *     partitions
     */
    static void partition(Topology topology, String table, int partition) {
        partitionNumber(table, partition);
        tableIfKnown(topology, table)
                .filter(known -> partition >= known.getPartitions())
                .ifPresent(known -> {
                    throw noSuchPartition(
                            Optional.of("partition"),
                            "table '" + table + "' has partitions 0 to " + (known.getPartitions() - 1) + ", not "
                                    + partition);
                });
    }

    /** @throws ApiException if the topology has no such partition */
    static PartitionInfo partition(io.aitta.topology.Topology topology, String table, int partition) {
        return topology.partition(table, partition)
                .orElseThrow(
                        () -> noSuchPartition("there is no partition " + partition + " of a table '" + table + "'"));
    }

    /** @throws ApiException if the id is invalid */
    static NodeId nodeId(Topology topology, String field, String id) {
        try {
            return new NodeId(id);
        } catch (IllegalArgumentException impossible) {
            throw noSuchNode(topology, field, id);
        }
    }

    static ApiException noSuchNode(Topology topology, String field, String id) {
        String named = id.isEmpty() ? "no node is named" : "there is no node '" + TextSanitizer.shortened(id) + "'";
        var names = topology.getNodesList().stream().map(Node::getId).toList();
        return ApiException.inField(
                ErrorReason.NODE_NOT_FOUND, field, named + "; " + TextSanitizer.known(names, "nodes", NODES_SHOWN));
    }

    static void replicas(String field, int count, int least) {
        if (Integer.compareUnsigned(count, least) < 0
                || Integer.compareUnsigned(count, TopologyState.MAX_REPLICAS) > 0) {
            throw ApiException.inField(
                    ErrorReason.BAD_REPLICAS,
                    field,
                    Integer.toUnsignedString(count) + " replicas: a partition has " + least + " to "
                            + TopologyState.MAX_REPLICAS + (least == 0 ? " learners in a zone" : ""));
        }
    }

    static void weight(int weight) {
        if (Integer.compareUnsigned(weight, NodeInfo.MAX_WEIGHT) > 0) {
            throw ApiException.inField(
                    ErrorReason.BAD_WEIGHT,
                    "weight",
                    "a weight must be 0 to 10,000, not " + Integer.toUnsignedString(weight)
                            + "; 0 means that the node gets no replicas");
        }
    }

    static void zone(String zone) {
        if (!ZONE.matcher(zone).matches()) {
            throw ApiException.inField(
                    ErrorReason.BAD_ZONE,
                    "zone",
                    (zone.isEmpty() ? "no zone is named" : "'" + TextSanitizer.shortened(zone) + "' is not a zone name")
                            + "; a name has 1 to 64 letters, digits, '-', '_' and '.'");
        }
    }

    /** Rejects an expected epoch that no topology can reach, because it exceeds the largest signed number. */
    static void expectedEpoch(Topology topology, boolean given, long epoch) {
        if (given && epoch < 0) {
            throw ApiException.inField(
                    ErrorReason.STALE_EPOCH,
                    "expected_epoch",
                    "the topology is at epoch " + topology.getEpoch() + ", not at " + Long.toUnsignedString(epoch)
                            + "; read the topology again before you decide");
        }
    }

    static void pastEpoch(Topology topology, String field, long epoch) {
        if (epoch < 0) {
            throw ApiException.inField(
                    ErrorReason.EPOCH_NOT_FOUND,
                    field,
                    "there is no epoch " + Long.toUnsignedString(epoch) + "; the newest is about "
                            + topology.getEpoch());
        }
    }

    static ApiException badOption(String field, String message) {
        return ApiException.inField(ErrorReason.BAD_OPTION, field, message);
    }
}
