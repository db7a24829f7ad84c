package io.aitta.client;

import com.google.protobuf.ByteString;

/**
 * A range of a table's keys, in unsigned lexicographic byte order. Immutable: each {@code with} method returns a
 * narrower range.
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
        return ofPrefix(ByteString.copyFromUtf8(prefix));
    }

    /** Keys with this hash tag, given without its braces. Using this range reads every key in the tag's partition. */
    public static KeyRange ofTag(ByteString tag) {
        return ALL.withTag(tag);
    }

    /** Keys with this hash tag, as text. See {@link #ofTag(ByteString)}. */
    public static KeyRange ofTag(String tag) {
        return ofTag(ByteString.copyFromUtf8(tag));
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

    /** The keys of this range that start with these bytes. */
    public KeyRange withPrefix(ByteString prefix) {
        return new KeyRange(range.toBuilder().setPrefix(prefix).build());
    }

    /** The keys of this range with this hash tag. */
    public KeyRange withTag(ByteString tag) {
        return new KeyRange(range.toBuilder().setTag(tag).build());
    }

    /** The keys of this range between two bounds; see {@link #between}. */
    public KeyRange withBounds(ByteString from, ByteString to) {
        return new KeyRange(range.toBuilder().setStart(from).setEnd(to).build());
    }

    io.aitta.proto.v1.KeyRange toProto() {
        return range;
    }

    /** The routing key. If the range lies within one partition, this key maps to that partition. */
    ByteString nearKey() {
        return range.getTag().isEmpty()
                ? range.getPrefix()
                : ByteString.copyFromUtf8("{").concat(range.getTag()).concat(ByteString.copyFromUtf8("}"));
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof KeyRange same && same.range.equals(range);
    }

    @Override
    public int hashCode() {
        return range.hashCode();
    }
}
