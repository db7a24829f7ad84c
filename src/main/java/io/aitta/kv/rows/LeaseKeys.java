package io.aitta.kv.rows;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;

/**
 * The reserved keys of a table's leases. Each lease has one, which lists the keys that are attached to it. It is an ordinary set to
 * replication, transactions, backups and loads. But no request of a client may name it, no range has it, and no range deletion
 * or flush removes it: the partitions are flushed one by one, so a key that is attached meanwhile would otherwise lose its lease and stay
 * forever.
 */
public final class LeaseKeys {
    /**
     * Its hash tag lets a scan find all leases of a table with one seek. Releases up to 0.6.0 have accepted any key, so the rest is a
     * random number of 128 bits, which none of their keys has by chance. It is stored, and must never change.
     */
    private static final ByteString PREFIX =
            ByteString.copyFrom("\u00ff{aitta-leases}94UPMDzs6occoELjUqwYCp", StandardCharsets.ISO_8859_1);

    public static final KeySpan SPAN = KeySpan.ofPrefix(PREFIX);

    /** The message that rejects a client's key. */
    public static final String RESERVED = "this key is reserved for leases; use another key";

    private static final int BUCKET = KeyHash.bucketOf(PREFIX.toByteArray());

    private record RowRange(byte[] from, byte[] to) {}

    /** In ascending order. */
    private static final List<RowRange> ROWS = List.of(
            new RowRange(OrderedIndex.row(SPAN.from()), OrderedIndex.row(SPAN.to())),
            new RowRange(RowLayout.fieldsStart(BUCKET, SPAN), RowLayout.fieldsEnd(BUCKET, SPAN)),
            new RowRange(RowLayout.valuesStart(BUCKET, SPAN), RowLayout.valuesEnd(BUCKET, SPAN)));

    private LeaseKeys() {}

    public static ByteString of(String lease) {
        return PREFIX.concat(ByteString.copyFromUtf8(lease));
    }

    /** The inverse of {@link #of}. */
    public static String idIn(ByteString key) {
        return key.substring(PREFIX.size()).toStringUtf8();
    }

    public static boolean contains(ByteString key) {
        return key.size() >= PREFIX.size() && key.byteAt(0) == PREFIX.byteAt(0) && key.startsWith(PREFIX);
    }

    /** The parts of a span that have no leases. */
    public static List<KeySpan> around(KeySpan span) {
        return Stream.of(new KeySpan(ByteString.EMPTY, SPAN.from()), new KeySpan(SPAN.to(), ByteString.EMPTY))
                .map(span::intersection)
                .filter(part -> !part.isEmpty())
                .toList();
    }

    /** A writer whose range deletions leave the rows of leases alone. */
    static RowLayout.Writer sparedBy(RowLayout.Writer rows) {
        return new RowLayout.Writer() {
            @Override
            public void put(byte[] key, byte[] row) {
                rows.put(key, row);
            }

            @Override
            public void delete(byte[] key) {
                rows.delete(key);
            }

            @Override
            public void deleteRange(byte[] from, byte[] to) {
                byte[] next = from;
                for (RowRange spared : ROWS) {
                    if (isBefore(next, spared.to) && isBefore(spared.from, to)) {
                        deleteIfAny(next, spared.from);
                        next = spared.to;
                    }
                }
                deleteIfAny(next, to);
            }

            private void deleteIfAny(byte[] from, byte[] to) {
                if (isBefore(from, to)) {
                    rows.deleteRange(from, to);
                }
            }
        };
    }

    private static boolean isBefore(byte[] rowKey, byte[] other) {
        return Arrays.compareUnsigned(rowKey, other) < 0;
    }
}
