package io.aitta.storage.rocksdb;

import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.proto.record.v1.ApplyStateRecord;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/**
 * The keys of RocksDB's one key space:
 *
 * <pre>
 *   0 0                      the format of this key space
 *   0 1 partition            a replica's apply state, which names its data id and its slots
 *   data-id bucket ...       a row of a partition, as RowLayout says
 * </pre>
 *
 * The first number has four bytes, big-endian. A <em>data id</em> is a positive number that this node assigns, as the
 * prefix of a replica's rows. So a replica's rows are one range, and a split only divides that range: both halves keep
 * the data id. A snapshot is received under a new data id. Rows that no apply state covers are garbage.
 */
final class RowKeys {
    static final int DATA_ID_BYTES = Integer.BYTES;

    static final byte[] FORMAT = {0, 0, 0, 0, 0};
    static final Range APPLY_STATES = new Range(new byte[] {0, 0, 0, 0, 1}, new byte[] {0, 0, 0, 0, 2, 0});
    static final Range DATA = new Range(bucketStart(1, 0), bucketStart(Integer.MAX_VALUE, 0));

    /** @param to exclusive */
    record Range(byte[] from, byte[] to) {
        boolean contains(byte[] key) {
            return Arrays.compareUnsigned(from, key) <= 0 && Arrays.compareUnsigned(key, to) < 0;
        }

        boolean isEmpty() {
            return Arrays.compareUnsigned(from, to) >= 0;
        }

        boolean overlaps(Range other) {
            return contains(other.from) || other.contains(from);
        }
    }

    private RowKeys() {}

    static byte[] applyState(PartitionId partition) {
        byte[] name = partition.encoded().getBytes(StandardCharsets.UTF_8);
        return ByteBuffer.allocate(APPLY_STATES.from.length + name.length)
                .put(APPLY_STATES.from)
                .put(name)
                .array();
    }

    /** @throws IllegalArgumentException if the key does not end with the name of a partition */
    static PartitionId partitionIn(byte[] applyStateKey) {
        int at = APPLY_STATES.from.length;
        return PartitionId.parse(new String(applyStateKey, at, applyStateKey.length - at, StandardCharsets.UTF_8));
    }

    /** All rows of a replica. */
    static Range rowsOf(ApplyStateRecord replica) {
        return rowsOf(replica.getDataId(), SlotRanges.of(replica));
    }

    static Range rowsOf(int dataId, SlotRange slots) {
        return new Range(bucketStart(dataId, slots.firstBucket()), bucketStart(dataId, slots.lastBucket() + 1));
    }

    private static byte[] bucketStart(int dataId, int bucket) {
        return row(dataId + bucket / KeyHash.BUCKETS, new byte[] {(byte) bucket});
    }

    static byte[] row(int dataId, byte[] rowKey) {
        return ByteBuffer.allocate(DATA_ID_BYTES + rowKey.length)
                .putInt(dataId)
                .put(rowKey)
                .array();
    }

    /**
     * The key range of the one collection that contains all of {@code keys}; null if no single collection does. All
     * keys are without a data id. The result's lower bound is not the key of any row: it is the collection's prefix
     * ({@link io.aitta.kv.rows.FieldKey}) without the second of its two final zeros.
     */
    static @Nullable Range collectionAround(Range keys) {
        byte[] first = keys.from();
        if (RowLayout.typeOf(first) != RowLayout.FIELD) {
            return null;
        }
        for (int i = RowLayout.PREFIX_BYTES; i + 1 < first.length; i++) {
            if (first[i] == 0 && first[i + 1] == 0) {
                byte[] end = Arrays.copyOf(first, i + 2);
                end[i + 1] = 1;
                return Arrays.compareUnsigned(keys.to(), end) <= 0 ? new Range(Arrays.copyOf(first, i + 1), end) : null;
            }
        }
        return null;
    }

    /** The inverse of {@link #row}. */
    static byte[] withoutDataId(byte[] key) {
        return Arrays.copyOfRange(key, DATA_ID_BYTES, key.length);
    }
}
