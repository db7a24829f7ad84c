package io.aitta.api.admin;

import io.aitta.api.ApiException;
import io.aitta.platform.config.LiveSettings;
import io.aitta.platform.config.Settings;
import io.aitta.platform.security.Quota;
import io.aitta.proto.v1.ErrorReason;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * Keeps the loads through this node within {@code aitta.replica.load-bandwidth}, by delaying the responses to their runs. A
 * command sends no further run until it has the response, so a run is rarely rejected and sent twice. Thread-safe.
 */
final class LoadPacer {
    /** A command has up to 32 MiB in flight, and repeats a rejected run for five minutes. */
    private static final long MIN_BYTES_PER_SECOND = 1 << 20;

    private static final long RETRY_MILLIS = 1_000;

    private volatile Optional<Quota> bandwidth = Optional.empty();

    LoadPacer(LiveSettings settings) {
        settings.follow(
                LoadPacer::bytesPerSecond,
                rate -> bandwidth = rate == 0 ? Optional.empty() : Optional.of(new Quota(rate, System::nanoTime)));
    }

    private static long bytesPerSecond(Settings settings) {
        var section = settings.section("aitta.replica");
        long rate = section.longBytes("load-bandwidth", 0, 1L << 40);
        section.require(
                rate == 0 || rate >= MIN_BYTES_PER_SECOND,
                "load-bandwidth",
                "0 (no limit), or at least 1 MiB a second");
        return rate;
    }

    boolean isLimited() {
        return bandwidth.isPresent();
    }

    /**
     * Sends a run, and completes with its response when the bandwidth allows the next run, but in time for the deadline.
     *
     * @param bytes the size of the run's rows
     * @throws ApiException if the runs before this one have used up the bandwidth until the deadline
     */
    <T> CompletionStage<T> pace(long bytes, long deadlineNanos, Supplier<CompletionStage<T>> run) {
        Quota quota = bandwidth.orElse(null);
        if (quota == null || bytes == 0) {
            return run.get();
        }
        long maxMillis = TimeUnit.NANOSECONDS.toMillis(deadlineNanos - System.nanoTime()) / 10 * 9;
        if (quota.waitMillis() > maxMillis) {
            throw ApiException.of(
                            ErrorReason.OVERLOADED, "loads have used up aitta.replica.load-bandwidth; try again later")
                    .withRetryMillis(RETRY_MILLIS);
        }
        quota.take(bytes);
        var allowed = new CompletableFuture<Boolean>()
                .completeOnTimeout(true, Math.min(quota.waitMillis(), maxMillis), TimeUnit.MILLISECONDS);
        return run.get().thenCompose(response -> allowed.thenApply(due -> response));
    }
}
