package io.aitta.tools.cli.cluster;

import static io.aitta.tools.cli.text.Text.orDash;

import io.aitta.common.PartitionId;
import io.aitta.common.counts.Counts;
import io.aitta.proto.v1.ClusterCounts;
import io.aitta.proto.v1.ExternalEndpoints;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeLoad;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.PartitionLoad;
import io.aitta.proto.v1.PipelineOrder;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.ReplicaState;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.Topology;
import io.aitta.tools.cli.text.ByteSizes;
import io.aitta.tools.cli.text.Durations;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.cli.text.TextTable;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Formats nodes, tables and partitions as text tables, either as recorded in the topology or with their live state. */
final class TopologyReport {
    private static final int MAX_ADDRESS_LENGTH = "255.255.255.255:65535".length();
    private static final int MAX_LABEL_LENGTH = 14;

    private TopologyReport() {}

    static String nodes(List<Node> nodes) {
        return new TextTable<Node>()
                        .column("NODE", Node::getId)
                        .column("STATE", Node::getState)
                        .column("ZONE", Node::getZone)
                        .column("WEIGHT", Node::getWeight)
                        .column("GRPC", node -> shortened(node.getGrpcEndpoint()))
                        .column("PRIMARIES", Node::getPrimaries)
                        .column("REPLICAS", node -> node.getPrimaries() + node.getSecondaries() + node.getLearners())
                        .column("RELEASE", Node::getRelease)
                        .column("NOTE", TopologyReport::note)
                        .of(nodes)
                + nodes.stream()
                        .filter(node -> !node.getFault().isEmpty())
                        .map(node -> node.getFaultMessage() + "\n")
                        .collect(Collectors.joining());
    }

    /**
     * Shortens an address to about the length of an IPv4 address and a port. A host name keeps its first part, because
     * the rest is usually the same for all nodes. Other addresses are elided in the middle.
     */
    static String shortened(String address) {
        if (address.length() <= MAX_ADDRESS_LENGTH) {
            return address;
        }
        int dot = address.indexOf('.');
        int port = address.lastIndexOf(':');
        return dot > 0 && dot < port
                ? address.substring(0, Math.min(dot, MAX_LABEL_LENGTH)) + "…" + address.substring(port)
                : address.substring(0, MAX_ADDRESS_LENGTH / 2) + "…"
                        + address.substring(address.length() - MAX_ADDRESS_LENGTH / 2);
    }

    /** Returns the text for a node's NOTE column, such as the node that replaces it. */
    static String note(Node node) {
        if (node.getLost()) {
            return "lost";
        }
        if (!node.getFault().isEmpty()) {
            return node.getFault().replace('_', ' ');
        }
        if (node.hasMaintenance()) {
            return "maintenance until "
                    + Instant.ofEpochSecond(node.getMaintenance().getEndMillis() / 1_000);
        }
        boolean drains = node.getDraining() && node.getState() != NodeState.NODE_STATE_DRAINING;
        String target = node.getReplacedBy().isEmpty() ? "" : "to " + node.getReplacedBy();
        return drains ? ("draining " + target).strip() : target;
    }

    /** @param counts empty for a past epoch */
    static String tables(List<Table> tables, ClusterCounts counts) {
        return new TextTable<Table>()
                        .column("TABLE", Table::getName)
                        .column("SPLITS", table -> table.getSharded() ? "auto" : "manual")
                        .column("PARTITIONS", Table::getPartitions)
                        .column("REPLICAS", Table::getReplicas)
                        .column("TTL", table -> timeToLive(table.getOptions()))
                        .column("READS", table -> table.getOptions().getDefaultReadConsistency())
                        .column("MAX VALUE", table -> maxValue(table.getOptions()))
                        .column("CREATED", Table::getCreatedEpoch)
                        .column("LEARNERS", TopologyReport::learners)
                        .column(
                                "UNDER-REPLICATED",
                                table -> counts.containsTables(table.getName())
                                        ? CountsReport.number(counts.getTablesOrThrow(table.getName())
                                                .getUnderReplicated())
                                        : "")
                        .of(tables)
                + tables.stream()
                        .filter(Table::hasMerge)
                        .map(table -> table.getName() + " is paused for a merge\n")
                        .collect(Collectors.joining())
                + tables.stream()
                        .filter(table -> table.getPartitionsWanted() > 0)
                        .map(table -> table.getName() + " is being split into " + table.getPartitionsWanted()
                                + " partitions\n")
                        .collect(Collectors.joining())
                + tables.stream()
                        .filter(table -> table.getOptions().getOrderedIndex())
                        .map(table -> table.getName() + " has an ordered index\n")
                        .collect(Collectors.joining())
                + tables.stream()
                        .filter(table ->
                                table.getOptions().getPipelineOrder() == PipelineOrder.PIPELINE_ORDER_PARTITION)
                        .map(table -> table.getName() + " keeps the order of a pipeline only within a partition\n")
                        .collect(Collectors.joining())
                + tables.stream()
                        .filter(table -> table.getOptions().getPreviousValues())
                        .map(table -> table.getName() + " keeps previous values for watches\n")
                        .collect(Collectors.joining())
                + tables.stream().map(TopologyReport::redisMode).collect(Collectors.joining());
    }

