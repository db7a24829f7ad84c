package io.aitta.topology.rules;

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
        // A time that a wrong clock has left must not hide the backups that follow.
        boolean isOutdated = topology.lastBackup()
                .filter(last -> last.getStartedMillis() >= backup.getStartedMillis() && !isInFuture(last, now))
                .isPresent();
        var next = topology.toBuilder();
        return isOutdated
                ? next
                : next.lastBackup(backup)
                        .describe("backup %s was made in %s", Integer.toUnsignedString(backup.getNumber()), location);
    }

    private static boolean isInFuture(RecordBackupRequest backup, ByAdmin now) {
        return backup.getStartedMillis() > now.nowMillis() + MAX_CLOCK_SKEW_MILLIS;
    }
}
