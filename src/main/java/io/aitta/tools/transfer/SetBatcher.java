package io.aitta.tools.transfer;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.client.AittaException;
import io.aitta.client.WriteOutcome;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Combines the writes of a bulk load into MultiSet requests, which cost client and node less than a request for each
 * key. As in Nagle's algorithm, a batch is sent when it is full, or when no other is in flight. So no write waits for a
 * timer or a flush. The caller limits the writes in flight, and has at most one for each key. Thread-safe.
 *
 * @param <E> an entry: a key with its value
 */
public final class SetBatcher<E> {
    private static final int MAX_ENTRIES = 256;

    /**
     * The size at which a batch is full: about half of a log entry. The arrays of a larger request would be humongous
     * objects for the garbage collector of a node with a small heap.
     */
    private static final int MAX_BYTES = 240 << 10;

    private record Write<E>(E entry, CompletableFuture<Void> result) {}

    private final Function<E, CompletionStage<?>> set;
    private final Function<List<E>, CompletionStage<List<WriteOutcome>>> multiSet;

    @GuardedBy("this")
    private List<Write<E>> collected = new ArrayList<>();

    @GuardedBy("this")
    private long collectedBytes;

    @GuardedBy("this")
    private int batchesInFlight;

    /** @param multiSet must have the same effect on each key as {@code set} */
    public SetBatcher(
            Function<E, CompletionStage<?>> set, Function<List<E>, CompletionStage<List<WriteOutcome>>> multiSet) {
        this.set = set;
        this.multiSet = multiSet;
    }

    /**
     * Writes a key, alone or as part of a batch. If that key fails, the stage fails with the key's own
     * {@link AittaException}.
     */
    public CompletionStage<?> set(E entry, long bytes) {
        if (bytes > MAX_BYTES / 2) {
            return set.apply(entry);
        }
        var write = new Write<>(entry, new CompletableFuture<>());
        send(add(write, bytes));
        return write.result;
    }

    /** Returns the batch to send now, which may be empty. */
    private synchronized List<Write<E>> add(Write<E> write, long bytes) {
        collected.add(write);
        collectedBytes += bytes;
        boolean isFull = collected.size() == MAX_ENTRIES || collectedBytes >= MAX_BYTES;
        return isFull || batchesInFlight == 0 ? takeBatch() : List.of();
    }

    /** Returns the batch to send now, which may be empty. */
    private synchronized List<Write<E>> batchCompleted() {
        return --batchesInFlight == 0 && !collected.isEmpty() ? takeBatch() : List.of();
    }

    @GuardedBy("this")
    private List<Write<E>> takeBatch() {
        var batch = collected;
        collected = new ArrayList<>();
        collectedBytes = 0;
        batchesInFlight++;
        return batch;
    }

    private void send(List<Write<E>> batch) {
        if (!batch.isEmpty()) {
            var sent = batch.size() == 1 ? sendAlone(batch.get(0)) : sendTogether(batch);
            sent.whenComplete((done, failure) -> send(batchCompleted()));
        }
    }

    private CompletionStage<?> sendAlone(Write<E> write) {
        return CompletableFuture.completedStage(write)
                .thenCompose(one -> set.apply(one.entry))
                .whenComplete((done, failure) -> complete(write, failure));
    }

    private CompletionStage<?> sendTogether(List<Write<E>> batch) {
        var entries = batch.stream().map(Write::entry).toList();
        return CompletableFuture.completedStage(entries).thenCompose(multiSet).whenComplete((outcomes, failure) -> {
            for (int i = 0; i < batch.size(); i++) {
                if (failure == null) {
                    complete(batch.get(i), outcomes.get(i) instanceof WriteOutcome.Failed one ? one.error() : null);
                } else if (isInvalid(failure)) {
                    // One invalid entry rejects the whole request. Each key needs its own outcome.
                    sendAlone(batch.get(i));
                } else {
                    complete(batch.get(i), failure);
                }
            }
        });
    }

    private static boolean isInvalid(Throwable failure) {
        return failure.getCause() instanceof AittaException.Rejected rejected
                && rejected.retryAfter().isEmpty();
    }

    /** @param failure null if the key was written */
    private static void complete(Write<?> write, @Nullable Throwable failure) {
        if (failure == null) {
            write.result.complete(null);
        } else {
            write.result.completeExceptionally(failure);
        }
    }
}
