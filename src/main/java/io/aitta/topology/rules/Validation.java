package io.aitta.topology.rules;

import io.aitta.common.Feature;
import io.aitta.common.Names;
import io.aitta.common.NodeId;
import io.aitta.common.OutsideText;
import io.aitta.common.PartitionId;
import io.aitta.common.Zones;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Rejection;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import java.util.Collection;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Checks that several rules share. A check that fails throws {@link Rejected}, which aborts the rule. */
final class Validation {
    private static final Pattern ZONE = Pattern.compile("[A-Za-z0-9._-]{1,64}");

    private Validation() {}

    /** Aborts a rule with a rejection, which {@link TopologyState#decide} returns. It has no stack trace. */
    static final class Rejected extends RuntimeException {
        private static final long serialVersionUID = 1L;

        private final transient Rejection rejection;

        Rejected(ErrorReason reason, String message) {
            this(new Rejection(reason, message));
        }

        private Rejected(Rejection rejection) {
            super(rejection.message(), null, false, false);
            this.rejection = rejection;
        }

        Rejection rejection() {
            return rejection;
        }
    }

    static void rejectIf(boolean wrong, ErrorReason reason, String message) {
        if (wrong) {
            throw new Rejected(reason, message);
        }
    }

    // ---- the fields of a request --------------------------------------------------------------------------------

    /**
     * Rejects the request because of one of its fields.
     *
     * @param wrong whether the field is invalid. This must not depend on the topology, because any node may reject such
     *     a request without asking the orchestrator
     */
    static void rejectField(boolean wrong, ErrorReason reason, String field, String message) {
        if (wrong) {
            throw new Rejected(new Rejection(reason, message, Optional.of(field)));
        }
    }

    /**
     * Rejects a request that needs a feature which the cluster version does not enable yet. Like an invalid field, this
     * is rejected by the node that receives the request: the orchestrator may run an older release, which could not
     * decode the command, or would ignore the field.
     *
     * @param field the request field that needs the feature; if the whole command needs it, the command's name
     */
    static void requireFeature(Topology topology, Feature feature, String field) {
        rejectField(
                !feature.isEnabledAt(topology.clusterVersion()),
                ErrorReason.UPGRADE_NOT_FINALIZED,
                field,
                feature.notEnabled("'" + field + "'"));
    }

    /** Checks the syntax of a table name. The names of system tables are accepted too. */
    static void checkTableName(String name) {
        rejectField(!Names.isTable(name), ErrorReason.BAD_TABLE_NAME, "table", Names.notATable(name));
    }

    static void checkOrdinaryTableName(String name) {
        checkTableName(name);
        rejectField(Names.isSystemTable(name), ErrorReason.TABLE_PROTECTED, "table", Names.protectedTable(name));
    }

    static void checkPartition(String table, int partition) {
        checkTableName(table);
        rejectField(
                partition < 0 || partition > PartitionId.COORDINATOR,
                ErrorReason.PARTITION_NOT_FOUND,
                "partition",
                "there is no partition " + Integer.toUnsignedString(partition) + " in any table; they are numbered"
                        + " from 0, and a table has " + TopologyState.MAX_PARTITIONS + " at most");
    }

    static void checkZone(String zone) {
        checkZone("zone", zone);
    }

    static void checkZone(String field, String zone) {
        rejectField(
                !ZONE.matcher(zone).matches(),
                ErrorReason.BAD_ZONE,
                field,
                (zone.isEmpty() ? "no zone is named" : "'" + OutsideText.name(zone) + "' is not a zone name")
                        + "; a name has 1 to 64 letters, digits, '-', '_' and '.'");
    }

    /**
     * Parses a node id. Only its syntax is checked; the topology serves to list the known nodes in the error message.
     */
    static NodeId nodeId(Topology topology, String field, String id) {
        try {
            return new NodeId(id);
        } catch (IllegalArgumentException malformed) {
            var nodes = topology.nodes().stream().map(node -> node.id().value()).toList();
            throw new Rejected(
                    new Rejection(ErrorReason.NODE_NOT_FOUND, Names.noSuchNode(id, nodes), Optional.of(field)));
        }
    }

    /**
     * Returns the topology epoch that a request expects; empty if it gives none. Rejects an unsigned value above
     * {@link Long#MAX_VALUE}, which no topology can reach.
     */
    static OptionalLong expectedEpoch(Topology topology, boolean given, long epoch) {
        rejectField(
                epoch < 0,
                ErrorReason.STALE_EPOCH,
                "expected_epoch",
                "the topology is at epoch " + topology.epoch() + ", not at " + Long.toUnsignedString(epoch)
                        + "; read the topology again before you decide");
        return given ? OptionalLong.of(epoch) : OptionalLong.empty();
    }

    // ---- the topology -------------------------------------------------------------------------------------------

    /** @param expected the topology epoch that the request expects; empty if any epoch will do */
    static void requireEpoch(Topology topology, OptionalLong expected) {
        rejectIf(
                expected.isPresent() && expected.getAsLong() != topology.epoch().value(),
                ErrorReason.STALE_EPOCH,
                "the request is for epoch " + Long.toUnsignedString(expected.orElse(0))
                        + ", but the topology is at epoch " + topology.epoch() + " now; read it again");
    }

