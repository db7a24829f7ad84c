package io.aitta.api.scan;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.api.Call;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.rows.Selection.Mode;
import io.aitta.storage.rocksdb.ReplicaStore.Estimate;
import io.aitta.storage.rocksdb.ReplicaStore.Page;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Counts the keys of a range one by one, several partitions at a time. The replicas count page by page, and send only the
 * headers of large collections. The size of each of these takes a request, so the size of many follows from their numbers
 * of rows. Thread-safe.
 */
final class ExactCount {
    private static final int MAX_SIZED_KEYS = 100;

    private final SlotReader reader;
    private final SlotReader sizes;
    private final Call call;

    @GuardedBy("this")
    private long keys;

    @GuardedBy("this")
    private long bytes;

    @GuardedBy("this")
    private int sizedKeys;

    @GuardedBy("this")
    private long sizedRows;

    @GuardedBy("this")
    private long sizedValueBytes;

    @GuardedBy("this")
    private long unsizedRows;

    @GuardedBy("this")
    private boolean areSizesExact = true;

    /** @param sizes reads the sizes of collections, whose positions are not those of the count */
    ExactCount(SlotReader reader, SlotReader sizes, Call call) {
        this.reader = reader;
        this.sizes = sizes;
        this.call = call;
    }

    /** The number of keys in the result is always exact, and the result is {@code exact} if their size is too. */
    CompletionStage<Estimate> of(ResolvedRange range) {
        // A walk follows splits by itself, so it serves all slots of its share.
        SlotReader.Attempt count = share -> RangeWalk.of(reader, range.within(share.slots()), Mode.COUNTING, call)
                .visit(this::add)
                .thenApply(done -> true);
        return reader.forEach(range.slots(), call.deadlineNanos(), count).thenApply(done -> total());
    }

    private CompletionStage<?> add(Page page) {
        CompletionStage<Void> sized = CompletableFuture.completedFuture(null);
        addCounted(page);
        for (Row row : page.rows()) {
            if (addNeedsSize(row)) {
                var slot = SlotRange.ofKey(row.key().toByteArray());
                var key = new Selection(KeySpan.ofKey(row.key()), slot, Mode.SIZING_ELEMENTS);
                sized = sized.thenCompose(previous -> sizes.count(key, call.deadlineNanos()))
                        .thenAccept(size -> addSize(row, size));
            }
        }
        return sized;
    }

    private synchronized void addCounted(Page page) {
        keys += page.countedKeys();
        bytes += page.countedBytes();
    }

    /** Counts a key, and returns whether the caller must call {@link #addSize} for it. */
    private synchronized boolean addNeedsSize(Row row) {
        keys++;
        bytes += row.key().size();
        if (sizedKeys == MAX_SIZED_KEYS) {
            unsizedRows += row.value().fields();
            return false;
        }
        sizedKeys++;
        return true;
    }

    private synchronized void addSize(Row collection, Estimate size) {
        sizedRows += collection.value().fields();
        // The size is 0 if the key was deleted meanwhile.
        sizedValueBytes += Math.max(0, size.bytes() - collection.key().size());
        areSizesExact &= size.exact();
    }

    private synchronized Estimate total() {
        long unsizedBytes = Math.round((double) unsizedRows * sizedValueBytes / Math.max(1, sizedRows));
        return new Estimate(keys, bytes + sizedValueBytes + unsizedBytes, 0, 0, areSizesExact && unsizedRows == 0);
    }
}
