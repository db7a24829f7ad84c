package io.aitta.storage.rocksdb;

import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.RowBatch;
import io.aitta.kv.RowLayout;
import io.aitta.kv.RowLayout.ExpiryEntry;
import io.aitta.kv.RowReader;
import java.util.Arrays;
import java.util.BitSet;
import java.util.OptionalLong;

/**
 * Remembers where the expiry index of each bucket starts. Without this, every search would seek into all buckets, and
 * skip the tombstones that due entries leave at their fronts. Thread-safe.
 */
final class ExpiryIndex {
    /** By bucket, a row key before which there is no entry; null until the bucket has been read. */
    private final byte[][] lowerBounds = new byte[KeyHash.BUCKETS][];

    /** The buckets whose lower bound is their first entry, or the end of their index. */
    private final BitSet exact = new BitSet();

    /** Held during {@link #next}. The monitor is not held during a seek, because the thread that applies entries needs it. */
    private final Object seekLock = new Object();

    /** Null unless a seek is in progress. */
    private Seek seek;

    /** What was written to a bucket's index during a seek, which the seek may have missed. */
    private static final class Seek {
        final int bucket;

        /** The first of the added entries; the end of the index if there is none. */
        byte[] firstAdded;

        boolean hasDeletions;

        Seek(int bucket) {
            this.bucket = bucket;
            firstAdded = RowLayout.end(bucket, RowLayout.EXPIRY);
        }
    }

    /** When the first entry expires. Reads only buckets that have lost their first entry and may have the earliest. */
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

    /** Returns the bucket's lower bound if that is good enough. Otherwise it begins a {@link #seek}, and returns null. */
    private synchronized byte[] boundOrSeek(int bucket, OptionalLong earliestMillis) {
        byte[] bound = lowerBounds[bucket];
        if (bound != null && (exact.get(bucket) || !isNotAfter(bound, earliestMillis))) {
            return bound;
        }
        seek = new Seek(bucket);
        return null;
    }

    /** Includes the same time, so that the bounds of all buckets advance while keys that expired at once are removed. */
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

    /** Called when the store has the batch. */
    void written(RowBatch batch) {
        if (batch.deletedRanges().values().stream().anyMatch(to -> RowLayout.typeOf(to) > RowLayout.EXPIRY)) {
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
