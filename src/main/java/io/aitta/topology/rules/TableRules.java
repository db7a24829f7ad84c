package io.aitta.topology.rules;

import static io.aitta.topology.rules.Descriptions.count;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.topology.AdminCommand;
import io.aitta.topology.ClusterLimits;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.ByAdmin;
import io.aitta.topology.balancer.Placement;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/** Rules for creating, changing and dropping tables, and for their numbers of replicas. */
final class TableRules {
    private static final Pattern TABLE_NAME = Pattern.compile("[a-zA-Z0-9][a-zA-Z0-9_.-]{0,63}");

    private TableRules() {}

    // ---- creating, altering, dropping ---------------------------------------------------------------------------

    static TopologyBuilder create(Topology topology, AdminCommand.CreateTable create, ByAdmin now) {
        String name = create.name();
        int partitions = create.partitions().orElse(1);
        Validation.rejectIf(!TABLE_NAME.matcher(name).matches(), ErrorReason.BAD_TABLE_NAME, badName(name));
        Validation.rejectIf(
                topology.table(name).isPresent(),
                ErrorReason.TABLE_EXISTS,
                "table '" + name + "' exists already; drop it first or choose another name");
        Validation.rejectIf(
                partitions < 1 || partitions > TopologyState.MAX_PARTITIONS,
                ErrorReason.BAD_PARTITIONS,
                "a table has 1 to " + TopologyState.MAX_PARTITIONS + " partitions, not "
                        + Integer.toUnsignedString(partitions));
        create.replicas().ifPresent(TableRules::checkReplicas);

        List<Placement.Candidate> usable = topology.nodes().stream()
                .filter(usable(now.up()))
                .map(node -> candidate(topology, node))
                .toList();
        int wanted = create.replicas().orElse(now.defaultReplicas());
        // Without a requested number, the table gets as many replicas as possible now, and the others when there are
        // nodes for them.
        int placed = create.replicas().isPresent() ? wanted : Math.max(1, Math.min(wanted, usable.size()));
        var table = new TableInfo(name, topology.epoch().next(), partitions, wanted)
                .withOptions(create.options())
                .withSharded(create.partitions().isPresent());
        checkLimits(topology, table, ErrorReason.BAD_PARTITIONS);
        checkNodes(name, placed, usable.stream().map(Placement.Candidate::id).toList());

        var next = add(
                topology.toBuilder(),
                table,
                Placement.place(usable, placed, partitions).orElseThrow());
        return isAnyAway(topology, now.up()) ? setBalanceDue(next, List.of(table), true) : next;
    }

    /** @param placement for each partition its nodes, in order of election preference */
    static TopologyBuilder add(TopologyBuilder next, TableInfo table, List<List<NodeId>> placement) {
        var partitions = IntStream.range(0, placement.size())
                .mapToObj(i -> table.newPartition(i, placement.get(i)))
                .toList();
        return next.put(table, partitions)
                .describe(
                        "table '%s' was created with %s of %s",
                        table.name(), count(table.partitions(), "partition"), count(table.replicas(), "replica"));
    }

    static TopologyBuilder alter(Topology topology, AdminCommand.AlterTable alter) {
        TableInfo table = Validation.ordinaryTable(topology, alter.name(), "altered");
        TableInfo altered = table.withOptions(alter.options());
        var next = topology.toBuilder();
        if (!altered.equals(table)) {
            next.put(altered).describe("table '%s' has new options", table.name());
        }
        if (alter.sharded() && !table.isSharded()) {
            next.put(altered.withSharded(true)).describe("table '%s' became sharded", table.name());
        }
        return next;
    }

    static TopologyBuilder drop(Topology topology, AdminCommand.DropTable drop) {
        Validation.ordinaryTable(topology, drop.name(), "dropped");
        return topology.toBuilder().drop(drop.name()).describe("table '%s' was dropped", drop.name());
    }

    // ---- numbers of replicas ------------------------------------------------------------------------------------

