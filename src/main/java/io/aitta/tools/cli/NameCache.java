package io.aitta.tools.cli;

import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Caches the names of tables or nodes for completion, so that the user never waits for the cluster. Names that are
 * older than five seconds are fetched again in the background. Thread-safe.
 */
final class NameCache {
    private static final long FRESH_NANOS = TimeUnit.SECONDS.toNanos(5);

    private record Response(List<String> names, long atNanos) {}

    private final Supplier<CompletionStage<List<String>>> cluster;
    private final LongSupplier nanoClock;
    private final AtomicBoolean fetching = new AtomicBoolean();
    /** The most recently fetched names; null before the first response. */
    private volatile @Nullable Response response;

    /** @param cluster fetches the names without blocking */
    NameCache(Supplier<CompletionStage<List<String>>> cluster, LongSupplier nanoClock) {
        this.cluster = cluster;
        this.nanoClock = nanoClock;
    }

    /**
     * Returns the names from the last response, or an empty list before the first response. Starts a new fetch if the
     * names are stale.
     */
    List<String> known() {
        Response last = response;
        boolean old = last == null || nanoClock.getAsLong() - last.atNanos > FRESH_NANOS;
        if (old && fetching.compareAndSet(false, true)) {
            fetch();
            last = response;
        }
        return last == null ? List.of() : last.names;
    }

    private void fetch() {
        cluster.get().whenComplete((names, failure) -> {
            // A failure is ignored, because the user's next command will report it. For completion, stale names are
            // better than none.
            List<String> before = response == null ? List.of() : response.names;
            response = new Response(failure == null ? List.copyOf(names) : before, nanoClock.getAsLong());
            fetching.set(false);
        });
    }
}
