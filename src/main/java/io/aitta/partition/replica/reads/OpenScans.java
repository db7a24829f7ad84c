package io.aitta.partition.replica.reads;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.PartitionId;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The open scans of a node. Each scan has a snapshot of a replica ({@link Snapshot}), for which the store keeps overwritten rows.
 * So a snapshot that is unused for a while is closed, and their number is limited. A snapshot has one user at a time. Thread-safe.
 *
 * <p>After the last page, a snapshot is kept a little longer, in case the client asks for that page again. At the limit, such
 * snapshots are evicted first, and then those of scans that have never asked for a second page, as a listing of the first few keys
 * never does. A scan that has continued is never evicted.
 */
final class OpenScans {
    /** How long a snapshot is kept after the last page, so that a client can ask for a lost page again. */
    static final Duration KEEP_FINISHED = Duration.ofSeconds(5);

    /**
     * The snapshot of a scan, or a reservation for a snapshot that is not open yet. Its current user must give it back
     * or close it.
     */
    static final class Snapshot {
        private final long number;
        private final PartitionId partition;
        /** Null until the first user has opened it, and after it is closed. Only the current user accesses it. */
        private ReplicaStore.@Nullable PinnedState state;

        private boolean inUse = true;
        /** Whether the snapshot was removed while it was in use. It is then closed when its user gives it back. */
        private boolean isRemoved;

        private boolean hasContinued;

        private long keptUntilNanos;

        private Snapshot(long number, PartitionId partition) {
            this.number = number;
            this.partition = partition;
        }

        long number() {
            return number;
        }

        ReplicaStore.@Nullable PinnedState state() {
            return state;
        }

        void opened(ReplicaStore.PinnedState pinned) {
            state = pinned;
        }
    }

    /** The result of a request for a snapshot. */
    sealed interface Taken {
        /** The caller now has exclusive use of the snapshot, and must give it back or close it. */
        record Acquired(Snapshot snapshot) implements Taken {}

        /**
         * The requested snapshot is in use. If a new snapshot was requested: the limit is reached, and no snapshot can
         * be evicted.
         */
        enum InUse implements Taken {
            INSTANCE
        }

        /** The snapshot was closed, or never existed. */
        enum Gone implements Taken {
            INSTANCE
        }
    }

    private final int max;
    private final long keepNanos;
    private final LongSupplier nanoTime;
    /** The snapshots by number. */
    @GuardedBy("this")
    private final Map<Long, Snapshot> snapshots = new HashMap<>();

    /** The snapshots that may be evicted, in that order. None is in use. */
    @GuardedBy("this")
    private final LinkedHashSet<Snapshot> evictable = new LinkedHashSet<>();

    /**
     * The number of the newest snapshot. Numbers start at a random value, so that a cursor from an earlier process does
     * not name a snapshot of this process.
     */
    @GuardedBy("this")
    private long lastNumber = ThreadLocalRandom.current().nextLong(1, Long.MAX_VALUE / 2);

    OpenScans(int max, Duration keep, LongSupplier nanoTime) {
        this.max = max;
        this.keepNanos = keep.toNanos();
        this.nanoTime = nanoTime;
    }

    /** Reserves capacity for a new snapshot, which the caller then takes. This may close another snapshot. */
    synchronized Taken open(PartitionId partition) {
        if (snapshots.size() >= max) {
            if (evictable.isEmpty()) {
                return Taken.InUse.INSTANCE;
            }
            end(evictable.getFirst());
        }
        var snapshot = new Snapshot(++lastNumber, partition);
        snapshots.put(snapshot.number, snapshot);
        return new Taken.Acquired(snapshot);
    }

    /** Acquires an existing snapshot by its number, for example for the next page of its scan. */
    synchronized Taken acquire(long number, PartitionId partition) {
        var snapshot = snapshots.get(number);
        if (snapshot == null || !snapshot.partition.equals(partition)) {
            return Taken.Gone.INSTANCE;
        }
        if (snapshot.inUse) {
            return Taken.InUse.INSTANCE;
        }
        snapshot.inUse = true;
        snapshot.hasContinued = true;
        evictable.remove(snapshot);
        return new Taken.Acquired(snapshot);
    }

    /** Gives a snapshot back after a page, so that it can be acquired again for the next page. */
    synchronized void giveBack(Snapshot snapshot) {
        if (keep(snapshot, keepNanos) && !snapshot.hasContinued) {
            evictable.addLast(snapshot);
        }
    }

    /** Gives a snapshot back after its last page. It is kept for a short time. */
    synchronized void finish(Snapshot snapshot) {
        if (keep(snapshot, Math.min(keepNanos, KEEP_FINISHED.toNanos()))) {
            evictable.addFirst(snapshot);
        }
    }

    /** Returns false if the snapshot was removed while it was in use. */
    @GuardedBy("this")
    private boolean keep(Snapshot snapshot, long nanos) {
        snapshot.inUse = false;
        snapshot.keptUntilNanos = nanoTime.getAsLong() + nanos;
        if (snapshot.isRemoved) {
            end(snapshot);
        }
        return !snapshot.isRemoved;
    }

    /** Closes a snapshot that the caller uses, or that is not in use. */
    synchronized void end(Snapshot snapshot) {
        snapshots.remove(snapshot.number);
        evictable.remove(snapshot);
        if (snapshot.state != null) {
            snapshot.state.close();
            snapshot.state = null;
        }
    }

    /** Closes a snapshot by its number, if it exists. If it is in use, it is closed when its user gives it back. */
    synchronized void release(long number, PartitionId partition) {
        var snapshot = snapshots.get(number);
        if (snapshot != null && snapshot.partition.equals(partition)) {
            remove(snapshot);
        }
    }

    synchronized void endAllOf(PartitionId partition) {
        endAll(snapshot -> snapshot.partition.equals(partition));
    }

    synchronized void endUnused() {
        long now = nanoTime.getAsLong();
        endAll(snapshot -> !snapshot.inUse && snapshot.keptUntilNanos - now <= 0);
    }

    /** The number of snapshots that a new scan cannot evict. */
    synchronized int inProgress() {
        return snapshots.size() - evictable.size();
    }

    synchronized int size() {
        return snapshots.size();
    }

    @GuardedBy("this")
    private void endAll(Predicate<Snapshot> which) {
        for (var snapshot : snapshots.values().stream().filter(which).toList()) {
            remove(snapshot);
        }
    }

    @GuardedBy("this")
    private void remove(Snapshot snapshot) {
        if (snapshot.inUse) {
            snapshots.remove(snapshot.number);
            snapshot.isRemoved = true;
        } else {
            end(snapshot);
        }
    }
}
