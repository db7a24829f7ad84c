package io.aitta.storage.rocksdb;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Parser;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.rows.RequestRows;
import io.aitta.kv.rows.RowBatch;
import io.aitta.kv.rows.RowLayout;
import io.aitta.proto.record.v1.SnapshotRow;
import io.aitta.proto.record.v1.SnapshotRows;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/** Writes and decodes rows, and encodes and decodes the chunks in which rows are sent. It avoids needless copies of rows. */
final class Rows {
    static final int RECORD_VERSION = 1;

    private Rows() {}

    /** @throws StoreException if the row is corrupt */
    static <T> T parse(Parser<T> parser, byte[] row) {
        try {
            return parseAliased(parser, row);
        } catch (InvalidProtocolBufferException e) {
            throw StoreException.corrupt("a row does not decode: " + e.getMessage());
        }
    }

    static void add(RowBatch rows, int dataId, WriteBatch batch) throws RocksDBException {
        for (var range : rows.deletedRanges().entrySet()) {
            batch.deleteRange(RowKeys.row(dataId, range.getKey()), RowKeys.row(dataId, range.getValue()));
        }
        for (var row : rows.rows().entrySet()) {
            byte[] key = RowKeys.row(dataId, row.getKey());
            if (row.getValue() == RowBatch.TOMBSTONE) {
                batch.delete(key);
            } else {
                batch.put(key, row.getValue());
            }
        }
    }

    static ReplicaStore.Chunk toChunk(List<SnapshotRow> rows, boolean isLast) {
        var bytes = SnapshotRows.newBuilder()
                .setRecordVersion(RECORD_VERSION)
                .addAllRows(rows)
                .build()
                .toByteArray();
        return new ReplicaStore.Chunk(bytes, lastKeyOf(rows), isLast, checksum(bytes));
    }

    private static byte @Nullable [] lastKeyOf(List<SnapshotRow> rows) {
        return rows.isEmpty() ? null : rows.get(rows.size() - 1).getKey().toByteArray();
    }

    /** @throws IllegalArgumentException if the chunk is corrupt, or of a newer release */
    static List<SnapshotRow> rowsIn(ReplicaStore.Chunk chunk) {
        int checksum = checksum(chunk.rows());
        if (checksum != chunk.checksum()) {
            throw new IllegalArgumentException(String.format(
                    Locale.ROOT,
                    "a chunk of %d bytes has checksum %08x, not %08x as when it was made: it was corrupted in transit",
                    chunk.rows().length,
                    checksum,
                    chunk.checksum()));
        }
        SnapshotRows rows;
        try {
            rows = parseAliased(SnapshotRows.parser(), chunk.rows());
        } catch (InvalidProtocolBufferException e) {
            throw new IllegalArgumentException("a chunk of a snapshot does not decode", e);
        }
        if (rows.getRecordVersion() != RECORD_VERSION) {
            throw new IllegalArgumentException("a chunk has record version "
                    + Integer.toUnsignedString(rows.getRecordVersion()) + "; this release knows " + RECORD_VERSION);
        }
        for (SnapshotRow row : rows.getRowsList()) {
            requireRowKey(row.getKey());
        }
        // The checksum does not cover the field lastRow, and a transfer that resumed after a wrong row would skip rows.
        if (!Arrays.equals(chunk.lastRow(), lastKeyOf(rows.getRowsList()))) {
            throw new IllegalArgumentException("a chunk does not end with the row that it names as its last");
        }
        return rows.getRowsList();
    }

    private static void requireRowKey(ByteString key) {
        int least = key.size() < RowLayout.PREFIX_BYTES
                ? Integer.MAX_VALUE
                : switch (key.byteAt(1)) {
                    case RowLayout.SESSION -> 1 + Integer.BYTES;
                    case RowLayout.VALUE, RowLayout.ORDERED, RowLayout.INDEXES -> 1;
                    case RowLayout.FIELD -> 1 + 2;
                    case RowLayout.EXPIRY -> Long.BYTES + 1;
                    case RowLayout.REQUEST -> RequestRows.KEY_BYTES - RowLayout.PREFIX_BYTES;
                    default -> Integer.MAX_VALUE;
                };
        if (key.size() - RowLayout.PREFIX_BYTES < least) {
            throw new IllegalArgumentException(
                    "a chunk has a row that is no session, value, field or entry of an index");
        }
    }

    private static <T> T parseAliased(Parser<T> parser, byte[] bytes) throws InvalidProtocolBufferException {
        var in = UnsafeByteOperations.unsafeWrap(bytes).newCodedInput();
        in.enableAliasing(true);
        return parser.parseFrom(in);
    }

    private static int checksum(byte[] bytes) {
        var crc = new CRC32C();
        crc.update(bytes, 0, bytes.length);
        return (int) crc.getValue();
    }
}
