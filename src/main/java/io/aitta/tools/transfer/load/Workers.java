package io.aitta.tools.transfer.load;

import com.google.common.base.Throwables;
import com.google.common.util.concurrent.ThreadFactoryBuilder;
import com.google.common.util.concurrent.Uninterruptibles;
import io.aitta.client.AittaException;
import io.aitta.common.Backoff;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import java.util.Collection;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** The threads and the retries of one load. The first failure, or a stop, ends all of them. Thread-safe. */
public final class Workers {
    private static final Backoff BACKOFF_MILLIS = new Backoff(50, 2_000);

    private final BooleanSupplier isStopped;
    private final AtomicReference<@Nullable Throwable> firstFailure = new AtomicReference<>();

    public Workers(BooleanSupplier isStopped) {
        this.isStopped = isStopped;
    }

    static ExecutorService newPool(int threads) {
        return Executors.newFixedThreadPool(
                threads,
                new ThreadFactoryBuilder()
                        .setNameFormat("aitta-load-%d")
                        .setDaemon(true)
                        .build());
    }

    /** Runs a task for each item, and waits until no task is running. Then throws the first failure, if there was one. */
    public <T> void forEach(Collection<T> items, int threads, Consumer<T> task) {
        var pool = newPool(threads);
        try {
            CompletableFuture.allOf(items.stream()
                            .map(item -> CompletableFuture.runAsync(() -> run(() -> task.accept(item)), pool))
                            .toArray(CompletableFuture[]::new))
                    .join();
        } finally {
            pool.shutdown();
        }
        check();
    }

    /** Runs a task, unless the load has ended. If the task fails, {@link #check} throws that failure on all threads. */
    void run(Runnable task) {
        try {
            check();
            task.run();
        } catch (RuntimeException | Error failure) {
            firstFailure.compareAndSet(null, failure);
        }
    }

    /** Throws if a task has failed, or the load was stopped. */
    void check() {
        Optional.ofNullable(firstFailure.get()).ifPresent(Throwables::throwIfUnchecked);
        if (isStopped.getAsBoolean()) {
            throw new LoadException("the command was stopped before it had replaced the table");
        }
    }

    /** Sends an idempotent request until it succeeds, is rejected for good, or the time has passed. */
    <T> T retry(Duration time, Supplier<T> request) {
        long startNanos = System.nanoTime();
        for (int retries = 0; ; retries++) {
            check();
            try {
                return request.get();
            } catch (AittaException failure) {
                if (!mayPass(failure) || System.nanoTime() - startNanos >= time.toNanos()) {
                    throw failure;
                }
            }
            Uninterruptibles.sleepUninterruptibly(Duration.ofMillis(BACKOFF_MILLIS.delay(retries)));
        }
    }

    static boolean mayPass(AittaException failure) {
        return failure.reason() != ErrorReason.DISK_FULL
                && failure.reason() != ErrorReason.CLIENT_CLOSED
                && (failure.retryAfter().isPresent() || !(failure instanceof AittaException.Rejected));
    }
}
