package io.aitta.partition.replica.reads;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.PartitionId;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The open scans of a node. Each scan has a snapshot of a replica ({@link Snapshot}), which uses disk space while it is
 * open. So the number of snapshots is limited: a new snapshot replaces the least recently used snapshot, and a snapshot
 * that is unused for a while is closed. A snapshot has one user at a time. Thread-safe.
 *
 * <p>After the last page, a snapshot is kept a little longer, in case the client asks for that page again. Such snapshots are
 * replaced first.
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
        /**
         * The store's view; null until the first user has opened it, and after it is closed. Only the current user
         * accesses it.
         */
        private ReplicaStore.@Nullable View view;

        private boolean inUse = true;
        /** Whether the snapshot was removed while it was in use. It is then closed when its user gives it back. */
        private boolean isRemoved;

        /** Whether the last page of the scan was read. */
        private boolean finished;

        private long keptUntilNanos;

        private Snapshot(long number, PartitionId partition) {
            this.number = number;
            this.partition = partition;
        }

        long number() {
            return number;
        }

        ReplicaStore.@Nullable View view() {
            return view;
        }

        void opened(ReplicaStore.View newView) {
            view = newView;
        }
    }

    /** The result of a request for a snapshot. */
    sealed interface Taken {
        /** The caller now has exclusive use of the snapshot, and must give it back or close it. */
        record Acquired(Snapshot snapshot) implements Taken {}

        /**
         * The requested snapshot is in use. If a new snapshot was requested: the limit is reached, and no snapshot can
         * be replaced because all are in use.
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
    /** The snapshots by number. Among those that are not in use, the one that was unused for longest is first. */
    @GuardedBy("this")
    private final Map<Long, Snapshot> snapshots = new LinkedHashMap<>();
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
            var unused = oldest(snapshot -> snapshot.finished && !snapshot.inUse)
                    .or(() -> oldest(snapshot -> !snapshot.inUse));
            if (unused.isEmpty()) {
                return Taken.InUse.INSTANCE;
            }
            end(unused.get());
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
        return new Taken.Acquired(snapshot);
    }

    /** Gives a snapshot back after a page, so that it can be acquired again for the next page. */
    synchronized void giveBack(Snapshot snapshot) {
        snapshot.finished = false;
        keep(snapshot, keepNanos);
    }

    /** Gives a snapshot back after its last page. It is kept for a short time. */
    synchronized void finish(Snapshot snapshot) {
        snapshot.finished = true;
        keep(snapshot, Math.min(keepNanos, KEEP_FINISHED.toNanos()));
    }

    @GuardedBy("this")
    private void keep(Snapshot snapshot, long nanos) {
        snapshot.inUse = false;
        if (snapshot.isRemoved) {
            close(snapshot);
        } else {
            snapshot.keptUntilNanos = nanoTime.getAsLong() + nanos;
            snapshots.remove(snapshot.number);
            snapshots.put(snapshot.number, snapshot);
        }
    }

    /** Closes a snapshot that the caller uses, or that is not in use. */
    synchronized void end(Snapshot snapshot) {
        snapshots.remove(snapshot.number);
        close(snapshot);
    }

    /** Closes a snapshot by its number, if it exists. If it is in use, it is closed when its user gives it back. */
    synchronized void release(long number, PartitionId partition) {
        endAll(snapshot -> snapshot.number == number && snapshot.partition.equals(partition));
    }

    synchronized void endAllOf(PartitionId partition) {
        endAll(snapshot -> snapshot.partition.equals(partition));
    }

    synchronized void endUnused() {
        long now = nanoTime.getAsLong();
        endAll(snapshot -> !snapshot.inUse && snapshot.keptUntilNanos - now <= 0);
    }

    synchronized int size() {
        return snapshots.size();
    }

    @GuardedBy("this")
    private Optional<Snapshot> oldest(Predicate<Snapshot> which) {
        return snapshots.values().stream().filter(which).findFirst();
    }

    @GuardedBy("this")
    private void endAll(Predicate<Snapshot> which) {
        for (var snapshot : new ArrayList<>(snapshots.values())) {
            if (which.test(snapshot)) {
                snapshots.remove(snapshot.number);
                if (snapshot.inUse) {
                    snapshot.isRemoved = true;
                } else {
                    close(snapshot);
                }
            }
        }
    }

    private static void close(Snapshot snapshot) {
        if (snapshot.view != null) {
            snapshot.view.close();
            snapshot.view = null;
        }
    }
}
