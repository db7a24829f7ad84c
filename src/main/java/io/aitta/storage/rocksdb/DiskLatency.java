package io.aitta.storage.rocksdb;

import io.aitta.kv.rows.RowReader;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Supplier;

/**
 * Decides whether a read that misses the block cache may wait for its file. The operating system's page cache serves such
 * a read in microseconds, which costs less than handing it to another thread. A cloud volume takes a millisecond.
 *
 * <p>The store times a sample of its reads from files ({@link FileReadTimer}), and keeps a score. The disk counts as
 * slow while more than about a fifth of these reads are slow. Below that share, waiting for the slow reads costs less
 * than deferring every cache miss to the I/O threads. So an occasional read that is slow only because its thread was
 * descheduled has little effect. Thread-safe.
 */
public final class DiskLatency {
    /**
     * A block read that takes longer counts as slow. A block from the page cache takes 10 to 50 microseconds, and one
     * from a local SSD more than 100.
     */
    private static final long SLOW_READ_NANOS = TimeUnit.MICROSECONDS.toNanos(100);

    private static final int SLOW_READ_POINTS = 1_000;
    private static final int FAST_READ_POINTS = 250;
    private static final int SLOW_SCORE = 3_500;
    private static final int MAX_SCORE = 10_000;

    /** After this many lookups in RocksDB's caches have missed in a row, only one lookup in this many is made. */
    private static final int MISSES_TO_SKIP_LOOKUPS = 8;

    private static final ThreadLocal<OfThread> THREAD = ThreadLocal.withInitial(OfThread::new);

    private static final class OfThread {
        /** Whether the thread is inside {@link DiskLatency#withoutWaiting}. */
        boolean mustNotWait;
    }

    private final AtomicInteger score = new AtomicInteger();
    /**
     * The number of lookups that have missed or were skipped since the last hit. Once it has reached
     * {@link #MISSES_TO_SKIP_LOOKUPS}, it cycles between that number and twice that number.
     */
    private final AtomicInteger missesInARow = new AtomicInteger();

    private final LongAdder recordedNanos = new LongAdder();

    private volatile boolean isAlwaysSlow;

    /** The sum of the recorded waits. For tests. */
    long recordedNanos() {
        return recordedNanos.sum();
    }

    /** Whether reads that miss the block cache have lately waited for the disk. */
    public boolean isSlow() {
        return score.get() > SLOW_SCORE || isAlwaysSlow;
    }

    /**
     * Runs work that reads the store's rows on this thread. While the disk {@link #isSlow}, the work may use only what
     * the row cache, the memtables and the block cache have. This also holds if only the work's own reads show that the
     * disk is slow, as after a restart. Views of the store are not affected.
     *
     * @throws RowReader.NotCached if the work needs any other row
     */
    public <T> T withoutWaiting(Supplier<T> work) {
        var thread = THREAD.get();
        boolean before = thread.mustNotWait;
        thread.mustNotWait = true;
        try {
            return work.get();
        } finally {
            thread.mustNotWait = before;
        }
    }

    /** Whether this thread may read only from the caches. */
    boolean forbidsWaiting() {
        return isSlow() && THREAD.get().mustNotWait;
    }

    /**
     * Whether a thread that must not wait should treat a row as not cached, without a lookup in RocksDB's caches. A
     * lookup that misses costs half as much CPU time as prefetching the row, and when the data is much larger than the
     * caches, most lookups miss. The caller reports the result of each lookup that it does make to
     * {@link #recordLookup}.
     */
    boolean skipsLookup() {
        int misses = missesInARow.get();
        boolean isSkipped =
                misses >= MISSES_TO_SKIP_LOOKUPS && misses % MISSES_TO_SKIP_LOOKUPS != MISSES_TO_SKIP_LOOKUPS - 1;
        if (isSkipped) {
            recordLookup(false);
        }
        return isSkipped;
    }

    void recordLookup(boolean isHit) {
        if (isHit) {
            missesInARow.set(0);
        } else {
            missesInARow.updateAndGet(
                    misses -> misses + 1 == 2 * MISSES_TO_SKIP_LOOKUPS ? MISSES_TO_SKIP_LOOKUPS : misses + 1);
        }
    }

    /**
     * Records an operation on RocksDB. The score is not written while it is at a bound, so that readers do not contend.
     * A lost update does no harm.
     *
     * @param nanos how long the operation has waited for files
     * @param blocks how many blocks it has read from files; 0 if it was served from memory
     */
    void record(long nanos, long blocks) {
        if (blocks == 0) {
            return;
        }
        recordedNanos.add(nanos);
        int points = nanos / blocks > SLOW_READ_NANOS ? SLOW_READ_POINTS : -FAST_READ_POINTS;
        int before = score.get();
        int after = Math.max(0, Math.min(MAX_SCORE, before + points));
        if (after != before) {
            score.compareAndSet(before, after);
        }
    }

    /** Makes the disk count as slow from now on. For tests, whose files are in the page cache and so are never slow. */
    void assumeSlow() {
        isAlwaysSlow = true;
    }
}
