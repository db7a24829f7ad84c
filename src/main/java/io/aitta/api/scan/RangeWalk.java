package io.aitta.api.scan;

import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.kv.rows.Selection.Mode;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.storage.rocksdb.ReplicaStore.Page;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/**
 * Pages through a range within one call, for a request that is no scan. Each partition is read from one snapshot. If that
 * is lost, the request fails rather than continuing on another one.
 */
record RangeWalk(TableScan scan, Call call) {
    private static final int PAGE_ROWS = 512;
    /** The size limit for the keys and values in a page. It may be exceeded by one row. */
    private static final int PAGE_BYTES = 256 << 10;

    /** Only a count reads values, from which it gets their size if a replica does not count them itself. */
    static RangeWalk of(SlotReader reader, ResolvedRange range, Mode mode, Call call) {
        var start = Cursor.at(range.slots(), null);
        var options =
                ScanRequest.newBuilder().setKeysOnly(mode != Mode.COUNTING).build();
        return new RangeWalk(new TableScan(reader, range, mode, options, start, call.memory()), call);
    }

    /**
     * Visits all keys. Only one page is in memory.
     *
     * @param visitor receives every page, which can be empty. The next page follows when the returned stage completes.
     *     If the stage fails, so does the visit
     * @return fails with an {@link ApiException} if the range cannot be read to its end
     */
    CompletionStage<Void> visit(Function<Page, CompletionStage<?>> visitor) {
        return CompletableFuture.completedFuture(null)
                .thenCompose(begin -> visitRest(visitor))
                .exceptionally(failure -> {
                    scan.releaseSnapshots();
                    throw retryable(ApiException.of(failure));
                });
    }

    /** Reads only the first key. */
    CompletionStage<?> begin() {
        scan.releaseSnapshots();
        return scan.read(1, PAGE_BYTES, call.deadlineNanos());
    }

    private CompletionStage<Void> visitRest(Function<Page, CompletionStage<?>> visitor) {
        if (scan.hasEnded()) {
            return CompletableFuture.completedFuture(null);
        }
        if (call.isExpired()) {
            throw ApiException.of(
                    ErrorReason.DEADLINE_EXCEEDED,
                    "the deadline passed before all keys of the range were read; use a longer one, or a smaller range");
        }
        if (call.context().isCancelled()) {
            throw ApiException.of(ErrorReason.CONNECTION_LOST, "the client has cancelled the call");
        }
        return scan.readPage(PAGE_ROWS, PAGE_BYTES, call.deadlineNanos())
                .thenCompose(page -> visitor.apply(page).thenCompose(done -> visitRest(visitor)));
    }

    /**
     * Converts SCAN_EXPIRED to a retryable error, because the client did not ask for a scan and has no cursor. Other
     * errors are returned unchanged.
     */
    private static ApiException retryable(ApiException error) {
        return error.reason() == ErrorReason.SCAN_EXPIRED
                ? ApiException.of(
                        ErrorReason.NO_PRIMARY,
                        "the node that looked for the keys was lost, or has too many other scans; send the request again")
                : error;
    }
}
