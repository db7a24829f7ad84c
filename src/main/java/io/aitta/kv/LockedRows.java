package io.aitta.kv;

import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.Rows;
import io.aitta.proto.record.v1.RowsRequest;
import io.aitta.proto.record.v1.SnapshotRow;
import io.aitta.proto.record.v1.StoredValue;

/**
 * Serves the rows of locked keys to the table's coordinator. These rows do not change during their turn, so any replica
 * that has applied the locks can serve them.
 */
final class LockedRows {
    /** A response takes no further row once it has this size. */
    private static final int MAX_BYTES = 1 << 20;

    /** What is counted for each row apart from its bytes, so that a response of tiny rows is bounded on the heap too. */
    private static final int ROW_OVERHEAD = 32;

    /** A response also ends once the rows of its ranges had this size before their strings were omitted. */
    private static final int MAX_PASSED_BYTES = 16 << 20;

    private final RowReader rows;
    private long bytes;
    private long passedBytes;

    private LockedRows(RowReader rows) {
        this.rows = rows;
    }

    static Rows serve(RowsRequest request, RowReader rows) {
        return new LockedRows(rows).serve(request);
    }

    private Rows serve(RowsRequest request) {
        var response = Rows.newBuilder();
        for (int i = 0; i < request.getKeysCount() && !isFull(); i++) {
            byte[] row = rows.get(request.getKeys(i).toByteArray());
            var found = response.addFoundBuilder();
            if (row != null) {
                found.setRow(UnsafeByteOperations.unsafeWrap(row));
            }
            bytes += ROW_OVERHEAD + (row == null ? 0 : row.length);
        }
        for (int i = 0; i < request.getRangesCount() && !isFull(); i++) {
            response.addRuns(run(request.getRanges(i)));
        }
        return response.build();
    }

    private Rows.Run run(RowsRequest.Range range) {
        var run = Rows.Run.newBuilder();
        boolean isStopped = rows.visit(
                range.getFrom().toByteArray(), range.getTo().toByteArray(), range.getReverse(), (key, stored) -> {
                    if (run.getRowsCount() > 0 && (run.getRowsCount() >= range.getLimit() || isFull())) {
                        return false;
                    }
                    byte[] row = range.getOmitsBytes() ? withoutBytes(stored) : stored;
                    run.addRows(SnapshotRow.newBuilder()
                            .setKey(UnsafeByteOperations.unsafeWrap(key))
                            .setRow(UnsafeByteOperations.unsafeWrap(row)));
                    bytes += ROW_OVERHEAD + key.length + row.length;
                    passedBytes += stored.length;
                    return true;
                });
        return run.setIsComplete(!isStopped).build();
    }

    private boolean isFull() {
        return bytes >= MAX_BYTES || passedBytes >= MAX_PASSED_BYTES;
    }

    private byte[] withoutBytes(byte[] row) {
        return Chunks.withoutBytes(rows.parse(StoredValue.parser(), row)).toByteArray();
    }
}
