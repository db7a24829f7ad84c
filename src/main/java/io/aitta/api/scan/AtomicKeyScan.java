package io.aitta.api.scan;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.api.scan.SlotReader.Share;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentLinkedDeque;
import org.jspecify.annotations.Nullable;

/**
 * Reads the keys of several partitions as of one instant, without a lock. It opens a snapshot of each partition, and then
 * checks that no partition has applied another entry. If so, all snapshots were current between these two passes: this
 * is the double collect of Afek et al., "Atomic Snapshots of Shared Memory". No snapshot has a part of a transaction,
 * because a strong scan does not begin while a key of its span is locked.
 *
 * <p>The table must be without writes only for these two passes, not while the keys are read. Only one call may be in
 * progress at a time.
 */
public final class AtomicKeyScan {
    /** An attempt costs two small reads for each partition. */
    private static final int MAX_ATTEMPTS = 16;

    private record Part(Share share, ScanReply.Page page) {}

    private final SlotReader reader;
    private final KeySpan span;
    private final int pageRows;
    private final int pageBytes;

    /** The partitions that are not read to their end, each with a page that has not been returned. */
    private final Deque<Part> parts = new ConcurrentLinkedDeque<>();

    /** @param reader must read at the level STRONG */
    public AtomicKeyScan(SlotReader reader, KeySpan span, int pageRows, int pageBytes) {
        this.reader = reader;
        this.span = span;
        this.pageRows = pageRows;
        this.pageBytes = pageBytes;
    }

    /** Opens the snapshots. The result is false if each attempt has met a write. Call {@link #release} in any case. */
    public CompletionStage<Boolean> open(long deadlineNanos) {
        return open(MAX_ATTEMPTS, deadlineNanos);
    }

    private CompletionStage<Boolean> open(int attempts, long deadlineNanos) {
        release();
        return reader.forEach(span.slots(), deadlineNanos, share -> open(share, deadlineNanos))
                .thenCompose(opened -> areCurrent(deadlineNanos))
                .thenCompose(isAtomic -> isAtomic || attempts == 1
                        ? CompletableFuture.completedFuture(isAtomic)
                        : open(attempts - 1, deadlineNanos));
    }

    private CompletionStage<Boolean> open(Share share, long deadlineNanos) {
        // A first page of one row keeps the time short in which a write spoils the attempt.
        int rows = share.slots().equals(span.slots()) ? pageRows : 1;
        return reader.scan(share.partition(), query(share, null, rows, ""), deadlineNanos)
                .thenApply(page -> page != null && parts.add(new Part(share, page)));
    }

    private CompletionStage<Boolean> areCurrent(long deadlineNanos) {
        CompletionStage<Boolean> all = CompletableFuture.completedFuture(true);
        if (parts.size() > 1) {
            for (Part part : parts) {
                all = all.thenCombine(
                        reader.isAt(part.share.partition(), part.page.index(), deadlineNanos), Boolean::logicalAnd);
            }
        }
        return all;
    }

    public boolean hasEnded() {
        return parts.isEmpty();
    }

    /** Returns the next keys, in no order. The partitions are read round-robin, so that no snapshot expires unused. */
    public CompletionStage<List<Row>> read(long deadlineNanos) {
        Part part = parts.getFirst();
        var rows = part.page.rows();
        if (rows.next() == null) {
            parts.removeFirst();
            return CompletableFuture.completedFuture(rows.rows());
        }
        var query = query(part.share, rows.next(), pageRows, part.page.snapshot());
        return reader.scan(part.share.partition(), query, deadlineNanos).thenApply(next -> {
            parts.addLast(new Part(part.share, requireNonNull(next, "a snapshot never loses slots")));
            parts.removeFirst();
            return rows.rows();
        });
    }

    private ScanQuery query(Share share, @Nullable ByteString after, int rows, String snapshot) {
        return ScanQuery.of(new Selection(span, share.slots(), false), ScanQuery.Content.KEYS, rows, pageBytes)
                .withAfter(after)
                .withSnapshot(snapshot);
    }

    /** Releases the snapshots that are still open. */
    public void release() {
        parts.forEach(part -> reader.release(part.share.partition(), part.page.snapshot()));
        parts.clear();
    }
}
