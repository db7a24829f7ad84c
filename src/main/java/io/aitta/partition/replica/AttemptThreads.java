package io.aitta.partition.replica;

import com.google.common.util.concurrent.ThreadFactoryBuilder;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/**
 * The threads on which coordinators run their {@link io.aitta.kv.coordinator.WaitingAttempt}s. A coordinator has one such
 * attempt at a time, so a node needs at most one thread for each table. A simulator replaces the threads by virtual time.
 */
interface AttemptThreads extends Executor {
    /** A thread ends after a minute without work, so the pool needs no shutdown. */
    AttemptThreads SHARED = Executors.newCachedThreadPool(new ThreadFactoryBuilder()
            .setNameFormat("aitta-coordinator-%d")
            .setDaemon(true)
            .build())::execute;

    /** Blocks one of these threads until a response has arrived, and returns {@code timedOut} if none has in time. */
    default <T> T await(CompletableFuture<T> response, long timeoutNanos, T timedOut) {
        return response.completeOnTimeout(timedOut, timeoutNanos, TimeUnit.NANOSECONDS)
                .join();
    }
}
