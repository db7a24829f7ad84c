package io.aitta.partition.watch;

import com.google.common.collect.LinkedHashMultimap;
import com.google.common.collect.SetMultimap;
import io.aitta.common.HeapPool;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.KeySpan;
import io.aitta.partition.replica.binlog.ChangeLog.Changed;
import io.aitta.partition.replica.binlog.ChangeLog.Changes;
import io.aitta.proto.record.v1.Change;
import java.util.ArrayDeque;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.stream.Stream;

/**
 * The requests that wait for new changes of one partition, and the newest changes. Each new change is matched once for
 * all requests: requests for the same span share the result, and requests for single keys are found by the keys that
 * changed. Not thread-safe.
 */
final class ChangeWaiters {
    /** The maximum heap for the recent changes of one partition. They are kept for watchers that ask slightly late. */
    static final long RECENT_BYTES = 1 << 20;

    /** The approximate heap overhead of a decoded entry, and of each change in it, beyond the serialized size. */
    private static final int OVERHEAD_BYTES = 256;

    /**
     * After this number of entries without a match, a watcher is told the new index, so that its token does not expire.
     */
    static final long PROGRESS_ENTRIES = 1_000;

    static final long PROGRESS_BYTES = 4 << 20;

    private final SetMultimap<KeySpan, ChangeRequest> keys = LinkedHashMultimap.create();
    private final SetMultimap<KeySpan, ChangeRequest> ranges = LinkedHashMultimap.create();

    /** All changes after {@link #recentAfter} up to {@link #tail}. */
    private final ArrayDeque<Changed> recent = new ArrayDeque<>();

    /** The heap that {@link #recent} takes. */
    private final HeapPool.Charge memory;

    private boolean isClosed;

    /**
     * The index after which {@link #recent} has all changes. It is {@link Long#MAX_VALUE} until the first
     * {@link #beginAt}, so that {@link #reaches} is false for every index.
     */
    private long recentAfter = Long.MAX_VALUE;

    /** An upper bound for {@link ChangeRequest#after} of all waiting requests. */
    private long furthest;

    private long tail;
    /** The tail at the last {@link #advanceAll}. */
    private long advancedTo;

    private long progressAt;
    private long bytesSinceProgress;

    /**
     * @param pool the heap pool for the recent changes of all partitions. While the pool is full, a partition keeps
     *     fewer changes or none
     */
    ChangeWaiters(HeapPool pool) {
        memory = pool.newCharge();
    }

    /** Releases the changes in memory. Requests are still served, but no further changes are kept. */
    void close() {
        isClosed = true;
        evict();
    }

    /** The index up to which all waiting requests have seen the changes. */
    long tail() {
        return tail;
    }

    int size() {
        return keys.size() + ranges.size();
    }

    /** Whether the changes in memory go back to this index. If not, the caller must read the binlog. */
    boolean reaches(long after) {
        return after >= recentAfter && recentAfter <= tail;
    }

    /** Moves the tail to {@code index}, and discards the changes in memory. */
    void beginAt(long index) {
        recent.clear();
        memory.set(0);
        recentAfter = index;
        tail = index;
        progressAt = index;
        bytesSinceProgress = 0;
    }

    /** Serves a request from the changes in memory, or lets it wait. {@link #reaches} must be true for its index. */
    void add(ChangeRequest request) {
        if (request.after < tail) {
            var news = recent.stream()
                    .filter(entry -> entry.index() > request.after)
                    .map(entry -> entry.within(request.span))
                    .filter(Changed::isRelevant)
                    .toList();
            if (!news.isEmpty()) {
                request.respond(new ChangeAccess.Response.Changed(limited(news, tail, request.maxBytes), true));
                return;
            }
            request.after = tail;
        }
        furthest = Math.max(furthest, request.after);
        groups(request.span).put(request.span, request);
    }

    void remove(ChangeRequest request) {
        groups(request.span).remove(request.span, request);
    }

    /** Removes and returns all waiting requests. */
    List<ChangeRequest> removeAll() {
        var all = all().toList();
        keys.clear();
        ranges.clear();

        return all;
    }

    /** The highest {@link ChangeRequest#after} of the waiting requests, or {@link #tail} if that is higher. */
    long furthest() {
        if (furthest > tail) {
            furthest = all().mapToLong(request -> request.after).max().orElse(0);
        }
        return Math.max(furthest, tail);
    }

