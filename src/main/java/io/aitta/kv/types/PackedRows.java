package io.aitta.kv.types;

import static com.google.common.base.Preconditions.checkArgument;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.ValueType;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.BiPredicate;
import org.jspecify.annotations.Nullable;

/**
 * All rows of a small collection in one byte string, which is stored in the collection's header. The names and values are
 * exactly those that the rows would have on their own, so the types and their commands cannot tell the two encodings apart.
 * {@link Elements} decides which encoding a collection has.
 *
 * <p>The rows follow each other in the order of their names, as unsigned bytes. Each consists of the length of its name,
 * the length of its value, the name and the value. A length has two bytes, big-endian.
 *
 * <p>Immutable.
 */
public final class PackedRows {
    /**
     * The maximum size of the packed rows, in bytes. Every write to a packed collection logs and stores all its rows,
     * so a higher limit would make small writes expensive. The limit is not part of the format.
     */
    public static final int MAX_BYTES = 1 << 10;

    static final PackedRows EMPTY = new PackedRows(new byte[0], new int[1]);

    private static final int LENGTHS_BYTES = 2 * Short.BYTES;

    private final byte[] bytes;

    /** The offset of each row in {@link #bytes}, followed by the end of the last row. */
    private final int[] offsets;

    private PackedRows(byte[] bytes, int[] offsets) {
        this.bytes = bytes;
        this.offsets = offsets;
    }

    /** Whether small collections of a type are packed. Streams and arrays rarely stay small. */
    static boolean supports(ValueType type) {
        return switch (type) {
            case VALUE_TYPE_HASH, VALUE_TYPE_SET, VALUE_TYPE_SORTED_SET, VALUE_TYPE_LIST, VALUE_TYPE_JSON -> true;
            default -> false;
        };
    }

    /**
     * The size limit of a packed collection. Each write to a packed collection logs all its rows. A small JSON document
     * is logged whole in any case, so its limit is higher.
     */
    static int maxBytes(ValueType type) {
        return type == ValueType.VALUE_TYPE_JSON ? 2 * MAX_BYTES : MAX_BYTES;
    }

    /**
     * Whether a collection with these rows is small enough to be packed. One with a very long key is not, because the request
     * that unpacks it repeats the key in each row.
     *
     * @param bytes the size of all names and values
     */
    public static boolean fits(ValueType type, ByteString key, long rows, long bytes) {
        return supports(type)
                && bytes + rows * LENGTHS_BYTES <= maxBytes(type)
                && rows * key.size() <= Elements.FEW_ROWS_KEY_BYTES;
    }

    /** Encodes the rows of a small collection, which are in the order of their stored names. */
    public static ByteString pack(List<HashField> rows) {
        int size = 0;
        for (HashField row : rows) {
            size += LENGTHS_BYTES + row.getName().size() + row.getValue().size();
        }
        checkArgument(size <= Character.MAX_VALUE, "%s bytes cannot be packed", size);
        var packed = ByteBuffer.allocate(size);
        for (HashField row : rows) {
            packed.putShort((short) row.getName().size())
                    .putShort((short) row.getValue().size());
            row.getName().copyTo(packed);
            row.getValue().copyTo(packed);
        }
        return UnsafeByteOperations.unsafeWrap(packed.array());
    }

    /** Whether a key's row is the header of a packed collection. */
    public static boolean isPacked(StoredValue row) {
        return !row.getPackedRows().isEmpty();
    }

    /**
     * The number of rows that a key has in the store in addition to its value row or header. 0 for a packed collection.
     */
    public static long separateRows(StoredValue row) {
        return isPacked(row) ? 0 : row.getFields();
    }

    /**
     * Decodes the rows in the header of a packed collection.
     *
     * @throws IllegalArgumentException if the bytes do not consist of as many rows as the header counts
     */
    public static PackedRows of(StoredValue header) {
        byte[] bytes = header.getPackedRows().toByteArray();
        long count = header.getFields();
        boolean isValid = count > 0 && count <= bytes.length / LENGTHS_BYTES;
        int[] offsets = new int[isValid ? (int) count + 1 : 1];
        for (int i = 1; i < offsets.length && isValid; i++) {
            int at = offsets[i - 1];
            isValid = at + LENGTHS_BYTES <= bytes.length;
            offsets[i] = isValid ? at + LENGTHS_BYTES + length(bytes, at) + length(bytes, at + Short.BYTES) : 0;
        }
        checkArgument(
                isValid && offsets[offsets.length - 1] == bytes.length,
                "the %s packed bytes of a collection do not consist of %s rows",
                bytes.length,
                count);
        return new PackedRows(bytes, offsets);
    }

    ByteString encode() {
        return UnsafeByteOperations.unsafeWrap(bytes);
    }

