package io.aitta.kv.rows;

import io.aitta.common.SlotRange;

/** What a scan or count reads: the keys of a span in the buckets of some slots. */
public record Selection(KeySpan span, SlotRange slots, Mode mode) {
    /** How the keys are read. */
    public enum Mode {
        /** By bucket and then by key, which is the fastest order. */
        BY_BUCKET,
        ASCENDING,
        DESCENDING,
        /** For a scan of all keys: by bucket, beginning at a random key of the first one. */
        FROM_RANDOM_KEY,
        /**
         * For a scan: by bucket, and a page only counts the keys whose size follows from their own row. It returns the others,
         * which are large collections.
         */
        COUNTING,
        /** For a count: adds the size of the elements of collections, which doubles its cost. */
        SIZING_ELEMENTS,
        /** For a node's own scan: by bucket, and only the {@link LeaseKeys}, which all other modes leave out. */
        LEASES;

        /** Whether the keys come in the order of their bytes, in either direction. */
        public boolean isOrdered() {
            return this == ASCENDING || this == DESCENDING;
        }
    }

    public Selection(KeySpan span, SlotRange slots, boolean ordered) {
        this(span, slots, ordered ? Mode.ASCENDING : Mode.BY_BUCKET);
    }

    /** Selects the keys of a bucket, beginning at a random key. */
    public static Selection fromRandomKeyOf(int bucket) {
        return new Selection(KeySpan.ALL, SlotRange.ofBuckets(bucket, bucket), Mode.FROM_RANDOM_KEY);
    }

    public static Selection of(KeySpan span) {
        return new Selection(span, span.slots(), Mode.BY_BUCKET);
    }

    public boolean ordered() {
        return mode.isOrdered();
    }

    public boolean reverse() {
        return mode == Mode.DESCENDING;
    }

    public boolean sizesElements() {
        return mode == Mode.SIZING_ELEMENTS;
    }

    public Selection sizingElements() {
        return new Selection(span, slots, Mode.SIZING_ELEMENTS);
    }

    public Selection inKeyOrder() {
        return new Selection(span, slots, Mode.ASCENDING);
    }
}
