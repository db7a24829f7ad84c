package io.aitta.kv;

import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowLayout.ExpiryEntry;
import io.aitta.kv.rows.RowReader;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.PriorityQueue;

/**
 * Merges the expiry indexes of a partition's buckets. The store knows where each index starts, so a bucket is read only when
 * the merge has reached that point. A few entries therefore cost a few seeks, even if all 256 buckets have due entries.
 */
final class DueEntries {
    /** How many entries one seek reads. */
    private static final int RUN = 4;

    /** @param isEntry whether {@code key} is the row key of a due entry. Otherwise the unread rest of a bucket starts there */
    private record Candidate(byte[] key, boolean isEntry) {}

    private final PriorityQueue<Candidate> candidates =
            new PriorityQueue<>(Comparator.comparing(Candidate::key, RowLayout.ORDER_ACROSS_BUCKETS));
    private final RowReader rows;
    private final long nowMillis;

    DueEntries(RowReader rows, SlotRange slots, long nowMillis) {
        this.rows = rows;
        this.nowMillis = nowMillis;
        for (int bucket = slots.firstBucket(); bucket <= slots.lastBucket(); bucket++) {
            byte[] first = rows.lowerBound(RowLayout.start(bucket, RowLayout.EXPIRY));
            if (Arrays.compareUnsigned(first, endOfDue(bucket)) < 0) {
                candidates.add(new Candidate(first, false));
            }
        }
    }

    /**
     * Returns the next due entries, the earliest first: at most {@code limit}, and fewer if their keys add up to
     * {@link SizeLimits#MESSAGE} bytes.
     */
    List<ExpiryEntry> take(int limit) {
        var due = new ArrayList<ExpiryEntry>();
        long bytes = 0;
        while (!candidates.isEmpty() && due.size() < limit && bytes < SizeLimits.MESSAGE) {
            var next = candidates.remove();
            if (next.isEntry) {
                due.add(ExpiryEntry.of(next.key));
                bytes += next.key.length;
            } else {
                readRun(next.key);
            }
        }
        return due;
    }

    private void readRun(byte[] from) {
        var keys = new ArrayList<byte[]>(RUN);
        byte[] end = endOfDue(RowLayout.bucketOf(from));
        boolean mayContinue = rows.visit(from, end, (key, row) -> keys.add(key) && keys.size() < RUN);
        keys.forEach(key -> candidates.add(new Candidate(key, true)));
        if (mayContinue) {
            candidates.add(new Candidate(RowLayout.after(keys.get(RUN - 1)), false));
        }
    }

    private byte[] endOfDue(int bucket) {
        return RowLayout.expiryBound(bucket, Math.max(0, nowMillis) + 1);
    }
}
