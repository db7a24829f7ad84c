package io.aitta.tools.transfer;

import io.aitta.client.AittaException;
import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.common.Backoff;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayDeque;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.function.BiConsumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A bounded window of in-flight writes. Results are delivered in submission order. Writes are retried after retryable
 * failures, including unknown outcomes, so they must be idempotent. Not thread-safe.
 *
 * <p>An interrupt aborts the wait with {@link OutcomeUnknown}. The writes in flight are then abandoned.
 *
 * @param <T> the result of a write
 */
public final class WriteWindow<T> {
    /**
     * The maximum number of bytes in flight. Even a node that throttles its writers accepts this much in 2 s, which is
     * well within the deadline of a call.
     */
    private static final long MAX_BYTES = 8L << 20;
    /**
     * The rejections after which a retry waits for a backoff. For other failures, a backoff would only delay every
     * write in the window.
     */
    private static final Set<ErrorReason> BACKOFF_REASONS = Set.of(ErrorReason.QUOTA_EXCEEDED, ErrorReason.OVERLOADED);

    private static final Backoff BACKOFF_MILLIS = new Backoff(100, 500);

    private record Pending<T>(
            long bytes,
            Supplier<CompletionStage<T>> write,
            CompletionStage<T> outcome,
            BiConsumer<T, AittaException> then) {}

    private final int maxWrites;
    private final int tries;
    private final ArrayDeque<Pending<T>> pending = new ArrayDeque<>();
    private long pendingBytes;

    /** @param tries the maximum number of attempts. In each, the client itself retries until the deadline */
    public WriteWindow(int maxWrites, int tries) {
        this.maxWrites = maxWrites;
        this.tries = tries;
    }

    /**
     * Starts a write when the window has capacity.
     *
     * @param bytes the size of what is written
     * @param then receives the result and null, or null and the error of the last attempt
     */
    public void add(
            long bytes, Supplier<CompletionStage<T>> write, BiConsumer<@Nullable T, @Nullable AittaException> then) {
        awaitCapacity(bytes);
        pending.add(new Pending<>(bytes, write, write.get(), then));
        pendingBytes += bytes;
    }

    /**
     * Starts a write, and retries it without delay after a retryable failure. May be called from any thread.
     *
     * @param tries the maximum number of attempts
     */
    public static <T> CompletionStage<T> attempt(Supplier<CompletionStage<T>> write, int tries) {
        return write.get()
                .exceptionallyCompose(failure ->
                        tries > 1 && AittaException.of(failure).retryAfter().isPresent()
                                ? attempt(write, tries - 1)
                                : CompletableFuture.failedStage(failure));
    }

    /** Runs an action when the results of all writes so far have been delivered, which may be at once. */
    public void afterPending(Runnable action) {
        if (pending.isEmpty()) {
            action.run();
        } else {
            var last = pending.removeLast();
            pending.add(new Pending<>(
                    last.bytes, last.write, last.outcome, last.then.andThen((result, failure) -> action.run())));
        }
    }

    void awaitCapacity(long bytes) {
        while (!pending.isEmpty() && (pending.size() >= maxWrites || pendingBytes + bytes > MAX_BYTES)) {
            settleFirst();
        }
    }

    /** Waits until nothing is in flight, and delivers all results. */
    public void settle() {
        while (!pending.isEmpty()) {
            settleFirst();
        }
    }

    /** Delivers the completed results, without waiting for others. */
    void settleDone() {
        while (!pending.isEmpty()
                && pending.peek().outcome().toCompletableFuture().isDone()) {
            settleFirst();
        }
    }

    /**
     * Waits for the oldest write. Only this write is retried, so that a burst of failures does not cause a retry storm
     * on overloaded nodes.
     */
    void settleFirst() {
        Pending<T> first = pending.remove();
        pendingBytes -= first.bytes();
        try {
            settle(first);
        } catch (InterruptedException e) {
            pending.clear();
            throw new OutcomeUnknown("interrupted while rows were written", e);
        }
    }

    private void settle(Pending<T> write) throws InterruptedException {
        var outcome = write.outcome();
        boolean isOutcomeUnknown = false;
        for (int attempt = 1; ; attempt++) {
            T result = null;
            AittaException failure = null;
            try {
                result = outcome.toCompletableFuture().get();
            } catch (ExecutionException e) {
                failure = AittaException.of(e);
            }
            if (failure == null || attempt >= tries || failure.retryAfter().isEmpty()) {
                write.then().accept(result, failure != null && isOutcomeUnknown ? failure.afterLostTry() : failure);
                return;
            }
            isOutcomeUnknown |= failure instanceof OutcomeUnknown;
            // Back off here, because the client fails fast once its retry budget is exhausted. The first retry needs no
            // delay, since that failure may be old.
            if (attempt > 1 && BACKOFF_REASONS.contains(failure.reason())) {
                Thread.sleep(BACKOFF_MILLIS.delay(attempt - 2));
            }
            outcome = write.write().get();
        }
    }
}
