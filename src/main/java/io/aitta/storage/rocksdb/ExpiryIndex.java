package io.aitta.storage.rocksdb;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Iterables;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.RowBatch;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowLayout.ExpiryEntry;
import io.aitta.kv.rows.RowReader;
import java.util.Arrays;
import java.util.BitSet;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;

/**
 * Remembers where the expiry index of each bucket starts. Without this, every search would seek into all buckets, and
 * step over the tombstones that removed entries leave at the front of each index. Thread-safe.
 */
final class ExpiryIndex {
    /**
     * For each bucket, a row key before which the bucket's expiry index has no entry; null until the bucket has been
     * read.
     */
    private final byte[] @Nullable [] lowerBounds = new byte[KeyHash.BUCKETS][];

    /**
     * The buckets whose lower bound is exact: it is the key of the first entry, or the end of the index if that is
     * empty.
     */
    @GuardedBy("this")
    private final BitSet exact = new BitSet();

    /**
     * Serializes the calls of {@link #next}. This object's monitor cannot be held during a seek, because the thread
     * that applies entries needs the monitor.
     */
    private final Object seekLock = new Object();

    /** Null unless a seek is in progress. */
    @GuardedBy("this")
    private @Nullable Seek seek;

    /**
     * A seek in progress. It records concurrent writes to the bucket's expiry index, which the seek's iterator may have
     * missed.
     */
    private static final class Seek {
        final int bucket;

        /** The lowest key among the entries that were added during the seek; the end of the index if none was added. */
        byte[] firstAdded;

        boolean hasDeletions;

        Seek(int bucket) {
            this.bucket = bucket;
            firstAdded = RowLayout.end(bucket, RowLayout.EXPIRY);
        }
    }

    /**
     * The earliest time in the expiry indexes of these slots, in Unix milliseconds; empty if they have no entries. A
     * bucket is read only if its lower bound is unknown, or is inexact and could be the earliest.
     */
    OptionalLong next(RowReader rows, SlotRange slots) {
        synchronized (seekLock) {
            var next = OptionalLong.empty();
            for (int bucket = slots.firstBucket(); bucket <= slots.lastBucket(); bucket++) {
                byte[] bound = boundOrSeek(bucket, next);
                if (bound == null) {
                    bound = findFirst(rows, bucket);
                }
                if (isNotAfter(bound, next)) {
                    next = OptionalLong.of(ExpiryEntry.of(bound).expiresAtMillis());
                }
            }
            return next;
        }
    }

    /**
     * Returns the bucket's lower bound if it is exact, or later than {@code earliestMillis} and therefore irrelevant.
     * Otherwise registers a {@link #seek} and returns null, and the caller must call {@link #findFirst}.
     */
    private synchronized byte @Nullable [] boundOrSeek(int bucket, OptionalLong earliestMillis) {
        byte[] bound = lowerBounds[bucket];
        if (bound != null && (exact.get(bucket) || !isNotAfter(bound, earliestMillis))) {
            return bound;
        }
        seek = new Seek(bucket);
        return null;
    }

    /**
     * Whether a bound is an entry whose time is at most {@code millis}, where empty means no limit. Equal times are
     * included, so that the bounds of all buckets advance while many keys with the same expiry time are removed.
     */
    private static boolean isNotAfter(byte[] bound, OptionalLong millis) {
        return RowLayout.typeOf(bound) == RowLayout.EXPIRY
                && (millis.isEmpty() || ExpiryEntry.of(bound).expiresAtMillis() <= millis.getAsLong());
    }

    private byte[] findFirst(RowReader rows, int bucket) {
        byte[][] first = {RowLayout.end(bucket, RowLayout.EXPIRY)};
        rows.visit(skipTombstones(RowLayout.start(bucket, RowLayout.EXPIRY)), first[0], (key, row) -> {
            first[0] = key;
            return false;
        });
        synchronized (this) {
            requireNonNull(seek, "no seek is in progress");
            lowerBounds[bucket] = earlier(first[0], seek.firstAdded);
            exact.set(bucket, !seek.hasDeletions);
            seek = null;
            return lowerBounds[bucket];
        }
    }

    private static byte[] earlier(byte[] one, byte[] other) {
        return Arrays.compareUnsigned(one, other) <= 0 ? one : other;
    }

    /** Where to seek instead of {@code from}, to get the same rows without skipping tombstones. */
    byte[] skipTombstones(byte[] from) {
        if (RowLayout.typeOf(from) != RowLayout.EXPIRY) {
            return from;
        }
        synchronized (this) {
            byte[] bound = lowerBounds[RowLayout.bucketOf(from)];
            return bound != null && Arrays.compareUnsigned(from, bound) < 0 ? bound : from;
        }
    }

    /** Updates the bounds after a batch has been written to the store. */
    void written(RowBatch batch) {
        if (Iterables.any(batch.deletedRanges().values(), to -> RowLayout.typeOf(to) > RowLayout.EXPIRY)) {
            cleared();
        }
        batch.rows().forEach((key, row) -> {
            if (RowLayout.typeOf(key) == RowLayout.EXPIRY) {
                changed(key, row == RowBatch.TOMBSTONE);
            }
        });
    }

    private synchronized void cleared() {
        exact.clear();
        if (seek != null) {
            seek.hasDeletions = true;
        }
    }

    private synchronized void changed(byte[] key, boolean isDeleted) {
        int bucket = RowLayout.bucketOf(key);
        if (seek != null && seek.bucket == bucket) {
            seek.hasDeletions |= isDeleted;
            seek.firstAdded = isDeleted ? seek.firstAdded : earlier(key, seek.firstAdded);
        }
        int order = lowerBounds[bucket] == null ? 1 : Arrays.compareUnsigned(key, lowerBounds[bucket]);
        if (isDeleted && order == 0) {
            exact.clear(bucket);
        } else if (!isDeleted && order < 0) {
            lowerBounds[bucket] = key;
            exact.set(bucket);
        }
    }
}
