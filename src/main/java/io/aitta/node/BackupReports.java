package io.aitta.node;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.api.admin.RunningBackups;
import io.aitta.proto.record.v1.BackupProgress;
import io.aitta.proto.v1.BackupProblem;
import io.aitta.proto.v1.RecordBackupRequest;
import java.util.function.LongSupplier;

/** How far the continuous backup has shipped the binlogs, as it has last reported to this node. Thread-safe. */
final class BackupReports {
    private final LongSupplier nowMillis;

    final RunningBackups running = new RunningBackups(System::nanoTime);

    @GuardedBy("this")
    private final BackupProgress.Builder progress = BackupProgress.newBuilder();

    BackupReports(LongSupplier nowMillis) {
        this.nowMillis = nowMillis;
    }

    synchronized void add(RecordBackupRequest report) {
        progress.setReportedMillis(nowMillis.getAsLong());
        // Keep the old shipped time if the report is of a gap: its time is then that of the last full backup.
        if (report.getProblem() != BackupProblem.BACKUP_PROBLEM_GAP) {
            progress.setShippedMillis(report.getStartedMillis());
        }
    }

    synchronized BackupProgress progress() {
        return progress.clone().addAllRunning(running.list()).build();
    }
}
