package io.aitta.kv.rows;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.IndexChange;
import io.aitta.proto.record.v1.StoredIndex;
import java.util.Arrays;
import java.util.Optional;
import java.util.function.BiConsumer;

/**
 * The rows that define a partition's search indexes. They are not keys, so no scan, count or watch sees them. Deleting
 * all keys deletes the indexes and aliases too, as in Redis.
 *
 * <pre>
 *   0 9 'b'         StoredIndex: the total size of the indexes and aliases
 *   0 9 'i' name    StoredIndex: an index
 *   0 9 'l' name    StoredIndex: an alias
 *   0 9 's'         the seal: the partition is about to split or has split, and accepts no index
 * </pre>
 */
public final class IndexRows {

    /** The kinds of rows that have a name. */
    public enum Kind {
        INDEX("i"),
        ALIAS("l");

        private final ByteString prefix;

        Kind(String prefix) {
            this.prefix = ByteString.copyFromUtf8(prefix);
        }

        public ByteString row(ByteString name) {
            return prefix.concat(name);
        }
    }

    public static final ByteString TOTAL = ByteString.copyFromUtf8("b");

    public static final ByteString SEAL = ByteString.copyFromUtf8("s");

    private static final byte[] SEAL_KEY = key(SEAL);

    private IndexRows() {}

    public static Optional<StoredIndex> get(RowReader rows, ByteString row) {
        return Optional.ofNullable(rows.get(key(row))).map(bytes -> rows.parse(StoredIndex.parser(), bytes));
    }

    /** Visits the indexes or the aliases, in the order of their names. */
    public static void forEach(RowReader rows, Kind kind, BiConsumer<ByteString, StoredIndex> visitor) {
        rows.visit(key(kind.prefix), key(KeySpan.ofPrefix(kind.prefix).to()), (key, row) -> {
            visitor.accept(RowLayout.keyIn(key).substring(1), rows.parse(StoredIndex.parser(), row));
            return true;
        });
    }

    public static boolean hasOtherIndex(RowReader rows, ByteString name) {
        var prefix = Kind.INDEX.prefix;
        return rows.visit(
                key(prefix),
                key(KeySpan.ofPrefix(prefix).to()),
                (key, row) -> RowLayout.keyIn(key).equals(Kind.INDEX.row(name)));
    }

    static void write(IndexChange change, RowLayout.Writer rows) {
        if (change.hasValue()) {
            rows.put(key(change.getRow()), change.getValue().toByteArray());
        } else {
            rows.delete(key(change.getRow()));
        }
    }

    /** Deletes a range of rows. The seal stays, because deleting all keys does not cancel a split. */
    static void deleteAllButSeal(byte[] from, byte[] to, RowLayout.Writer rows) {
        if (Arrays.compareUnsigned(from, SEAL_KEY) < 0 && Arrays.compareUnsigned(SEAL_KEY, to) < 0) {
            rows.deleteRange(from, SEAL_KEY);
            rows.deleteRange(RowLayout.after(SEAL_KEY), to);
        } else {
            rows.deleteRange(from, to);
        }
    }

    private static byte[] key(ByteString row) {
        return RowLayout.row(0, RowLayout.INDEXES, row);
    }
}