    private Stream<ChangeRequest> all() {
        return Stream.concat(keys.values().stream(), ranges.values().stream());
    }

    private SetMultimap<KeySpan, ChangeRequest> groups(KeySpan span) {
        return isKey(span) ? keys : ranges;
    }

    private static boolean isKey(KeySpan span) {
        return span.to().size() == span.from().size() + 1
                && span.to().startsWith(span.from())
                && span.to().byteAt(span.from().size()) == 0;
    }

    // ---- new changes --------------------------------------------------------------------------------------------

    /**
     * Advances the tail, and responds to the waiting requests whose spans have changed.
     *
     * @param news the next changes after {@link #tail}, for all keys of the partition
     */
    void onNewChanges(Changes news) {
        remember(news);
        if (!news.entries().isEmpty()) {
            var touched = new LinkedHashSet<>(ranges.keySet());
            if (news.entries().stream().anyMatch(entry -> entry.changes().hasSplit())) {
                touched.addAll(keys.keySet());
            } else if (!keys.isEmpty()) {
                news.entries()
                        .forEach(entry -> entry.changes().getChangesList().forEach(change -> {
                            if (change.getKind() == Change.Kind.RANGE_DELETED) {
                                var range = new KeySpan(change.getKey(), change.getTo());
                                keys.keySet().stream()
                                        .filter(span -> range.contains(span.from()))
                                        .forEach(touched::add);
                            } else {
                                touched.add(KeySpan.ofKey(change.getKey()));
                            }
                        }));
            }
            touched.forEach(span -> respondToWaiters(span, news));
        }
        tail = news.lookedAtTo();
        if (tail - progressAt >= PROGRESS_ENTRIES || bytesSinceProgress >= PROGRESS_BYTES) {
            tellProgress();
        }
    }

    private void remember(Changes news) {
        for (var entry : news.entries()) {
            recent.addLast(entry);
            memory.set(memory.bytes() + heapBytesOf(entry));
            bytesSinceProgress += entry.changes().getSerializedSize();
        }
        evict();
    }

    private void evict() {
        while (!recent.isEmpty()
                && (isClosed || memory.bytes() > RECENT_BYTES || memory.pool().isFull())) {
            var oldest = recent.removeFirst();
            memory.set(memory.bytes() - heapBytesOf(oldest));
            recentAfter = oldest.index();
        }
    }

    private static long heapBytesOf(Changed entry) {
        return entry.changes().getSerializedSize()
                + OVERHEAD_BYTES * (1L + entry.changes().getChangesCount());
    }

    private void respondToWaiters(KeySpan span, Changes news) {
        var group = groups(span).get(span);
        if (group.isEmpty()) {
            return;
        }
        var inSpan = news.entries().stream()
                .map(entry -> entry.within(span))
                .filter(Changed::isRelevant)
                .toList();
        if (inSpan.isEmpty()) {
            return;
        }
        for (var request : List.copyOf(group)) {
            // Some requests ask for changes after an index that this node has not reached yet.
            var wanted = request.after < inSpan.get(0).index()
                    ? inSpan
                    : inSpan.stream()
                            .filter(entry -> entry.index() > request.after)
                            .toList();
            if (!wanted.isEmpty()) {
                remove(request);
                request.respond(
                        new ChangeAccess.Response.Changed(limited(wanted, news.lookedAtTo(), request.maxBytes), true));
            }
        }
    }

    /** Moves the waiting requests to the tail, without a response. */
    void advanceAll() {
        if (advancedTo != tail) {
            advancedTo = tail;
            all().forEach(request -> request.after = Math.max(request.after, tail));
        }
    }

    private void tellProgress() {
        progressAt = tail;
        bytesSinceProgress = 0;
        for (var request : all().filter(waiting -> waiting.askedAfter < tail && waiting.after <= tail)
                .toList()) {
            remove(request);
            request.respond(new ChangeAccess.Response.Changed(new Changes(List.of(), tail), true));
        }
    }

    private static Changes limited(List<Changed> entries, long lookedAtTo, int maxBytes) {
        int end = SizeLimits.fittingEnd(entries, 0, entry -> entry.changes().getSerializedSize(), maxBytes);
        return end == entries.size()
                ? new Changes(entries, lookedAtTo)
                : new Changes(
                        List.copyOf(entries.subList(0, end)),
                        entries.get(end - 1).index());
    }
}
