package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import java.util.Comparator;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * A range of a table's keys, in unsigned lexicographic byte order. A key must match the prefix, the hash tag and the
 * bounds, as far as they are set. Immutable: each {@code with} method returns a new range, in which one of these three
 * is set or replaced.
 */
public final class KeyRange {
    static final Comparator<ByteString> ORDER = ByteString.unsignedLexicographicalComparator();

    private static final KeyRange ALL = new KeyRange(io.aitta.proto.v1.KeyRange.getDefaultInstance());

    private final io.aitta.proto.v1.KeyRange range;

    KeyRange(io.aitta.proto.v1.KeyRange range) {
        this.range = range;
    }

    /** The whole table. */
    public static KeyRange all() {
        return ALL;
    }

    /** Keys that start with these bytes. */
    public static KeyRange ofPrefix(ByteString prefix) {
        return ALL.withPrefix(prefix);
    }

    /** Keys that start with this text. */
    public static KeyRange ofPrefix(String prefix) {
        return ofPrefix(Utf8.encode(prefix));
    }

    /**
     * Keys with this hash tag, given without its braces. Using this range reads every key in the tag's bucket, which is
     * 1/256 of the table's slots.
     *
     * @throws IllegalArgumentException if it is empty
     */
    public static KeyRange ofTag(ByteString tag) {
        return ALL.withTag(tag);
    }

    /** Keys with this hash tag, as text. See {@link #ofTag(ByteString)}. */
    public static KeyRange ofTag(String tag) {
        return ofTag(Utf8.encode(tag));
    }

    /**
     * Keys between two bounds.
     *
     * @param from the inclusive lower bound; empty to start from the beginning
     * @param to the exclusive upper bound; empty for no upper bound
     */
    public static KeyRange between(ByteString from, ByteString to) {
        return ALL.withBounds(from, to);
    }

    /** Returns this range restricted to keys that start with these bytes. An earlier prefix is replaced. */
    public KeyRange withPrefix(ByteString prefix) {
        return new KeyRange(range.toBuilder().setPrefix(prefix).build());
    }

    /**
     * Returns this range restricted to keys with this hash tag. An earlier tag is replaced.
     *
     * @throws IllegalArgumentException if it is empty, which a node would read as no restriction
     */
    public KeyRange withTag(ByteString tag) {
        if (tag.isEmpty()) {
            throw new IllegalArgumentException("a hash tag cannot be empty");
        }
        return new KeyRange(range.toBuilder().setTag(tag).build());
    }

    /** Returns this range restricted to keys between two bounds; see {@link #between}. Earlier bounds are replaced. */
    public KeyRange withBounds(ByteString from, ByteString to) {
        return new KeyRange(range.toBuilder().setStart(from).setEnd(to).build());
    }

    io.aitta.proto.v1.KeyRange toProto() {
        return range;
    }

    boolean contains(ByteString key) {
        return key.startsWith(range.getPrefix())
                && ORDER.compare(range.getStart(), key) <= 0
                && (range.getEnd().isEmpty() || ORDER.compare(key, range.getEnd()) < 0)
                && (range.getTag().isEmpty()
                        || KeyHash.tagOf(key.toByteArray())
                                .map(ByteString::copyFrom)
                                .equals(Optional.of(range.getTag())));
    }

    /** The least key that the prefix and the bounds allow. */
    ByteString lowerBound() {
        return ORDER.compare(range.getStart(), range.getPrefix()) > 0 ? range.getStart() : range.getPrefix();
    }

    /** The first key after those that the prefix and the bounds allow; empty if there is none. */
    ByteString upperBound() {
        byte[] prefix = range.getPrefix().toByteArray();
        int length = prefix.length;
        while (length > 0 && prefix[length - 1] == (byte) 0xff) {
            length--;
        }
        if (length == 0) {
            return range.getEnd();
        }
        prefix[length - 1]++;
        ByteString afterPrefix = ByteString.copyFrom(prefix, 0, length);
        return range.getEnd().isEmpty() || ORDER.compare(afterPrefix, range.getEnd()) < 0
                ? afterPrefix
                : range.getEnd();
    }

    /** True only if this range has every key of the other. */
    boolean encloses(KeyRange other) {
        ByteString end = upperBound();
        ByteString otherEnd = other.upperBound();
        return (range.getTag().isEmpty() || range.getTag().equals(other.range.getTag()))
                && ORDER.compare(lowerBound(), other.lowerBound()) <= 0
                && (end.isEmpty() || !otherEnd.isEmpty() && ORDER.compare(otherEnd, end) <= 0);
    }

    /** The routing key. If the range lies within one partition, this key maps to that partition. */
    ByteString routingKey() {
        return range.getTag().isEmpty()
                ? range.getPrefix()
                : ByteString.copyFromUtf8("{").concat(range.getTag()).concat(ByteString.copyFromUtf8("}"));
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof KeyRange same && same.range.equals(range);
    }

    @Override
    public int hashCode() {
        return range.hashCode();
    }
}
