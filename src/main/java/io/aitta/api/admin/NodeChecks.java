package io.aitta.api.admin;

import static io.aitta.proto.v1.CheckKind.CHECK_KIND_NODE;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_PARTITION;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_CRITICAL;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_DEGRADED;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_HEALTHY;
import static java.util.Objects.requireNonNull;

import io.aitta.common.NodeId;
import io.aitta.platform.health.Fault;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.v1.Maintenance;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeVitals;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.balancer.UnmovableReplicas;
import io.aitta.topology.rules.MaintenanceRules;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/** The rules of {@code aitta check} for the state of each node: its faults, its maintenance and its membership. */
record NodeChecks(ClusterState cluster, Findings findings) {
    private static final int SUGGESTED_SEEDS = 3;

    boolean affectsReplicas(Node node) {
        var id = new NodeId(node.getId());
        return cluster.faults().containsKey(id)
                || !cluster.topology().partitionsOn(id).isEmpty();
    }

    void node(Node node) {
        var id = new NodeId(node.getId());
        Fault fault = cluster.faults().get(id);
        if (node.hasMaintenance() && (fault == null || fault.kind() == Fault.Kind.STOPPING)) {
            maintenance(id, node.getMaintenance());
        } else if (fault != null) {
            // Report the root cause rather than its symptoms, such as an unresponsive node.
            fault(id);
        } else {
            state(node, cluster.reports().node(id).isPresent());
        }
    }

    private void maintenance(NodeId node, Maintenance maintenance) {
        findings.about(
                CHECK_VERDICT_HEALTHY,
                CHECK_KIND_NODE,
                node.value(),
                "is " + (cluster.isReached(node) ? "running" : "away") + ", and in maintenance until "
                        + (maintenance.getUntilRestart() ? "it has restarted, or until " : "")
                        + Instant.ofEpochSecond(maintenance.getEndMillis() / 1_000)
                        + ". To end that now: aitta node end-maintenance " + node);
    }

    /** Maintenance was safe when it was granted, but another node may have failed or fallen behind since. */
    void majoritiesInMaintenance() {
        Set<NodeId> planned = cluster.topology().nodes().stream()
                .filter(NodeInfo::inMaintenance)
                .map(NodeInfo::id)
                .collect(Collectors.toSet());
        if (planned.isEmpty()) {
            return;
        }
        var obstacles = MaintenanceService.rules(cluster.topology(), cluster.reports(), cluster.faults()::containsKey)
                .obstacles(planned, true);
        if (!obstacles.isEmpty()) {
            findings.add(
                    CHECK_VERDICT_DEGRADED,
                    CHECK_KIND_PARTITION,
                    "a majority depends on nodes in maintenance, so start them or keep them running: "
                            + MaintenanceRules.rejection(obstacles).message());
        }
    }

    private void state(Node node, boolean hasResponded) {
        String id = node.getId();
        switch (node.getState()) {
            case NODE_STATE_DOWN ->
                findings.about(CHECK_VERDICT_DEGRADED, CHECK_KIND_NODE, id, describeAbsence(node, "is down"));
            case NODE_STATE_UNREACHABLE ->
                findings.about(CHECK_VERDICT_DEGRADED, CHECK_KIND_NODE, id, describeAbsence(node, "cannot be reached"));
            case NODE_STATE_JOINING -> findings.about(CHECK_VERDICT_HEALTHY, CHECK_KIND_NODE, id, "is joining");
            default -> {
                if (!hasResponded) {
                    findings.about(
                            CHECK_VERDICT_DEGRADED,
                            CHECK_KIND_NODE,
                            id,
                            describeAbsence(node, "is up and does not respond"));
                }
            }
        }
    }

    void fault(NodeId node) {
        Fault fault = requireNonNull(cluster.faults().get(node));
        String advice = switch (fault.kind()) {
            case DISK_HUNG -> ". Repair the disk, or stop the node";
            case REPLICA_STUCK -> ". Restart the node, and report the stack in its log as a bug";
            case DISK_SLOW -> ". Repair the disk, or move the node's replicas away: aitta node drain " + node;
            case CORRUPT -> ". Check its disk and its log, and stop no other node until it is repaired";
            // The messages of these faults already say what to do, or that the node recovers on its own.
            case ISOLATED, REMOVED, REJOINING, STOPPING -> "";
        };
        findings.add(CHECK_VERDICT_DEGRADED, CHECK_KIND_NODE, fault.message() + advice)
                .setNode(node.value());
    }

    void secondCluster(NodeId node, NodeReport report) {
        String conflict = report.getMembership().getConflict();
        if (!conflict.isEmpty()) {
            findings.add(CHECK_VERDICT_CRITICAL, CHECK_KIND_NODE, conflict).setNode(node.value());
        }
    }

    /**
     * Reports a node whose seeds include no other node of the cluster. The verdict stays healthy, because the node can
     * still rejoin as long as another running node contacts it.
     */
    void seeds(NodeId node, NodeReport report) {
        List<String> others = cluster.topology().nodes().stream()
                .filter(other -> !other.id().equals(node) && other.hasAddress() && !other.isDeclaredLost())
                .map(other -> other.message().getClusterEndpoint())
                .toList();
        if (report.hasMembership()
                && !others.isEmpty()
                && Collections.disjoint(others, report.getMembership().getSeedsList())) {
            findings.about(
                    CHECK_VERDICT_HEALTHY,
                    CHECK_KIND_NODE,
                    node.value(),
                    "was started without another node of this cluster among its seeds. If it loses its disk while the"
                            + " others are down, it cannot find them. For its next start, add to --seeds: "
                            + others.stream().limit(SUGGESTED_SEEDS).collect(Collectors.joining(",")));
        }
    }

    /** The node has recovered, so the verdict stays healthy. But the program that deleted the files may run again. */
    void lostFiles(NodeId node, NodeReport report) {
        if (!report.getLostFiles().isEmpty()) {
            findings.about(CHECK_VERDICT_HEALTHY, CHECK_KIND_NODE, node.value(), report.getLostFiles());
        }
    }

    void draining(String node) {
        Set<NodeId> up = cluster.up();
        String stranded = UnmovableReplicas.on(cluster.topology(), new NodeId(node), up).stream()
                .map(some -> "; " + some.sentence())
                .collect(Collectors.joining());
        findings.about(
                stranded.isEmpty() ? CHECK_VERDICT_HEALTHY : CHECK_VERDICT_DEGRADED,
                CHECK_KIND_NODE,
                node,
                "is being drained" + stranded);
    }

    private static String describeAbsence(Node node, String how) {
        int replicas = node.getPrimaries() + node.getSecondaries() + node.getLearners();
        return how + (node.getLost() ? " and declared lost" : "") + "; it holds " + replicas
                + (replicas == 1 ? " replica" : " replicas");
    }

    /** Without this finding, fenced voters look like a lost quorum, and an operator might force a recovery. */
    void fence(NodeVitals vitals) {
        if (vitals.getFenced()
                && cluster.topology().partitions().stream()
                        .anyMatch(partition -> partition.voters().contains(new NodeId(vitals.getNode())))) {
            findings.about(
                    CHECK_VERDICT_CRITICAL,
                    CHECK_KIND_NODE,
                    vitals.getNode(),
                    "is fenced: it has restarted, and cannot rule out a failover. Its /ready names the nodes that it"
                            + " waits for: start them. Only if there was no failover, restart this node once with -D"
                            + " aitta.node.wait-for-other-regions=off; see docs/operating/second-site.md");
        }
    }
}
