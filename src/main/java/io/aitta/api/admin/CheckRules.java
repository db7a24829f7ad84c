package io.aitta.api.admin;

import static io.aitta.proto.v1.CheckKind.CHECK_KIND_BACKUP;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_CERTIFICATE;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_CLOCK;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_DISK;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_EPOCH;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_EXPIRY;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_LAG;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_META;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_MINORITY;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_MOVE;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_NODE;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_ORCHESTRATOR;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_PARTITION;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_REPLICA;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_RETENTION;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_SEARCH;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_SPLIT;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_UPGRADE;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_CRITICAL;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_DEGRADED;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_HEALTHY;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_BALANCE;
import static java.util.Objects.requireNonNull;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.Release;
import io.aitta.common.counts.Counts;
import io.aitta.orchestrator.OrchestratorReply;
import io.aitta.platform.health.Fault;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.v1.BackupProblem;
import io.aitta.proto.v1.CertificateExpiry;
import io.aitta.proto.v1.CheckFinding;
import io.aitta.proto.v1.CheckKind;
import io.aitta.proto.v1.CheckVerdict;
import io.aitta.proto.v1.DiskSpace;
import io.aitta.proto.v1.Maintenance;
import io.aitta.proto.v1.Migration;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeVitals;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.ReplicaState;
import io.aitta.proto.v1.Role;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Regions;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.Upgrade;
import io.aitta.topology.balancer.SpaceShortage;
import io.aitta.topology.balancer.UnmovableReplicas;
import io.aitta.topology.reconciler.SplitPolicy;
import io.aitta.topology.rules.MaintenanceRules;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.stream.Collectors;

/**
 * The rules of {@code aitta check}, which find the problems of a cluster in one observed state. A node that does not
 * respond is reported once, not for each of its replicas.
 */
final class CheckRules {
    /** The maximum lag in log entries of a healthy replica. Under traffic, every replica lags a little. */
    static final long MAX_LAG = 1_000;

    /**
     * The maximum lag of a healthy learner, as a time. A lag in log entries would say little about a learner, because
     * that number grows with distance and traffic.
     */
    static final long MAX_LEARNER_LAG_MILLIS = 10_000;

    /**
     * How long an expired key may wait for its removal before that is a finding. This is enough time to remove a
     * million keys that expire at once.
     */
    static final long MAX_EXPIRY_LAG_MILLIS = 30_000;

    /** The tolerated clock skew. It matters because expiry uses the primary's clock, and the primary can change. */
    static final long MAX_CLOCK_DIFFERENCE_MILLIS = 500;

    /** The clock skew beyond which a node rejects write sessions whose start time came from another node's clock. */
    static final long CRITICAL_CLOCK_DIFFERENCE_MILLIS = 60_000;

    /**
     * The age at which the last backup is reported as overdue: a daily backup may be two hours late. The alert in
     * deploy/prometheus has the same limit.
     */
    static final Duration MAX_BACKUP_AGE = Duration.ofHours(26);

    /** How far a backup's time may lie in the future, because it may come from the clock of another node. */
    private static final Duration MAX_BACKUP_SKEW = Duration.ofMinutes(1);

    /** The age at which a continuous backup is reported as stalled. It records its progress every 10 minutes. */
    static final Duration MAX_CONTINUOUS_BACKUP_AGE = Duration.ofMinutes(15);

    private static final long MIB = 1 << 20;
    private static final double LOW_DISK = 0.05;
    private static final int SUGGESTED_SEEDS = 3;

    /**
     * The fraction of the heap that may stay in use after garbage collection. It is higher than the sum of all budgeted
     * heap shares. The alert in deploy/prometheus has the same limit.
     */
    private static final double FULL_HEAP = 0.9;

    /**
     * The fraction of a node's binlog retention budget that known readers, such as lagging replicas and backups, may
     * need before that is a finding. The alert in deploy/prometheus has the same limit.
     */
    private static final double FULL_RETENTION = 0.8;

    /** How long a move may wait for a known reason, such as a node that restarts, before it counts as a problem. */
    private static final long MOVE_MAY_WAIT_MILLIS = 60_000;

    /**
     * The observed state of the cluster.
     *
     * @param nodes the nodes with their states, as this node sees them
     * @param orchestrator the node on which the orchestrator runs; empty if unknown
     * @param faults the fault of each unhealthy node
     * @param partitions the partitions with their live state
     * @param planned the orchestrator's status
     */
    record ClusterState(
            Topology topology,
            List<Node> nodes,
            Optional<NodeId> orchestrator,
            Map<NodeId, Fault> faults,
            List<Partition> partitions,
            LiveStateCollector.Reports reports,
            List<Migration> moves,
            OrchestratorReply.Status planned,
            SplitPolicy.Settings splits,
            long nowMillis) {
        /**
         * Whether this node is in contact with the given one. A node with a hung disk counts even if it sent no report,
         * because its heartbeats still arrive.
         */
        boolean isReached(NodeId node) {
            return reports.node(node).isPresent()
                    || faults.containsKey(node) && faults.get(node).kind() == Fault.Kind.DISK_HUNG;
        }

        Set<NodeId> up() {
            return nodes.stream()
                    .filter(Counts::isUp)
                    .map(node -> new NodeId(node.getId()))
                    .collect(Collectors.toSet());
        }

        /** The vitals of all nodes that responded. */
        List<NodeVitals> vitals() {
            return reports.nodes().values().stream().map(NodeReport::getVitals).toList();
        }
    }

