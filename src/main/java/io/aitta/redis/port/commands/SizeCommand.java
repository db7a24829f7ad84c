package io.aitta.redis.port.commands;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.api.scan.SlotReader;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.KeySpan;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.port.Plan;
import io.aitta.redis.port.Reply;
import io.aitta.redis.port.Request;
import io.aitta.storage.rocksdb.ReplicaStore.Estimate;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The DBSIZE command. A partition's count is exact only if it has few keys, so a larger table must be scanned.
 * Dashboards and health checks poll this command, so a node runs only one scan of a table at a time. All callers that
 * arrive during a scan share the following scan.
 *
 * <p>The store keeps no count, because every SET would then have to read whether its key exists. So a table that is too
 * large to scan gets an error, unless the operator has chosen estimates. A table that has several partitions
 * is counted in one state, or gets an error, unless the connection has the rules of a Redis Cluster. Thread-safe.
 */
public final class SizeCommand {
    /**
     * An upper bound on the speed of a scan. If a table cannot be counted within the deadline even at this speed,
     * DBSIZE fails without scanning.
     */
    private static final long MAX_KEYS_PER_SECOND = 1_000_000;

    /** The same kind of bound in bytes. A scan reads the values too, except for the chunks of large strings. */
    private static final long MAX_BYTES_PER_SECOND = 1L << 30;

    private static final String ADVICE = "DBSIZE counts them all. INFO keyspace has an estimate, and DBSIZE replies"
            + " with that estimate if aitta.redis.estimate-dbsize is on";

    /** What callers must have in common to share a scan. The table is identified by its first partition. */
    private record Count(PartitionId table, boolean needsOneState) {}

    private final boolean estimates;

    /**
     * The scans in progress. The value is the result of the following scan, or null
     * while nobody waits for one.
     */
    @GuardedBy("this")
    private final Map<Count, @Nullable CompletableFuture<OptionalLong>> nextScans = new HashMap<>();

    /** @param estimates whether to reply with the estimate of a large table, instead of scanning it */
    public SizeCommand(boolean estimates) {
        this.estimates = estimates;
    }

    Plan plan(Request request) {
        var reader = ScanCommands.reader(request, ReadLevel.STRONG);
        return new Plan.Later(() -> reader.count(KeySpan.ALL, request.services.deadline())
                .thenCompose(total -> isSufficient(total, reader, request)
                        .thenCompose(suffices -> suffices
                                ? CompletableFuture.<Plan>completedFuture(Reply.integer(total.keys()))
                                : planScan(request, total))));
    }

    /** Whether the sum of the partitions' counts may be the reply. */
    private CompletionStage<Boolean> isSufficient(Estimate total, SlotReader reader, Request request) {
        // Unlike the request, the reader knows of a split during the count.
        if (total.exact() && reader.table().partitions() > 1 && ScanCommands.needsOneState(request)) {
            return reader.isCountCurrent(request.services.deadline());
        }
        return CompletableFuture.completedFuture(total.exact() || estimates);
    }

    private CompletableFuture<Plan> planScan(Request request, Estimate total) {
        if (isTooLargeToScan(total, request.services.node().deadline().get())) {
            throw tooManyKeys(total);
        }
        var count = new Count(request.table().id(0), ScanCommands.needsOneState(request));
        return joinNextScan(count, request)
                .thenApply(keys -> keys.isPresent() || estimates
                        ? Reply.integer(keys.orElse(total.keys()))
                        : ScanCommands.withTableLocked(request, total, ADVICE));
    }

    private static RedisException tooManyKeys(Estimate total) {
        return RedisException.limit("the table has about " + total.keys() + " keys: " + ADVICE);
    }

    private static boolean isTooLargeToScan(Estimate total, Duration deadline) {
        double seconds = deadline.toMillis() / 1e3;
        return total.keys() > MAX_KEYS_PER_SECOND * seconds
                || ScanCommands.scannedBytes(total) > MAX_BYTES_PER_SECOND * seconds;
    }

    /**
     * Returns the result of a scan that starts now, or after the one in progress. A new caller cannot share the scan in
     * progress, because that scan may miss the caller's latest writes. The result is empty if the scan has found no one state.
     */
    private CompletableFuture<OptionalLong> joinNextScan(Count count, Request request) {
        synchronized (this) {
            if (nextScans.containsKey(count)) {
                return nextScans.computeIfAbsent(count, nobodyWaits -> new CompletableFuture<>());
            }
            nextScans.put(count, null);
        }
        var result = new CompletableFuture<OptionalLong>();
        scan(count, request, result);
        return result;
    }

    private void scan(Count count, Request request, CompletableFuture<OptionalLong> result) {
        long deadlineNanos = request.services.deadline();
        var keys = new AtomicLong();
        Consumer<List<Row>> visitor = rows -> {
            ScanCommands.requireTime(deadlineNanos, ADVICE);
            keys.addAndGet(rows.size());
        };
        CompletableFuture.completedFuture(null)
                .thenComposeAsync(
                        begun -> count.needsOneState
                                ? ScanCommands.visitOneState(request, KeySpan.ALL, visitor)
                                : ScanCommands.visitAll(request, ReadLevel.STRONG, KeySpan.ALL, visitor)
                                        .thenApply(done -> true),
                        request.services.fragments().tasks())
                .whenComplete((isDone, failure) -> {
                    if (failure == null) {
                        result.complete(isDone ? OptionalLong.of(keys.get()) : OptionalLong.empty());
                    } else {
                        result.completeExceptionally(failure);
                    }
                    continueAfterScan(count, request);
                });
    }

    private synchronized void continueAfterScan(Count count, Request request) {
        var next = nextScans.remove(count);
        if (next != null) {
            nextScans.put(count, null);
            scan(count, request, next);
        }
    }
}
