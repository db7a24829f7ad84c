package io.aitta.client;

import static java.util.Objects.requireNonNull;

import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaException.Rejected;
import io.aitta.proto.v1.ErrorReason;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * The result of a call. {@link #await} waits for it. To continue without waiting, use the methods of
 * {@link CompletableFuture}. Callbacks run on the {@linkplain AittaClient.Builder#callbackExecutor callback executor},
 * or on an application thread that uses this future, and they may block. Waiting for this future does not need the
 * executor, so it also works when all of the executor's threads are busy.
 *
 * <p>If a call does not succeed, its future fails with an {@link AittaException}, no later than shortly after the
 * deadline.
 */
public final class AittaFuture<T> extends CompletableFuture<T> {
    /** Completes on a client thread, so no code of the application may depend on it. */
    private final CompletableFuture<?> call;
    /** Returns the result, or throws the failure, once {@link #call} is done. */
    private final Supplier<T> result;

    private final Executor callbacks;

    /** Whether the call changes nothing, so that its outcome is never unknown. */
    private final boolean onlyReads;
    /** The threads that wait for the call. Such a thread completes this future itself, which saves a thread switch. */
    private final AtomicInteger waiters = new AtomicInteger();

    private AittaFuture(CompletableFuture<?> call, Supplier<T> result, Executor callbacks, boolean onlyReads) {
        this.onlyReads = onlyReads;
        this.call = call;
        this.result = result;
        this.callbacks = callbacks;
    }

    /** Returns the future through which the application gets the outcome of a call. */
    static <T> AittaFuture<T> of(CompletableFuture<T> call, Executor callbacks) {
        return new AittaFuture<>(call, call::join, callbacks, false).followCall();
    }

    /** Like {@link #of}, for a call that changes nothing. */
    static <T> AittaFuture<T> ofRead(CompletableFuture<T> call, Executor callbacks) {
        return new AittaFuture<>(call, call::join, callbacks, true).followCall();
    }

    static <T> AittaFuture<T> completed(T response) {
        return of(CompletableFuture.completedFuture(response), Runnable::run);
    }

    /** Returns a failed future for a call with invalid arguments. Nothing was sent. */
    static <T> AittaFuture<T> rejected(ErrorReason reason, String message) {
        return of(
                CompletableFuture.<T>failedFuture(new Rejected(Rejected.Kind.BAD_INPUT, reason, message)),
                Runnable::run);
    }

    /** @param convert runs where callbacks run, possibly twice. It may throw an {@link AittaException} */
    <U> AittaFuture<U> map(Function<T, U> convert) {
        return new AittaFuture<>(call, () -> convert.apply(result.get()), callbacks, onlyReads).followCall();
    }

    /** @param other starts the call that replaces this one if it fails for this reason. It runs on a client thread */
    AittaFuture<T> orElse(ErrorReason reason, Supplier<AittaFuture<T>> other) {
        var current = new AtomicReference<>(this);
        var both = call.handle((_, failure) ->
                        failure != null && AittaException.of(failure).reason() == reason)
                .thenCompose(isReplaced -> {
                    if (isReplaced) {
                        current.set(other.get());
                    }
                    return requireNonNull(current.get()).call.handle((_, _) -> true);
                });
        both.whenComplete((_, _) -> requireNonNull(current.get()).call.cancel(false));
        return new AittaFuture<>(
                        both, () -> requireNonNull(current.get()).result.get(), callbacks, onlyReads)
                .followCall();
    }

    private AittaFuture<T> followCall() {
        if (call.isDone()) {
            publish();
        } else {
            call.whenComplete((response, failure) -> {
                if (waiters.get() == 0 && !isDone()) {
                    callbacks.execute(this::publish);
                }
            });
        }
        return this;
    }

    private void publish() {
        if (!isDone()) {
            try {
                complete(result.get());
            } catch (RuntimeException | Error e) {
                completeExceptionally(AittaException.of(e));
            }
        }
    }

    /**
     * Waits for the result. An interrupt aborts the wait but not the call, and the thread stays interrupted. A read then fails
     * as {@link AittaException.Unavailable} with INTERRUPTED, and the outcome of any other call is unknown.
     *
     * @throws AittaException if the call did not succeed. It has the stack trace of the calling thread
     */
    public T await() {
        try {
            return get();
        } catch (ExecutionException e) {
            throw AittaException.of(e).withCurrentStack();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            String message = "interrupted while waiting for the response";
            throw onlyReads
                    ? new AittaException.Unavailable(ErrorReason.INTERRUPTED, message, null, e)
                    : new OutcomeUnknown(message, e);
        }
    }

    /** Also stops the call's retries. A write that was already sent may still be applied. */
    @Override
    public boolean cancel(boolean mayInterrupt) {
        boolean isCancelled = super.cancel(mayInterrupt);
        if (isCancelled) {
            call.cancel(false);
        }
        return isCancelled;
    }

    @Override
    public T get() throws InterruptedException, ExecutionException {
        try {
            beginWait().get();
        } finally {
            endWait();
        }
        return super.get();
    }

    @Override
    public T get(long timeout, TimeUnit unit) throws InterruptedException, ExecutionException, TimeoutException {
        try {
            beginWait().get(timeout, unit);
        } finally {
            endWait();
        }
        return super.get();
    }

    @Override
    public T join() {
        try {
            beginWait().join();
        } finally {
            endWait();
        }
        return super.join();
    }

    /** Returns a future that succeeds when the call is done, or when the application completes or cancels this one. */
    private CompletableFuture<?> beginWait() {
        waiters.incrementAndGet();
        return anyOf(this, call).handle((response, failure) -> true);
    }

    private void endWait() {
        // Leave first and check second: a call that completes after the check then finds no waiter, and uses the
        // executor.
        waiters.decrementAndGet();
        if (call.isDone()) {
            publish();
        }
    }
}
