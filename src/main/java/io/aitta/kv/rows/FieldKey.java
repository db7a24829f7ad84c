package io.aitta.kv.rows;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import java.nio.ByteBuffer;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Identifies a row of a collection. The row key consists of the collection's key, with a byte 255 after each zero byte,
 * then two zero bytes, then the row's name. So rows are sorted by key and then by name, and all rows of a key have a
 * prefix that no other key's rows have.
 *
 * @param key the collection's key; not empty
 */
public record FieldKey(ByteString key, ByteString name) {
    private static final byte ESCAPED = (byte) 255;

    /** The number of zero bytes between the key and the name. */
    static final int END_OF_KEY_BYTES = 2;

    private static final ByteString END_OF_KEY = ByteString.copyFrom(new byte[END_OF_KEY_BYTES]);

    public ByteString row() {
        return prefixOf(key).concat(name);
    }

    /** The row key prefix shared by all fields of a key. */
    public static ByteString prefixOf(ByteString key) {
        return boundOf(key).concat(END_OF_KEY);
    }

    /** The lower bound for the row keys of this key and of all later keys. */
    public static ByteString boundOf(ByteString key) {
        int zeros = 0;
        for (int i = 0; i < key.size(); i++) {
            zeros += key.byteAt(i) == 0 ? 1 : 0;
        }
        if (zeros == 0) {
            return key;
        }
        var bytes = ByteBuffer.allocate(key.size() + zeros);
        for (int i = 0; i < key.size(); i++) {
            bytes.put(key.byteAt(i));
            if (key.byteAt(i) == 0) {
                bytes.put(ESCAPED);
            }
        }
        return UnsafeByteOperations.unsafeWrap(bytes.flip());
    }

    /** @throws IllegalArgumentException if {@code row} is not the row key of a field */
    public static FieldKey of(ByteString row) {
        var field = parse(row);
        if (field == null) {
            throw new IllegalArgumentException(
                    "a row key of " + row.size() + " bytes is not the key of a field: it is corrupt");
        }
        return field;
    }

    /** The key of the collection that a row belongs to; empty if {@code row} is only a bound between collections. */
    public static Optional<ByteString> keyOf(ByteString row) {
        return Optional.ofNullable(parse(row)).map(FieldKey::key);
    }

    private static @Nullable FieldKey parse(ByteString row) {
        var key = ByteBuffer.allocate(row.size());
        for (int i = 0; i + 1 < row.size(); i++) {
            byte next = row.byteAt(i);
            if (next == 0 && row.byteAt(i + 1) == 0) {
                return new FieldKey(UnsafeByteOperations.unsafeWrap(key.flip()), row.substring(i + 2));
            }
            key.put(next);
            i += next == 0 ? 1 : 0;
        }
        return null;
    }
}
