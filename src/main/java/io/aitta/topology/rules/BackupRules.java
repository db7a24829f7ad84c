package io.aitta.topology.rules;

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

    private BackupRules() {}

    static void addTo(AdminRules rules) {
        rules.add(RecordBackupRequest.class, BackupRules::record);
    }

    private static TopologyBuilder record(Topology topology, RecordBackupRequest backup, ByAdmin now) {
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
        // If a wrong clock has given the last backup a time in the future, later backups must still replace it.
        boolean isOutdated = topology.lastBackup()
                .filter(last -> !replaces(backup, last) && !isInFuture(last, now))
                .isPresent();
        var next = topology.toBuilder();
        if (isOutdated) {
            return next;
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

    private static boolean isInFuture(RecordBackupRequest backup, ByAdmin now) {
        return backup.getStartedMillis() > now.nowMillis() + MAX_CLOCK_SKEW_MILLIS;
    }
}
