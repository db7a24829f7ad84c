package io.aitta.api.admin;

import io.aitta.config.LiveSettings;
import io.aitta.config.Settings;
import io.aitta.security.Quota;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;

/**
 * Keeps the loads through this node within {@code aitta.replica.load-bandwidth}, by delaying the responses to their runs. A
 * command sends no further run until it has the response, so nothing is rejected or sent twice. Thread-safe.
 */
final class LoadPacer {
    /** A command has up to 32 MiB in flight. With less bandwidth, its responses would come after their deadline. */
    private static final long MIN_BYTES_PER_SECOND = 1 << 20;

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
     * Completes with a run's response when the bandwidth allows the next run, but in time for the deadline.
     *
     * @param bytes the size of the run's rows
     */
    <T> CompletionStage<T> after(long bytes, T response, long deadlineNanos) {
        long maxMillis = TimeUnit.NANOSECONDS.toMillis(deadlineNanos - System.nanoTime()) / 10 * 9;
        var paced = new CompletableFuture<T>();
        bandwidth.ifPresentOrElse(
                quota -> {
                    // Otherwise many commands at once could build up a debt that outlasts them.
                    if (quota.waitMillis() < maxMillis) {
                        quota.take(bytes);
                    }
                    paced.completeOnTimeout(response, Math.min(quota.waitMillis(), maxMillis), TimeUnit.MILLISECONDS);
                },
                () -> paced.complete(response));
        return paced;
    }
}
