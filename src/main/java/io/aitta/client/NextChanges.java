package io.aitta.client;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * The future of {@link ChangeFeed#next}. Either the feed completes it, or its caller stops waiting: whoever claims it
 * first. The feed claims it before it takes changes from its queue, so none go to a caller that has left. Thread-safe.
 */
final class NextChanges extends CompletableFuture<List<Change>> {
    private final AtomicBoolean isClaimed = new AtomicBoolean();

    /** Returns whether the caller is the first, and must complete this future. */
    boolean claim() {
        return isClaimed.compareAndSet(false, true);
    }

    /** Completes this future after a successful {@link #claim}. */
    void deliver(List<Change> changes) {
        super.complete(changes);
    }

    @Override
    public boolean complete(List<Change> substitute) {
        return claim() && super.complete(substitute);
    }

    @Override
    public boolean completeExceptionally(Throwable why) {
        return claim() && super.completeExceptionally(why);
    }

    @Override
    public boolean cancel(boolean mayInterrupt) {
        return claim() ? super.cancel(mayInterrupt) : isCancelled();
    }

    @Override
    public List<Change> get() throws InterruptedException, ExecutionException {
        try {
            return super.get();
        } catch (InterruptedException e) {
            return afterInterrupt(e);
        }
    }

    @Override
    public List<Change> get(long timeout, TimeUnit unit)
            throws InterruptedException, ExecutionException, TimeoutException {
        try {
            return super.get(timeout, unit);
        } catch (InterruptedException e) {
            return afterInterrupt(e);
        } catch (TimeoutException e) {
            if (completeExceptionally(e)) {
                throw e;
            }
            return get();
        }
    }

    /** Ends the wait, unless the outcome is on its way. That is returned instead, and the thread stays interrupted. */
    private List<Change> afterInterrupt(InterruptedException interrupt)
            throws InterruptedException, ExecutionException {
        if (completeExceptionally(interrupt)) {
            throw interrupt;
        }
        try {
            return get();
        } finally {
            Thread.currentThread().interrupt();
        }
    }
}
