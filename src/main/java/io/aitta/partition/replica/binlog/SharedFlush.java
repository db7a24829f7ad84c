package io.aitta.partition.replica.binlog;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.storage.rocksdb.Store;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.jspecify.annotations.Nullable;
import scala.concurrent.ExecutionContextExecutor;

/**
 * Group commit for the store: one flush serves all replicas that wait for one. Each flush creates a file, so a node that
 * installs thousands of small snapshots must not flush for each of them. A lone request does not wait. Thread-safe.
 */
public final class SharedFlush {
    /** The minimum time from the end of one flush to the beginning of the next. */
    private static final Duration PAUSE = Duration.ofMillis(200);

    /** Completed by the next flush that begins; null if nobody waits. */
    @GuardedBy("this")
    private @Nullable CompletableFuture<Void> next;

    /** Whether a flush or the pause after it is in progress. */
    @GuardedBy("this")
    private boolean isBusy;

    /**
     * Requests a flush of the store. Does not block.
     *
     * @return a stage that completes when everything that was applied or installed before this call is durable, and
     *     fails if the flush fails
     */
    public synchronized CompletionStage<Void> request(Store store, ActorSystem<?> system) {
        var result = next == null ? new CompletableFuture<Void>() : next;
        next = result;
        if (!isBusy) {
            isBusy = true;
            threadsOf(system).execute(() -> flushIfRequested(store, system));
        }
        return result;
    }

    private void flushIfRequested(Store store, ActorSystem<?> system) {
        var waiting = takeRequests();
        if (waiting == null) {
            return;
        }
        try {
            store.flush();
            waiting.complete(null);
        } catch (RuntimeException | Error failure) {
            waiting.completeExceptionally(failure);
        }
        system.scheduler().scheduleOnce(PAUSE, () -> flushIfRequested(store, system), threadsOf(system));
    }

    private synchronized @Nullable CompletableFuture<Void> takeRequests() {
        var waiting = next;
        next = null;
        isBusy = waiting != null;
        return waiting;
    }

    private static ExecutionContextExecutor threadsOf(ActorSystem<?> system) {
        return system.dispatchers().lookup(DispatcherSelector.blocking());
    }
}
