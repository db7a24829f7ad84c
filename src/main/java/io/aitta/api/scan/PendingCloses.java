package io.aitta.api.scan;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.Pin;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.function.BiConsumer;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The closes of snapshots that this node has accepted, and that no client waits for. The next snapshot of the same partitions carries
 * them in its own log entries. Those that none has carried are sent together, after a moment. Thread-safe.
 */
final class PendingCloses {
    private static final Logger LOG = LoggerFactory.getLogger(PendingCloses.class);

    static final Duration DELAY = Duration.ofMillis(100);

    /** Beyond so many unfinished closes, each client must wait for its own. */
    static final int MAX_CLOSES = 500;

    static final int MAX_ATTEMPTS = 8;

    /** The pause after the first failed attempt. It doubles with each further one. */
    private static final Duration FIRST_PAUSE = Duration.ofMillis(500);

    /** @param pin must be logged in each of these partitions */
    record Close(Set<PartitionId> partitions, Pin pin) {}

    private final Function<Close, CompletionStage<Boolean>> sender;
    private final BiConsumer<Duration, Runnable> timer;

    @GuardedBy("this")
    private final List<Close> waiting = new ArrayList<>();

    /** The closes that wait, are being carried, or are being sent. */
    @GuardedBy("this")
    private int unfinished;

    @GuardedBy("this")
    private boolean isScheduled;

    /**
     * @param sender sends a close, and returns whether it needs no further attempt
     * @param timer runs a task after a delay
     */
    PendingCloses(Function<Close, CompletionStage<Boolean>> sender, BiConsumer<Duration, Runnable> timer) {
        this.sender = sender;
        this.timer = timer;
    }

    /** Returns false, and leaves the close to the caller, if too many are unfinished. */
    synchronized boolean offer(Close close) {
        if (unfinished == MAX_CLOSES) {
            return false;
        }
        unfinished++;
        waiting.add(close);
        if (!isScheduled) {
            isScheduled = true;
            timer.accept(DELAY, () -> takeAll().forEach(due -> send(due, 1)));
        }
        return true;
    }

    private synchronized List<Close> takeAll() {
        var all = List.copyOf(waiting);
        waiting.clear();
        isScheduled = false;
        return all;
    }

    /** Hands over the closes that a snapshot of these partitions can carry. The caller must {@link #settle} them. */
    synchronized List<Close> takeFor(Set<PartitionId> partitions) {
        var carried = new ArrayList<Close>();
        waiting.removeIf(close -> partitions.containsAll(close.partitions) && carried.add(close));
        return carried;
    }

    /** @param reached the partitions that are known to have logged the carried closes */
    void settle(Collection<Close> carried, Set<PartitionId> reached) {
        for (var close : carried) {
            if (reached.containsAll(close.partitions)) {
                finish();
            } else {
                send(close, 1);
            }
        }
    }

    private void send(Close close, int attempt) {
        sender.apply(close).whenComplete((isDone, failure) -> {
            if (failure == null && isDone) {
                finish();
            } else if (attempt < MAX_ATTEMPTS) {
                timer.accept(FIRST_PAUSE.multipliedBy(1L << (attempt - 1)), () -> send(close, attempt + 1));
            } else {
                LOG.warn("A snapshot of {} could not be closed, and ends with its lifetime", close.partitions, failure);
                finish();
            }
        });
    }

    private synchronized void finish() {
        unfinished--;
    }
}
