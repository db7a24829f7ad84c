package io.aitta.backup.restore;

import io.aitta.backup.BackupException;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongConsumer;

/**
 * Checks a restore end to end: it reads each table back, and compares its {@link ValueDigest} with that of the rows
 * that were to be written. For one use by one thread.
 */
final class ReadBack {
    /** How far a primary's clock may be ahead of the cluster's time. {@code aitta check} calls more critical. */
    private static final long CLOCK_SKEW_MILLIS = 60_000;

    private final RestoreTarget target;
    private final InstantSource clock;
    private final long startMillis;
    private final Map<String, ValueDigest> written = new LinkedHashMap<>();
    private final List<String> differences = new ArrayList<>();
    private long comparedKeys;

    /** @param clock the cluster's time */
    ReadBack(RestoreTarget target, InstantSource clock) {
        this.target = target;
        this.clock = clock;
        this.startMillis = clock.millis();
    }

    /** The digest to which the caller must add all rows of a table, whether or not they have expired. */
    ValueDigest of(String table) {
        return written.computeIfAbsent(table, name -> new ValueDigest(startMillis));
    }

    /** @param progress receives the size of each row that was read, and may throw to abort */
    void compare(String table, LongConsumer progress) {
        var found = new ValueDigest(startMillis);
        target.read(table, (row, expiresAtMillis) -> {
            found.add(row, expiresAtMillis);
            progress.accept(row.contentBytes());
        });
        long horizon = Math.max(clock.millis(), target.now().toEpochMilli()) + CLOCK_SKEW_MILLIS;
        var expected = of(table).outliving(horizon);
        var actual = found.outliving(horizon);
        comparedKeys += expected.keys();
        if (!actual.hasValuesOf(expected)) {
            differences.add("table '" + table + "' has "
                    + (actual.values() == expected.values()
                            ? "other values or expiry times than were written"
                            : actual.values() + " strings and elements instead of " + expected.values()));
        }
    }

    /** The keys that were compared. The others had expired, or may have expired while their table was read. */
    long comparedKeys() {
        return comparedKeys;
    }

    long expiredFields() {
        return written.values().stream().mapToLong(ValueDigest::expiredFields).sum();
    }

    /** @throws BackupException if a table differs from what was written */
    void check() {
        if (!differences.isEmpty()) {
            throw new MustStartAgain(
                    "everything was written, but " + String.join(", and ", differences),
                    "Either a client has written meanwhile, or the cluster has lost writes. For an exact copy, stop"
                            + " the clients, and restore again with --overwrite");
        }
    }
}
