package io.aitta.client;

import com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * A range of a table's keys, in unsigned lexicographic byte order. A key must match the prefix, the hash tag and the
 * bounds, as far as they are set. Immutable: each {@code with} method returns a new range, in which one of these three
 * is set or replaced.
 */
public final class KeyRange {
    private static final KeyRange ALL = new KeyRange(io.aitta.proto.v1.KeyRange.getDefaultInstance());

    private final io.aitta.proto.v1.KeyRange range;

    private KeyRange(io.aitta.proto.v1.KeyRange range) {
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
