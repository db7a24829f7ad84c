package io.aitta.api.scan;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.scan.SlotReader.Share;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.rows.Selection.Mode;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanQuery.Keep;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.storage.rocksdb.ReplicaStore.Page;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A scan in progress, for every API. It goes through the buckets in order, and through each by key, so its position
 * means the same after a split. It reads a partition from one snapshot, covering all slots that the partition owned
 * when the snapshot was taken.
 *
 * <p>An ordered scan of several partitions needs all of them for each page ({@link OrderedPage}). It keeps no
 * snapshots, because with one for each partition, a single scan could use up all snapshots that a node allows.
 *
 * <p>Only one read may be in progress at a time. Any thread may call {@link #releaseSnapshots}.
 */
public final class TableScan {
    private final SlotReader reader;
    private final ResolvedRange range;
    private final Mode mode;
    private final ScanRequest options;
    private final Reservation memory;

    /** Where the next read begins; null after the end of the scan. */
    private volatile @Nullable Cursor cursor;

    @GuardedBy("this")
    private boolean releasesSnapshots;

    /**
     * @param options the source of {@code keys_only}, {@code relaxed}, and {@code ends_at_limit} with its {@code limit}
     */
    TableScan(
            SlotReader reader,
            ResolvedRange range,
            Mode mode,
            ScanRequest options,
            @Nullable Cursor cursor,
            Reservation memory) {
        this.reader = reader;
        this.range = range;
        this.mode = mode;
        this.options = options;
        this.cursor = cursor;
        this.memory = memory;
    }

    /**
     * A scan without values that keeps no snapshot between reads.
     *
     * @param after the key in {@code bucket} after which the scan starts; null to start at the beginning of the bucket
     */
    public static TableScan ofKeys(SlotReader reader, KeySpan span, int bucket, @Nullable ByteString after) {
        var scan = keysFrom(reader, span, bucket, after);
        scan.releaseSnapshots();
        return scan;
    }

    /**
     * A scan without values that reads each partition from one snapshot. Call {@link #releaseSnapshots} if the scan is
     * abandoned before its end.
     */
    public static TableScan ofKeysInSnapshots(SlotReader reader, KeySpan span) {
        return keysFrom(reader, span, 0, null);
    }

    private static TableScan keysFrom(SlotReader reader, KeySpan span, int bucket, @Nullable ByteString after) {
        var range = new ResolvedRange(span, null, span.slots(), 0);
        var from = range.slots()
                .intersection(SlotRange.ofBuckets(bucket, KeyHash.BUCKETS - 1))
                .map(slots -> Cursor.at(slots, after));
        var options = ScanRequest.newBuilder().setKeysOnly(true).build();
        return new TableScan(reader, range, Mode.BY_BUCKET, options, from.orElse(null), Reservation.NONE);
    }

    public boolean hasEnded() {
        return cursor == null;
    }

    /** Where the next read begins. The scan must not {@linkplain #hasEnded have ended}. */
    public Cursor cursor() {
        return requireNonNull(cursor, "the scan has ended");
    }

    /** Reads the next rows. The list can be empty even if more rows follow. A failed read does not move the cursor. */
    public CompletionStage<List<Row>> read(int maxRows, int maxBytes, long deadlineNanos) {
        return readPage(maxRows, maxBytes, deadlineNanos).thenApply(Page::rows);
    }

    /** Like {@link #read}, with what a scan of the mode {@code COUNTING} has counted. */
    CompletionStage<Page> readPage(int maxRows, int maxBytes, long deadlineNanos) {
        Supplier<CompletionStage<Page>> retry = () -> readPage(maxRows, maxBytes, deadlineNanos);
        var from = cursor();
        var rest = new SlotRange(from.slots().first(), range.slots().last());
        var share = from.snapshot().isEmpty() ? reader.firstShareOf(rest) : new Share(from.partition(), from.slots());
        if (share.partition() >= reader.table().partitions()) {
            // The cursor names a partition that this node does not know yet: it came from a node that has seen a split.
            return reader.redirect(deadlineNanos, retry);
        }
        if (mode.isOrdered() && !share.slots().equals(rest)) {
            return merge(from.after(), maxRows, maxBytes, deadlineNanos);
        }
        var query = query(share, from, maxRows, maxBytes, keep());
        return reader.scan(share.partition(), query, deadlineNanos).thenCompose(page -> {
            if (page == null) {
                // The query was misrouted. A snapshot never loses slots, so either the scan had no snapshot, or it is
                // relaxed and its snapshot has expired. Continue at the slots' current owner.
                moveTo(Cursor.at(rest, from.after()));
                return share.equals(reader.firstShareOf(rest)) ? reader.redirect(deadlineNanos, retry) : retry.get();
            }
            moveTo(after(page, share));
            return CompletableFuture.completedFuture(page.rows());
        });
    }

    private @Nullable Cursor after(ScanReply.Page page, Share share) {
        var key = page.rows().next();
        int last = share.slots().last();
        if (key == null) {
            return last == range.slots().last()
                    ? null
                    : Cursor.at(new SlotRange(last + 1, range.slots().last()), null);
        }
        int reached = mode.isOrdered() ? 0 : KeyHash.bucketOf(key.toByteArray()) * KeyHash.SLOTS_PER_BUCKET;
        return new Cursor(
                new SlotRange(Math.max(share.slots().first(), reached), last), key, share.partition(), page.snapshot());
    }

    private CompletionStage<Page> merge(@Nullable ByteString after, int maxRows, int maxBytes, long deadlineNanos) {
        var from = Cursor.at(range.slots(), after);
        var merged = new OrderedPage(maxRows, maxBytes, mode == Mode.DESCENDING, memory);
        SlotReader.Attempt attempt = share -> {
            var query = query(share, from, merged.rowsFrom(share.slots()), merged.bytesFrom(share.slots()), Keep.NEVER);
            return reader.scan(share.partition(), query, deadlineNanos).thenApply(page -> {
                if (page != null) {
                    reader.release(share.partition(), page.snapshot());
                    merged.add(page.rows());
                }
                return page != null;
            });
        };
        return reader.forEach(range.slots(), deadlineNanos, attempt).thenApply(done -> {
            var page = merged.finish();
            moveTo(page.next() == null ? null : Cursor.at(range.slots(), page.next()));
            return page;
        });
    }

    private ScanQuery query(Share share, Cursor from, int maxRows, int maxBytes, Keep keep) {
        var selection = new Selection(range.span(), share.slots(), mode);
        return ScanQuery.of(
                        selection,
                        options.getKeysOnly() ? ScanQuery.Content.KEYS : ScanQuery.Content.VALUES,
                        maxRows,
                        maxBytes)
                .withTag(range.tag())
                .withAfter(from.after())
                .withSnapshot(from.snapshot())
                .withRelaxed(options.getRelaxed())
                .withKeep(keep);
    }

    private synchronized Keep keep() {
        if (releasesSnapshots) {
            return Keep.NEVER;
        }
        // Up to this limit, each read asks for all rows that the scan still wants.
        boolean fitsOnePage = options.getLimit() > 0 && options.getLimit() <= ScanService.PAGE_ROWS;
        return options.getEndsAtLimit() && fitsOnePage ? Keep.UNLESS_FULL : Keep.ALWAYS;
    }

    /** Takes back the last read, which began at {@code before}, a cursor without a snapshot. */
    synchronized void rewindTo(Cursor before) {
        var reached = cursor;
        if (reached != null) {
            reader.release(reached.partition(), reached.snapshot());
        }
        cursor = before;
    }

    /** Releases the current snapshot. From now on, no read keeps one. */
    public synchronized void releaseSnapshots() {
        releasesSnapshots = true;
        moveTo(cursor);
    }

    private synchronized void moveTo(@Nullable Cursor next) {
        if (releasesSnapshots && next != null) {
            reader.release(next.partition(), next.snapshot());
            cursor = Cursor.at(next.slots(), next.after());
        } else {
            cursor = next;
        }
    }
}
