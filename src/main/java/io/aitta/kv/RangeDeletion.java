package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.types.PackedRows;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.StoredValue;
import java.util.ArrayList;
import java.util.function.IntPredicate;

/**
 * Decides how the keys of a span are deleted. The keys are spread over up to 256 buckets, and each range tombstone
 * slows down reads until it is compacted. So a bucket gets a range tombstone only if the span has many keys there, or a
 * collection or string with separate rows. Otherwise its keys are deleted one by one. A bucket with
 * {@link LeaseKeys} gets range tombstones too, which replicas put around those keys.
 */
final class RangeDeletion {
    /** The span's keys in a bucket are deleted one by one if their row keys total at most this many bytes. */
    private static final int LISTED_BYTES_PER_BUCKET = 256;

    private RangeDeletion() {}

    /**
     * Completes a {@code RANGE_DELETED} change with the keys and buckets to drop, so that replicas can apply it without
     * reading.
     */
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

    /** The part of a {@code RANGE_DELETED} change, planned for a whole table, that concerns one partition. */
    static Change restrict(Change change, SlotRange owned) {
        IntPredicate isOwned = bucket -> bucket >= owned.firstBucket() && bucket <= owned.lastBucket();
        var part = change.toBuilder()
                .setSlots(SlotRanges.encode(owned))
                .clearDroppedBuckets()
                .clearDroppedKeys();
        change.getDroppedBucketsList().stream().filter(isOwned::test).forEach(part::addDroppedBuckets);
        change.getDroppedKeysList().stream()
                .filter(key -> isOwned.test(KeyHash.bucketOf(key.toByteArray())))
                .forEach(part::addDroppedKeys);
        return part.build();
    }

    private static void planBucket(Change.Builder change, int bucket, KeySpan span, MeteredRows rows) {
        var keys = new ArrayList<ByteString>();
        int[] bytes = {0};
        boolean needsRange = !rows.hasHeadroom()
                || rows.visit(RowLayout.valuesStart(bucket, span), RowLayout.valuesEnd(bucket, span), (key, row) -> {
                    keys.add(RowLayout.keyIn(key));
                    bytes[0] += key.length;
                    return bytes[0] <= LISTED_BYTES_PER_BUCKET
                            && !LeaseKeys.contains(keys.getLast())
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
