package io.aitta.transfer;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.WriteOutcome;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Combines the writes of a bulk load into MultiSet requests, which cost client and node less than a request for each
 * key. As in Nagle's algorithm, a batch is sent when it is full, or when no other is in flight. So no write waits for a
 * timer or a flush. The caller limits the writes in flight, and has at most one for each key. Thread-safe.
 */
public final class SetBatcher {
    private static final int MAX_ENTRIES = 256;

    /**
     * The size at which a batch is full: about half of a log entry. The arrays of a larger request would be humongous
     * objects for the garbage collector of a node with a small heap.
     */
    private static final int MAX_BYTES = 240 << 10;

    private record Write(ByteString key, ByteString value, CompletableFuture<Void> result) {}

    private final BiFunction<ByteString, ByteString, CompletionStage<?>> set;
    private final Function<List<Map.Entry<ByteString, ByteString>>, CompletionStage<List<WriteOutcome>>> multiSet;

    @GuardedBy("this")
    private List<Write> collected = new ArrayList<>();

    @GuardedBy("this")
    private long collectedBytes;

    @GuardedBy("this")
    private int batchesInFlight;

    /** @param multiSet must have the same effect on each key as {@code set} */
    public SetBatcher(
            BiFunction<ByteString, ByteString, CompletionStage<?>> set,
            Function<List<Map.Entry<ByteString, ByteString>>, CompletionStage<List<WriteOutcome>>> multiSet) {
        this.set = set;
        this.multiSet = multiSet;
    }

    /**
     * Writes a key, alone or as part of a batch. If that key fails, the stage fails with the key's own
     * {@link AittaException}.
     */
    public CompletionStage<?> set(ByteString key, ByteString value) {
        long bytes = (long) key.size() + value.size();
        if (bytes > MAX_BYTES / 2) {
            return set.apply(key, value);
        }
        var write = new Write(key, value, new CompletableFuture<>());
        send(add(write, bytes));
        return write.result;
    }

    /** Returns the batch to send now, which may be empty. */
    private synchronized List<Write> add(Write write, long bytes) {
        collected.add(write);
        collectedBytes += bytes;
        boolean isFull = collected.size() == MAX_ENTRIES || collectedBytes >= MAX_BYTES;
        return isFull || batchesInFlight == 0 ? takeBatch() : List.of();
    }

    /** Returns the batch to send now, which may be empty. */
    private synchronized List<Write> batchCompleted() {
        return --batchesInFlight == 0 && !collected.isEmpty() ? takeBatch() : List.of();
    }

    @GuardedBy("this")
    private List<Write> takeBatch() {
        var batch = collected;
        collected = new ArrayList<>();
        collectedBytes = 0;
        batchesInFlight++;
        return batch;
    }

    private void send(List<Write> batch) {
        if (!batch.isEmpty()) {
            var sent = batch.size() == 1 ? sendAlone(batch.get(0)) : sendTogether(batch);
            sent.whenComplete((done, failure) -> send(batchCompleted()));
        }
    }

    private CompletionStage<?> sendAlone(Write write) {
        return CompletableFuture.completedStage(write)
                .thenCompose(one -> set.apply(one.key, one.value))
                .whenComplete((done, failure) -> complete(write, failure));
    }

    private CompletionStage<?> sendTogether(List<Write> batch) {
        var entries = batch.stream().map(one -> Map.entry(one.key, one.value)).toList();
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
    private static void complete(Write write, @Nullable Throwable failure) {
        if (failure == null) {
            write.result.complete(null);
        } else {
            write.result.completeExceptionally(failure);
        }
    }
}
