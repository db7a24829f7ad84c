package io.aitta.kv;

import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.Rows;
import io.aitta.proto.record.v1.RowsRequest;
import io.aitta.proto.record.v1.SnapshotRow;

/**
 * Serves the rows of locked keys to the table's coordinator. These rows do not change during their turn, so any replica
 * that has applied the locks can serve them.
 */
final class LockedRows {
    /** A response takes no further row once it has this size. */
    private static final int MAX_BYTES = 1 << 20;

    /** What is counted for each row apart from its bytes, so that a response of tiny rows is bounded on the heap too. */
    private static final int ROW_OVERHEAD = 32;

    private final RowReader rows;
    private long bytes;

    private LockedRows(RowReader rows) {
        this.rows = rows;
    }

    static Rows serve(RowsRequest request, RowReader rows) {
        return new LockedRows(rows).serve(request);
    }

    private Rows serve(RowsRequest request) {
        var response = Rows.newBuilder();
        for (int i = 0; i < request.getKeysCount() && bytes < MAX_BYTES; i++) {
            byte[] row = rows.get(request.getKeys(i).toByteArray());
            var found = response.addFoundBuilder();
            if (row != null) {
                found.setRow(UnsafeByteOperations.unsafeWrap(row));
            }
            bytes += ROW_OVERHEAD + (row == null ? 0 : row.length);
        }
        for (int i = 0; i < request.getRangesCount() && bytes < MAX_BYTES; i++) {
            response.addRuns(run(request.getRanges(i)));
        }
        return response.build();
    }

    private Rows.Run run(RowsRequest.Range range) {
        var run = Rows.Run.newBuilder();
        boolean isStopped = rows.visit(
                range.getFrom().toByteArray(), range.getTo().toByteArray(), range.getReverse(), (key, row) -> {
                    if (run.getRowsCount() > 0 && (run.getRowsCount() >= range.getLimit() || bytes >= MAX_BYTES)) {
                        return false;
                    }
                    run.addRows(SnapshotRow.newBuilder()
                            .setKey(UnsafeByteOperations.unsafeWrap(key))
                            .setRow(UnsafeByteOperations.unsafeWrap(row)));
                    bytes += ROW_OVERHEAD + key.length + row.length;
                    return true;
                });
        return run.setIsComplete(!isStopped).build();
    }
}
