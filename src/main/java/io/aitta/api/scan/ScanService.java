package io.aitta.api.scan;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.PageSource;
import io.aitta.api.Routing;
import io.aitta.api.TableRoutes;
import io.aitta.api.keys.ExpiryClock;
import io.aitta.api.keys.ReadFreshness;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.kv.rows.RangeDigest;
import io.aitta.kv.rows.Selection.Mode;
import io.aitta.kv.types.CollectionCodec;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.platform.config.LimitSettings;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.RangeCondition;
import io.aitta.proto.v1.ScanEntry;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.proto.v1.ScanResponse;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Function;
import org.apache.pekko.NotUsed;
import org.apache.pekko.stream.javadsl.Source;
import org.jspecify.annotations.Nullable;

/**
 * Serves scans, page by page or as a stream of pages. The next page of a stream is read when the client has taken the
 * last one. This node holds at most one page for each scan; the snapshots are kept by the replicas that serve it.
 */
public record ScanService(
        PartitionAccess partitions, Routing routing, LimitSettings limits, CollectionCodec collections) {
    /** The approximate size of a page, which a scan holds in memory. It may exceed this by one row, and a
     * {@linkplain Row#isLarge large} row is alone in its page. */
    private static final int PAGE_BYTES = 512 << 10;
    /**
     * The page size of a streaming scan. Until the client reads a page, it is in memory twice: as rows and as encoded
     * bytes.
     */
    private static final int STREAM_PAGE_BYTES = 128 << 10;

    /**
     * If a merged page of an ordered scan is smaller than this, further reads fill it up, which saves the client a
     * request.
     */
    private static final int SHORT_PAGE_BYTES = 32 << 10;

    static final int PAGE_ROWS = 8_192;
    static final int ENTRY_OVERHEAD_BYTES = 160;
    /**
     * The maximum number of partition reads for one page. If none of them has found a key, the page is empty and only
     * advances the cursor.
     */
    private static final int MAX_READS = 64;

    /**
     * Serves a scan as a stream of pages. The call's timeout applies to each page separately; the client decides how
     * long the whole stream may take.
     */
    public Source<ScanResponse, NotUsed> scan(ScanRequest request, Call call) {
        return PageSource.of(() -> new ScanStream(request, call), ScanStream::next, ScanStream::close, call.memory());
    }

    /** Waits out the switch of a load. Only a scan that has sent no page can continue in the next generation. */
    private final class ScanStream {
        private final ScanRequest request;
        private volatile Scan scan;

        ScanStream(ScanRequest request, Call call) {
            this.request = request;
            scan = new Scan(request, call.remainingNanos(), call);
        }

        CompletionStage<Optional<ScanResponse>> next() {
            long deadlineNanos = System.nanoTime() + scan.pageNanos;
            return routing.acrossSwitch(scan.table, deadlineNanos, routes -> {
                if (routes.tableEpoch() != scan.table.tableEpoch()) {
                    if (scan.hasSentPage) {
                        throw Cursor.replaced(routes);
                    }
                    close();
                    scan = new Scan(request, scan.pageNanos, scan.call);
                }
                return scan.next(deadlineNanos);
            });
        }

        void close() {
            scan.rows.releaseSnapshots();
        }
    }

    /** Serves one page of a scan. The client passes the response's cursor to get the next page. */
    public CompletionStage<ScanResponse> scanPage(ScanRequest request, Call call) {
        var scan = new Scan(request, 0, call);
        boolean isFirst = request.getCursor().isEmpty();
        return scan.page(limits.requestBytes(), call.deadlineNanos()).whenComplete((page, failure) -> {
            // Nobody will get the cursor. The snapshot of a later page stays, because its client may send it again.
            if (isFirst && (failure != null || call.context().isCancelled())) {
                scan.rows.releaseSnapshots();
            } else if (isFirst) {
                call.context().ifAbandoned(scan.rows::releaseSnapshots);
            }
        });
    }

    /** The keys that an ordered scan has not passed yet. */
    public KeySpan restOf(ScanRequest request) {
        var table = routing.now().table(request.getTable());
        var part = partOf(request, request.getHeader().getSnapshot(), table);
        var after = Cursor.decode(request.getCursor(), table, part).after();
        return after == null ? part.span() : part.span().beyond(after, request.getReverse());
    }

    /** The cursor with which a scan at a snapshot continues at another snapshot. */
    public ByteString cursorAt(ByteString snapshot, ScanRequest request) {
        var table = routing.now().table(request.getTable());
        var part = partOf(request, request.getHeader().getSnapshot(), table);
        return Cursor.decode(request.getCursor(), table, part).encode(table, partOf(request, snapshot, table));
    }

    private ResolvedRange partOf(ScanRequest request, ByteString snapshot, TableRoutes table) {
        var range = ResolvedRange.of(request.getRange(), table, limits).at(snapshot);
        return modeOf(request).isOrdered() ? range.inKeyOrder(request.getReverse(), request.getWithCondition()) : range;
    }

    private static Mode modeOf(ScanRequest request) {
        if (request.getReverse()) {
            return Mode.DESCENDING;
        }
        return request.getOrdered() || request.getWithCondition() ? Mode.ASCENDING : Mode.BY_BUCKET;
    }

    /** The pages of one call. Request a page only after the previous one has completed. */
    private final class Scan {
        /** The per-page timeout of a streaming scan. */
        private final long pageNanos;

        private final ScanRequest request;
        private final Call call;
        private final Reservation memory;
        private final TableRoutes table;
        private final ResolvedRange part;
        private final SlotReader reader;
        private final TableScan rows;
        private final ExpiryClock expiryClock = new ExpiryClock(partitions);

        /** The number of rows left before the limit is reached. */
        private long left;

        private volatile boolean hasSentPage;

        /** @throws ApiException if the request is invalid */
        Scan(ScanRequest request, long pageNanos, Call call) {
            this.request = request;
            this.call = call;
            this.memory = call.memory();
            this.pageNanos = pageNanos;
            table = routing.now().table(request.getTable());
            part = partOf(request, request.getHeader().getSnapshot(), table);
            var freshness = ReadFreshness.of(
                    request.getConsistency(), request.getMaxStalenessMillis(), request.getHeader(), table);
            var cursor = request.getCursor().isEmpty()
                    ? Cursor.at(part.slots(), null)
                    : Cursor.decode(request.getCursor(), table, part);
            reader = new SlotReader(partitions, routing, table, freshness);
            rows = new TableScan(reader, part, modeOf(request), request, cursor, memory);
            if (request.getWithCondition()) {
                rows.releaseSnapshots();
            }
            // The limit is unsigned: a negative value is a number beyond any table's size. 0 means no limit.
            left = request.getLimit() <= 0 ? Long.MAX_VALUE : request.getLimit();
        }

        /** The next page of a stream; empty after the end. */
        CompletionStage<Optional<ScanResponse>> next(long deadlineNanos) {
            if (rows.hasEnded() || left <= 0) {
                return CompletableFuture.completedFuture(Optional.empty());
            }
            return page(Math.min(limits.requestBytes(), STREAM_PAGE_BYTES), deadlineNanos)
                    .thenApply(page -> {
                        left -= page.getEntriesCount();
                        hasSentPage = true;
                        return Optional.of(page);
                    });
        }

        CompletionStage<ScanResponse> page(int maxBytes, long deadlineNanos) {
            return new Page((int) Math.min(left, PAGE_ROWS), Math.min(maxBytes, PAGE_BYTES), deadlineNanos).readMore();
        }

        private ScanEntry entry(Row row) {
            var entry = row.value().toScanEntry(row.key(), collections.length(row.value()));
            expiryClock.remainingMillis(row.value().expiresAtMillis()).ifPresent(entry::setRemainingMillis);
            entry.setLease(LeaseIds.idIn(row.value().lease()));
            return entry.build();
        }

        /** A page being filled by sequential reads. */
        private final class Page {
            /**
             * The entries read so far. They are charged to the memory budget while the page waits for further reads,
             * and any thread may clear them when the client disconnects.
             */
            private final Queue<ScanEntry> entries = new ConcurrentLinkedQueue<>();

            /** The last key that the previous page covers; null for the first page. */
            private final @Nullable ByteString after = rows.cursor().after();

            private long chargedBytes;
            private final long begunNanos = System.nanoTime();
            private final long deadlineNanos;
            private int rowsLeft;
            private int bytesLeft;
            private int reads;

            Page(int maxRows, int maxBytes, long deadlineNanos) {
                this.rowsLeft = maxRows;
                this.bytesLeft = maxBytes;
                this.deadlineNanos = deadlineNanos;
            }

            CompletionStage<ScanResponse> readMore() {
                reads++;
                var before = rows.cursor();
                return rows.read(rowsLeft, bytesLeft, deadlineNanos)
                        .handle((found, failure) -> {
                            if (failure == null
                                    && !entries.isEmpty()
                                    && found.stream().anyMatch(Row::isLarge)) {
                                rows.rewindTo(before);
                                return finish();
                            } else if (failure == null) {
                                return onRows(found);
                            }
                            // If an earlier read of this page succeeded, return the entries found so far. The next page
                            // then repeats the failed read.
                            return reads > 1
                                    ? finish()
                                    : CompletableFuture.<ScanResponse>failedFuture(ApiException.of(failure));
                        })
                        .thenCompose(Function.identity());
            }

            private CompletionStage<ScanResponse> onRows(List<Row> found) {
                long bytes = 0;
                for (Row row : found) {
                    entries.add(entry(row));
                    bytes += row.bytes() + ENTRY_OVERHEAD_BYTES;
                    rowsLeft--;
                    bytesLeft -= row.bytes();
                }
                boolean isCut = !rows.hasEnded() && rows.cursor().after() != null && !entries.isEmpty();
                // A merge of an ordered scan also stops early if one partition has most of the next keys. Keep filling
                // the page in that case.
                boolean isShortMerge =
                        isCut && rows.cursor().snapshot().isEmpty() && chargedBytes + bytes < SHORT_PAGE_BYTES;
                if (rows.hasEnded()
                        || isCut && !isShortMerge
                        || rowsLeft <= 0
                        || bytesLeft <= 0
                        || reads >= MAX_READS
                        || System.nanoTime() - begunNanos >= Call.PROGRESS_INTERVAL.toNanos()
                        || call.context().isCancelled()) {
                    return finish();
                }
                chargedBytes += bytes;
                memory.require(bytes);
                memory.onRelease(entries::clear);
                return readMore();
            }

            private CompletionStage<ScanResponse> finish() {
                var response = ScanResponse.newBuilder().addAllEntries(entries);
                entries.clear();
                memory.add(-chargedBytes);
                response.setHeader(routing.now().header(reader.takePositions()));
                boolean stops = request.getEndsAtLimit() && response.getEntriesCount() == left;
                if (stops) {
                    rows.releaseSnapshots();
                } else if (!rows.hasEnded()) {
                    response.setCursor(rows.cursor().encode(table, part));
                }
                if (request.getWithCondition()) {
                    var found = response.getEntriesList();
                    var last = stops
                            ? found.getLast().getKey()
                            : rows.hasEnded() ? null : rows.cursor().after();
                    response.setUnchanged(unchanged(found, last));
                }
                return CompletableFuture.completedFuture(response.build());
            }

            /** @param last the last key that this page covers; null if it reaches the end of the range */
            private Compare unchanged(List<ScanEntry> found, @Nullable ByteString last) {
                var range = request.getRange();
                var covered = new KeySpan(range.getStart(), range.getEnd());
                covered = after == null ? covered : covered.beyond(after, request.getReverse());
                covered = last == null ? covered : covered.upTo(last, request.getReverse());
                var digest = new RangeDigest();
                found.forEach(entry -> digest.add(entry.getKey(), entry.getVersion()));
                return Compare.newBuilder()
                        .setRangeCondition(RangeCondition.newBuilder()
                                .setRange(range.toBuilder()
                                        .setStart(covered.from())
                                        .setEnd(covered.to()))
                                .setDigest(digest.bytes()))
                        .build();
            }
        }
    }
}
