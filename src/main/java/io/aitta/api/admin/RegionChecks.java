package io.aitta.api.admin;

import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_DEGRADED;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_HEALTHY;

import io.aitta.common.NodeId;
import io.aitta.common.Zones;
import io.aitta.proto.v1.CheckFinding;
import io.aitta.proto.v1.CheckKind;
import io.aitta.proto.v1.CheckVerdict;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Regions;
import io.aitta.topology.TableInfo;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;

/** The rules of {@code aitta check} for the zones of voters, primaries and learners. There is one finding for each table. */
record RegionChecks(CheckRules.ClusterState cluster) {
    /**
     * The findings that the cluster is about to resolve by itself. {@code aitta wait-healthy} waits until there are
     * none.
     */
    List<CheckFinding.Builder> unsettled() {
        var findings = new ArrayList<CheckFinding.Builder>();
        Set<NodeId> up = cluster.up();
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
        }
        return findings;
    }

    /** The findings that persist until an operator adds nodes or changes the zones. */
    List<CheckFinding.Builder> advice() {
        var findings = new ArrayList<CheckFinding.Builder>();
        for (TableInfo table : placedTables()) {
            voters(table, findings);
            learners(table, findings);
        }
        return findings;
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
                                && !cluster.topology().node(voter).orElseThrow().draining())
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
     */
    private void learners(TableInfo table, List<CheckFinding.Builder> findings) {
        table.learners()
                .keySet()
                .forEach(
                        zone -> count(table, partition -> partition.replicas().stream()
                                        .noneMatch(replica -> Zones.covers(
                                                zone, cluster.topology().zoneOf(replica.node()))))
                                .ifPresent(
                                        some -> findings.add(
                                                about(
                                                        CHECK_VERDICT_DEGRADED,
                                                        table,
                                                        zone + " has no replica of " + some
                                                                + ", so it could not take them over. Unless learners are"
                                                                + " being added, start a node there, or remove the learners with 'aitta region place'"))));
    }

    /**
     * Counts the table's partitions that meet the condition, as text such as "3 partitions"; empty if there are none.
     */
    private Optional<String> count(TableInfo table, Predicate<PartitionInfo> condition) {
        long count = cluster.topology().partitionsOf(table.name()).stream()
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
