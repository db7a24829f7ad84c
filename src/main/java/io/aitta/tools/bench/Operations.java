package io.aitta.tools.bench;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.ReadOutcome;
import io.aitta.client.VersionedValue;
import io.aitta.client.WriteOutcome;
import io.aitta.common.Invariant;
import io.aitta.tools.bench.Workload.Kind;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Runs the operations of a workload, and counts their results. Thread-safe. */
final class Operations {
    /** The maximum number of entries in a scan, as in YCSB. The minimum is 1. */
    private static final int LONGEST_SCAN = 100;

    private static final int TRIES_OF_READ_MODIFY_WRITE = 32;

    /** Error reasons that the benchmark detects itself. */
    private static final String WRONG_VALUE = "WRONG_VALUE";

    private static final String LOST = "LOST";
    private static final String CONFLICT = "CONFLICT";

    private final BenchStore store;
    private final BenchPlan plan;
    private final KeySpace keys;
    private final RunInterval span;
    private final Payloads payloads;

    Operations(BenchStore store, BenchPlan plan, KeySpace keys, RunInterval span) {
        this.store = store;
        this.plan = plan;
        this.keys = keys;
        this.span = span;
        this.payloads = new Payloads(plan.valueBytes());
    }

    /**
     * Starts a batch of operations.
     *
     * @param due the {@link System#nanoTime} at which the batch was due; latencies are measured from then
     * @param responded runs after each response
     */
    void begin(long due, Runnable responded) {
        var reads = new MultiKeyRequest<ByteString, ReadOutcome>();
        var writes = new MultiKeyRequest<Map.Entry<ByteString, ByteString>, WriteOutcome>();
        for (int i = 0; i < plan.batch(); i++) {
            begin(due, reads, writes, responded);
        }
        reads.send(store::multiGet);
        writes.send(store::multiSet);
    }

    /**
     * Starts one operation.
     *
     * @param reads collects the reads that are sent as one request, if {@link BenchPlan#multi} is set
     * @param writes collects the writes that are sent as one request, if {@link BenchPlan#multi} is set
     */
    private void begin(
            long due,
            MultiKeyRequest<ByteString, ReadOutcome> reads,
            MultiKeyRequest<Map.Entry<ByteString, ByteString>, WriteOutcome> writes,
            Runnable responded) {
        var random = ThreadLocalRandom.current();
        Kind kind = plan.workload().kind(random.nextInt(100));
        long number = kind == Kind.INSERT ? keys.begin() : keys.choose(random);
        ByteString key = Payloads.key(number);
        CompletionStage<String> outcome = switch (kind) {
            case READ ->
                (plan.multi() ? reads.add(key).thenApply(Operations::found) : store.get(key))
                        .thenApply(found -> checkValue(number, found.orElse(null), due));
            case UPDATE, INSERT -> {
                ByteString value = payloads.value(number, random.nextLong());
                yield plan.multi()
                        ? writes.add(Map.entry(key, value)).thenApply(Operations::error)
                        : store.set(key, value).thenApply(done -> null);
            }
            case SCAN -> store.scan(key, random.nextInt(1, LONGEST_SCAN + 1)).thenApply(entries -> null);
            case READ_MODIFY_WRITE -> readModifyWrite(number, key, due, TRIES_OF_READ_MODIFY_WRITE);
        };
        outcome.whenComplete((problem, failure) -> {
            String error = failure == null ? problem : reason(failure);
            count(kind, due, error);
            if (kind == Kind.INSERT) {
                keys.inserted(number, error == null);
            }
            responded.run();
        });
    }

    private CompletionStage<String> readModifyWrite(long number, ByteString key, long due, int tries) {
        return store.get(key).thenCompose(found -> {
            String error = checkValue(number, found.orElse(null), due);
            if (error != null || tries == 0) {
                return CompletableFuture.completedStage(error == null ? CONFLICT : error);
            }
            var value = payloads.value(number, ThreadLocalRandom.current().nextLong());
            return store.setIfVersion(
                            key, value, found.map(VersionedValue::version).orElse(0L))
                    .thenCompose(applied -> {
                        if (applied) {
                            return CompletableFuture.completedStage(null);
                        }
                        span.statsAt(due).conflicts.increment();
                        // Back off after each conflict, so that clients writing the same key do not starve one another.
                        int lost = TRIES_OF_READ_MODIFY_WRITE - tries + 1;
                        var later = CompletableFuture.delayedExecutor(
                                ThreadLocalRandom.current().nextInt(lost), TimeUnit.MILLISECONDS);
                        return CompletableFuture.supplyAsync(() -> tries - 1, later)
                                .thenCompose(left -> readModifyWrite(number, key, due, left));
                    });
        });
    }

    // ---- many keys in one request

    /** Collects single-key calls and sends them as one request. Not thread-safe. */
    private static final class MultiKeyRequest<Q, A> {
        private final List<Q> calls = new ArrayList<>();
        private final List<CompletableFuture<A>> responses = new ArrayList<>();

        CompletionStage<A> add(Q call) {
            var response = new CompletableFuture<A>();
            calls.add(call);
            responses.add(response);
            return response;
        }

        void send(Function<List<Q>, CompletionStage<List<A>>> request) {
            if (calls.isEmpty()) {
                return;
            }
            request.apply(calls).whenComplete((outcomes, failure) -> {
                for (int i = 0; i < responses.size(); i++) {
                    if (failure == null) {
                        responses.get(i).complete(outcomes.get(i));
                    } else {
                        responses.get(i).completeExceptionally(failure);
                    }
                }
            });
        }
    }

    private static Optional<VersionedValue> found(ReadOutcome outcome) {
        if (outcome instanceof ReadOutcome.Failed failed) {
            throw failed.error();
        }
        Invariant.checkKind(outcome, outcome instanceof ReadOutcome.Found || outcome instanceof ReadOutcome.Missing);
        return outcome instanceof ReadOutcome.Found found ? Optional.of(found.value()) : Optional.empty();
    }

    /** Returns the name of the write's error reason; null if the key was written. */
    private static @Nullable String error(WriteOutcome outcome) {
        return outcome instanceof WriteOutcome.Failed failed
                ? failed.error().reason().name()
                : null;
    }

    // ---- results

    /** Returns the error if the value that was read is wrong or missing; otherwise null. */
    private @Nullable String checkValue(long number, @Nullable VersionedValue found, long due) {
        if (found == null) {
            span.statsAt(due).missing.increment();
            return plan.verify() && !keys.mayBeMissing(number) ? LOST : null;
        }
        return plan.verify() && !payloads.isOf(number, found.bytes()) ? WRONG_VALUE : null;
    }

    private void count(Kind kind, long due, @Nullable String error) {
        LatencyStats stats = span.statsAt(due);
        if (error == null) {
            long now = System.nanoTime();
            stats.done(kind, now - due);
            span.succeededAt(now);
        } else {
            stats.failed(kind, error);
        }
    }

    private static String reason(Throwable failure) {
        Throwable cause =
                failure instanceof CompletionException && failure.getCause() != null ? failure.getCause() : failure;
        if (cause instanceof AittaException known) {
            return known.reason().name();
        }
        // Any other exception is a bug. It is counted as an error, because throwing it would silently end the client's
        // loop.
        return cause.getClass().getSimpleName();
    }
}
