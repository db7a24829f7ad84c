package io.aitta.backup.restore;

import io.aitta.backup.RowDigest;
import io.aitta.kv.stream.StreamElements;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.ValueType;
import io.aitta.transfer.ItemHash;
import io.aitta.transfer.Row;
import java.util.NavigableMap;
import java.util.OptionalLong;
import java.util.TreeMap;

/**
 * A digest of a table as its clients see it, by which a restore compares what it has written with what it reads back.
 * Unlike a {@link RowDigest}, it does not depend on how the values are stored. It is the sum of a hash of each string
 * and of each element, with its key, type and expiry time. Not thread-safe.
 *
 * <p>Values expire while a restore runs, and its end is not known in advance. So there is one sum for each span of
 * expiry times, and the spans that may have begun by the end are left out. A span is at most an eighth as long as its
 * distance from the start, so there are fewer than 500.
 */
final class ValueDigest {
    private static final int SIGNIFICANT_BITS = 4;

    /** @param values the number of strings and elements */
    record Sum(long keys, long values, long hash) {
        private static final Sum NONE = new Sum(0, 0, 0);

        private Sum plus(Sum more) {
            return new Sum(keys + more.keys, values + more.values, hash + more.hash);
        }

        /** The number of keys may differ, because a hash disappears when its last field expires. */
        boolean hasValuesOf(Sum other) {
            return values == other.values && hash == other.hash;
        }
    }

    private final long startMillis;

    /** By the start of their span, in milliseconds after {@link #startMillis}. */
    private final NavigableMap<Long, Sum> sums = new TreeMap<>();

    private long expiredFields;

    /** @param startMillis the cluster's time when the writing starts. Compared digests must have the same */
    ValueDigest(long startMillis) {
        this.startMillis = startMillis;
    }

    /** @param keyExpiry in Unix milliseconds; empty if the key never expires */
    void add(Row row, OptionalLong keyExpiry) {
        long keyMillis = keyExpiry.orElse(Long.MAX_VALUE);
        if (row.offset() == 0) {
            add(keyMillis, new Sum(1, 0, 0));
        }
        long position = row.offset();
        for (Element element : row.elements()) {
            // A stream that has only the default settings may or may not store them.
            if (row.type() == ValueType.VALUE_TYPE_STREAM && element.equals(StreamElements.NO_IDEMPOTENCY)) {
                continue;
            }
            long hash = ItemHash.start(element.items())
                    .putBytes(row.key().asReadOnlyByteBuffer())
                    .putInt(row.type().getNumber())
                    .putLong(keyMillis)
                    .putLong(row.type() == ValueType.VALUE_TYPE_LIST ? position++ : 0)
                    .hash()
                    .asLong();
            long fieldMillis = row.type() == ValueType.VALUE_TYPE_HASH ? element.expiresAtMillis() : 0;
            if (fieldMillis != 0 && fieldMillis <= startMillis && keyMillis > startMillis) {
                expiredFields++;
            }
            add(fieldMillis == 0 ? keyMillis : Math.min(keyMillis, fieldMillis), new Sum(0, 1, hash));
        }
    }

    private void add(long expiresAtMillis, Sum more) {
        long distance = Math.max(0, expiresAtMillis - startMillis);
        int shift = Math.max(0, Long.SIZE - Long.numberOfLeadingZeros(distance) - SIGNIFICANT_BITS);
        sums.merge(distance >> shift << shift, more, Sum::plus);
    }

    /** The sum of the spans that begin after a time, in Unix milliseconds. None of their values has expired by then. */
    Sum outliving(long millis) {
        return sums.tailMap(Math.max(0, millis - startMillis), false).values().stream()
                .reduce(Sum.NONE, Sum::plus);
    }

    /** The number of hash fields that had expired at the start, although their key had not. */
    long expiredFields() {
        return expiredFields;
    }
}
