package io.aitta.partition.replica;

import io.aitta.partition.replica.snapshot.SnapshotProgress;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The measurements of one replica, for metrics and reports. Each has one writer, and any thread may read it. No request
 * depends on them.
 */
public final class ReplicaGauges {
    private volatile int queuedWrites;
    private volatile long expiryLagMillis;
    private volatile long lockedMillis;
    private volatile @Nullable SnapshotProgress snapshotProgress;

    ReplicaGauges() {}

    /** The approximate number of operations that wait to be written to the log. */
    public int queuedWrites() {
        return queuedWrites;
    }

    /** How long the oldest expired key had waited for its removal when the primary last looked; 0 on other replicas. */
    public long expiryLagMillis() {
        return expiryLagMillis;
    }

    /**
     * For how long this primary has held the locks of one turn of its table's coordinator, with a resolution of one
     * second; 0 on other replicas.
     */
    public long lockedMillis() {
        return lockedMillis;
    }

    void setLockedMillis(long millis) {
        lockedMillis = millis;
    }

    /** Whether a snapshot of another replica is being fetched. */
    public boolean isReceivingSnapshot() {
        return snapshotProgress != null;
    }

    /** The progress of the snapshot that is being fetched, if any. */
    public Optional<SnapshotProgress> snapshotProgress() {
        return Optional.ofNullable(snapshotProgress);
    }

    void setQueuedWrites(int operations) {
        queuedWrites = operations;
    }

    public void setExpiryLagMillis(long millis) {
        expiryLagMillis = millis;
    }

    /** @param progress null when the fetch has ended */
    void setSnapshotProgress(@Nullable SnapshotProgress progress) {
        snapshotProgress = progress;
    }
}
