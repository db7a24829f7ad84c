package io.aitta.kv;

import io.aitta.common.SlotRange;

/**
 * What a scan or count reads: the keys of a span in the buckets of some slots.
 *
 * @param ordered whether to read them in key order. Otherwise they come by bucket and then by key, which is faster
 */
public record Selection(KeySpan span, SlotRange slots, boolean ordered) {
    public static Selection of(KeySpan span) {
        return new Selection(span, span.slots(), false);
    }

    public Selection inKeyOrder() {
        return new Selection(span, slots, true);
    }
}