    private final ClusterState cluster;
    private final List<CheckFinding.Builder> findings = new ArrayList<>();

    private CheckRules(ClusterState cluster) {
        this.cluster = cluster;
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
        cluster.vitals().forEach(this::fence);
        eachDisk(this::fullDisk);
        cluster.reports().nodes().forEach(this::secondCluster);
        cluster.vitals().forEach(vitals -> certificates(vitals, withAdvice));
        cluster.reports().nodes().forEach(this::securityFiles);
        if (withAdvice) {
            eachDisk(this::lowDisk);
            cluster.vitals().forEach(this::fullHeap);
            cluster.vitals().forEach(this::longGcPause);
            if (minority.isEmpty()) {
                advice();
            }
        }
        return findings.stream().map(CheckFinding.Builder::build).toList();
    }

    /** Applies the rules that a settled cluster passes. {@code aitta wait-healthy} waits until they find nothing. */
    private void settled() {
        cluster.nodes().stream().filter(this::affectsReplicas).forEach(this::node);
        orchestrator();
        cluster.vitals().forEach(this::registration);
        cluster.moves().forEach(this::move);
        cluster.partitions().forEach(this::partition);
        majoritiesInMaintenance();
        findings.addAll(new RegionChecks(cluster).unsettled());
    }

    /** The rules for problems that stopping a node does not make worse. They must not block a rolling restart. */
    private void advice() {
        cluster.nodes().stream().filter(node -> !affectsReplicas(node)).forEach(this::node);
        cluster.nodes().stream()
                .filter(node -> node.getDraining() && !node.getLost())
                .forEach(node -> draining(node.getId()));
        epochs();
        clocks();
        balancing();
        upgrade();
        findings.addAll(new RegionChecks(cluster).advice());
        findings.addAll(new LockChecks(cluster.topology(), cluster.reports()).findings());
        cluster.topology().tables().forEach(this::splits);
        cluster.topology().loads().forEach(this::load);
        cluster.reports().nodes().forEach(this::expiry);
        cluster.reports().nodes().forEach(this::indexes);
        cluster.reports().nodes().forEach(this::seeds);
        cluster.reports().nodes().forEach(this::lostFiles);
        cluster.reports().nodes().forEach(this::retention);
        cluster.topology().lastBackup().ifPresent(this::backup);
        findings.addAll(TokenChecks.findings(cluster));
        UnshippedChanges.finding(cluster).ifPresent(findings::add);
    }

    /**
     * Reports that this node cannot reach a majority. Beyond that, it reports only the faults that the reachable nodes
     * have found in themselves, because the state of the other nodes is unknown.
     */
    private void minority(MinorityView view) {
        add(
                CHECK_VERDICT_CRITICAL,
                CHECK_KIND_MINORITY,
                view.warning() + ". " + view.partitionsWithoutQuorum(cluster.partitions())
                        + "If they are down, start them. Only if they are lost for good, see 'aitta partition"
                        + " recover --help' and docs/operating/recovery.md"
                        + (new Regions(cluster.topology()).voterZones().isEmpty()
                                ? ""
                                : "; for a whole region, 'aitta region failover --help'"));
        view.reached().stream().filter(cluster.faults()::containsKey).forEach(this::fault);
    }

    // ---- nodes --------------------------------------------------------------------------------------------------

    private boolean affectsReplicas(Node node) {
        var id = new NodeId(node.getId());
        return cluster.faults().containsKey(id)
                || !cluster.topology().partitionsOn(id).isEmpty();
    }

    private void node(Node node) {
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
        about(
                CHECK_VERDICT_HEALTHY,
                CHECK_KIND_NODE,
                node.value(),
                "is " + (cluster.isReached(node) ? "running" : "away") + ", and in maintenance until "
                        + (maintenance.getUntilRestart() ? "it has restarted, or until " : "")
                        + Instant.ofEpochSecond(maintenance.getEndMillis() / 1_000)
                        + ". To end that now: aitta node end-maintenance " + node);
    }

