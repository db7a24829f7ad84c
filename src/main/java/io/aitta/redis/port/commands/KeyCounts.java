package io.aitta.redis.port.commands;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.PartitionId;
import io.aitta.storage.rocksdb.ReplicaStore.Estimate;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * The recent key counts of tables, for INFO. A count reads up to 10,000 keys in each partition, and many clients send INFO
 * with each new connection only to learn the server's version. Thread-safe.
 */
final class KeyCounts {
    /** A count is reused for this multiple of its duration, so that counting takes about 1 % of the time. */
    private static final int LIFETIME_PER_DURATION = 100;

    private static final long MIN_LIFETIME_NANOS = Duration.ofSeconds(1).toNanos();
    private static final long MAX_LIFETIME_NANOS = Duration.ofSeconds(30).toNanos();

    private static final class Count {
        final CompletableFuture<Estimate> result = new CompletableFuture<>();

        /** Set before {@link #result} completes. */
        volatile long expiresAtNanos;

        boolean isExpired(long nowNanos) {
            return result.isDone() && nowNanos - expiresAtNanos >= 0;
        }
    }

    private final LongSupplier nanoClock;

    /** By the table's first partition, which differs if the table is replaced. Includes counts in progress. */
    @GuardedBy("this")
    private final Map<PartitionId, Count> counts = new HashMap<>();

    KeyCounts(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
    }

    /**
     * Returns a recent count, or else starts a new one. A failure is not reused.
     *
     * @param mustBeCurrent whether to start a new count in any case
     */
    CompletionStage<Estimate> get(
            PartitionId table, boolean mustBeCurrent, Supplier<CompletionStage<Estimate>> counter) {
        long startNanos = nanoClock.getAsLong();
        var count = new Count();
        synchronized (this) {
            var known = counts.get(table);
            if (known != null && !mustBeCurrent && !known.isExpired(startNanos)) {
                return known.result;
            }
            counts.values().removeIf(other -> other.isExpired(startNanos));
            counts.put(table, count);
        }
        CompletableFuture.completedFuture(table)
                .thenCompose(started -> counter.get())
                .whenComplete((total, failure) -> {
                    long nowNanos = nanoClock.getAsLong();
                    if (failure == null) {
                        long lifetime = LIFETIME_PER_DURATION * (nowNanos - startNanos);
                        count.expiresAtNanos =
                                nowNanos + Math.max(MIN_LIFETIME_NANOS, Math.min(MAX_LIFETIME_NANOS, lifetime));
                        count.result.complete(total);
                    } else {
                        count.expiresAtNanos = nowNanos;
                        count.result.completeExceptionally(failure);
                    }
                });
        return count.result;
    }
}
