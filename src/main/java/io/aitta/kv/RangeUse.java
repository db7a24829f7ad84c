package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.TaggedSpan;
import io.aitta.proto.v1.KeyRange;
import io.aitta.proto.v1.RangeCondition;
import io.aitta.proto.v1.TransactionOperation;
import java.util.Optional;

/**
 * What one compare or operation of a transaction is going to read of its range. A coordinator fetches that in advance.
 *
 * @param maxKeys how many keys it looks at, at most
 * @param reverse whether it begins with the last key
 * @param needsBytes whether it needs the bytes of strings, and not only their versions and expiry times
 */
public record RangeUse(TaggedSpan keys, int maxKeys, boolean reverse, boolean needsBytes) {
    /** One key more than the limit, by which a range turns out to be too large. */
    private static final int ALL = TransactionRanges.MAX_KEYS + 1;

    /** {@link RangeDeletion} looks at about 20 keys of each bucket. */
    private static final int PLANNED_KEYS_PER_BUCKET = 20;

    private static final ByteString FIRST_KEY = ByteString.copyFrom(new byte[1]);

    static RangeUse of(RangeCondition condition) {
        return new RangeUse(TaggedSpan.of(condition.getRange()), condition.hasEmpty() ? 1 : ALL, false, false);
    }

    /** Empty for an operation on one key. */
    static Optional<RangeUse> of(TransactionOperation operation) {
        return switch (operation.getKindCase()) {
            case SCAN -> Optional.of(ofScan(operation.getScan()));
            case COUNT ->
                Optional.of(new RangeUse(TaggedSpan.of(operation.getCount().getRange()), ALL, false, false));
            case DELETE_RANGE ->
                Optional.of(ofDeletion(operation.getDeleteRange().getRange()));
            case GET, SET, DELETE, APPEND, INCREMENT, EXPIRE, PERSIST, KIND_NOT_SET -> Optional.empty();
        };
    }

    static RangeUse ofScan(TransactionOperation.Scan scan) {
        // The limit is unsigned. The key after it decides has_more.
        int keys = scan.getLimit() > 0 && scan.getLimit() < ALL ? (int) scan.getLimit() + 1 : ALL;
        return new RangeUse(TaggedSpan.of(scan.getRange()), keys, scan.getReverse(), !scan.getKeysOnly());
    }

    private static RangeUse ofDeletion(KeyRange range) {
        var keys = TaggedSpan.of(range);
        return keys.tag() == null
                ? new RangeUse(keys, PLANNED_KEYS_PER_BUCKET * bucketsOf(keys), false, false)
                : new RangeUse(keys, ALL, false, true);
    }

    private static int bucketsOf(TaggedSpan keys) {
        var slots = keys.slots();
        return slots.lastBucket() - slots.firstBucket() + 1;
    }

    /** Whether the range may have keys in every slot, and not only in that of one hash tag. */
    public boolean isWide() {
        return keys.slots().equals(SlotRange.ALL);
    }

    /** How many keys of each bucket very likely include all that are looked at. */
    public int keysPerBucket() {
        return KeyHash.likelyMostInBucket(maxKeys, bucketsOf(keys));
    }

    /** How many rows of each bucket to fetch for those keys. Any number of keys with other tags may lie between them. */
    public int rowsPerBucket() {
        return keys.tag() == null ? keysPerBucket() : ALL;
    }

    /**
     * A key in one of the range's slots, which stands for the range among the keys of its transaction. So the transaction is
     * routed by it, and has a first key, whose partition keeps its write session and its request id. The result is
     * part of their checksums, so it must never change.
     */
    ByteString anchor() {
        if (keys.tag() != null) {
            return TaggedSpan.keyOf(keys.tag());
        }
        return keys.span().from().isEmpty() ? FIRST_KEY : keys.span().from();
    }
}
