package io.aitta.client;

import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaException.Rejected;
import io.aitta.proto.v1.ErrorReason;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/**
 * The result of a call. {@link #await} waits for it. To continue without waiting, use the methods of
 * {@link CompletableFuture}. Callbacks then run on a client thread, and must not block it.
 *
 * <p>If a call does not succeed, its future fails with an {@link AittaException}, no later than shortly after the
 * deadline.
 */
public final class AittaFuture<T> extends CompletableFuture<T> {
    AittaFuture() {}

    static <T> AittaFuture<T> completed(T response) {
        var future = new AittaFuture<T>();
        future.complete(response);
        return future;
    }

    /** Returns a failed future for a call with invalid arguments. Nothing was sent. */
    static <T> AittaFuture<T> rejected(ErrorReason reason, String message) {
        var future = new AittaFuture<T>();
        future.completeExceptionally(new Rejected(Rejected.Kind.BAD_INPUT, reason, message));
        return future;
    }

    /**
     * Waits for the result. An interrupt aborts the wait but not the call: the outcome is unknown then, and the thread
     * stays interrupted.
     *
     * @throws AittaException if the call did not succeed
     */
    public T await() {
        try {
            return get();
        } catch (ExecutionException e) {
            throw AittaException.of(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new OutcomeUnknown("interrupted while waiting for the response", e);
        }
    }
}
