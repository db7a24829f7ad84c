package io.aitta.redis.search.service;

import io.aitta.partition.replica.requests.BulkReply;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.SearchReply;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.stream.IntStream;

/**
 * Combines the responses to the searches of a transaction. An error reply affects only its search. If one search is
 * rejected or rerouted, all are, because a second attempt would read another snapshot. Thread-safe.
 */
final class SearchBatch {

    private final CompletableFuture<Optional<BulkReply>> response = new CompletableFuture<>();
    private final RedisReply[] replies;
    private final int maxBytes;
    private final long maxHeapBytes;
    private final AtomicLong bytes = new AtomicLong();
    private final AtomicLong heapBytes = new AtomicLong();
    private final AtomicInteger answered = new AtomicInteger();

    private SearchBatch(int size, int maxBytes, long maxHeapBytes) {
        this.replies = new RedisReply[size];
        this.maxBytes = maxBytes;
        this.maxHeapBytes = maxHeapBytes;
    }

    /**
     * The searches of a request: one, unless the request is a transaction.
     *
     * @param maxHeapBytes for all replies of a transaction. A reply outlives the memory claim of its search, and takes up to
     *     twenty times its serialized size
     */
    static List<PendingSearch> of(
            Query.Search query,
            long maxHeapBytes,
            long nowNanos,
            long deadlineNanos,
            LongConsumer cost,
            Consumer<Optional<BulkReply>> then) {
        if (!query.isTransaction()) {
            return List.of(new PendingSearch(query, nowNanos, deadlineNanos, cost, then));
        }
        var parts = query.parts();
        var batch = new SearchBatch(parts.size(), query.maxReplyBytes(), maxHeapBytes);
        var searches = IntStream.range(0, parts.size())
                .mapToObj(
                        i -> new PendingSearch(parts.get(i), nowNanos, deadlineNanos, cost, part -> batch.add(i, part)))
                .toList();
        batch.response.thenAccept(whole -> {
            then.accept(whole);
            // After a failure, the remaining searches need not run.
            searches.forEach(PendingSearch::reroute);
        });
        return searches;
    }

    private void add(int position, Optional<BulkReply> part) {
        if (!(part.orElse(null) instanceof SearchReply.Answered answer)) {
            response.complete(part);
        } else if (bytes.addAndGet(answer.reply().getSerializedSize()) > maxBytes) {
            complete(Replies.error(RedisException.tooLarge("the reply", maxBytes)));
        } else if (heapBytes.addAndGet(Replies.heapBytes(answer.reply())) > maxHeapBytes) {
            complete(Replies.error(RedisException.limit("the replies of the transaction need more than "
                    + (maxHeapBytes >> 20) + " MiB of memory; send the searches in a pipeline without MULTI")));
        } else {
            replies[position] = answer.reply();
            if (answered.incrementAndGet() == replies.length) {
                complete(Replies.array().addAllElements(List.of(replies)).build());
            }
        }
    }

    private void complete(RedisReply reply) {
        response.complete(Optional.of(new SearchReply.Answered(reply)));
    }
}
