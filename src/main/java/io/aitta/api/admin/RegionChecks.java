package io.aitta.api.admin;

import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_DEGRADED;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_HEALTHY;

import io.aitta.common.NodeId;
import io.aitta.common.Zones;
import io.aitta.proto.v1.CheckFinding;
import io.aitta.proto.v1.CheckKind;
import io.aitta.proto.v1.CheckVerdict;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Regions;
import io.aitta.topology.TableInfo;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/** The rules of {@code aitta check} for the zones of voters, primaries and learners. There is one finding for each table. */
record RegionChecks(ClusterState cluster) {
    /**
     * The findings that the cluster is about to resolve by itself, and the zones that lack their learners, so that the
     * cluster would not survive the loss of its region. {@code aitta wait-healthy} waits until there are none.
     */
    List<CheckFinding.Builder> unsettled() {
        var findings = new ArrayList<CheckFinding.Builder>();
        Set<NodeId> up = cluster.up();
        Set<String> absent = absentZones();
        cluster.orchestrator()
                .filter(node -> new Regions(cluster.topology()).shouldOrchestratorLeave(node, up))
                .ifPresent(node -> findings.add(finding(
                                CHECK_VERDICT_HEALTHY,
                                "the orchestrator runs on node " + node + ", outside the zones of the voters. That node"
                                        + " restarts by itself to move it, when no replica is moving")
                        .setNode(node.value())));
        for (TableInfo table : placedTables()) {
            count(table, partition -> awaitsTransfer(partition, up))
                    .ifPresent(some -> findings.add(about(
                            CHECK_VERDICT_HEALTHY,
                            table,
                            "the primaries of " + some + " have yet to move to their zones")));
            learners(table, zone -> !absent.contains(zone), findings);
        }
        return findings;
    }

    /** The findings that persist until an operator adds nodes or changes the zones. */
    List<CheckFinding.Builder> advice() {
        var findings = new ArrayList<CheckFinding.Builder>();
        Set<String> absent = absentZones();
        for (TableInfo table : placedTables()) {
            voters(table, findings);
            learners(table, absent::contains, findings);
        }
        return findings;
    }

    /**
     * The learner zones that have no node after a failover. A lost region may be gone for weeks, and must not block
     * rolling restarts. But if a node is in a zone that no table wants, the region may have returned without its zones.
     */
    SortedSet<String> absentZones() {
        var topology = cluster.topology();
        if (topology.formerClusterIds().isEmpty() || strayNode().isPresent()) {
            return new TreeSet<>();
        }
        return placedTables().stream()
                .flatMap(table -> table.learners().keySet().stream())
                .filter(zone -> topology.nodes().stream().noneMatch(node -> Zones.covers(zone, node.zone())))
                .collect(Collectors.toCollection(TreeSet::new));
    }

    /** A node in a zone in which no table with a placement wants voters or learners. */
    private Optional<NodeInfo> strayNode() {
        List<TableInfo> tables = placedTables();
        return cluster.topology().nodes().stream()
                .filter(NodeInfo::takesReplicas)
                .filter(node -> tables.stream()
                        .noneMatch(table -> table.isVoterZone(node.zone()) || table.learnersWantedIn(node.zone()) > 0))
                .findFirst();
    }

    private List<TableInfo> placedTables() {
        return cluster.topology().tables().stream()
                .filter(table -> !table.voterZones().isEmpty())
                .toList();
    }

    private boolean awaitsTransfer(PartitionInfo partition, Set<NodeId> up) {
        var rank = cluster.topology().electionRank(partition);
        return partition
                .primary()
                .filter(primary -> partition.voters().stream()
                        .filter(voter -> up.contains(voter)
                                && !cluster.topology().node(voter).orElseThrow().shedsPrimaries())
                        .anyMatch(voter -> rank.applyAsInt(voter) < rank.applyAsInt(primary.node())))
                .isPresent();
    }

