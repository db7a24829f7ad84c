package io.aitta.redis.search.query;

import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.search.fields.QueryBudget;
import io.aitta.redis.search.query.rows.Columns;
import io.aitta.redis.search.query.rows.Documents;
import io.aitta.redis.search.query.rows.Row;
import io.aitta.redis.search.query.rows.Rows;
import org.jspecify.annotations.Nullable;

/** An aggregation that pauses between pages. It keeps its index reader and its snapshot until it is closed. Not thread-safe. */
final class Cursor {
    /** An estimate for the pipeline, and for the readers of segments that only this cursor keeps open. */
    static final int BASE_BYTES = 32 << 10;

    /** A page ends early at this size, since it takes up to twenty times as much heap. */
    private static final int PAGE_BYTES = 1 << 20;

    private final Rows rows;
    private final Columns columns;
    private final Documents documents;
    private final QueryBudget budget;
    private final int indexSize;
    private final Runnable releaseView;

    /** The first row of the next page; null before the first page and after the last. */
    private @Nullable Row next;

    /** @param indexSize the number of documents. The reader has a bit for each, which tells whether it is deleted */
    Cursor(Rows rows, Columns columns, Documents documents, QueryBudget budget, int indexSize, Runnable releaseView) {
        this.rows = rows;
        this.columns = columns;
        this.documents = documents;
        this.budget = budget;
        this.indexSize = indexSize;
        this.releaseView = releaseView;
    }

    /** After an exception, the position is undefined, and the cursor must be closed. */
    RedisReply nextPage(long maxRows, boolean isResp3) {
        var results = new Results(isResp3);
        long bytes = 0;
        long heapBytes = 0;
        var row = next == null ? rows.next() : next;
        for (long count = 0; row != null && count < maxRows && heapBytes < budget.windowBytes(); count++) {
            var meter = new Results.Meter(budget);
            var properties = meter.properties(columns, row);
            heapBytes += meter.heldBytes();
            bytes += properties.getSerializedSize();
            if (count > 0 && bytes > Math.min(PAGE_BYTES, budget.maxReplyBytes())) {
                break;
            }
            results.add(Results.PROPERTIES, properties);
            results.endResult();
            row = rows.next();
        }
        next = row;
        budget.release(heapBytes);
        // The client of a late page gets an error. If the cursor stayed open, a retry would skip that page.
        budget.checkTime();
        return results.build(rows.total());
    }

    boolean hasMore() {
        return next != null;
    }

    /** Frees all but {@code rowBytes} of the rows that were sorted or grouped ahead, and returns the cursor's heap size. */
    long pause(long rowBytes) {
        budget.pause();
        documents.forget();
        rows.shrinkTo(rowBytes);
        return budget.heldBytes() + BASE_BYTES + indexSize / Byte.SIZE + (next == null ? 0 : next.retain());
    }

    void resume(QueryBudget request) {
        budget.continueWith(request);
    }

    void close() {
        releaseView.run();
    }
}
