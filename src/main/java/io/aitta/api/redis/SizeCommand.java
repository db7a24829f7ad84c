package io.aitta.api.redis;

import io.aitta.common.PartitionId;
import io.aitta.kv.KeySpan;
import io.aitta.kv.redis.RedisException;
import io.aitta.partition.replica.PartitionAccess.ReadLevel;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;

/**
 * DBSIZE. A partition counts only its first keys by itself, so a larger table is scanned. Dashboards and health checks poll
 * this command, so a node runs one scan of a table at a time, and all callers that arrive meanwhile share the next one.
 * Thread-safe.
 */
final class SizeCommand {
    /** More than a scan achieves. A table that it could not count within the deadline is not scanned at all. */
    private static final long MAX_KEYS_PER_SECOND = 1_000_000;

    private static final String ADVICE = "DBSIZE counts them all; INFO keyspace has an estimate";

    /**
     * The tables that are being scanned, by their first partition. The value is the result of the following scan, or null
     * while nobody waits for one. Guarded by {@code this}.
     */
    private final Map<PartitionId, CompletableFuture<Long>> nextScans = new HashMap<>();

    Plan plan(Request request) {
        long maxKeys = MAX_KEYS_PER_SECOND * request.services.node().deadline().toMillis() / 1000;
        var table = request.table().id(0);
        return new Plan.Async(() -> ScanCommands.count(request, ReadLevel.STRONG, request.services.deadline())
                .thenCompose(total -> {
                    if (total.exact()) {
                        return CompletableFuture.completedFuture(total.keys());
                    } else if (total.keys() > maxKeys) {
                        throw RedisException.limit("the table has about " + total.keys() + " keys: " + ADVICE);
                    }
                    return joinNextScan(table, request);
                })
                .thenApply(Reply::integer));
    }

    /** A scan in progress does not serve a new caller, because it may miss that caller's latest writes. */
    private CompletableFuture<Long> joinNextScan(PartitionId table, Request request) {
        synchronized (this) {
            if (nextScans.containsKey(table)) {
                return nextScans.computeIfAbsent(table, nobodyWaits -> new CompletableFuture<>());
            }
            nextScans.put(table, null);
        }
        var result = new CompletableFuture<Long>();
        scan(table, request, result);
        return result;
    }

    private void scan(PartitionId table, Request request, CompletableFuture<Long> result) {
        long deadlineNanos = request.services.deadline();
        var keys = new AtomicLong();
        CompletableFuture.completedFuture(null)
                .thenComposeAsync(
                        begun -> ScanCommands.visitAll(request, ReadLevel.STRONG, KeySpan.ALL, rows -> {
                            ScanCommands.requireTime(deadlineNanos, ADVICE);
                            keys.addAndGet(rows.size());
                        }),
                        request.services.steps().tasks())
                .whenComplete((done, failure) -> {
                    if (failure == null) {
                        result.complete(keys.get());
                    } else {
                        result.completeExceptionally(failure);
                    }
                    continueAfterScan(table, request);
                });
    }

    private synchronized void continueAfterScan(PartitionId table, Request request) {
        var next = nextScans.remove(table);
        if (next != null) {
            nextScans.put(table, null);
            scan(table, request, next);
        }
    }
}