    static TopologyBuilder setReplicas(Topology topology, AdminCommand.SetReplicas set, ByAdmin now) {
        boolean isMeta = set.table().equals(TopologyState.META_TABLE);
        TableInfo table = isMeta
                ? Validation.table(topology, set.table())
                : Validation.ordinaryTable(topology, set.table(), "changed");
        checkReplicas(set.replicas());
        Validation.rejectIf(
                isMeta && set.replicas() % 2 == 0,
                ErrorReason.BAD_REPLICAS,
                "table '_meta' has 1, 3, 5 or 7 replicas, not " + set.replicas()
                        + "; an odd number tolerates as many failures with fewer replicas");
        // Fewer replicas need no additional nodes.
        if (set.replicas() > table.replicas()) {
            List<NodeId> nodes = topology.nodes().stream()
                    .filter(usable(now.up()))
                    .map(NodeInfo::id)
                    .toList();
            checkNodes(set.table(), set.replicas(), nodes);
            checkLimits(topology, table.withReplicas(set.replicas()), ErrorReason.BAD_REPLICAS);
        }
        var next = topology.toBuilder();
        List<PartitionInfo> partitions = topology.partitionsOf(table.name());
        var reset = partitions.stream()
                .map(partition -> partition.withReplicasWanted(0))
                .toList();
        if (table.replicas() == set.replicas() && reset.equals(partitions)) {
            return next;
        }
        topology.moves().inProgress().stream()
                .filter(move -> move.partition().table().equals(table.name()))
                .forEach(move -> next.put(move.withReplicasBefore(OptionalInt.empty())));
        return next.put(table.withReplicas(set.replicas()), reset)
                .describe("table '%s' wants %s of each partition", table.name(), count(set.replicas(), "replica"));
    }

    static TopologyBuilder setLearners(Topology topology, AdminCommand.SetLearners set) {
        TableInfo table = Validation.ordinaryTable(topology, set.table(), "given learners");
        NodeRules.checkZone(set.zone());
        Validation.rejectIf(
                set.count() < 0 || set.count() > TopologyState.MAX_REPLICAS,
                ErrorReason.BAD_REPLICAS,
                "a partition has 0 to " + TopologyState.MAX_REPLICAS + " learners in a zone, not "
                        + Integer.toUnsignedString(set.count()));
        int before = table.learners().getOrDefault(set.zone(), 0);
        if (set.count() > before) {
            checkNodesInZone(topology, set);
            checkLimits(topology, table.withLearners(set.zone(), set.count()), ErrorReason.BAD_REPLICAS);
        }
        var next = topology.toBuilder();
        List<PartitionInfo> partitions = topology.partitionsOf(table.name());
        var reset = partitions.stream()
                .map(partition -> partition.withKeepsLearners(false))
                .toList();
        if (set.count() == before && reset.equals(partitions)) {
            return next;
        }
        return next.put(table.withLearners(set.zone(), set.count()), reset)
                .describe(
                        "table '%s' wants %s of each partition in zone '%s'",
                        table.name(), count(set.count(), "learner"), set.zone());
    }

    private static void checkNodesInZone(Topology topology, AdminCommand.SetLearners set) {
        var zones = new TreeSet<String>();
        topology.nodes().forEach(node -> zones.add(node.zone()));
        long there = topology.nodes().stream()
                .filter(NodeInfo::takesReplicas)
                .filter(node -> node.zone().equals(set.zone()))
                .count();
        Validation.rejectIf(
                !zones.contains(set.zone()),
                ErrorReason.BAD_ZONE,
                "no node is in zone '" + set.zone() + "'; zones with nodes: " + String.join(", ", zones));
        Validation.rejectIf(
                there < set.count(),
                ErrorReason.NOT_ENOUGH_NODES,
                set.count() + " learner(s) of a partition need as many nodes in zone '" + set.zone()
                        + "'; usable nodes there (weight above 0, not being drained): " + there
                        + "; start more nodes there or ask for fewer");
    }

    private static void checkReplicas(int replicas) {
        Validation.rejectIf(
                replicas < 1 || replicas > TopologyState.MAX_REPLICAS,
                ErrorReason.BAD_REPLICAS,
                "a partition has 1 to " + TopologyState.MAX_REPLICAS + " replicas, not "
                        + Integer.toUnsignedString(replicas));
    }