    /** Whether the names ascend, as they do unless the bytes are corrupt. */
    public boolean isSorted() {
        for (int i = 1; i < count(); i++) {
            if (Arrays.compareUnsigned(bytes, nameAt(i - 1), valueAt(i - 1), bytes, nameAt(i), valueAt(i)) >= 0) {
                return false;
            }
        }
        return true;
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    /**
     * The value of the named row; null if there is no such row. The result is a copy, so that it does not keep all rows
     * in memory.
     */
    @Nullable
    ByteString get(byte[] name) {
        int index = search(name);
        return index < 0 ? null : value(index);
    }

    /** Passes the stored name and the value of each row to an action, in the order of the names. */
    public void forEach(BiConsumer<ByteString, ByteString> action) {
        for (int i = 0; i < count(); i++) {
            action.accept(name(i, 0), value(i));
        }
    }

    /**
     * As {@link Elements#visit}.
     *
     * @param to exclusive; null for the end
     * @param hiddenBytes how many leading bytes (the generation) are cut off each name before the visitor gets it
     */
    boolean visit(
            byte[] from,
            byte @Nullable [] to,
            boolean reverse,
            int hiddenBytes,
            BiPredicate<ByteString, ByteString> visitor) {
        int first = countBefore(from);
        int end = to == null ? count() : countBefore(to);
        for (int step = 0; step < end - first; step++) {
            int index = reverse ? end - 1 - step : first + step;
            if (!visitor.test(name(index, hiddenBytes), value(index))) {
                return true;
            }
        }
        return false;
    }

    // ---- changing -----------------------------------------------------------------------------------------------

    /** Returns a copy in which the named row is added or replaced; null if the copy would exceed {@code maxBytes}. */
    @Nullable
    PackedRows with(byte[] name, ByteString value, int maxBytes) {
        int index = search(name);
        int first = index < 0 ? -index - 1 : index;
        int end = index < 0 ? first : first + 1;
        long rowBytes = (long) LENGTHS_BYTES + name.length + value.size();
        if (bytes.length - (offsets[end] - offsets[first]) + rowBytes > maxBytes) {
            return null;
        }
        var next = replace(first, end, (int) rowBytes);
        int at = offsets[first];
        putLength(next.bytes, at, name.length);
        putLength(next.bytes, at + Short.BYTES, value.size());
        System.arraycopy(name, 0, next.bytes, at + LENGTHS_BYTES, name.length);
        value.copyTo(next.bytes, at + LENGTHS_BYTES + name.length);
        return next;
    }

    /** Returns these rows without the named one, which need not exist. */
    PackedRows without(byte[] name) {
        int index = search(name);
        return index < 0 ? this : replace(index, index + 1, 0);
    }

    /** Returns these rows without those from {@code from} to {@code to} (exclusive, and not before {@code from}). */
    PackedRows without(byte[] from, byte[] to) {
        return replace(countBefore(from), countBefore(to), 0);
    }

    /**
     * Returns a copy without the rows at the indexes from {@code first} to {@code end} (exclusive).
     *
     * @param rowBytes the size of a row that the caller writes in their place; 0 for none
     */
    private PackedRows replace(int first, int end, int rowBytes) {
        int shift = rowBytes - (offsets[end] - offsets[first]);
        byte[] nextBytes = Arrays.copyOf(bytes, bytes.length + shift);
        System.arraycopy(bytes, offsets[end], nextBytes, offsets[end] + shift, bytes.length - offsets[end]);
        int addedRows = (rowBytes == 0 ? 0 : 1) - (end - first);
        int[] nextOffsets = Arrays.copyOf(offsets, offsets.length + addedRows);
        for (int i = end; i < offsets.length; i++) {
            nextOffsets[i + addedRows] = offsets[i] + shift;
        }
        return new PackedRows(nextBytes, nextOffsets);
    }

    // ---- the bytes ----------------------------------------------------------------------------------------------

    private int count() {
        return offsets.length - 1;
    }

    /** As {@link Arrays#binarySearch(int[], int)}. */
    private int search(byte[] name) {
        int low = 0;
        for (int high = count() - 1; low <= high; ) {
            int middle = (low + high) >>> 1;
            int order = Arrays.compareUnsigned(bytes, nameAt(middle), valueAt(middle), name, 0, name.length);
            if (order == 0) {
                return middle;
            } else if (order < 0) {
                low = middle + 1;
            } else {
                high = middle - 1;
            }
        }
        return -low - 1;
    }

    private int countBefore(byte[] name) {
        int index = search(name);
        return index < 0 ? -index - 1 : index;
    }

    private ByteString name(int index, int hiddenBytes) {
        return ByteString.copyFrom(bytes, nameAt(index) + hiddenBytes, length(bytes, offsets[index]) - hiddenBytes);
    }

    private ByteString value(int index) {
        int at = valueAt(index);
        return ByteString.copyFrom(bytes, at, offsets[index + 1] - at);
    }

    private int nameAt(int index) {
        return offsets[index] + LENGTHS_BYTES;
    }

    private int valueAt(int index) {
        return nameAt(index) + length(bytes, offsets[index]);
    }

    private static int length(byte[] bytes, int at) {
        return (bytes[at] & 0xff) << Byte.SIZE | bytes[at + 1] & 0xff;
    }

    private static void putLength(byte[] bytes, int at, int length) {
        bytes[at] = (byte) (length >> Byte.SIZE);
        bytes[at + 1] = (byte) length;
    }
}
