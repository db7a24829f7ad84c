package io.aitta.storage.rocksdb;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.kv.rows.RowLayout;
import io.aitta.proto.record.v1.SnapshotRow;
import io.aitta.proto.record.v1.StoredValue;
import java.util.ArrayList;

/** Changes a replica without a log entry, to test whether such differences are found. */
public final class Planted {
    private Planted() {}

    /** Makes a store behave as if it had this size, unless a {@link DiskMonitor} watches it. */
    public static void size(RocksStore store, long bytes) {
        store.sizeCompactionsFor(bytes);
    }

    /** Gives the key another value. Nothing else may be applied meanwhile. */
    public static void value(ReplicaStore replica, String key, String other) {
        var typed = ByteString.copyFrom(RowLayout.value(ByteString.copyFromUtf8(key)));
        var rows = new ArrayList<SnapshotRow>();
        try (var snapshot = replica.view()) {
            for (SnapshotRow row : Rows.rowsIn(snapshot.next(null, Integer.MAX_VALUE))) {
                rows.add(row.getKey().equals(typed) ? with(row, other) : row);
            }
            if (rows.stream().noneMatch(row -> row.getKey().equals(typed))) {
                throw new IllegalArgumentException("there is no key '" + key + "' to give another value");
            }
            var staging = replica.stage();
            staging.write(Rows.toChunk(rows, true));
            staging.install(snapshot.applyState());
        }
    }

    /** Lets snapshots of a few rows take the path of large ones. See {@link IncomingRows.Sizes}. */
    public static void ingestSooner(Store store, long memtableBytes, long fileBytes) {
        ((RocksStore) store).stagingSizes = new IncomingRows.Sizes(memtableBytes, fileBytes);
    }

    /** Flushes RocksDB, but leaves the dirty rows in the row cache. */
    public static void flushWithoutDirtyRows(Store store) {
        var engine = ((RocksStore) store).engine();
        engine.guard().runIfOpen("flush", engine::flush);
    }

    /** Makes a store treat its disk as slow, although its files are in the page cache. */
    public static DiskLatency slowDisk(Store store) {
        var latency = ((RocksStore) store).diskLatency();
        latency.assumeSlow();
        return latency;
    }

    private static SnapshotRow with(SnapshotRow row, String value) {
        try {
            return row.toBuilder()
                    .setRow(StoredValue.parseFrom(row.getRow()).toBuilder()
                            .setValue(ByteString.copyFromUtf8(value))
                            .build()
                            .toByteString())
                    .build();
        } catch (InvalidProtocolBufferException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Whether RocksDB has rows that belong to no replica. */
    public static boolean hasOrphanedRows(Store store) {
        var owned = store.partitions().stream()
                .map(id -> RowKeys.rowsOf(store.replica(id).applyState()))
                .toList();
        try (var rows = ((RocksStore) store).engine().db().newIterator()) {
            for (rows.seek(RowKeys.DATA.from()); rows.isValid(); rows.next()) {
                if (owned.stream().noneMatch(range -> range.contains(rows.key()))) {
                    return true;
                }
            }
            return false;
        }
    }
}
