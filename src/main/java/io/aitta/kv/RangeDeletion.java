package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.StoredValue;
import java.util.ArrayList;

/**
 * Decides how the keys of a span are deleted. They are spread over up to 256 buckets, and each range tombstone slows
 * down reads until it is compacted. So a bucket gets one only if the span has many keys there, or a collection that
 * is not packed.
 */
final class RangeDeletion {
    /** The keys of a bucket are deleted one by one if they are at most this large together. */
    private static final int LISTED_BYTES_PER_BUCKET = 256;

    private RangeDeletion() {}

    /** Adds to a {@code RANGE_DELETED} change what replicas need to apply it. */
    static Change.Builder plan(Change.Builder change, SlotRange owned, MeteredRows rows) {
        var span = new KeySpan(change.getKey(), change.getTo());
        if (!span.equals(KeySpan.ALL)) {
            owned.intersection(span.slots()).ifPresent(slots -> {
                for (int bucket = slots.firstBucket(); bucket <= slots.lastBucket(); bucket++) {
                    planBucket(change, bucket, span, rows);
                }
            });
        }
        return change.setSlots(SlotRanges.encode(owned));
    }

    private static void planBucket(Change.Builder change, int bucket, KeySpan span, MeteredRows rows) {
        var keys = new ArrayList<ByteString>();
        int[] bytes = {0};
        boolean needsRange = !rows.hasHeadroom()
                || rows.visit(RowLayout.valuesStart(bucket, span), RowLayout.valuesEnd(bucket, span), (key, row) -> {
                    keys.add(RowLayout.keyIn(key));
                    bytes[0] += key.length;
                    return bytes[0] <= LISTED_BYTES_PER_BUCKET
                            && rows.hasHeadroom()
                            && PackedRows.separateRows(rows.parse(StoredValue.parser(), row)) == 0;
                });
        if (needsRange) {
            change.addDroppedBuckets(bucket);
        } else {
            change.addAllDroppedKeys(keys);
        }
    }
}
