package io.aitta.partition.replica;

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

/**
 * The open scans of a node. Each scan has a snapshot of a replica ({@link Snapshot}), which uses disk space while it is open. So
 * the number of snapshots is limited: a new one replaces the one that was unused for longest, and a snapshot that is unused for a
 * while is closed. A snapshot has one user at a time. Thread-safe.
 *
 * <p>After the last page, a snapshot is kept a little longer, in case the client asks for that page again. Such snapshots are
 * replaced first.
 */
final class OpenScans {
    /** How long a snapshot is kept after the last page, so that a client can ask for a lost page again. */
    static final Duration KEEP_FINISHED = Duration.ofSeconds(5);

    /** The snapshot of a scan, or the slot that is reserved for it. Its user must release or close it. */
    static final class Snapshot {
        private final long number;
        private final PartitionId partition;
        /** Null until its user has opened it. Only the current user accesses it. */
        private ReplicaStore.View view;

        private boolean inUse = true;
        /** The snapshot was removed while in use. Its current user closes it. */
        private boolean over;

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

        ReplicaStore.View view() {
            return view;
        }

        void opened(ReplicaStore.View newView) {
            view = newView;
        }
    }

    /** The result of a request for a snapshot. */
    sealed interface Taken {
        /** The caller has the snapshot now, and must release or close it. */
        record Yours(Snapshot snapshot) implements Taken {}

        /** The requested snapshot is in use. For a new one: the limit is reached, because all snapshots are in use. */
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
    private final Map<Long, Snapshot> snapshots = new LinkedHashMap<>();
    /** Starts at random, so that snapshots of an earlier process are not mistaken for new ones. */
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
        return new Taken.Yours(snapshot);
    }

    /** Takes a snapshot that was released. */
    synchronized Taken take(long number, PartitionId partition) {
        var snapshot = snapshots.get(number);
        if (snapshot == null || !snapshot.partition.equals(partition)) {
            return Taken.Gone.INSTANCE;
        }
        if (snapshot.inUse) {
            return Taken.InUse.INSTANCE;
        }
        snapshot.inUse = true;
        return new Taken.Yours(snapshot);
    }

    /** Releases a snapshot, so that it can be taken again later. */
    synchronized void giveBack(Snapshot snapshot) {
        snapshot.finished = false;
        keep(snapshot, keepNanos);
    }

    /** Releases a snapshot after its last page. It is kept for a short time. */
    synchronized void finish(Snapshot snapshot) {
        snapshot.finished = true;
        keep(snapshot, Math.min(keepNanos, KEEP_FINISHED.toNanos()));
    }

    private void keep(Snapshot snapshot, long nanos) {
        snapshot.inUse = false;
        if (snapshot.over) {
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

    /** Closes a snapshot by its number, if it exists. If it is in use, it is closed when it is released. */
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

    private Optional<Snapshot> oldest(Predicate<Snapshot> which) {
        return snapshots.values().stream().filter(which).findFirst();
    }

    private void endAll(Predicate<Snapshot> which) {
        for (var snapshot : new ArrayList<>(snapshots.values())) {
            if (which.test(snapshot)) {
                snapshots.remove(snapshot.number);
                if (snapshot.inUse) {
                    snapshot.over = true;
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
