package io.aitta.api.admin;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.api.ApiException;
import io.aitta.common.Names;
import io.aitta.proto.record.v1.RunningBackup;
import io.aitta.proto.v1.AnnounceBackupRequest;
import io.aitta.proto.v1.AnnounceBackupResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.Topology;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongSupplier;

/**
 * The continuous backups that have recently announced themselves. Each node keeps what it has received, and a
 * {@link TableDropper} merges the lists of all nodes. Thread-safe.
 */
public final class RunningBackups {
    /** A backup announces itself every second. After this silence it counts as gone, which leaves time for its restart. */
    static final Duration MAX_SILENCE = Duration.ofSeconds(30);

    private static final int MAX_BACKUPS = 64;
    private static final int MAX_LOCATION_LENGTH = 1_024;

    /** With the table, a user who may read only one table cannot speak for a backup of others. */
    private record Key(String location, String table) {}

    private record Received(AnnounceBackupRequest announcement, long atNanos) {}

    private final LongSupplier nanos;

    @GuardedBy("this")
    private final Map<Key, Received> received = new HashMap<>();

    /** @param nanos a monotonic clock */
    public RunningBackups(LongSupplier nanos) {
        this.nanos = nanos;
    }

    /** Whether the announcement is of a backup that has, or will have, the writes of this table. */
    static boolean follows(AnnounceBackupRequest backup, String table) {
        return backup.getTable().isEmpty() || backup.getTable().equals(table);
    }

    /** @throws ApiException if the announcement is invalid, or there are too many backups */
    public synchronized AnnounceBackupResponse announce(AnnounceBackupRequest request, Topology topology) {
        String location = request.getLocation();
        if (location.isEmpty()
                || location.length() > MAX_LOCATION_LENGTH
                || location.chars().anyMatch(Character::isISOControl)) {
            throw ApiException.inField(
                    ErrorReason.BAD_OPTION,
                    "location",
                    "a location has 1 to 1,024 characters, and no control characters");
        }
        if (!request.getTable().isEmpty() && !Names.isTable(request.getTable())) {
            throw ApiException.inField(ErrorReason.BAD_OPTION, "table", Names.notATable(request.getTable()));
        }
        forgetSilent();
        if (received.size() >= MAX_BACKUPS && !received.containsKey(new Key(location, request.getTable()))) {
            throw ApiException.of(
                    ErrorReason.OVERLOADED, "this node knows " + MAX_BACKUPS + " other continuous backups");
        }
        var dropped = topology.loads().stream()
                .filter(load -> TableDropper.isDrop(load) && follows(request, load.name()))
                .map(LoadInfo::name)
                .toList();
        // Reports stay small if only the tables of drops are kept. A drop that this node does not know yet has a later
        // epoch.
        var kept = AnnounceBackupRequest.newBuilder()
                .setLocation(location)
                .setTable(request.getTable())
                .setStopping(request.getStopping())
                .setShippedEpoch(
                        Math.min(request.getShippedEpoch(), topology.epoch().value()))
                .addAllBehind(dropped.stream()
                        .filter(request.getBehindList()::contains)
                        .toList())
                .build();
        add(kept, 0);
        return AnnounceBackupResponse.newBuilder()
                .setAwaited(!dropped.isEmpty())
                .build();
    }

    /** Adds an announcement, unless a later one of the same backup is known. */
    synchronized void add(AnnounceBackupRequest announcement, long ageNanos) {
        received.merge(
                new Key(announcement.getLocation(), announcement.getTable()),
                new Received(announcement, nanos.getAsLong() - ageNanos),
                (known, added) -> added.atNanos() - known.atNanos() >= 0 ? added : known);
    }

    /** The last announcement of each backup that has not fallen silent. */
    public synchronized List<RunningBackup> list() {
        forgetSilent();
        long now = nanos.getAsLong();
        return received.values().stream()
                .map(last -> RunningBackup.newBuilder()
                        .setAnnouncement(last.announcement())
                        .setAgeNanos(now - last.atNanos())
                        .build())
                .toList();
    }

    @GuardedBy("this")
    private void forgetSilent() {
        long now = nanos.getAsLong();
        received.values().removeIf(last -> now - last.atNanos() >= MAX_SILENCE.toNanos());
    }
}
