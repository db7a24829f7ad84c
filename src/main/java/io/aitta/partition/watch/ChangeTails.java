package io.aitta.partition.watch;

import io.aitta.common.HeapBudget;
import io.aitta.common.HeapShare;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.KeySpan;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.partition.replica.requests.Query;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import java.util.function.Function;

/** Has one {@link ChangeTail} for each partition that is watched on this node. Thread-safe. */
public final class ChangeTails implements ChangeAccess {
    /**
     * @param read the deadline of a read; a long poll waits for half of it
     * @param retry the pause after a read has failed
     * @param unavailable how long reads may fail before the requests are rejected
     * @param idle how long after becoming idle a tail is checked again, and dropped if it has no requests then
     */
    record Timeouts(Duration read, Duration retry, Duration unavailable, Duration idle) {
        static final Timeouts NORMAL = new Timeouts(
                Duration.ofSeconds(5), Duration.ofMillis(500), Duration.ofSeconds(10), Duration.ofSeconds(1));
    }

    private final Map<PartitionId, ChangeTail> tails = new ConcurrentHashMap<>();
    private final Function<PartitionId, ChangeTail> newTail;

    public ChangeTails(PartitionAccess partitions, Placements placements, Executor executor, HeapBudget heap) {
        this(partitions, placements, executor, heap, Timeouts.NORMAL);
    }

    ChangeTails(
            PartitionAccess partitions, Placements placements, Executor executor, HeapBudget heap, Timeouts timeouts) {
        var memory = heap.pool(HeapShare.LOG_CACHE).part(heap.limitBytes(HeapShare.LOG_CACHE) / 2);
        newTail = id ->
                new ChangeTail(id, partitions, placements, executor, timeouts, memory, idle -> tails.remove(id, idle));
    }

    @Override
    public Cancellable where(PartitionId partition, Consumer<Response> then) {
        return ask(partition, new ChangeRequest(Query.Changes.INDEX_ONLY, KeySpan.ALL, 0, then));
    }

    @Override
    public Pending changes(
            PartitionId partition, long afterIndex, KeySpan span, int maxBytes, Consumer<Response> then) {
        if (afterIndex < 0) {
            throw new IllegalArgumentException("a log index is at least 0, not " + afterIndex);
        }
        return ask(partition, new ChangeRequest(afterIndex, span, maxBytes, then));
    }

    private Pending ask(PartitionId partition, ChangeRequest request) {
        return tails.computeIfAbsent(partition, newTail).ask(request);
    }
}