    /** Maintenance was safe when it was granted, but another node may have failed or fallen behind since. */
    private void majoritiesInMaintenance() {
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
            add(
                    CHECK_VERDICT_DEGRADED,
                    CHECK_KIND_PARTITION,
                    "a majority depends on nodes in maintenance, so start them or keep them running: "
                            + MaintenanceRules.rejection(obstacles).message());
        }
    }

    private boolean isInMaintenance(String node) {
        return cluster.topology()
                .node(new NodeId(node))
                .filter(NodeInfo::inMaintenance)
                .isPresent();
    }

    private void state(Node node, boolean hasResponded) {
        String id = node.getId();
        switch (node.getState()) {
            case NODE_STATE_DOWN ->
                about(CHECK_VERDICT_DEGRADED, CHECK_KIND_NODE, id, describeAbsence(node, "is down"));
            case NODE_STATE_UNREACHABLE ->
                about(CHECK_VERDICT_DEGRADED, CHECK_KIND_NODE, id, describeAbsence(node, "cannot be reached"));
            case NODE_STATE_JOINING -> about(CHECK_VERDICT_HEALTHY, CHECK_KIND_NODE, id, "is joining");
            default -> {
                if (!hasResponded) {
                    about(
                            CHECK_VERDICT_DEGRADED,
                            CHECK_KIND_NODE,
                            id,
                            describeAbsence(node, "is up and does not respond"));
                }
            }
        }
    }

    private void fault(NodeId node) {
        Fault fault = requireNonNull(cluster.faults().get(node));
        String advice =
                switch (fault.kind()) {
                    case DISK_HUNG -> ". Repair the disk, or stop the node";
                    case REPLICA_STUCK -> ". Restart the node, and report the stack in its log as a bug";
                    case DISK_SLOW -> ". Repair the disk, or move the node's replicas away: aitta node drain " + node;
                    case CORRUPT -> ". Check its disk and its log, and stop no other node until it is repaired";
                    // The messages of these faults already say what to do, or that the node recovers on its own.
                    case ISOLATED, REMOVED, REJOINING, STOPPING -> "";
                };
        add(CHECK_VERDICT_DEGRADED, CHECK_KIND_NODE, fault.message() + advice).setNode(node.value());
    }

    private void secondCluster(NodeId node, NodeReport report) {
        String conflict = report.getMembership().getConflict();
        if (!conflict.isEmpty()) {
            add(CHECK_VERDICT_CRITICAL, CHECK_KIND_NODE, conflict).setNode(node.value());
        }
    }

    /**
     * Reports a node whose seeds include no other node of the cluster. The verdict stays healthy, because the node can
     * still rejoin as long as another running node contacts it.
     */
    private void seeds(NodeId node, NodeReport report) {
        List<String> others = cluster.topology().nodes().stream()
                .filter(other -> !other.id().equals(node) && other.hasAddress() && !other.isDeclaredLost())
                .map(other -> other.message().getClusterEndpoint())
                .toList();
        if (report.hasMembership()
                && !others.isEmpty()
                && Collections.disjoint(others, report.getMembership().getSeedsList())) {
            about(
                    CHECK_VERDICT_HEALTHY,
                    CHECK_KIND_NODE,
                    node.value(),
                    "was started without another node of this cluster among its seeds. If it loses its disk while the"
                            + " others are down, it cannot find them, and may bootstrap a second cluster. For its next start, add to --seeds: "
                            + others.stream().limit(SUGGESTED_SEEDS).collect(Collectors.joining(",")));
        }
    }

    /** The node has recovered, so the verdict stays healthy. But the program that deleted the files may run again. */
    private void lostFiles(NodeId node, NodeReport report) {
        if (!report.getLostFiles().isEmpty()) {
            about(CHECK_VERDICT_HEALTHY, CHECK_KIND_NODE, node.value(), report.getLostFiles());
        }
    }

    private void draining(String node) {
        Set<NodeId> up = cluster.up();
        String stranded = UnmovableReplicas.on(cluster.topology(), new NodeId(node), up).stream()
                .map(some -> "; " + some.sentence())
                .collect(Collectors.joining());
        about(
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

    private void eachDisk(BiConsumer<String, DiskSpace> rule) {
        cluster.vitals().forEach(vitals -> vitals.getDisksList().forEach(disk -> rule.accept(vitals.getNode(), disk)));
    }

    private void fullDisk(String node, DiskSpace disk) {
        if (disk.getFull()) {
            String advice = String.format(
                    Locale.ROOT,
                    ", and rejects writes that add data until it has a quarter more than its reserve of %,d MiB."
                            + " Delete data or add disk space; 'aitta du' shows what takes the space",
                    disk.getReserveBytes() / MIB);
            about(CHECK_VERDICT_CRITICAL, CHECK_KIND_DISK, node, left(disk) + advice);
        }
    }

    private void lowDisk(String node, DiskSpace disk) {
        // Warn when less than twice the reserve is free. On a small disk, twice the reserve could be the whole disk, so
        // the margin is capped at a quarter of the usable space.
        long margin = Math.min(disk.getReserveBytes(), (disk.getTotalBytes() - disk.getReserveBytes()) / 4);
        if (!disk.getFull()
                && disk.getFreeBytes()
                        < Math.max((double) (disk.getReserveBytes() + margin), LOW_DISK * disk.getTotalBytes())) {
            about(CHECK_VERDICT_DEGRADED, CHECK_KIND_DISK, node, left(disk));
        }
    }

    /** Without this finding, fenced voters look like a lost quorum, and an operator might force a recovery. */
    private void fence(NodeVitals vitals) {
        if (vitals.getFenced()
                && cluster.topology().partitions().stream()
                        .anyMatch(partition -> partition.voters().contains(new NodeId(vitals.getNode())))) {
            about(
                    CHECK_VERDICT_CRITICAL,
                    CHECK_KIND_NODE,
                    vitals.getNode(),
                    "is fenced: it has restarted, and cannot rule out a failover. Its /ready names the nodes that it"
                            + " waits for: start them. Only if there was no failover, restart this node once with -D"
                            + " aitta.node.wait-for-other-regions=off; see docs/operating/second-site.md");
        }
    }

    private void fullHeap(NodeVitals vitals) {
        if (vitals.getHeapLiveBytes() > FULL_HEAP * vitals.getHeapMaxBytes()) {
            String message = String.format(
                    Locale.ROOT,
                    "still uses %,d MiB of its heap of %,d MiB after garbage collection, and exits if the heap runs"
                            + " out. Give it more memory, or add nodes; aitta info shows what takes the heap",
                    vitals.getHeapLiveBytes() / MIB,
                    vitals.getHeapMaxBytes() / MIB);
            about(CHECK_VERDICT_DEGRADED, CHECK_KIND_NODE, vitals.getNode(), message);
        }
    }

    private void longGcPause(NodeVitals vitals) {
        if (vitals.getLongGcPauseMillis() > 0) {
            String message = String.format(
                    Locale.ROOT,
                    "has recently paused for %,d ms to collect garbage, and its requests waited meanwhile. If that repeats,"
                            + " check that the node is not swapped out or short of CPU time, and give it more memory",
                    vitals.getLongGcPauseMillis());
            about(CHECK_VERDICT_HEALTHY, CHECK_KIND_NODE, vitals.getNode(), message);
        }
    }

    private static String left(DiskSpace disk) {
        return String.format(
                Locale.ROOT,
                "has %,d MiB of %,d MiB left on the disk of %s",
                disk.getFreeBytes() / MIB,
                disk.getTotalBytes() / MIB,
                disk.getPath());
    }

    /**
     * Reports certificates that are due for renewal. A node whose own certificate has expired cannot reconnect after a
     * restart, so that finding is critical and is reported even without {@code withAdvice}.
     */
    private void certificates(NodeVitals vitals, boolean withAdvice) {
        var reported = new HashSet<String>();
        for (CertificateExpiry certificate : vitals.getCertificatesList()) {
            boolean isAuthority = certificate.getUse().equals("node-ca");
            boolean hasExpired = certificate.getNotAfterMillis() < cluster.nowMillis();
            boolean isCritical = hasExpired && !isAuthority;
            // Report each file once: the same certificate often serves both clients and other nodes.
            if (certificate.getRenewalDue() && (isCritical || withAdvice) && reported.add(certificate.getFile())) {
                about(
                        isCritical ? CHECK_VERDICT_CRITICAL : CHECK_VERDICT_DEGRADED,
                        CHECK_KIND_CERTIFICATE,
                        vitals.getNode(),
                        "has a " + (isAuthority ? "CA certificate" : "certificate")
                                + (hasExpired ? " that expired at " : " that expires at ")
                                + Instant.ofEpochMilli(certificate.getNotAfterMillis()) + ". Replace "
                                + certificate.getFile() + "; the node reloads it without a restart");
            }
        }
    }

    /** Open connections hide these problems until a node restarts, so the findings also stop a rolling restart. */
    private void securityFiles(NodeId node, NodeReport report) {
        var security = report.getSecurity();
        for (String problem : security.getUnusableFilesList()) {
            about(
                    CHECK_VERDICT_DEGRADED,
                    CHECK_KIND_CERTIFICATE,
                    node.value(),
                    "has an unusable file: " + problem + ". Correct the file; the node reloads it without a restart");
        }
        var rejecting = cluster.reports().nodes().entrySet().stream()
                .filter(other -> !other.getKey().equals(node) && rejects(other.getValue(), report))
                .map(other -> other.getKey().value())
                .sorted()
                .toList();
        if (!rejecting.isEmpty()) {
            about(
                    CHECK_VERDICT_DEGRADED,
                    CHECK_KIND_CERTIFICATE,
                    node.value(),
                    "has a certificate whose authority is not trusted by " + String.join(", ", rejecting)
                            + ", so new connections fail. Add that authority to node-tls.authorities on all nodes");
        }
    }

    /** Whether a node would reject the certificate of a peer. False if either of them reports no keys. */
    private static boolean rejects(NodeReport node, NodeReport peer) {
        var trusted = node.getSecurity().getTrustedKeysList();
        var chain = peer.getSecurity().getChainKeysList();
        return !trusted.isEmpty() && !chain.isEmpty() && Collections.disjoint(trusted, chain);
    }

    private void epochs() {
        long newest = cluster.topology().epoch().value();
        for (NodeVitals vitals : cluster.vitals()) {
            newest = Math.max(newest, vitals.getEpoch());
        }
        for (NodeVitals vitals : cluster.vitals()) {
            if (vitals.getEpoch() < newest) {
                about(
                        CHECK_VERDICT_DEGRADED,
                        CHECK_KIND_EPOCH,
                        vitals.getNode(),
                        "knows the topology of epoch " + vitals.getEpoch() + ", but the newest epoch is " + newest);
            }
        }
    }

    private void clocks() {
        for (NodeVitals vitals : cluster.vitals()) {
            long doubtMillis = vitals.getTimeDoubtMillis();
            if (doubtMillis > 0) {
                about(
                        CHECK_VERDICT_DEGRADED,
                        CHECK_KIND_CLOCK,
                        vitals.getNode(),
                        "knows the time only to within " + doubtMillis / 1_000
                                + " s, so its keys expire up to that much too late. Set the wrong clock, and start the nodes"
                                + " that are down");
            }
        }
        if (cluster.vitals().stream()
                .anyMatch(vitals -> Math.abs(vitals.getClockErrorMillis()) > MAX_CLOCK_DIFFERENCE_MILLIS)) {
            cluster.vitals().forEach(vitals -> clock(vitals, vitals.getClockErrorMillis(), 0, "the cluster's time"));
            return;
        }
        // No node distrusts its own clock. Compare with the median, so that one wrong clock does not make the others
        // look wrong.
        var ahead = cluster.vitals().stream()
                .map(NodeVitals::getClockAheadMillis)
                .sorted()
                .toList();
        if (ahead.size() < 2) {
            return;
        }
        long median = ahead.get((ahead.size() - 1) / 2);
        for (NodeVitals vitals : cluster.vitals()) {
            clock(vitals, vitals.getClockAheadMillis() - median, vitals.getClockUncertaintyMillis(), "the others'");
        }
    }

    private void clock(NodeVitals vitals, long aheadMillis, long uncertaintyMillis, String reference) {
        long minSkewMillis = Math.abs(aheadMillis) - uncertaintyMillis;
        if (minSkewMillis > MAX_CLOCK_DIFFERENCE_MILLIS) {
            about(
                    minSkewMillis > CRITICAL_CLOCK_DIFFERENCE_MILLIS ? CHECK_VERDICT_CRITICAL : CHECK_VERDICT_DEGRADED,
                    CHECK_KIND_CLOCK,
                    vitals.getNode(),
                    "has a clock that is " + Math.abs(aheadMillis) + " ms "
                            + (aheadMillis > 0 ? "ahead of " : "behind ") + reference);
        }
    }

    private void orchestrator() {
        if (cluster.planned().movesPlanned().isEmpty()) {
            about(
                    CHECK_VERDICT_DEGRADED,
                    CHECK_KIND_ORCHESTRATOR,
                    "",
                    "the orchestrator does not respond: nothing is repaired, moved or changed meanwhile");
        } else if (cluster.planned().movesPlanned().getAsInt() > 0) {
            about(
                    CHECK_VERDICT_HEALTHY,
                    CHECK_KIND_MOVE,
                    "",
                    cluster.planned().movesPlanned().getAsInt() + " moves are planned and wait to start");
        } else if (cluster.planned().epoch() < cluster.topology().epoch().value()) {
            about(
                    CHECK_VERDICT_HEALTHY,
                    CHECK_KIND_MOVE,
                    "",
                    "the orchestrator has not planned the moves for epoch "
                            + cluster.topology().epoch() + " yet");
        }
    }

    /**
     * Reports a node that runs another release than the topology has recorded for it. Until the node has registered its
     * new release, finalizing an upgrade would be decided by the release that it ran before its restart.
     */
    private void registration(NodeVitals vitals) {
        cluster.topology()
                .node(new NodeId(vitals.getNode()))
                .filter(node -> !vitals.getRelease().isEmpty()
                        && !vitals.getRelease().equals(node.release().name()))
                .ifPresent(node -> about(
                        CHECK_VERDICT_HEALTHY,
                        CHECK_KIND_UPGRADE,
                        vitals.getNode(),
                        "has not registered its release " + vitals.getRelease() + " yet"));
    }

    private void upgrade() {
        var upgrade = new Upgrade(cluster.topology());
        upgrade.mixedReleases()
                .ifPresent(releases -> add(
                        CHECK_VERDICT_HEALTHY, CHECK_KIND_UPGRADE, "the nodes run different releases: " + releases));
        int target = upgrade.targetVersion();
        if (target > cluster.topology().clusterVersion() && upgrade.isSupportedByAll(target)) {
            add(
                    CHECK_VERDICT_HEALTHY,
                    CHECK_KIND_UPGRADE,
                    "the upgrade to cluster version " + target + " is not finalized, so its features are disabled. When"
                            + " you no longer need a downgrade, run 'aitta upgrade finalize'");
        }
    }

    private void balancing() {
        for (SpaceShortage shortage : cluster.planned().shortages()) {
            // An imbalance puts no data at risk.
            var severity = shortage.cause() == MOVE_CAUSE_BALANCE ? CHECK_VERDICT_HEALTHY : CHECK_VERDICT_DEGRADED;
            add(severity, CHECK_KIND_DISK, shortage.message())
                    .setNode(shortage.node().value());
        }
        if (cluster.topology().moves().balancingPaused()) {
            about(CHECK_VERDICT_HEALTHY, CHECK_KIND_MOVE, "", "balancing is paused");
        }
    }

    private void move(Migration move) {
        boolean waits =
                !move.getMessage().isEmpty() && cluster.nowMillis() - move.getStartedMillis() > MOVE_MAY_WAIT_MILLIS;
        String message = waits
                ? "migration " + move.getId() + " makes no progress: " + move.getMessage()
                : "migration " + move.getId() + " is in progress, " + move.getPercent() + " %";
        add(waits ? CHECK_VERDICT_DEGRADED : CHECK_VERDICT_HEALTHY, CHECK_KIND_MOVE, message)
                .setTable(move.getTable())
                .setPartition(move.getPartition());
    }

    // ---- partitions ---------------------------------------------------------------------------------------------

    private void partition(Partition partition) {
        long primaries = countReplicas(partition, Role.ROLE_PRIMARY);
        switch (partition.getState()) {
            case PARTITION_STATE_NO_PRIMARY -> noPrimary(partition);
            case PARTITION_STATE_UNSPECIFIED ->
                about(
                        CHECK_VERDICT_DEGRADED,
                        partition,
                        "may have no primary: nodes that could hold it do not respond");
            case PARTITION_STATE_STUCK ->
                about(CHECK_VERDICT_DEGRADED, partition, "is stuck: a primary transfer is in progress");
            case PARTITION_STATE_SLOWDOWN ->
                about(CHECK_VERDICT_DEGRADED, partition, "slows down writes so that a replica can catch up");
            default -> {}
        }
        long voters = primaries + countReplicas(partition, Role.ROLE_SECONDARY);
        if (Counts.areTooFew(voters, partition, cluster.nodes().size())) {
            about(
                    CHECK_VERDICT_DEGRADED,
                    partition,
                    "has " + voters + " of " + partition.getReplicasWanted() + " voters");
        }
        partition.getReplicasList().forEach(replica -> replica(partition, replica));
    }

    private void noPrimary(Partition partition) {
        var topology = cluster.topology();
        if (!isMeta(partition)
                && topology.partition(partition.getTable(), partition.getPartition())
                        .filter(topology::hasLostAllReplicas)
                        .isPresent()) {
            about(
                    CHECK_VERDICT_CRITICAL,
                    partition,
                    isCoordinator(partition)
                            ? "has lost all its replicas. It holds no keys, so it can be replaced: aitta partition recover "
                                    + partition.getTable() + " coordinator --unsafe"
                            : "has lost all its replicas. Restore the table: aitta restore LOCATION --table "
                                    + partition.getTable() + " --overwrite (docs/operating/recovery.md)");
        } else if (isCoordinator(partition)) {
            about(
                    CHECK_VERDICT_CRITICAL,
                    partition,
                    "has no primary: requests that cross partitions fail, and locked keys stay locked"
                            + recoveryAdvice(partition));
        } else if (partition.hasParent() && partition.getTerm() == 0) {
            // A partition that is being split off has no primary until the store has flushed, which can take longer
            // than the pause before the second check. If its nodes are down, its parent has a critical finding.
            about(CHECK_VERDICT_DEGRADED, partition, "has not started yet: its requests wait for the split");
        } else if (isMeta(partition)) {
            about(
                    CHECK_VERDICT_CRITICAL,
                    partition,
                    "has no primary: the topology cannot be changed" + recoveryAdvice(partition));
        } else {
            about(
                    CHECK_VERDICT_CRITICAL,
                    partition,
                    "has no primary: it takes no writes and no strong reads" + recoveryAdvice(partition));
        }
    }

    /** Only a person can tell whether absent nodes will return. Empty if a majority responds, and so can elect a primary. */
    private String recoveryAdvice(Partition partition) {
        List<String> voters = partition.getReplicasList().stream()
                .filter(replica -> replica.getRole() != Role.ROLE_LEARNER)
                .map(Replica::getNode)
                .toList();
        List<String> absent = voters.stream()
                .filter(node -> cluster.reports().node(new NodeId(node)).isEmpty())
                .toList();
        if (2 * absent.size() < voters.size()) {
            return "";
        }
        return ". Start " + String.join(", ", absent) + ". Only if these nodes are lost for good: "
                + (isMeta(partition)
                        ? "aitta serve --force-new-cluster (docs/operating/recovery.md)"
                        : "aitta partition recover " + partition.getTable() + " "
                                + (isCoordinator(partition)
                                        ? PartitionId.COORDINATOR_LABEL
                                        : Integer.toString(partition.getPartition()))
                                + " --unsafe");
    }

    /** Only the orchestrator knows whether the command of a load is still running, so every load is reported. */
    private void load(LoadInfo load) {
        String pause = load.isSwitching() ? "reads and writes" : load.isMerge() ? "writes" : "";
        add(
                        pause.isEmpty() ? CHECK_VERDICT_DEGRADED : CHECK_VERDICT_CRITICAL,
                        CheckKind.CHECK_KIND_LOAD,
                        load.advice() + ". It began at "
                                + Instant.ofEpochSecond(load.message().getStartedMillis() / 1_000)
                                + (pause.isEmpty() ? "" : ", and the table rejects " + pause + " until it ends"))
                .setTable(load.name());
    }

    /** Reports splits that are in progress or advisable. The verdict stays healthy, because no data is at risk. */
    private void splits(TableInfo table) {
        boolean hasIndexes =
                IndexChecks.hasIndexes(table.name(), cluster.reports().nodes().values());
        if (table.message().hasMerge()) {
            add(CHECK_VERDICT_CRITICAL, CHECK_KIND_SPLIT, Release.unfinishedMerge(table.name()))
                    .setTable(table.name());
        }
        if (table.awaitsSplits()) {
            String state = hasIndexes
                    ? IndexChecks.heldSplit(table.name())
                    : "is being split: " + table.partitions() + " of " + table.partitionsWanted() + " partitions";
            add(CHECK_VERDICT_HEALTHY, CHECK_KIND_SPLIT, "table " + table.name() + " " + state)
                    .setTable(table.name());
        }
        SplitPolicy.mergeAdvice(
                        cluster.splits(),
                        cluster.topology(),
                        table,
                        cluster.reports().usage())
                .ifPresent(
                        advice -> add(CHECK_VERDICT_HEALTHY, CHECK_KIND_SPLIT, "table " + table.name() + " " + advice)
                                .setTable(table.name()));
        for (PartitionInfo partition : cluster.topology().groupsOf(table.name())) {
            partition
                    .splittingFrom()
                    .map(parent -> "is being split from partition " + parent.partition())
                    .or(() -> cluster.reports().usage().of(partition).flatMap(usage -> SplitPolicy.advice(
                                    cluster.splits(),
                                    table,
                                    usage,
                                    cluster.reports().usage().crossingIfSplit(usage))
                            .or(() -> SplitPolicy.hotBucket(
                                    usage, cluster.reports().usage()))))
                    .ifPresent(
                            what -> add(CHECK_VERDICT_HEALTHY, CHECK_KIND_SPLIT, name(partition.message()) + " " + what)
                                    .setTable(table.name())
                                    .setPartition(partition.id().partition()));
        }
    }

    private void replica(Partition partition, Replica replica) {
        var state = replica.getState();
        boolean hasResponded =
                cluster.reports().node(new NodeId(replica.getNode())).isPresent();
        if (!hasResponded || state.getReceivingSnapshot() && partition.getMigration() != 0) {
            return;
        }
        var id = isMeta(partition)
                ? Optional.of(PartitionId.META)
                : cluster.topology()
                        .partition(partition.getTable(), partition.getPartition())
                        .map(PartitionInfo::id);
        var brokenInvariant = id.flatMap(
                known -> InvariantChecks.problem(known, partition, new NodeId(replica.getNode()), cluster.reports()));
        if (brokenInvariant.isPresent()) {
            about(CHECK_KIND_REPLICA, partition, replica, brokenInvariant.get());
        } else if (isInMaintenance(replica.getNode()) && !(state.getFailed() && !state.getStarting())) {
            // The replica is expected to stop, start and catch up, and no majority counts on it meanwhile.
            return;
        } else if (!state.getKnown()) {
            about(CHECK_KIND_REPLICA, partition, replica, "is not there");
        } else if (state.getStarting()) {
            about(CHECK_KIND_REPLICA, partition, replica, "is starting");
        } else if (state.getFailed()) {
            about(CHECK_KIND_REPLICA, partition, replica, "has not been recovered, is stuck, or its binlog has failed");
        } else if (state.getRestored()) {
            about(
                    CHECK_KIND_REPLICA,
                    partition,
                    replica,
                    "has lost log entries that it acknowledged: its disk was restored to an earlier state. It cannot vote"
                            + " until it has a snapshot: do not stop other nodes until then");
        } else if (state.getReceivingSnapshot()) {
            about(CHECK_KIND_REPLICA, partition, replica, "is receiving a snapshot" + snapshotProgress(state));
        } else if (state.getLagMillis() > MAX_LEARNER_LAG_MILLIS) {
            about(CHECK_KIND_LAG, partition, replica, "is " + state.getLagMillis() / 1_000 + " s behind its primary");
        } else if (!state.hasLagMillis() && state.getLag() > MAX_LAG) {
            about(CHECK_KIND_LAG, partition, replica, "lacks " + state.getLag() + " log entries");
        }
    }

    private static String snapshotProgress(ReplicaState state) {
        return state.getSnapshotBytes() < MIB
                ? ""
                : String.format(
                        Locale.ROOT,
                        ": %,d MiB of about %,d MiB",
                        state.getReceivedBytes() / MIB,
                        state.getSnapshotBytes() / MIB);
    }

    private void indexes(NodeId node, NodeReport report) {
        report.getIndexesMap().forEach((partition, indexes) -> {
            var id = PartitionId.parse(partition);
            boolean isPrimary = cluster.topology()
                    .partition(id)
                    .flatMap(PartitionInfo::primary)
                    .filter(primary -> primary.node().equals(node))
                    .isPresent();
            IndexChecks.check(
                    id.table(), node, isPrimary, indexes, (verdict, message) -> add(verdict, CHECK_KIND_SEARCH, message)
                            .setNode(node.value())
                            .setTable(id.table())
                            .setPartition(id.partition()));
        });
    }

    private void expiry(NodeId node, NodeReport report) {
        report.getExpiryLagMillisMap().forEach((partition, millis) -> {
            if (millis > MAX_EXPIRY_LAG_MILLIS) {
                var id = PartitionId.parse(partition);
                String message = id.label() + " is " + millis / 1_000
                        + " s behind in removing expired keys: they read as missing, but still take space, and their"
                        + " events are late. If this lasts, check the load and the disk of node " + node;
                add(CHECK_VERDICT_DEGRADED, CHECK_KIND_EXPIRY, message)
                        .setNode(node.value())
                        .setTable(id.table())
                        .setPartition(id.partition());
            }
        });
    }

    /**
     * Reports a node whose binlog readers need most of its retention budget. The verdict stays healthy, because no data
     * is at risk. Also reports the receivers of the node's snapshots that slow down writes or cannot catch up.
     */
    private void retention(NodeId node, NodeReport report) {
        var retention = report.getRetention();
        for (var catchUp : retention.getCatchUpsList()) {
            var id = PartitionId.parse(catchUp.getPartition());
            var severity = catchUp.getWriteLimit() > 0 ? CHECK_VERDICT_HEALTHY : CHECK_VERDICT_DEGRADED;
            add(severity, CHECK_KIND_RETENTION, CatchUpAdvice.describe(catchUp, node, retention.getBudgetBytes()))
                    .setNode(catchUp.getNode())
                    .setTable(id.table())
                    .setPartition(id.partition());
        }
        if (retention.getNeededBytes() > FULL_RETENTION * retention.getBudgetBytes()) {
            String message = String.format(
                    Locale.ROOT,
                    "may retain %,d MiB of binlog, and readers still need %,d MiB, most of all %s. A replica that loses its"
                            + " place needs a snapshot, and a backup that does is a full one. Start absent nodes, back up"
                            + " now, or raise aitta.replication.retention-size if the disk has space",
                    retention.getBudgetBytes() / MIB,
                    retention.getNeededBytes() / MIB,
                    retention.getSlowestReader());
            about(CHECK_VERDICT_HEALTHY, CHECK_KIND_RETENTION, node.value(), message);
        }
    }

    /**
     * Reports a backup that is overdue, is behind or has a gap. The verdict stays healthy, because the cluster does not
     * know how often the operator means to back up, or whether the backup was ended on purpose.
     */
    private void backup(RecordBackupRequest last) {
        var age = Duration.ofMillis(cluster.nowMillis() - last.getStartedMillis());
        if (last.getProblem() == BackupProblem.BACKUP_PROBLEM_GAP) {
            add(
                    CHECK_VERDICT_HEALTHY,
                    CHECK_KIND_BACKUP,
                    "the continuous backup in " + last.getLocation() + " has a gap, so the newest changes cannot be"
                            + " restored. 'aitta backup create --follow' closes the gap with a full backup; check that"
                            + " it still runs. 'aitta backup show' tells which times can be restored");
        } else if (last.getProblem() == BackupProblem.BACKUP_PROBLEM_BEHIND) {
            add(
                    CHECK_VERDICT_HEALTHY,
                    CHECK_KIND_BACKUP,
                    "the continuous backup in " + last.getLocation() + " has fallen behind; check the output of"
                            + " 'aitta backup create --follow'. 'aitta backup show' tells how far each table has come");
        } else if (age.compareTo(MAX_BACKUP_SKEW.negated()) < 0) {
            add(
                    CHECK_VERDICT_HEALTHY,
                    CHECK_KIND_BACKUP,
                    "the last backup, in " + last.getLocation() + ", is dated " + -age.toMinutes()
                            + " minutes into the future, so its age is unknown; check the clocks of the nodes, and that"
                            + " 'aitta backup create' still runs");
        } else if (last.getContinuous() && age.compareTo(MAX_CONTINUOUS_BACKUP_AGE) > 0) {
            add(
                    CHECK_VERDICT_HEALTHY,
                    CHECK_KIND_BACKUP,
                    "the continuous backup in " + last.getLocation() + " has recorded no progress for "
                            + age.toMinutes()
                            + " minutes; check the process that runs 'aitta backup create --follow'. 'aitta backup show'"
                            + " tells whether it is behind, or has a gap that awaits a full backup");
        } else if (age.compareTo(MAX_BACKUP_AGE) > 0) {
            add(
                    CHECK_VERDICT_HEALTHY,
                    CHECK_KIND_BACKUP,
                    "the last successful backup, in " + last.getLocation() + ", is " + age.toHours()
                            + " hours old; check the job that runs 'aitta backup create'");
        }
    }

    private static long countReplicas(Partition partition, Role role) {
        return partition.getReplicasList().stream()
                .filter(replica -> replica.getRole() == role)
                .count();
    }

    private static boolean isMeta(Partition partition) {
        return partition.getTable().equals(PartitionId.META.table());
    }

    // ---- findings -----------------------------------------------------------------------------------------------

    private void about(CheckVerdict severity, CheckKind kind, String node, String what) {
        add(severity, kind, node.isEmpty() ? what : "node " + node + " " + what).setNode(node);
    }

    private void about(CheckVerdict severity, Partition partition, String what) {
        add(severity, isMeta(partition) ? CHECK_KIND_META : CHECK_KIND_PARTITION, name(partition) + " " + what)
                .setTable(partition.getTable())
                .setPartition(partition.getPartition());
    }

    private void about(CheckKind kind, Partition partition, Replica replica, String what) {
        String whose = "the replica of " + name(partition) + " on node " + replica.getNode();
        add(CHECK_VERDICT_DEGRADED, kind, whose + " " + what)
                .setNode(replica.getNode())
                .setTable(partition.getTable())
                .setPartition(partition.getPartition());
    }

    private static String name(Partition partition) {
        return PartitionId.label(partition.getTable(), partition.getPartition());
    }

    private static boolean isCoordinator(Partition partition) {
        return partition.getPartition() == PartitionId.COORDINATOR;
    }

    private CheckFinding.Builder add(CheckVerdict severity, CheckKind kind, String message) {
        var finding =
                CheckFinding.newBuilder().setSeverity(severity).setKind(kind).setMessage(message);
        findings.add(finding);
        return finding;
    }
}
