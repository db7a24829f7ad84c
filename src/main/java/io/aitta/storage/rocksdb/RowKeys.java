package io.aitta.storage.rocksdb;

import com.google.protobuf.ByteString;
import io.aitta.kv.KeySpan;
import io.aitta.kv.RowLayout;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;

/**
 * The keys of RocksDB's one key space. Each partition has a number, its <em>data id</em>, and all of its rows start
 * with it:
 * <pre>
 *   0 0                                  the format of this key space
 *   0 1                                  the next free data id
 *   0 2 name of a partition              its data id
 *   id 0                                 the replica's apply state
 *   id 1 generation row key              a row of the partition, as RowLayout says
 * </pre>
 * Data ids and generations have four bytes, big-endian; the
 * other numbers have one byte. Everything before a key has a fixed length, so no key can be in the range of another.
 * Data ids count from 1 and are never used again.
 */
final class RowKeys {
    /** The length of the prefix before the type of a row: data id, one byte, generation. */
    static final int GENERATION_PREFIX_BYTES = 9;

    static final byte[] FORMAT = {0, 0, 0, 0, 0};
    static final byte[] NEXT_DATA_ID = {0, 0, 0, 0, 1};
    private static final byte[] NAMES = {0, 0, 0, 0, 2};

    private RowKeys() {}

    static byte[] name(String partition) {
        return join(NAMES, partition.getBytes(StandardCharsets.UTF_8));
    }

    static byte[] namesStart() {
        return NAMES;
    }

    static byte[] namesEnd() {
        return dataIdStart(1);
    }

    static String nameIn(byte[] rowKey) {
        return new String(rowKey, NAMES.length, rowKey.length - NAMES.length, StandardCharsets.UTF_8);
    }

    static byte[] dataIdStart(int dataId) {
        return ByteBuffer.allocate(4).putInt(dataId).array();
    }

    static byte[] dataIdEnd(int dataId) {
        return dataIdStart(dataId + 1);
    }

    static byte[] applyState(int dataId) {
        return ByteBuffer.allocate(5).putInt(dataId).put((byte) 0).array();
    }

    static byte[] generationStart(int dataId, int generation) {
        return ByteBuffer.allocate(GENERATION_PREFIX_BYTES)
                .putInt(dataId)
                .put((byte) 1)
                .putInt(generation)
                .array();
    }

    static byte[] generationEnd(int dataId, int generation) {
        return generationStart(dataId, generation + 1);
    }

    static byte[] row(int dataId, int generation, byte type, ByteString key) {
        var bytes = new byte[GENERATION_PREFIX_BYTES + 1 + key.size()];
        ByteBuffer.wrap(bytes).putInt(dataId).put((byte) 1).putInt(generation).put(type);
        key.copyTo(bytes, GENERATION_PREFIX_BYTES + 1);
        return bytes;
    }

    /** The row key at which the values of a span end (excluded). */
    static byte[] valuesEnd(int dataId, int generation, KeySpan span) {
        return join(generationStart(dataId, generation), RowLayout.valuesEnd(span));
    }

    /** The timestamp at the start of the remaining row key. */
    static long leadingLong(ByteString row) {
        if (row.size() < Long.BYTES) {
            throw StoreException.corrupt("a row that should begin with a number of eight bytes is shorter");
        }
        return row.asReadOnlyByteBuffer().getLong();
    }

    /** The immediate successor of a key: the key followed by a zero byte. */
    static ByteString after(ByteString key) {
        return key.concat(ByteString.copyFrom(new byte[1]));
    }

    static byte[] join(byte[] first, byte[] second) {
        return ByteBuffer.allocate(first.length + second.length)
                .put(first)
                .put(second)
                .array();
    }
}
