package io.aitta.api.admin;

import io.aitta.proto.record.v1.BackupProgress;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.v1.CheckFinding;
import io.aitta.proto.v1.CheckKind;
import io.aitta.proto.v1.CheckVerdict;
import io.aitta.proto.v1.RecordBackupRequest;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.Optional;

/**
 * The rule of {@code aitta check} for changes that a binlog has dropped before the continuous backup shipped them. The
 * backup itself notices the gap only when it can write to its storage again.
 */
final class UnshippedChanges {
    /** A backup that keeps up seems to lag by up to 40 s, because it reports every 30 s and by default ships at least every 10 s. */
    private static final Duration NORMAL_LAG = Duration.ofMinutes(1);

    /** A backup that has been silent for longer may have been ended on purpose, so it does not change the verdict. */
    private static final Duration MAX_SILENCE = Duration.ofMinutes(2);

    private UnshippedChanges() {}

    static Optional<CheckFinding.Builder> finding(ClusterState cluster) {
        return cluster.topology()
                .lastBackup()
                .filter(RecordBackupRequest::getContinuous)
                .flatMap(backup -> finding(cluster, backup));
    }

    private static Optional<CheckFinding.Builder> finding(ClusterState cluster, RecordBackupRequest backup) {
        var reports = cluster.reports().nodes();
        var progress = reports.values().stream()
                .map(NodeReport::getBackup)
                .max(Comparator.comparingLong(BackupProgress::getReportedMillis))
                .orElse(BackupProgress.getDefaultInstance());
        long shippedMillis = Math.max(backup.getStartedMillis(), progress.getShippedMillis());
        boolean isRunning = cluster.nowMillis() - progress.getReportedMillis() <= MAX_SILENCE.toMillis();
        // The node with the newest report may be down, and the time in the topology is coarse.
        var normalLag = isRunning ? NORMAL_LAG : BackupChecks.MAX_CONTINUOUS_BACKUP_AGE;
        if (cluster.nowMillis() - shippedMillis <= normalLag.toMillis()) {
            return Optional.empty();
        }
        return reports.entrySet().stream()
                .filter(report -> report.getValue().getRetention().getRemovedMillis() > shippedMillis)
                .map(report -> report.getKey().value())
                .min(Comparator.naturalOrder())
                .map(node -> CheckFinding.newBuilder()
                        .setKind(CheckKind.CHECK_KIND_BACKUP)
                        .setSeverity(
                                isRunning ? CheckVerdict.CHECK_VERDICT_DEGRADED : CheckVerdict.CHECK_VERDICT_HEALTHY)
                        .setNode(node)
                        .setMessage(describe(backup, shippedMillis, node)));
    }

    private static String describe(RecordBackupRequest backup, long shippedMillis, String node) {
        return "the continuous backup in " + backup.getLocation() + " is complete only until "
                + Instant.ofEpochMilli(shippedMillis)
                + ", and node " + node
                + " has dropped later changes from its binlog. These writes need a new full backup,"
                + " which 'aitta backup create --follow' makes as soon as it can; check its output. To outlast longer"
                + " outages, raise aitta.replication.retention-size or add disk space";
    }
}
