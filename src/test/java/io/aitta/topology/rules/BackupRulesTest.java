package io.aitta.topology.rules;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.proto.v1.BackupProblem;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.topology.Epoch;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.TopologyCommand.ByAdmin;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

class BackupRulesTest {
    private static final long HOUR = 3_600_000;

    private Topology topology = new Topology(new Epoch(7), "c", List.of(), Map.of());

    /** Returns the hour of the last backup afterwards, as another node decodes it. */
    private long record(long hour, long nowHour) {
        var backup = RecordBackupRequest.newBuilder()
                .setLocation("/backups")
                .setStartedMillis(hour * HOUR)
                .build();
        var next = AdminRules.apply(topology, new ByAdmin(backup, Set.of(), 1, nowHour * HOUR));
        topology = TopologyCodec.decode(TopologyCodec.encode(next.build()));
        return topology.lastBackup().orElseThrow().getStartedMillis() / HOUR;
    }

    @Test
    void theBackupThatBeganLastCounts() {
        assertThat(topology.lastBackup()).isEmpty();
        assertThat(record(2, 2)).isEqualTo(2);
        assertThat(record(1, 3)).isEqualTo(2);
        assertThat(record(3, 3)).isEqualTo(3);
    }

    /** Returns whether the report of a continuous backup makes a new epoch. */
    private boolean report(int number, long minute) {
        return report(number, minute, minute, BackupProblem.BACKUP_PROBLEM_UNSPECIFIED);
    }

    private boolean report(int number, long minute, long nowMinute, BackupProblem problem) {
        var report = RecordBackupRequest.newBuilder()
                .setLocation("/backups")
                .setNumber(number)
                .setStartedMillis(minute * 60_000)
                .setContinuous(true)
                .setProblem(problem)
                .build();
        var next = AdminRules.apply(topology, new ByAdmin(report, Set.of(), 1, nowMinute * 60_000));
        topology = next.build();
        return !next.changes().isEmpty();
    }

    @Test
    void aContinuousBackupMakesAnEpochOnlyEveryTenMinutesAndForANewFullBackup() {
        assertThat(report(1, 1)).isTrue();
        assertThat(report(1, 10)).isFalse();
        assertThat(report(1, 11)).isTrue();
        assertThat(report(2, 12)).isTrue();
    }

    private BackupProblem problem() {
        return topology.lastBackup().orElseThrow().getProblem();
    }

    /** The last backup was a scheduled one, and the continuous one has a gap before its first report. */
    @Test
    void aGapAndItsEndAreRecordedAtOnceButNeverSetTheTimeBack() {
        record(1, 1);
        assertThat(report(0, 30, 61, BackupProblem.BACKUP_PROBLEM_GAP)).isTrue();
        assertThat(report(0, 30, 62, BackupProblem.BACKUP_PROBLEM_GAP)).isFalse();
        assertThat(problem()).isEqualTo(BackupProblem.BACKUP_PROBLEM_GAP);
        assertThat(topology.lastBackup().orElseThrow().getStartedMillis()).isEqualTo(HOUR);
        assertThat(report(0, 63)).isTrue();
        assertThat(problem()).isEqualTo(BackupProblem.BACKUP_PROBLEM_UNSPECIFIED);
    }

    @Test
    void aBackupIsBehindWhileItsReportsLagByMoreThanTwoMinutes() {
        report(1, 5);
        assertThat(report(1, 5, 7, BackupProblem.BACKUP_PROBLEM_UNSPECIFIED)).isFalse();
        assertThat(report(1, 5, 8, BackupProblem.BACKUP_PROBLEM_UNSPECIFIED)).isTrue();
        assertThat(problem()).isEqualTo(BackupProblem.BACKUP_PROBLEM_BEHIND);
        assertThat(report(1, 9)).isTrue();
        assertThat(problem()).isEqualTo(BackupProblem.BACKUP_PROBLEM_UNSPECIFIED);
    }

    @Test
    void aTimeInTheFutureCannotSilenceTheAlert() {
        assertThatThrownBy(() -> record(100, 2)).hasMessageContaining("in the future");
        assertThat(record(100, 100)).as("while the clocks are wrong").isEqualTo(100);
        assertThat(record(3, 3)).as("after they were corrected").isEqualTo(3);
    }
}