    private void voters(TableInfo table, List<CheckFinding.Builder> findings) {
        String zones = String.join(", ", table.voterZones());
        String remedy = ". Unless they are being moved, add nodes there, or free their disks";
        Optional<String> withoutMajority = count(
                table,
                partition -> 2 * votersIn(partition, table::isVoterZone)
                        <= partition.voters().size());
        if (withoutMajority.isPresent()) {
            findings.add(about(
                    CHECK_VERDICT_DEGRADED,
                    table,
                    "the writes of " + withoutMajority.get() + " wait for voters outside " + zones + remedy));
            return;
        }
        count(
                        table,
                        partition -> votersIn(partition, table::isVoterZone)
                                < partition.voters().size())
                .ifPresent(some -> findings.add(about(
                        CHECK_VERDICT_HEALTHY,
                        table,
                        "some voters of " + some + " are outside " + zones + ", so writes can be slow while a node in "
                                + zones + " is down" + remedy)));
        count(table, partition -> votersIn(partition, table::isPrimaryZone) == 0)
                .ifPresent(some -> findings.add(about(
                        CHECK_VERDICT_HEALTHY,
                        table,
                        "no voter of " + some + " is in " + String.join(", ", table.primaryZones())
                                + ", where the primaries should be")));
    }

    private long votersIn(PartitionInfo partition, Predicate<String> zones) {
        return partition.voters().stream()
                .map(cluster.topology()::zoneOf)
                .filter(zones)
                .count();
    }

    /**
     * Reports learner zones in which some partitions have no replica. A voter in such a zone is as good as a learner.
     * Partitions whose learners an administrator has placed by hand are left out.
     */
    private void learners(TableInfo table, Predicate<String> zones, List<CheckFinding.Builder> findings) {
        for (String zone : table.learners().keySet().stream().filter(zones).toList()) {
            Predicate<String> isThere = other -> Zones.covers(zone, other);
            count(table, partition -> !partition.keepsLearners() && !hasReplicaIn(partition, isThere))
                    .map(some -> zone + " has no replica of " + some + ", so it could not take them over. ")
                    .ifPresent(what -> findings.add(about(CHECK_VERDICT_DEGRADED, table, what + remedyFor(zone))));
        }
    }

    private boolean hasReplicaIn(PartitionInfo partition, Predicate<String> zones) {
        return partition.replicas().stream()
                .map(replica -> cluster.topology().zoneOf(replica.node()))
                .anyMatch(zones);
    }

    private String remedyFor(String zone) {
        if (cluster.topology().nodes().stream()
                .anyMatch(node -> node.takesReplicas() && Zones.covers(zone, node.zone()))) {
            return "Unless learners are being added, see whether the nodes there are up and have disk space";
        }
        return strayNode()
                        .map(node -> "Node " + node.id() + " is in zone '" + node.zone() + "'; if it belongs to " + zone
                                + ", use 'aitta node set-zone'. Otherwise start")
                        .orElse("Start")
                + " a node there, or remove the learners with 'aitta region place'";
    }

    /**
     * Counts the table's partitions that meet the condition, as text such as "3 partitions"; empty if there are none.
     */
    private Optional<String> count(TableInfo table, Predicate<PartitionInfo> condition) {
        long count = cluster.topology().groupsOf(table.name()).stream()
                .filter(condition)
                .count();
        return count == 0 ? Optional.empty() : Optional.of(count + (count == 1 ? " partition" : " partitions"));
    }

    private static CheckFinding.Builder about(CheckVerdict severity, TableInfo table, String what) {
        return finding(severity, "table " + table.name() + ": " + what).setTable(table.name());
    }

    private static CheckFinding.Builder finding(CheckVerdict severity, String message) {
        return CheckFinding.newBuilder()
                .setSeverity(severity)
                .setKind(CheckKind.CHECK_KIND_REGION)
                .setMessage(message);
    }
}
