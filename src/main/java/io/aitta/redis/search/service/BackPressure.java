package io.aitta.redis.search.service;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.redis.search.indexer.PrefixMap;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Tells a primary which writes to slow down: those to the keys of a lagging index, or to all indexed keys while a step
 * of the indexer is stuck, for example behind Lucene's merges. One thread reports the steps, and any thread may ask.
 */
final class BackPressure {

    private static final long STUCK_NANOS = TimeUnit.SECONDS.toNanos(2);

    /** A lane sends a deferred write again after this long anyway. */
    private static final long MAX_WAIT_MILLIS = 1000;

    /** A step in progress. */
    private record Step(long begunNanos, PrefixMap<?> indexed) {}

    private final LongSupplier clock;
    private @Nullable PrefixMap<?> indexed;
    private volatile @Nullable Step step;
    private volatile @Nullable PrefixMap<?> lagging;

    /** Completes when the back pressure ends, or has lasted for a while; null if nothing waits. */
    @GuardedBy("this")
    private @Nullable CompletableFuture<Void> end;

    BackPressure(LongSupplier clock) {
        this.clock = clock;
    }

    void beginStep() {
        step = indexed == null ? null : new Step(clock.getAsLong(), indexed);
    }

    void endStep(PrefixMap<?> indexedKeys, Optional<PrefixMap<?>> laggingKeys) {
        indexed = indexedKeys;
        step = null;
        lagging = laggingKeys.orElse(null);
        if (laggingKeys.isEmpty()) {
            wake();
        }
    }

    /** Ends the back pressure, because the indexer has stopped. Writes must not wait for its repair. */
    void release() {
        indexed = null;
        step = null;
        lagging = null;
        wake();
    }

    private @Nullable PrefixMap<?> slowedKeys() {
        var running = step;
        return running != null && clock.getAsLong() - running.begunNanos() > STUCK_NANOS ? running.indexed() : lagging;
    }

    boolean isOn() {
        return slowedKeys() != null;
    }

    boolean applies(ByteString key) {
        var keys = slowedKeys();
        return keys != null && keys.matches(key);
    }

    void whenOff(Runnable action) {
        CompletableFuture<Void> awaited;
        synchronized (this) {
            if (end == null || end.isDone()) {
                end = new CompletableFuture<Void>().completeOnTimeout(null, MAX_WAIT_MILLIS, TimeUnit.MILLISECONDS);
            }
            awaited = end;
        }
        awaited.thenRun(action);
        if (!isOn()) {
            wake();
        }
    }

    private void wake() {
        CompletableFuture<Void> awaited;
        synchronized (this) {
            awaited = end;
            end = null;
        }
        if (awaited != null) {
            awaited.complete(null);
        }
    }
}
