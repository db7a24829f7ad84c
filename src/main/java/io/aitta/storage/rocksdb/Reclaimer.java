package io.aitta.storage.rocksdb;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.rocksdb.CompactRangeOptions;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Frees the space of removed key ranges in the background, one range after the other. Adjacent ranges are merged. The
 * thread only lives while there is something to do. If a compaction fails, RocksDB's own compaction does the same
 * later.
 *
 * <p>At most one range waits for each dropped partition and each snapshot.
 */
final class Reclaimer {
    private static final Logger log = LoggerFactory.getLogger(Reclaimer.class);

    private record KeyRange(byte @Nullable [] from, byte @Nullable [] to) {}

    private final RocksDB db;
    private final CompactRangeOptions options = new CompactRangeOptions()
            .setExclusiveManualCompaction(false)
            // Otherwise RocksDB could move a file with only a range tombstone to the last level without compacting it.
            .setBottommostLevelCompaction(CompactRangeOptions.BottommostLevelCompaction.kForceOptimized);
    /**
     * The options of {@link #reclaimAll}. Unlike {@link #options}, they do not force a rewrite of the last level, so
     * files that contain only live rows are skipped.
     */
    private final CompactRangeOptions optionsOfAll = new CompactRangeOptions().setExclusiveManualCompaction(false);

    private final ThreadPoolExecutor thread;

    @GuardedBy("this")
    private final List<KeyRange> waiting = new ArrayList<>();

    @GuardedBy("this")
    private boolean reclaimsAll;

    @GuardedBy("this")
    private boolean stopped;

    Reclaimer(RocksDB db) {
        this.db = db;
        thread = new ThreadPoolExecutor(1, 1, 1, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), task -> {
            var made = new Thread(task, "aitta-store-reclaim");
            made.setDaemon(true);
            return made;
        });
        thread.allowCoreThreadTimeOut(true);
    }

    /** Reclaims the space of the deleted key range {@code [from, to)}. */
    synchronized void reclaim(byte[] from, byte[] to) {
        waiting.add(new KeyRange(from, to));
        if (waiting.size() == 1 && !stopped) {
            thread.execute(this::compactAll);
        }
    }

    synchronized boolean isReclaimingAll() {
        return reclaimsAll;
    }

    /**
     * Frees the space of all removed rows.
     *
     * @param done called on success
     */
    synchronized void reclaimAll(Runnable done) {
        if (!stopped) {
            reclaimsAll = true;
            thread.execute(() -> {
                if (compact(new KeyRange(null, null), optionsOfAll)) {
                    done.run();
                }
                synchronized (this) {
                    reclaimsAll = false;
                }
            });
        }
    }

    /**
     * Aborts all compactions, the automatic ones too, because a manual compaction would wait for the automatic ones
     * however long they take. Afterwards RocksDB is good for nothing but closing. Queued ranges are left to RocksDB's
     * automatic compaction after the next start.
     */
    void stop() {
        synchronized (this) {
            stopped = true;
            waiting.clear();
        }
        options.setCanceled(true);
        optionsOfAll.setCanceled(true);
        db.cancelAllBackgroundWork(false);
        thread.shutdown();
        boolean interrupted = false;
        while (!thread.isTerminated()) {
            try {
                thread.awaitTermination(1, TimeUnit.MINUTES);
            } catch (InterruptedException e) {
                // Defer the interrupt: RocksDB must not be closed while the thread is using it.
                interrupted = true;
            }
        }
        options.close();
        optionsOfAll.close();
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    private void compactAll() {
        takeMerged().forEach(range -> compact(range, options));
    }

    private boolean compact(KeyRange range, CompactRangeOptions how) {
        try {
            if (!how.canceled()) {
                db.compactRange(db.getDefaultColumnFamily(), range.from, range.to, how);
                return true;
            }
        } catch (RocksDBException e) {
            if (!how.canceled()) {
                log.warn("The space of removed data comes back later than it should: {}", e.getMessage());
            }
        }
        return false;
    }

    private synchronized List<KeyRange> takeMerged() {
        waiting.sort((a, b) -> Arrays.compareUnsigned(a.from, b.from));
        var merged = new ArrayList<KeyRange>();
        for (KeyRange range : waiting) {
            var last = merged.isEmpty() ? null : merged.get(merged.size() - 1);
            if (last != null && Arrays.equals(last.to, range.from)) {
                merged.set(merged.size() - 1, new KeyRange(last.from, range.to));
            } else {
                merged.add(range);
            }
        }
        waiting.clear();
        return merged;
    }
}
