package io.aitta.redis.types;

import static com.google.common.base.Preconditions.checkArgument;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.types.Element;
import io.aitta.kv.types.Elements;
import java.util.List;
import java.util.Optional;
import java.util.function.BiPredicate;

/**
 * A sparse array, for the duration of one command. Indexes are unsigned, from 0 to {@link #MAX_INDEX}. Each value is a row whose
 * name is its index in eight bytes. The metadata is the index that ARINSERT writes next, or empty for 0.
 */
public final class ArrayValue {
    /** 2^64 - 2, so that the length of an array fits into 64 bits. */
    public static final long MAX_INDEX = -2;

    private static final ByteString NEXT = ByteString.copyFromUtf8("next");

    private final Elements rows;

    public ArrayValue(Elements rows) {
        this.rows = rows;
    }

    /** The number of values. */
    public long count() {
        return rows.size();
    }

    /** The highest index with a value, plus one. */
    public long length() {
        return count() == 0
                ? 0
                : index(rows.firstName(ByteString.EMPTY, null, true).orElseThrow()) + 1;
    }

    /** The index that ARINSERT writes next. It is {@code MAX_INDEX + 1} when no index is left. */
    public long next() {
        return rows.metadata().isEmpty() ? 0 : index(rows.metadata());
    }

    /**
     * Sets the index that ARINSERT writes next. This counts as a write even if the index stays the same, so it aborts a
     * transaction that WATCHes the key, as in Redis.
     */
    public void setNext(long index) {
        rows.touch();
        rows.setMetadata(index == 0 ? ByteString.EMPTY : name(index));
    }

    public Optional<ByteString> get(long index) {
        return rows.get(name(index));
    }

    /** Returns whether the index had no value. */
    public boolean put(long index, ByteString value) {
        return rows.put(name(index), value);
    }

    /** Returns whether the index had a value. */
    public boolean delete(long index) {
        return rows.delete(name(index));
    }

    /**
     * Visits the values from one index to another, both included, while the visitor returns true. The visitor must not
     * write to the array.
     *
     * @param to may be lower than {@code from}, for descending order
     */
    public void visit(long from, long to, BiPredicate<Long, ByteString> visitor) {
        boolean reverse = Long.compareUnsigned(from, to) > 0;
        rows.visit(
                name(reverse ? to : from),
                name((reverse ? from : to) + 1),
                reverse,
                (name, value) -> visitor.test(index(name), value));
    }

    /**
     * Deletes the values between two indexes, both included and in any order, and returns how many were deleted.
     * Counting the values requires reading them.
     */
    public long deleteRange(long one, long other) {
        boolean isAscending = Long.compareUnsigned(one, other) <= 0;
        long[] count = {0};
        visit(one, other, (index, value) -> ++count[0] > 0);
        rows.deleteRange(name(isAscending ? one : other), name((isAscending ? other : one) + 1), count[0]);
        return count[0];
    }

    /** Replaces the contents of the array by {@code values}, which get the indexes from 0 on. */
    public void replaceAll(List<ByteString> values) {
        rows.clear();
        for (int i = 0; i < values.size(); i++) {
            rows.insert(name(i), values.get(i));
        }
    }

    /** As {@link Elements#save}. */
    public void save(KeyspaceEvent event) {
        rows.save(event);
    }

    // ---- as elements --------------------------------------------------------------------------------------------

    /** Whether an element is an index with its value, as opposed to the element that holds {@link #next}. */
    public static boolean isValue(Element element) {
        return !element.get(0).equals(NEXT);
    }

    /** The element that exports {@link #next}; empty if the index is 0, which is the default. */
    public static Optional<Element> nextElement(long index) {
        return index == 0 ? Optional.empty() : Optional.of(Element.of(NEXT, Long.toUnsignedString(index)));
    }

    public static Optional<Element> decodeMetadata(ByteString metadata) {
        return nextElement(metadata.isEmpty() ? 0 : index(metadata));
    }

    /** The index of a row, as text. */
    public static ByteString indexText(ByteString name) {
        return ByteString.copyFromUtf8(Long.toUnsignedString(index(name)));
    }

    /** @throws IllegalArgumentException if the element is malformed */
    public void load(Element element) {
        if (isValue(element)) {
            long index = Long.parseUnsignedLong(element.text(0));
            checkArgument(index != MAX_INDEX + 1, "an index is too high");
            put(index, element.get(1));
        } else {
            checkArgument(count() > 0, "the array is empty");
            setNext(Long.parseUnsignedLong(element.text(1)));
        }
    }

    private static ByteString name(long index) {
        return BigEndian.encode(index, Long.BYTES);
    }

    private static long index(ByteString name) {
        return BigEndian.decode(name, 0, Long.BYTES);
    }
}