    static TableInfo table(Topology topology, String name) {
        rejectIf(topology.table(name).isEmpty(), ErrorReason.TABLE_NOT_FOUND, "there is no table '" + name + "'");
        return topology.table(name).orElseThrow();
    }

    /**
     * Returns a table, and rejects the request if it is a system table.
     *
     * @param how the forbidden action, for the error message; for example "dropped"
     */
    static TableInfo ordinaryTable(Topology topology, String name, String how) {
        rejectIf(
                name.startsWith("_"),
                ErrorReason.TABLE_PROTECTED,
                "table '" + name + "' is a system table and cannot be " + how);
        return table(topology, name);
    }

    static PartitionInfo partition(Topology topology, String name, int number) {
        int partitions = table(topology, name).partitions();
        rejectIf(
                number == PartitionId.COORDINATOR
                        && topology.coordinatorOf(name).isEmpty(),
                ErrorReason.PARTITION_NOT_FOUND,
                "table '" + name + "' has no coordinator; only a split table has one");
        rejectIf(
                topology.partition(name, number).isEmpty(),
                ErrorReason.PARTITION_NOT_FOUND,
                "table '" + name + "' has "
                        + (partitions == 1 ? "partition 0 only" : "partitions 0 to " + (partitions - 1)) + ", not "
                        + number);
        return topology.partition(name, number).orElseThrow();
    }

    static PartitionInfo partition(Topology topology, PartitionId id) {
        PartitionInfo partition = partition(topology, id.table(), id.partition());
        rejectIf(
                !partition.id().equals(id),
                ErrorReason.TABLE_NOT_FOUND,
                "table '" + id.table() + "' was dropped and created again; read the topology again");
        return partition;
    }

    static NodeInfo node(Topology topology, NodeId node) {
        rejectIf(topology.node(node).isEmpty(), ErrorReason.NODE_NOT_FOUND, noNodeMessage(topology, node));
        return topology.node(node).orElseThrow();
    }

    /** Rejects the request unless some node is in the zone or region {@code name}. */
    static void requireZone(Topology topology, String name) {
        var zones = new TreeSet<String>();
        topology.nodes().forEach(node -> zones.add(node.zone()));
        rejectIf(
                zones.stream().noneMatch(zone -> Zones.covers(name, zone)),
                ErrorReason.BAD_ZONE,
                "no node is in zone '" + name + "'; zones with nodes: " + String.join(", ", zones));
    }

    private static String noNodeMessage(Topology topology, NodeId node) {
        return topology.removed().stream()
                .filter(gone -> gone.getNode().equals(node.value()))
                .reduce((first, second) -> second)
                .map(gone -> "node " + node + " was removed in epoch " + gone.getRemovedEpoch())
                .orElseGet(() -> "there is no node " + node + "; the cluster has "
                        + topology.nodes().stream()
                                .map(known -> known.id().value())
                                .limit(20)
                                .collect(Collectors.joining(", "))
                        + (topology.nodes().size() > 20 ? " and more" : ""));
    }

    static void requireUp(NodeId node, Set<NodeId> up) {
        rejectIf(
                !up.contains(node),
                ErrorReason.NODE_NOT_UP,
                "node " + node + " cannot be reached now; start it first, or choose another one");
    }

    static void requireNotInMaintenance(NodeInfo node) {
        rejectIf(
                node.inMaintenance(),
                ErrorReason.NODE_NOT_UP,
                "node " + node.id() + " is in maintenance; choose another one, or run 'aitta node end-maintenance "
                        + node.id() + "' first");
    }

    static void requireNotDraining(NodeInfo node) {
        rejectIf(
                node.hasLostDisk(),
                ErrorReason.NODE_NOT_UP,
                "node " + node.id()
                        + " has lost its data directory; wait until it has rejoined, or choose another one");
        rejectIf(
                node.draining(),
                ErrorReason.NODE_NOT_UP,
                "node " + node.id()
                        + " is being drained and takes no replicas; undrain it first, or choose another one");
    }

    static void requireReplica(PartitionInfo partition, NodeId node) {
        rejectIf(
                !partition.isHeldBy(node),
                ErrorReason.NOT_A_REPLICA,
                "node " + node + " holds no replica of " + name(partition.id()) + "; the nodes that hold one are "
                        + names(partition.replicas().stream()
                                .map(ReplicaInfo::node)
                                .toList()));
    }

    /** Lists node ids for a message, separated by commas; "none" if there are none. */
    static String names(Collection<NodeId> nodes) {
        return nodes.isEmpty() ? "none" : nodes.stream().map(NodeId::value).collect(Collectors.joining(", "));
    }

    /** The human-readable name of a partition. */
    static String name(PartitionId id) {
        return (id.isCoordinator() ? "the coordinator" : "partition " + id.partition()) + " of table '" + id.table()
                + "'";
    }
}
