package io.aitta.storage.journal;

import io.aitta.common.Invariant;
import io.aitta.storage.rocksdb.Corruption;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Frees the space of deleted records. Binlogs are purged in about the order in which they were written, so the oldest
 * segment can usually be deleted without rewriting anything. If an idle or lagging replica pins the oldest segment, the
 * segment's live records are appended to the log again. That happens if the live records are few, or if the log is more
 * than half garbage; so the log stays within twice its live data, or within {@code compact-above}.
 *
 * <p>The cleaner works in small steps on the writer's thread, between group commits. It waits while the disk has no
 * space for all live records of the segment: copying a part would free nothing, and fail the writes of all replicas.
 */
final class SegmentCleaner {
    private static final Logger LOG = LoggerFactory.getLogger(SegmentCleaner.class);
    /** A segment is always rewritten if at most 1/N of its bytes are live. */
    private static final int SPARSE = 16;
    /** While the disk is nearly full, at most 1/N of the log may be garbage. */
    private static final int TIGHT = 8;

    private static final long MIN_GARBAGE_BYTES = 64 << 10;
    private static final long RETRY_NANOS = TimeUnit.SECONDS.toNanos(10);

    private final SegmentLog log;
    private final JournalSettings settings;
    private final Corruption corruption;
    private volatile boolean isSpaceLow;
    private long pausedUntil = System.nanoTime();

    /** The copying of a segment's live records. Invariant: once all are copied, the segment is dead. */
    private static final class Rewrite {
        final Segment source;

        /** The records that were live when the rewrite started. */
        final long[] locations;

        /** The position in {@link #locations} of the next record to copy. */
        int next;

        Rewrite(Segment source, long[] locations) {
            this.source = source;
            this.locations = locations;
        }
    }

    /** Null if no segment is being rewritten. */
    private @Nullable Rewrite inProgress;

    SegmentCleaner(SegmentLog log, JournalSettings settings, Corruption corruption) {
        this.log = log;
        this.settings = settings;
        this.corruption = corruption;
    }

    /**
     * Lowers the tolerated share of garbage to 1/{@link #TIGHT}, until the cleaner has nothing more that it can do. May
     * be called from any thread.
     */
    void onLowSpace() {
        isSpaceLow = true;
    }

    /**
     * Runs one cleaning step, if needed.
     *
     * @param nanos the time budget for reading records
     * @return whether a step was run
     * @throws IOException if writing has failed
     */
    boolean step(long nanos) throws IOException {
        var oldest = log.oldest();
        boolean isSealed = oldest != log.active();
        if (log.isOldestDead()) {
            log.deleteOldest();
            inProgress = null;
            return true;
        }
        if (!isDue() || System.nanoTime() - pausedUntil < 0 || !log.hasSpaceFor(oldest.liveBytes)) {
            isSpaceLow = false;
            return false;
        }
        if (!isSealed) {
            log.roll();
        } else {
            rewriteSome(oldest, nanos);
        }
        return true;
    }

    /** Whether the oldest segment should be deleted or rewritten. */
    boolean isDue() {
        var oldest = log.oldest();
        return oldest != log.active() && oldest.liveBytes <= oldest.length() / SPARSE || hasTooMuchGarbage();
    }

    private boolean hasTooMuchGarbage() {
        long garbage = log.bytes() - log.liveBytes();
        return garbage > MIN_GARBAGE_BYTES
                && (garbage > log.liveBytes() && log.bytes() > settings.compactAboveBytes()
                        || isSpaceLow && garbage > log.bytes() / TIGHT);
    }

    private void rewriteSome(Segment segment, long nanos) throws IOException {
        var rewrite = inProgress;
        // If this step fails, the next one starts over from the index.
        inProgress = null;
        List<SegmentRecord> live;
        try {
            if (rewrite == null || rewrite.source != segment) {
                rewrite = new Rewrite(segment, log.records().liveIn(segment));
            }
            Invariant.check(
                    rewrite.next < rewrite.locations.length,
                    "segment %d has %d live bytes, but no live record",
                    segment.number,
                    segment.liveBytes);
            live = readSome(rewrite, nanos);
        } catch (IOException e) {
            // New writes do not depend on this file, so they continue.
            LOG.error("An old segment of the journal cannot be read, so the journal cannot shrink", e);
            corruption.check("the journal", e);
            pausedUntil = System.nanoTime() + RETRY_NANOS;
            return;
        }
        if (!live.isEmpty()) {
            log.append(live);
        }
        inProgress = rewrite;
    }

    private List<SegmentRecord> readSome(Rewrite rewrite, long nanos) throws IOException {
        var live = new ArrayList<SegmentRecord>();
        long until = System.nanoTime() + nanos;
        long bytes = 0;
        do {
            var records = new ArrayList<SegmentRecord>();
            log.records().readSome(rewrite.locations, rewrite.next, records);
            for (var record : records) {
                if (log.index().isLive(record.key(), rewrite.locations[rewrite.next++])) {
                    live.add(record);
                    bytes += record.maxBytes();
                }
            }
        } while (rewrite.next < rewrite.locations.length
                && bytes < SegmentWriter.GROUP_BYTES
                && System.nanoTime() - until < 0);
        return live;
    }
}
