package io.aitta.topology.rules;

import io.aitta.proto.v1.BackupProblem;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.TopologyCommand.ByAdmin;

/** Records the last successful backup. It is in the topology, so that every node knows it, also after a restart. */
final class BackupRules {
    private static final int MAX_LOCATION_LENGTH = 1_024;

    /** How far a backup's time may lie in the future, because the time may come from the clock of another node. */
    private static final long MAX_CLOCK_SKEW_MILLIS = 60_000;

    /**
     * The minimum interval at which the progress of a continuous backup is recorded in the topology. The backup reports
     * twice a minute, but each topology epoch goes to all nodes, and pushes an older epoch out of the history. At this
     * interval, the history still covers a week, and the binlogs retain at most this much extra time for changes that
     * were already shipped.
     */
    private static final long CONTINUOUS_RECORD_MILLIS = 10 * 60_000;

    /** With a longer lag, a continuous backup is behind. The alert in deploy/prometheus has the same limit. */
    private static final long MAX_LAG_MILLIS = 2 * 60_000;

    private BackupRules() {}

    static void addTo(AdminRules rules) {
        rules.add(RecordBackupRequest.class, BackupRules::record);
    }

    private static TopologyBuilder record(Topology topology, RecordBackupRequest request, ByAdmin now) {
        var backup = withLag(request, now);
        String location = backup.getLocation();
        Validation.rejectField(
                location.isEmpty()
                        || location.length() > MAX_LOCATION_LENGTH
                        || location.chars().anyMatch(Character::isISOControl),
                ErrorReason.BAD_OPTION,
                "location",
                "a location has 1 to 1,024 characters, and no control characters");
        Validation.rejectField(
                backup.getStartedMillis() <= 0,
                ErrorReason.BAD_OPTION,
                "started_millis",
                "the time must be after 1970");
        Validation.rejectIf(
                isInFuture(backup, now),
                ErrorReason.BAD_OPTION,
                "the backup's time is in the future; check the clocks of the nodes");
        var next = topology.toBuilder();
        // If a wrong clock has given the last backup a time in the future, later backups must still replace it.
        var later = topology.lastBackup().filter(last -> !replaces(backup, last) && !isInFuture(last, now));
        if (later.isPresent()) {
            var last = later.get();
            // The recorded time stays, because a backup with a problem may report an earlier one.
            boolean isNews = backup.getContinuous()
                    && location.equals(last.getLocation())
                    && backup.getProblemValue() != last.getProblemValue();
            return isNews
                    ? next.lastBackup(last.toBuilder()
                                    .setContinuous(true)
                                    .setProblemValue(backup.getProblemValue())
                                    .build())
                            .describe("the continuous backup to %s %s", location, describe(backup.getProblem()))
                    : next;
        }
        return next.lastBackup(backup)
                .describe(
                        backup.getContinuous()
                                ? "the continuous backup has shipped the changes since backup %s to %s"
                                : "backup %s was made in %s",
                        Integer.toUnsignedString(backup.getNumber()),
                        location);
    }

    private static boolean replaces(RecordBackupRequest backup, RecordBackupRequest last) {
        boolean isNextReport = backup.getContinuous()
                && last.getContinuous()
                && backup.getNumber() == last.getNumber()
                && backup.getLocation().equals(last.getLocation());
        return backup.getStartedMillis() - last.getStartedMillis() >= (isNextReport ? CONTINUOUS_RECORD_MILLIS : 1);
    }

    private static RecordBackupRequest withLag(RecordBackupRequest backup, ByAdmin now) {
        boolean isBehind = backup.getContinuous()
                && backup.getProblem() == BackupProblem.BACKUP_PROBLEM_UNSPECIFIED
                && now.nowMillis() - backup.getStartedMillis() > MAX_LAG_MILLIS;
        return isBehind
                ? backup.toBuilder()
                        .setProblem(BackupProblem.BACKUP_PROBLEM_BEHIND)
                        .build()
                : backup;
    }

    private static String describe(BackupProblem problem) {
        return switch (problem) {
            case BACKUP_PROBLEM_UNSPECIFIED -> "has caught up";
            case BACKUP_PROBLEM_BEHIND -> "has fallen behind";
            case BACKUP_PROBLEM_GAP -> "has a gap";
            case UNRECOGNIZED -> "has a problem";
        };
    }

    private static boolean isInFuture(RecordBackupRequest backup, ByAdmin now) {
        return backup.getStartedMillis() > now.nowMillis() + MAX_CLOCK_SKEW_MILLIS;
    }
}
