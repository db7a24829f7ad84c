package io.aitta.api.admin;

import static io.aitta.proto.v1.CheckKind.CHECK_KIND_BACKUP;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_HEALTHY;

import io.aitta.proto.v1.BackupProblem;
import io.aitta.proto.v1.RecordBackupRequest;
import java.time.Duration;

/** The rules of {@code aitta check} for the last backup that the cluster has recorded. */
record BackupChecks(ClusterState cluster, Findings findings) {
    /**
     * The age at which the last backup is reported as overdue: a daily backup may be two hours late. The alert in
     * deploy/prometheus has the same limit.
     */
    static final Duration MAX_BACKUP_AGE = Duration.ofHours(26);

    /** How far a backup's time may lie in the future, because it may come from the clock of another node. */
    private static final Duration MAX_BACKUP_SKEW = Duration.ofMinutes(1);

    /** The age at which a continuous backup is reported as stalled. It records its progress every 10 minutes. */
    static final Duration MAX_CONTINUOUS_BACKUP_AGE = Duration.ofMinutes(15);

    /**
     * Reports a backup that is overdue, is behind or has a gap. The verdict stays healthy, because the cluster does not
     * know how often the operator means to back up, or whether the backup was ended on purpose.
     */
    void backup(RecordBackupRequest last) {
        var age = Duration.ofMillis(cluster.nowMillis() - last.getStartedMillis());
        if (last.getProblem() == BackupProblem.BACKUP_PROBLEM_GAP) {
            findings.add(
                    CHECK_VERDICT_HEALTHY,
                    CHECK_KIND_BACKUP,
                    "the continuous backup in " + last.getLocation() + " has a gap, so the newest changes cannot be"
                            + " restored. 'aitta backup create --follow' closes the gap with a full backup; check that"
                            + " it still runs. 'aitta backup show' tells which times can be restored");
        } else if (last.getProblem() == BackupProblem.BACKUP_PROBLEM_BEHIND) {
            findings.add(
                    CHECK_VERDICT_HEALTHY,
                    CHECK_KIND_BACKUP,
                    "the continuous backup in " + last.getLocation() + " has fallen behind; check the output of"
                            + " 'aitta backup create --follow'. 'aitta backup show' tells how far each table has come");
        } else if (age.compareTo(MAX_BACKUP_SKEW.negated()) < 0) {
            findings.add(
                    CHECK_VERDICT_HEALTHY,
                    CHECK_KIND_BACKUP,
                    "the last backup, in " + last.getLocation() + ", is dated " + -age.toMinutes()
                            + " minutes into the future, so its age is unknown; check the clocks of the nodes, and that"
                            + " 'aitta backup create' still runs");
        } else if (last.getContinuous() && age.compareTo(MAX_CONTINUOUS_BACKUP_AGE) > 0) {
            findings.add(
                    CHECK_VERDICT_HEALTHY,
                    CHECK_KIND_BACKUP,
                    "the continuous backup in " + last.getLocation() + " has recorded no progress for "
                            + age.toMinutes()
                            + " minutes; check the process that runs 'aitta backup create --follow'. 'aitta backup show'"
                            + " tells whether it is behind, or has a gap that awaits a full backup");
        } else if (age.compareTo(MAX_BACKUP_AGE) > 0) {
            findings.add(
                    CHECK_VERDICT_HEALTHY,
                    CHECK_KIND_BACKUP,
                    "the last successful backup, in " + last.getLocation() + ", is " + age.toHours()
                            + " hours old; check the job that runs 'aitta backup create'");
        }
    }
}
