package io.aitta.api.scan;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.Routing;
import io.aitta.api.RoutingTable;
import io.aitta.api.RoutingTable.TableRoutes;
import io.aitta.api.keys.ExpiryClock;
import io.aitta.api.keys.ReadFreshness;
import io.aitta.node.config.LimitSettings;
import io.aitta.partition.replica.PartitionAccess;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.partition.replica.PartitionAccess.ScanQuery;
import io.aitta.partition.replica.PartitionAccess.ScanReply;
import io.aitta.proto.v1.ScanEntry;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.proto.v1.ScanResponse;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.apache.pekko.Done;
import org.apache.pekko.NotUsed;
import org.apache.pekko.stream.javadsl.Source;

/**
 * Serves scans, page by page or as a stream of pages. The next page of a stream is read when the client has taken the
 * last one. A scan holds one page here; the partitions keep its snapshots.
 */
public record ScanService(PartitionAccess partitions, Routing routing, LimitSettings limits) {
    /** The approximate size of a page, which a scan holds in memory. It may exceed this by one row. */
    private static final int PAGE_BYTES = 512 << 10;
    /**
     * The page size of a streaming scan. Until the client reads a page, it is in memory twice: as rows and as encoded
     * bytes.
     */
    private static final int STREAM_PAGE_BYTES = 128 << 10;

    private static final int PAGE_ROWS = 8_192;
    private static final int ENTRY_OVERHEAD_BYTES = 160;
    /** The maximum number of reads for a page. If none has found a key, the page is empty and only moves the cursor. */
    private static final int MAX_READS = 64;

    /** The deadline applies to each page. The client decides how long the whole stream may take. */
    public Source<ScanResponse, NotUsed> scan(ScanRequest request, Call call) {
        return Source.unfoldResourceAsync(
                () -> {
                    try {
                        return CompletableFuture.completedFuture(
                                new Scan(request, call.remainingNanos(), call.memory()));
                    } catch (RuntimeException rejected) {
                        return CompletableFuture.failedFuture(rejected);
                    }
                },
                Scan::next,
                scan -> {
                    scan.cancel();
                    return CompletableFuture.completedFuture(Done.getInstance());
                });
    }

    /** One page; the response's cursor leads to the next. */
    public CompletionStage<ScanResponse> scanPage(ScanRequest request, Call call) {
        return new Scan(request, 0, call.memory()).page(limits.responseBytes(), call.deadlineNanos());
    }

    /**
     * A scan in progress, starting from a cursor. It reads the partitions sequentially, one page at a time and on
     * demand. Request a page only after the previous one has completed. Any thread may call {@link #cancel}.
     */
    private final class Scan {
        private final ScanRequest request;
        /** The per-page timeout of a streaming scan. */
        private final long pageNanos;

        private final Reservation memory;
        private final TableRoutes table;
        private final ResolvedRange part;
        private final ReadFreshness freshness;
        private final ExpiryClock expiryClock = new ExpiryClock(partitions);
        private Cursor cursor;
        /** The number of rows left before the limit is reached. */
        private long left;

        private boolean ended;
        private boolean cancelled;

        /** @throws ApiException if the request is invalid */
        Scan(ScanRequest request, long pageNanos, Reservation memory) {
            this.memory = memory;
            this.request = request;
            this.pageNanos = pageNanos;
            table = routing.now().table(request.getTable());
            part = ResolvedRange.of(request.getRange(), table, limits);
            freshness = ReadFreshness.of(
                    request.getConsistency(), request.getMaxStalenessMillis(), request.getHeader(), table);
            cursor = request.getCursor().isEmpty()
                    ? Cursor.atBeginningOf(part)
                    : Cursor.decode(request.getCursor(), table, part);
            // The limit is unsigned: a negative value is a number beyond any table's size. 0 means no limit.
            left = request.getLimit() <= 0 ? Long.MAX_VALUE : request.getLimit();
        }

