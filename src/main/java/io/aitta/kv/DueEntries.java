package io.aitta.kv;

import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowLayout.ExpiryEntry;
import io.aitta.kv.rows.RowReader;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.PriorityQueue;

/**
 * Merges the expiry indexes of a partition's buckets. Visiting a bucket in which nothing is due costs no seek, because
 * the store knows where each index starts.
 */
final class DueEntries {
    /** How many entries one seek reads. */
    private static final int RUN = 4;

    /**
     * Due entries that one seek has read from the expiry index of one bucket.
     *
     * @param keys the row keys of the entries, the earliest first; not empty
     * @param mayContinue whether the bucket may have further due entries after these
     */
    private record Run(ArrayDeque<byte[]> keys, boolean mayContinue) {}

    private final PriorityQueue<Run> runs =
            new PriorityQueue<>(Comparator.comparing(run -> run.keys.getFirst(), RowLayout.ORDER_ACROSS_BUCKETS));
    private final RowReader rows;
    private final long nowMillis;

    DueEntries(RowReader rows, SlotRange slots, long nowMillis) {
        this.rows = rows;
        this.nowMillis = nowMillis;
        for (int bucket = slots.firstBucket(); bucket <= slots.lastBucket(); bucket++) {
            readRun(RowLayout.start(bucket, RowLayout.EXPIRY));
        }
    }

    /**
     * Returns the next due entries, the earliest first: at most {@code limit}, and fewer if their keys add up to
     * {@link SizeLimits#MESSAGE} bytes.
     */
    List<ExpiryEntry> take(int limit) {
        var due = new ArrayList<ExpiryEntry>();
        long bytes = 0;
        while (!runs.isEmpty() && due.size() < limit && bytes < SizeLimits.MESSAGE) {
            var run = runs.remove();
            byte[] key = run.keys.removeFirst();
            due.add(ExpiryEntry.of(key));
            bytes += key.length;
            if (!run.keys.isEmpty()) {
                runs.add(run);
            } else if (run.mayContinue) {
                readRun(RowLayout.after(key));
            }
        }
        return due;
    }

    private void readRun(byte[] from) {
        var keys = new ArrayDeque<byte[]>(RUN);
        byte[] end = RowLayout.expiryBound(RowLayout.bucketOf(from), Math.max(0, nowMillis) + 1);
        boolean mayContinue = rows.visit(from, end, (key, row) -> keys.add(key) && keys.size() < RUN);
        if (!keys.isEmpty()) {
            runs.add(new Run(keys, mayContinue));
        }
    }
}
