package io.aitta.kv.rows;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.KeyRange;
import org.jspecify.annotations.Nullable;

/**
 * The keys that a {@link KeyRange} selects, in scans and in transactions: those of a span, or only those of them with one
 * hash tag.
 *
 * @param tag only keys with this hash tag; null for all keys of the span
 */
public record TaggedSpan(KeySpan span, @Nullable ByteString tag) {
    /** @param range its tag, if it has one, must agree with that of its prefix */
    public static TaggedSpan of(KeyRange range) {
        var span = KeySpan.ofPrefix(range.getPrefix()).intersection(new KeySpan(range.getStart(), range.getEnd()));
        // If the prefix contains a whole hash tag, all keys with that prefix have the tag, so no tag filter is needed.
        boolean filters = !range.getTag().isEmpty()
                && KeyHash.tagOf(range.getPrefix().toByteArray()).isEmpty();
        return new TaggedSpan(span, filters ? range.getTag() : null);
    }

    /** The slots that the keys may have: one, or all. */
    public SlotRange slots() {
        return tag == null ? span.slots() : SlotRange.ofKey(keyOf(tag).toByteArray());
    }

    /** Whether a key of the span is selected. */
    public boolean hasTagOf(ByteString key) {
        return tag == null
                || KeyHash.tagOf(key.toByteArray())
                        .map(ByteString::copyFrom)
                        .filter(tag::equals)
                        .isPresent();
    }

    /** The shortest key that has a hash tag: the tag in braces. */
    public static ByteString keyOf(ByteString tag) {
        return ByteString.copyFromUtf8("{").concat(tag).concat(ByteString.copyFromUtf8("}"));
    }
}
