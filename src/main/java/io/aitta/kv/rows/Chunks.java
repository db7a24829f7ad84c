package io.aitta.kv.rows;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ValueType;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.stream.IntStream;

/**
 * How a large string is stored: like a collection, as a header and rows. The header's metadata is the string's length.
 * A row holds one chunk, and its name is the chunk's index. Chunks may be missing or short, and the missing bytes read
 * as zero, so a sparse bitmap takes little space. The chunk with the last byte always exists.
 *
 * <p>A <em>large bitmap</em> is a string that writes at offsets have made larger than an ordinary value. One more byte in its
 * metadata says so, because the limits for values differ between clusters. Such a string may exceed the heap, so scans leave out its
 * bytes, and it is copied chunk by chunk.
 */
public final class Chunks {
    /** The size of a full chunk. It is part of the format of log entries, the store and backups. */
    public static final int BYTES = 8 << 10;

    /**
     * The maximum size in bytes of a string that is stored in one row. Reading chunks takes a snapshot and a seek,
     * which is worthwhile only for larger strings.
     */
    public static final int MAX_UNCHUNKED = 16 << 10;

    /** The maximum length of any string, as in Redis: 2^32 bits. */
    public static final int MAX_LENGTH = 512 << 20;

    private static final ByteString LARGE_BITMAP = ByteString.copyFrom(new byte[] {1});

    /** Gets a stored chunk, and returns whether to continue. */
    @FunctionalInterface
    public interface Visitor {
        /** @param offset the position of the first byte in the string */
        boolean visit(int offset, ByteString bytes);
    }

    private Chunks() {}

    public static boolean isLargeBitmap(StoredValue row) {
        return isChunked(row) && isLargeBitmap(row.getValue());
    }

    /** @param metadata of a chunked string */
    public static boolean isLargeBitmap(ByteString metadata) {
        return metadata.size() > Integer.BYTES;
    }

    /** An upper bound for the stored bytes of a string, which excludes its gaps. */
    public static long storedBytes(StoredValue row) {
        return isChunked(row) ? Math.min(length(row), row.getFields() * BYTES) : length(row);
    }

    /** Whether a key's row is the header of a chunked string. */
    public static boolean isChunked(StoredValue row) {
        return row.getFields() > 0 && row.getType() == ValueType.VALUE_TYPE_STRING;
    }

    /** The length of a string, chunked or not. */
    public static int length(StoredValue row) {
        return isChunked(row) ? lengthIn(row.getValue()) : row.getValue().size();
    }

    /** The length in bytes of a chunked string, decoded from the {@link #metadata} in its header. */
    public static int lengthIn(ByteString metadata) {
        return (int) BigEndian.decode(metadata, 0, Integer.BYTES);
    }

    public static ByteString metadata(int length) {
        return BigEndian.encode(length, Integer.BYTES);
    }

    public static ByteString metadata(int length, boolean isLargeBitmap) {
        return isLargeBitmap ? metadata(length).concat(LARGE_BITMAP) : metadata(length);
    }

    /** The number of chunks that cover a string of {@code length} bytes. */
    public static int count(int length) {
        return (int) (((long) length + BYTES - 1) / BYTES);
    }

    public static ByteString name(int index) {
        return BigEndian.encode(index, Integer.BYTES);
    }

    /** The position in the string at which the chunk with this name begins. */
    public static int offsetOf(ByteString name) {
        return (int) BigEndian.decode(name, 0, Integer.BYTES) * BYTES;
    }

    /** The names of all chunks that a string of this length may have. */
    public static List<ByteString> names(int length) {
        return IntStream.range(0, count(length)).mapToObj(Chunks::name).toList();
    }

    /** A view of one chunk of a complete string; empty if the chunk lies beyond the end of the string. */
    public static ByteString chunkOf(ByteString value, int index) {
        int from = Math.min(value.size(), index * BYTES);
        return value.substring(from, from + Math.min(BYTES, value.size() - from));
    }

    /** Passes the name and the bytes of each chunk of a whole string to an action. */
    public static void split(ByteString value, BiConsumer<ByteString, ByteString> action) {
        for (int index = 0; index < count(value.size()); index++) {
            action.accept(name(index), chunkOf(value, index));
        }
    }

    /** Reads the bytes from {@code from} to {@code to} (exclusive, and at most the length) of a chunked string. */
    public static ByteString read(RowReader rows, ByteString key, int from, int to) {
        var range = new Assembler(from, to);
        visit(rows, key, from, to, (offset, chunk) -> {
            range.add(offset, chunk);
            return true;
        });
        return range.bytes();
    }

    /** Visits the stored chunks that may have bytes from {@code from} to {@code to} (exclusive), in order. */
    public static void visit(RowReader rows, ByteString key, int from, int to, Visitor visitor) {
        if (from < to) {
            byte[] first = RowLayout.field(key, name(from / BYTES));
            int nameAt = first.length - Integer.BYTES;
            rows.visit(
                    first,
                    RowLayout.field(key, name(count(to))),
                    (rowKey, row) -> visitor.visit(
                            offsetOf(ByteString.copyFrom(rowKey, nameAt, Integer.BYTES)),
                            RowCodec.decodeField(row, rows)));
        }
    }

    /**
     * Returns a key's row with the complete string as its value, reading the chunks if the string is chunked. Any other
     * row is returned unchanged.
     */
    public static StoredValue whole(RowReader rows, ByteString key, StoredValue row) {
        return isChunked(row)
                ? withoutBytes(row).toBuilder()
                        .setValue(read(rows, key, 0, length(row)))
                        .build()
                : row;
    }

    /**
     * Returns a key's row without the string's bytes or chunk count, but with its version and expiry time. The header
     * of a collection is returned unchanged.
     */
    public static StoredValue withoutBytes(StoredValue row) {
        return ValueTypes.of(row) == ValueType.VALUE_TYPE_STRING
                ? row.toBuilder().clearValue().clearFields().clearType().build()
                : row;
    }

    /** Puts a range of a string together from its chunks, which may come in any order. */
    public static final class Assembler {
        private final int from;
        private final byte[] bytes;

        /** @param to exclusive */
        public Assembler(int from, int to) {
            this.from = from;
            bytes = new byte[to - from];
        }

        public void add(ByteString name, ByteString chunk) {
            add(offsetOf(name), chunk);
        }

        private void add(int offset, ByteString chunk) {
            int at = offset - from;
            int begin = Math.max(0, -at);
            int end = Math.min(chunk.size(), bytes.length - at);
            if (begin < end) {
                chunk.substring(begin, end).copyTo(bytes, at + begin);
            }
        }

        /** The assembled bytes. This is the internal buffer, not a copy. */
        public byte[] array() {
            return bytes;
        }

        /** The assembled bytes, without a copy. No chunk may be added afterwards. */
        public ByteString bytes() {
            return UnsafeByteOperations.unsafeWrap(bytes);
        }
    }
}