        /** The next page of a stream; empty after the end. */
        CompletionStage<Optional<ScanResponse>> next() {
            if (hasEnded() || left <= 0) {
                return CompletableFuture.completedFuture(Optional.empty());
            }
            return page(Math.min(limits.responseBytes(), STREAM_PAGE_BYTES), System.nanoTime() + pageNanos)
                    .thenApply(page -> {
                        left -= page.getEntriesCount();
                        return Optional.of(page);
                    });
        }

        private synchronized boolean hasEnded() {
            return ended;
        }

        CompletionStage<ScanResponse> page(int maxBytes, long deadlineNanos) {
            return new Page((int) Math.min(left, PAGE_ROWS), Math.min(maxBytes, PAGE_BYTES), deadlineNanos).readMore();
        }

        /** Cancels the scan, so that its snapshot can be closed. */
        synchronized void cancel() {
            cancelled = true;
            if (!cursor.snapshot().isEmpty()) {
                partitions.release(table.id(cursor.partition()), cursor.snapshot());
            }
        }

        private synchronized void moveTo(Cursor next) {
            cursor = next;
            ended = next.partition() > part.last();
            if (cancelled) {
                cancel();
            }
        }

        private ScanEntry entry(Row row) {
            var entry = ScanEntry.newBuilder()
                    .setKey(row.key())
                    .setValue(UnsafeByteOperations.unsafeWrap(row.value().bytes()))
                    .setVersion(row.value().version())
                    .setFields(row.value().fields());
            expiryClock.remainingMillis(row.value().expiresAtMillis()).ifPresent(entry::setRemainingMillis);
            return entry.build();
        }

        /** A page being filled by sequential reads. */
        private final class Page {
            /** Charged while the page waits for further reads, and cleared by any thread if the client is gone. */
            private final Queue<ScanEntry> entries = new ConcurrentLinkedQueue<>();

            private long chargedBytes;
            private final Map<Integer, Long> positions = new TreeMap<>();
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
                Cursor from = cursor;
                reads++;
                var query = new ScanQuery(
                        part.span(),
                        part.tag(),
                        from.after(),
                        rowsLeft,
                        bytesLeft,
                        request.getKeysOnly(),
                        from.snapshot(),
                        request.getRelaxed(),
                        false);
                return partitions
                        .scan(table.id(from.partition()), query, freshness.of(from.partition()), deadlineNanos)
                        .thenCompose(reply -> {
                            if (reply instanceof ScanReply.Page page) {
                                return take(from, page);
                            }
                            if (reads == 1) {
                                throw ApiException.of((Rejection) reply);
                            }
                            // Return the entries found so far. The next page resumes at the rejected read.
                            return finish();
                        });
            }

            private CompletionStage<ScanResponse> take(Cursor from, ScanReply.Page page) {
                long bytes = 0;
                for (Row row : page.rows().rows()) {
                    entries.add(entry(row));
                    bytes += row.key().size() + row.value().bytes().length + ENTRY_OVERHEAD_BYTES;
                    rowsLeft--;
                    bytesLeft -= row.key().size() + row.value().bytes().length;
                }
                positions.merge(from.partition(), page.index(), Math::max);
                ByteString next = page.rows().next();
                moveTo(
                        next == null
                                ? new Cursor(from.partition() + 1, null, "")
                                : new Cursor(from.partition(), next, page.snapshot()));
                boolean isCut = next != null && !entries.isEmpty();
                if (ended || isCut || rowsLeft <= 0 || bytesLeft <= 0 || reads >= MAX_READS) {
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
                response.setHeader(routing.now()
                        .header(positions.entrySet().stream()
                                .map(position ->
                                        RoutingTable.position(table.id(position.getKey()), position.getValue()))
                                .toList()));
                if (!ended) {
                    response.setCursor(cursor.encode(table, part));
                }
                return CompletableFuture.completedFuture(response.build());
            }
        }
    }
}
