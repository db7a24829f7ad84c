package io.aitta.topology.rules;

import io.aitta.common.Feature;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.TopologyCommand.ByAdmin;

/** Records the last successful backup. It is in the topology, so that every node knows it, also after a restart. */
final class BackupRules {
    private static final int MAX_LOCATION_LENGTH = 1_024;

    /** The backup may have taken its time from another node. */
    private static final long MAX_CLOCK_SKEW_MILLIS = 60_000;

    /**
     * A continuous backup reports twice a minute. Each epoch goes to all nodes, and pushes another out of the history. At
     * this rate, the history still covers a week, and the binlogs protect at most this much that is already shipped.
     */
    private static final long CONTINUOUS_RECORD_MILLIS = 10 * 60_000;

    private BackupRules() {}

    static void addTo(AdminRules rules) {
        rules.add(RecordBackupRequest.class, BackupRules::record);
    }

    private static TopologyBuilder record(Topology topology, RecordBackupRequest backup, ByAdmin now) {
        if (backup.getContinuous()) {
            Validation.requireFeature(topology, Feature.CONTINUOUS_BACKUP, "continuous");
        }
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
        // A time that a wrong clock has left must not hide the backups that follow.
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
