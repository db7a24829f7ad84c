package io.aitta.api.admin;

import static io.aitta.proto.v1.CheckKind.CHECK_KIND_MINORITY;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_CRITICAL;

import io.aitta.proto.v1.CheckFinding;
import io.aitta.topology.Regions;
import java.util.List;

/**
 * The rules of {@code aitta check}, which find the problems of a cluster in one observed state. A node that does not
 * respond is reported once, not for each of its replicas. This class says which rules apply when; each group of rules has a
 * class of its own.
 */
final class CheckRules {
    private final ClusterState cluster;
    private final Findings findings = new Findings();
    private final NodeChecks nodes;
    private final ResourceChecks resources;
    private final CertificateChecks certificates;
    private final ClockChecks clocks;
    private final TopologyChecks topology;
    private final PartitionChecks partitions;
    private final BackupChecks backups;

    private CheckRules(ClusterState cluster) {
        this.cluster = cluster;
        nodes = new NodeChecks(cluster, findings);
        resources = new ResourceChecks(cluster, findings);
        certificates = new CertificateChecks(cluster, findings);
        clocks = new ClockChecks(cluster, findings);
        topology = new TopologyChecks(cluster, findings);
        partitions = new PartitionChecks(cluster, findings);
        backups = new BackupChecks(cluster, findings);
    }

    /** All findings, in no particular order. */
    static List<CheckFinding> findings(ClusterState cluster) {
        return new CheckRules(cluster).run(true);
    }

    /** The findings that must be resolved before a node can safely be stopped, as in a rolling restart. */
    static List<CheckFinding> beforeRestart(ClusterState cluster) {
        return new CheckRules(cluster).run(false);
    }

    private List<CheckFinding> run(boolean withAdvice) {
        var minority = MinorityView.of(cluster.topology(), cluster::isReached);
        minority.ifPresentOrElse(this::minority, this::settled);
        cluster.vitals().forEach(nodes::fence);
        resources.eachDisk(resources::fullDisk);
        cluster.reports().nodes().forEach(nodes::secondCluster);
        cluster.vitals().forEach(vitals -> certificates.certificates(vitals, withAdvice));
        cluster.reports().nodes().forEach(certificates::securityFiles);
        if (withAdvice) {
            resources.eachDisk(resources::lowDisk);
            cluster.vitals().forEach(resources::fullHeap);
            cluster.vitals().forEach(resources::longGcPause);
            resources.sharedLimits();
            if (minority.isEmpty()) {
                advice();
            }
        }
        return findings.build();
    }

    /** Applies the rules that a settled cluster passes. {@code aitta wait-healthy} waits until they find nothing. */
    private void settled() {
        cluster.nodes().stream().filter(nodes::affectsReplicas).forEach(nodes::node);
        topology.orchestrator();
        cluster.vitals().forEach(topology::registration);
        cluster.moves().forEach(topology::move);
        cluster.partitions().forEach(partitions::partition);
        nodes.majoritiesInMaintenance();
        findings.addAll(new RegionChecks(cluster).unsettled());
    }

    /** The rules for problems that stopping a node does not make worse. They must not block a rolling restart. */
    private void advice() {
        cluster.nodes().stream().filter(node -> !nodes.affectsReplicas(node)).forEach(nodes::node);
        cluster.nodes().stream()
                .filter(node -> node.getDraining() && !node.getLost())
                .forEach(node -> nodes.draining(node.getId()));
        topology.epochs();
        clocks.clocks();
        topology.balancing();
        topology.upgrade();
        findings.addAll(new RegionChecks(cluster).advice());
        findings.addAll(new LockChecks(cluster.topology(), cluster.reports()).findings());
        cluster.topology().tables().forEach(topology::splits);
        cluster.topology().loads().forEach(topology::load);
        cluster.reports().nodes().forEach(partitions::expiry);
        cluster.reports().nodes().forEach(partitions::indexes);
        cluster.reports().nodes().forEach(nodes::seeds);
        cluster.reports().nodes().forEach(nodes::lostFiles);
        cluster.reports().nodes().forEach(resources::retention);
        cluster.topology().lastBackup().ifPresent(backups::backup);
        findings.addAll(TokenChecks.findings(cluster));
        UnshippedChanges.finding(cluster).map(List::of).ifPresent(findings::addAll);
    }

    /**
     * Reports that this node cannot reach a majority. Beyond that, it reports only the faults that the reachable nodes
     * have found in themselves, because the state of the other nodes is unknown.
     */
    private void minority(MinorityView view) {
        findings.add(
                CHECK_VERDICT_CRITICAL,
                CHECK_KIND_MINORITY,
                view.warning() + ". " + view.partitionsWithoutQuorum(cluster.partitions())
                        + "If they are down, start them. Only if they are lost for good, see 'aitta partition"
                        + " recover --help' and docs/operating/recovery.md"
                        + (new Regions(cluster.topology()).voterZones().isEmpty()
                                ? ""
                                : "; for a whole region, 'aitta region failover --help'"));
        view.reached().stream().filter(cluster.faults()::containsKey).forEach(nodes::fault);
    }
}