    private static String redisMode(Table table) {
        return switch (table.getOptions().getRedisMode()) {
            case REDIS_MODE_CLUSTER -> table.getName() + " has the Redis mode cluster\n";
            case REDIS_MODE_STANDALONE -> table.getName() + " has the Redis mode standalone\n";
            default -> "";
        };
    }

    private static String timeToLive(TableOptions options) {
        long millis = options.getDefaultTimeToLiveMillis();
        return millis == 0 ? "never" : Durations.format(Duration.ofMillis(millis));
    }

    private static String maxValue(TableOptions options) {
        return options.getMaxValueBytes() == 0 ? "" : ByteSizes.exact(options.getMaxValueBytes());
    }

    /** Returns the learners of each zone, such as {@code west:2}. */
    private static String learners(Table table) {
        return new TreeMap<>(table.getLearnersMap())
                .entrySet().stream()
                        .map(zone -> zone.getKey() + ":" + zone.getValue())
                        .collect(Collectors.joining(" "));
    }

    static String partitions(List<Partition> partitions) {
        return new TextTable<Partition>()
                .column("TABLE", Partition::getTable)
                .column("PARTITION", partition -> PartitionId.label(partition.getPartition()))
                .column("SLOTS", TopologyReport::slots)
                .column("TERM", Partition::getTerm)
                .column("PRIMARY", partition -> holders(partition, Role.ROLE_PRIMARY))
                .column("SECONDARIES", partition -> holders(partition, Role.ROLE_SECONDARY))
                .column("LEARNERS", partition -> holders(partition, Role.ROLE_LEARNER))
                .column("MOVE", TopologyReport::move)
                .of(partitions);
    }

    static String topology(Topology topology) {
        // The nodes of a past epoch have no state.
        boolean isPast =
                topology.getNodesList().stream().anyMatch(node -> node.getState() == NodeState.NODE_STATE_UNSPECIFIED);
        var counts = isPast ? ClusterCounts.getDefaultInstance() : Counts.of(topology);
        return "epoch " + topology.getEpoch() + ", cluster " + orDash(topology.getClusterId()) + ", orchestrator on "
                + orDash(topology.getOrchestratorNode()) + ", " + counts.getNodesUp() + " of "
                + topology.getNodesCount() + " nodes up"
                + (topology.getBalancingPaused() ? ", balancing paused" : "") + "\n\n"
                + nodes(topology.getNodesList()) + "\n" + tables(topology.getTablesList(), counts) + "\n"
                + partitions(merged(topology.getPartitionsList(), coordinators(topology.getTablesList())));
    }

    static List<Partition> coordinators(List<Table> tables) {
        return tables.stream()
                .filter(Table::hasCoordinator)
                .map(Table::getCoordinator)
                .toList();
    }

    /** Lists each table's coordinator after its partitions. */
    static List<Partition> merged(List<Partition> partitions, List<Partition> coordinators) {
        return Stream.concat(partitions.stream(), coordinators.stream())
                .sorted(Comparator.comparing(Partition::getTable))
                .toList();
    }

    private static String slots(Partition partition) {
        if (partition.getPartition() == PartitionId.COORDINATOR) {
            return "";
        }
        boolean isSplitting = partition.hasParent() && partition.getTerm() == 0;
        return partition.getFirstSlot() + "-" + partition.getLastSlot()
                + (isSplitting ? " splitting from " + partition.getParent() : "");
    }

    static String holders(Partition partition, Role role) {
        return partition.getReplicasList().stream()
                .filter(replica -> replica.getRole() == role)
                .map(Replica::getNode)
                .collect(Collectors.joining(", "));
    }

    /** Returns the id of the move in progress; empty if there is none. */
    static String move(Partition partition) {
        return partition.getMigration() == 0 ? "" : "#" + partition.getMigration();
    }

    // ---- the current state

    private record Placement(Partition partition, Replica replica) {}

    static String livePartitions(List<Partition> partitions) {
        return new TextTable<Partition>()
                .column("TABLE", Partition::getTable)
                .column("PARTITION", partition -> PartitionId.label(partition.getPartition()))
                .column("SLOTS", TopologyReport::slots)
                .column("SIZE", load(load -> ByteSizes.approximate(load.getStoreBytes())))
                .column("BUSY", load(load -> load.getBusyPercent() + " %"))
                .column("STATE", Partition::getState)
                .column("TERM", Partition::getTerm)
                .column("PRIMARY", partition -> holders(partition, Role.ROLE_PRIMARY))
                .column("INDEX", TopologyReport::index)
                .column("OTHERS", TopologyReport::others)
                .column("MOVE", TopologyReport::move)
                .of(partitions);
    }

    private static Function<Partition, Object> load(Function<PartitionLoad, String> cell) {
        return partition -> partition.hasLoad() ? cell.apply(partition.getLoad()) : "";
    }

    /** Returns the last index of the primary's log. */
    private static long index(Partition partition) {
        return partition.getReplicasList().stream()
                .filter(replica -> replica.getRole() == Role.ROLE_PRIMARY)
                .mapToLong(replica -> replica.getState().getLogIndex())
                .findFirst()
                .orElse(0);
    }