    private static void checkNodes(String table, int replicas, List<NodeId> usable) {
        Validation.rejectIf(
                usable.size() < replicas,
                ErrorReason.NOT_ENOUGH_NODES,
                "table '" + table + "' needs " + replicas + " node(s) for " + replicas + " replica(s); up, not being"
                        + " drained and with a weight above 0: "
                        + (usable.isEmpty() ? "none" : usable.size() + " (" + Validation.names(usable) + ")")
                        + "; start more nodes or ask for fewer replicas");
    }

    static void checkLimits(Topology topology, TableInfo table, ErrorReason reason) {
        Validation.rejectIf(
                !ClusterLimits.allow(topology.tables(), table),
                reason,
                "the cluster would have more than " + ClusterLimits.MAX_TABLES + " tables, or "
                        + ClusterLimits.MAX_PARTITIONS_OF_CLUSTER + " partitions or "
                        + ClusterLimits.MAX_REPLICAS_OF_CLUSTER
                        + " replicas in all tables; ask for fewer or drop a table");
    }

    // ---- balancing ----------------------------------------------------------------------------------------------

    /**
     * Whether a node that should carry replicas is unreachable. A table that is created now must be balanced when it is
     * back.
     */
    private static boolean isAnyAway(Topology topology, Set<NodeId> up) {
        return topology.nodes().stream().anyMatch(node -> node.takesReplicas() && !up.contains(node.id()));
    }

    static TopologyBuilder rebalance(Topology topology, AdminCommand.Rebalance rebalance) {
        Validation.requireEpoch(topology, rebalance.expectedEpoch());
        Collection<TableInfo> tables = rebalance.table().isEmpty()
                ? topology.tables()
                : List.of(Validation.ordinaryTable(topology, rebalance.table().get(), "balanced"));
        return setBalanceDue(topology.toBuilder(), tables, true);
    }

    /** Marks tables as due for balancing, or as balanced. System tables are never balanced. */
    static TopologyBuilder setBalanceDue(TopologyBuilder next, Collection<TableInfo> tables, boolean due) {
        var names = new ArrayList<String>();
        for (TableInfo table : tables) {
            if (!table.isMeta() && table.balanceDue() != due) {
                next.put(table.withBalanceDue(due));
                names.add(table.name());
            }
        }
        return names.isEmpty()
                ? next
                : next.describe(due ? "%s due for balancing" : "%s balanced", Descriptions.tables(names));
    }

    static TopologyBuilder balanced(Topology topology, TopologyCommand.ReportBalanced report) {
        Validation.requireEpoch(topology, OptionalLong.of(report.expected().value()));
        var tables = report.tables().stream()
                .distinct()
                .flatMap(name -> topology.table(name).stream())
                .toList();
        return setBalanceDue(topology.toBuilder(), tables, false);
    }

    static TopologyBuilder pauseBalancing(Topology topology, AdminCommand.PauseBalancing pause) {
        var next = topology.toBuilder();
        return topology.moves().balancingPaused() == pause.paused()
                ? next
                : next.pauseBalancing(pause.paused())
                        .describe(pause.paused() ? "balancing was paused" : "balancing was resumed");
    }

    // ---- nodes for tables ---------------------------------------------------------------------------------------

    private static Predicate<NodeInfo> usable(Set<NodeId> up) {
        return node -> up.contains(node.id()) && node.takesReplicas();
    }

    /** The node, with its number of replicas of ordinary tables. */
    private static Placement.Candidate candidate(Topology topology, NodeInfo node) {
        List<PartitionInfo> held = topology.partitionsOn(node.id()).stream()
                .filter(partition -> !partition.id().equals(PartitionId.META))
                .toList();
        long primaries = held.stream()
                .filter(partition -> partition.preferredPrimary().equals(node.id()))
                .count();
        return new Placement.Candidate(node.id(), node.zone(), node.weight(), held.size(), (int) primaries);
    }

    private static String badName(String name) {
        String reserved = name.startsWith("_") ? "; names beginning with '_' are reserved for system tables" : "";
        return "table name '" + name
                + "' is not 1 to 64 characters of a-z, A-Z, 0-9, '-', '_' and '.', beginning with a"
                + " letter or a digit" + reserved;
    }
}
