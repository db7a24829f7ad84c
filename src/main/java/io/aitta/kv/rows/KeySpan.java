package io.aitta.kv.rows;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import java.nio.charset.StandardCharsets;
import java.util.Comparator;

/**
 * A range of keys, in the order of their bytes as unsigned numbers.
 *
 * @param from the beginning of the range, included; empty means no limit
 * @param to the end of the range, excluded; empty means no limit
 */
public record KeySpan(ByteString from, ByteString to) {
    public static final KeySpan ALL = new KeySpan(ByteString.EMPTY, ByteString.EMPTY);

    private static final Comparator<ByteString> ORDER = ByteString.unsignedLexicographicalComparator();

    /** The keys that start with {@code prefix}; all of them if it is empty. */
    public static KeySpan ofPrefix(ByteString prefix) {
        return new KeySpan(prefix, afterPrefix(prefix));
    }

    public static KeySpan ofKey(ByteString key) {
        return new KeySpan(key, key.concat(ByteString.copyFrom(new byte[1])));
    }

    public boolean contains(ByteString key) {
        return ORDER.compare(key, from) >= 0 && (to.isEmpty() || ORDER.compare(key, to) < 0);
    }

    /** Whether the range cannot contain any key. */
    public boolean isEmpty() {
        return !to.isEmpty() && ORDER.compare(from, to) >= 0;
    }

    /** The keys that are in both ranges. */
    public KeySpan intersection(KeySpan other) {
        ByteString later = ORDER.compare(from, other.from) >= 0 ? from : other.from;
        ByteString earlier = to.isEmpty() || !other.to.isEmpty() && ORDER.compare(other.to, to) < 0 ? other.to : to;
        return new KeySpan(later, earlier);
    }

    /** The keys of this range that come after a key. */
    public KeySpan after(ByteString key) {
        return intersection(new KeySpan(ofKey(key).to, ByteString.EMPTY));
    }

    /** The keys of this range that come before a key, which must not be empty. */
    public KeySpan before(ByteString key) {
        return intersection(new KeySpan(ByteString.EMPTY, key));
    }

    /** The keys of this range that a scan reaches after a key. */
    public KeySpan beyond(ByteString key, boolean reverse) {
        return reverse ? before(key) : after(key);
    }

    /** The keys of this range that a scan has passed when it has read a key. */
    public KeySpan upTo(ByteString key, boolean reverse) {
        return reverse ? intersection(new KeySpan(key, ByteString.EMPTY)) : before(ofKey(key).to);
    }

    /**
     * The hash slots that the keys of this span can have: a single slot if the span is one key, or if all keys share a prefix
     * that contains a complete hash tag, and otherwise all slots.
     */
    public SlotRange slots() {
        if (to.size() == from.size() + 1 && equals(ofKey(from))) {
            return SlotRange.ofKey(from.toByteArray());
        }
        String text = from.toString(StandardCharsets.ISO_8859_1);
        var upToTag = from.substring(0, text.indexOf('}', text.indexOf('{')) + 1);
        if (KeyHash.tagOf(upToTag.toByteArray()).isEmpty() || !equals(intersection(ofPrefix(upToTag)))) {
            return SlotRange.ALL;
        }
        return SlotRange.ofKey(upToTag.toByteArray());
    }

    /** The first key that is after all keys with this prefix; empty if there is none. */
    private static ByteString afterPrefix(ByteString prefix) {
        int last = prefix.size() - 1;
        while (last >= 0 && prefix.byteAt(last) == (byte) 0xff) {
            last--;
        }
        if (last < 0) {
            return ByteString.EMPTY;
        }
        var next = prefix.substring(0, last + 1).toByteArray();
        next[last]++;
        return ByteString.copyFrom(next);
    }

    /** The longest prefix of all keys that the range can contain. */
    public ByteString commonPrefix() {
        int length = 0;
        while (length < Math.min(from.size(), to.size()) && from.byteAt(length) == to.byteAt(length)) {
            length++;
        }
        // An excluded end need not have the prefix: all keys from "ab1" to "ac" begin with "ab".
        boolean endsAfterPrefix =
                length < from.size() && !to.isEmpty() && to.equals(afterPrefix(from.substring(0, length + 1)));
        if (endsAfterPrefix || to.isEmpty()) {
            length += endsAfterPrefix ? 1 : 0;
            while (length < from.size() && from.byteAt(length) == (byte) 0xff) {
                length++;
            }
        }
        return from.substring(0, length);
    }
}