    /**
     * Lists the replicas other than the primary with their lag or state, such as {@code n2, n3 -12, n4 snapshot 40 %}.
     * Learners are in parentheses.
     */
    private static String others(Partition partition) {
        return partition.getReplicasList().stream()
                .filter(replica -> replica.getRole() != Role.ROLE_PRIMARY)
                .map(TopologyReport::other)
                .collect(Collectors.joining(", "));
    }

    private static String other(Replica replica) {
        String name = replica.getRole() == Role.ROLE_LEARNER ? "(" + replica.getNode() + ")" : replica.getNode();
        String state = state(replica.getState());
        if (!state.equals("ok")) {
            return name + " " + state;
        }
        return replica.getState().getLag() == 0
                ? name
                : name + " -" + replica.getState().getLag();
    }

    /** Returns the state of a replica in one word, with the progress of a snapshot. */
    static String state(ReplicaState state) {
        if (!state.getKnown()) {
            return "silent";
        }
        if (state.getFailed()) {
            return state.getStarting() ? "starting" : "failed";
        }
        return state.getRestored() ? "restored" : state.getReceivingSnapshot() ? snapshot(state) : "ok";
    }

    private static String snapshot(ReplicaState state) {
        return state.getSnapshotBytes() == 0
                ? "snapshot"
                : "snapshot " + 100 * state.getReceivedBytes() / state.getSnapshotBytes() + " %";
    }

    /** Returns the table of one partition's replicas. */
    static String replicas(Partition partition) {
        return new TextTable<Replica>()
                .column("NODE", Replica::getNode)
                .column("ROLE", Replica::getRole)
                .column("STATE", replica -> state(replica.getState()))
                .column("TERM", replica -> replica.getState().getTerm())
                .column("LOG INDEX", replica -> replica.getState().getLogIndex())
                .column("APPLIED", replica -> replica.getState().getAppliedIndex())
                .column("LAG", replica -> replica.getState().getLag())
                .of(partition.getReplicasList());
    }

    /** Returns the table of one node's replicas. */
    static String replicasOn(String node, List<Partition> partitions) {
        return new TextTable<Placement>()
                .column("TABLE", row -> row.partition.getTable())
                .column("PARTITION", row -> PartitionId.label(row.partition.getPartition()))
                .column("ROLE", row -> row.replica.getRole())
                .column("STATE", row -> state(row.replica.getState()))
                .column("LOG INDEX", row -> row.replica.getState().getLogIndex())
                .column("LAG", row -> row.replica.getState().getLag())
                .column("MOVE", row -> move(row.partition))
                .of(partitions.stream()
                        .flatMap(partition ->
                                partition.getReplicasList().stream().map(replica -> new Placement(partition, replica)))
                        .filter(row -> row.replica.getNode().equals(node))
                        .toList());
    }

    /** Returns the properties of a node without its replicas, one per line. */
    static String node(Node node) {
        String note = note(node);
        return line("node", node.getId())
                + line("state", Text.label(node.getState()) + (note.isEmpty() ? "" : ", " + note))
                + (node.getFault().isEmpty() ? "" : line("fault", node.getFaultMessage()))
                + line("release", node.getRelease())
                + line("zone", node.getZone())
                + line("weight", String.valueOf(node.getWeight()))
                + line("clients", node.getGrpcEndpoint())
                + line("nodes", node.getClusterEndpoint())
                + line("http", node.getHttpEndpoint())
                + (node.getSentinelEndpoint().isEmpty() ? "" : line("sentinel", node.getSentinelEndpoint()))
                + (node.hasExternal() ? line("external", external(node.getExternal())) : "")
                + line(
                        "replicas",
                        node.getPrimaries() + " primaries, " + node.getSecondaries() + " secondaries, "
                                + node.getLearners() + " learners")
                + (node.hasLoad() ? load(node.getLoad()) : line("load", "unknown: the node did not respond"));
    }

    private static String load(NodeLoad load) {
        String rates = String.format(
                Locale.ROOT,
                "%,.0f operations/s, %,.0f keys read/s",
                load.getWritesPerSecond(),
                load.getReadsPerSecond());
        String sizes = ByteSizes.approximate(load.getStoreBytes()) + " store, "
                + ByteSizes.approximate(load.getJournalBytes()) + " binlogs";
        return line("load", rates)
                + line("on disk", sizes)
                + line("up for", Durations.formatUptime(load.getUptimeMillis()));
    }

    private static String line(String name, String value) {
        return String.format(Locale.ROOT, "%-9s %s%n", name, orDash(value));
    }

    private static String external(ExternalEndpoints endpoints) {
        String redis = endpoints.getRedisEndpoint();
        String sentinel = endpoints.getSentinelEndpoint();
        return "gRPC " + endpoints.getGrpcEndpoint() + ", HTTP " + endpoints.getHttpEndpoint()
                + (redis.isEmpty() ? "" : ", Redis " + redis)
                + (sentinel.isEmpty() ? "" : ", Sentinel " + sentinel);
    }
}
