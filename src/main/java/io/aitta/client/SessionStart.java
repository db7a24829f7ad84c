package io.aitta.client;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayDeque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * The start time of a write session, by the cluster's clock. The first write fetches it from a node. Writes that arrive
 * meanwhile wait for the same response, and are released in arrival order. Thread-safe.
 */
final class SessionStart {
    @GuardedBy("this")
    private final ArrayDeque<CompletableFuture<Void>> waiting = new ArrayDeque<>();

    private volatile long millis;
    /**
     * Whether writes may be sent without waiting. It is set only after all waiting writes have been released, so that
     * later writes cannot overtake them.
     */
    private volatile boolean isKnown;

    @GuardedBy("this")
    private boolean isFetching;

    /** @param millis the start time in Unix milliseconds; 0 if it must be fetched */
    SessionStart(long millis) {
        this.millis = millis;
        this.isKnown = millis != 0;
    }

    boolean isKnown() {
        return isKnown;
    }

    long millis() {
        return millis;
    }

    /**
     * Completes {@code write} when the start time is known, or fails it if the fetch fails.
     *
     * @param write must have no callbacks yet, because it may be completed under a lock
     * @return whether the caller must fetch the time and report the result to {@link #fetched}
     */
    synchronized boolean enqueue(CompletableFuture<Void> write) {
        if (isKnown) {
            write.complete(null);
            return false;
        }
        waiting.add(write);
        boolean isFirst = !isFetching;
        isFetching = true;
        return isFirst;
    }

    /**
     * Reports the result of the fetch, and releases or fails the waiting writes.
     *
     * @param failure null if the fetch has succeeded
     */
    void fetched(Long clusterMillis, @Nullable Throwable failure) {
        if (failure != null) {
            abortFetch().forEach(write -> write.completeExceptionally(failure));
            return;
        }
        millis = clusterMillis;
        for (var write = nextWaiting(); write != null; write = nextWaiting()) {
            write.complete(null);
        }
    }

    private synchronized List<CompletableFuture<Void>> abortFetch() {
        var writes = List.copyOf(waiting);
        waiting.clear();
        isFetching = false;
        return writes;
    }

    private synchronized @Nullable CompletableFuture<Void> nextWaiting() {
        isKnown = waiting.isEmpty();
        return waiting.poll();
    }
}
