package io.aitta.partition.replica.snapshot;

import io.aitta.storage.journal.History;

/** The rule for which binlog entries are sent along with a snapshot. */
public final class SnapshotHistory {
    /**
     * A replica that lags by at most this many bytes always catches up from the binlog, if the entries are retained.
     */
    public static final long SMALL_LAG_BYTES = 64 << 20;

    /**
     * A snapshot transfer includes this many bytes of the newest entries, so that watches can resume on the receiver.
     */
    private static final long SNAPSHOT_HISTORY_BYTES = 16 << 20;

    private SnapshotHistory() {}

    /**
     * The index after which the source's entries are sent along with a snapshot. Sending all retained entries could
     * delay the new replica by hours. So only the newest entries are sent, for watches, and the entries since the last
     * backup, unless these are larger than the snapshot itself.
     *
     * @param index the log index of the snapshot
     * @param backupMillis when the last backup began, in Unix milliseconds; 0 if there is none
     */
    public static long after(History history, long index, long snapshotBytes, long backupMillis) {
        long forWatches = history.indexBefore(index, SNAPSHOT_HISTORY_BYTES);
        long forBackup =
                backupMillis > 0 ? history.indexBeforeTime(backupMillis).orElse(index) : index;
        boolean isAffordable = forBackup >= history.indexBefore(index, Math.max(SMALL_LAG_BYTES, snapshotBytes));
        return isAffordable ? Math.min(forWatches, forBackup) : forWatches;
    }
}
