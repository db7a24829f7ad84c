package io.aitta.kv.rows;

import io.aitta.common.SlotRange;

/**
 * What a scan or count reads: the keys of a span in the buckets of some slots.
 *
 * @param ordered whether to read the keys in key order. Otherwise they come by bucket and then by key, which is faster
 * @param fromRandomKey whether a scan begins at a random key of the first bucket. Only for an unordered scan of all keys
 * @param sizesElements whether a count adds the size of the elements of collections, which doubles its cost
 */
public record Selection(KeySpan span, SlotRange slots, boolean ordered, boolean fromRandomKey, boolean sizesElements) {
    public Selection(KeySpan span, SlotRange slots, boolean ordered) {
        this(span, slots, ordered, false, false);
    }

    /** Selects the keys of a bucket, beginning at a random key. */
    public static Selection fromRandomKeyOf(int bucket) {
        return new Selection(KeySpan.ALL, SlotRange.ofBuckets(bucket, bucket), false, true, false);
    }

    public static Selection of(KeySpan span) {
        return new Selection(span, span.slots(), false);
    }

    public Selection sizingElements() {
        return new Selection(span, slots, ordered, fromRandomKey, true);
    }

    public Selection inKeyOrder() {
        return new Selection(span, slots, true);
    }
}
