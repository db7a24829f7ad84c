package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.MeteredRows;
import io.aitta.proto.record.v1.StoredValue;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.PriorityQueue;
import org.jspecify.annotations.Nullable;

/**
 * The live keys of a range in key order, as an operation sees them: a k-way merge of the range's buckets. A
 * {@link KeySpace} has no iterators, so each bucket is read in batches that double in size. The ordered index is of no use
 * here, because it lacks the writes that are not applied yet. The operation must not write meanwhile. Not thread-safe.
 */
final class KeyMerge {
    /** A batch does not keep the bytes of a longer string, because its key may never be returned. */
    private static final int MAX_KEPT_BYTES = 256;

    /** @param value may lack the bytes of a string, which is then empty */
    record Entry(ByteString key, StoredValue value) {}

    private final KeySpace keys;
    private final RangeUse range;

    /** Invariant: each has an entry. */
    private final PriorityQueue<Bucket> buckets;

    /** The bucket of the last entry. It is not read on before the next entry is asked for. */
    private @Nullable Bucket last;

    KeyMerge(KeySpace keys, RangeUse range) {
        this.keys = keys;
        this.range = range;
        var order = Comparator.comparing(
                (Bucket bucket) -> bucket.batch.element().key(), ByteString.unsignedLexicographicalComparator());
        buckets = new PriorityQueue<>(range.reverse() ? order.reversed() : order);
        var slots = range.keys().slots();
        for (int number = slots.firstBucket(); number <= slots.lastBucket(); number++) {
            new Bucket(number).enqueue();
        }
    }

    /** Null at the end of the range. */
    @Nullable
    Entry next() {
        if (last != null) {
            last.enqueue();
        }
        last = buckets.poll();
        return last == null ? null : last.batch.remove();
    }

    private final class Bucket {
        private final int number;
        private final ArrayDeque<Entry> batch = new ArrayDeque<>();
        private int batchSize = range.keysPerBucket();

        /** The keys after the batch; null if there are none. */
        private @Nullable KeySpan rest = range.keys().span();

        Bucket(int number) {
            this.number = number;
        }

        void enqueue() {
            if (batch.isEmpty() && rest != null) {
                read(rest);
            }
            if (!batch.isEmpty()) {
                buckets.add(this);
            }
        }

        private void read(KeySpan span) {
            boolean isStopped = keys.visitKeys(number, span, range.reverse(), (key, value) -> {
                if (range.keys().hasTagOf(key)) {
                    var kept = value.getValue().size() > MAX_KEPT_BYTES ? Chunks.withoutBytes(value) : value;
                    keys.hold(key.size() + kept.getSerializedSize() + 2L * MeteredRows.ROW_OVERHEAD);
                    batch.add(new Entry(key, kept));
                }
                return batch.size() < batchSize;
            });
            batchSize *= 2;
            if (isStopped) {
                var key = batch.getLast().key();
                rest = range.reverse() ? new KeySpan(span.from(), key) : span.after(key);
            } else {
                rest = null;
            }
        }
    }
}
