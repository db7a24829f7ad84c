package io.aitta.tools.bench;

import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * A simulated client. It sends a batch of operations once the previous batch has completed and the new one is due. It
 * runs on the thread that delivers the last response.
 */
final class BenchLoop {
    private final BenchPlan plan;
    private final int client;
    private final Operations operations;
    private final RunInterval span;
    private final ScheduledExecutorService timer;
    private final CountDownLatch ended = new CountDownLatch(1);
    /**
     * The number of pending operations in the current batch, plus one while the batch is being sent. Without the extra
     * one, early responses could complete the batch before all of it is sent.
     */
    private final AtomicInteger open = new AtomicInteger();

    private volatile long batches;

    BenchLoop(BenchPlan plan, int client, Operations operations, RunInterval span, ScheduledExecutorService timer) {
        this.plan = plan;
        this.client = client;
        this.operations = operations;
        this.span = span;
        this.timer = timer;
    }

    /**
     * Sends batches. Loops instead of recursing, which would overflow the stack when responses arrive synchronously.
     */
    @SuppressWarnings("NonAtomicVolatileUpdate") // Only one thread at a time sends a batch.
    void next() {
        do {
            long now = System.nanoTime();
            if (plan.rate() > 0 && !span.isWarmUp(now)) {
                // Drops the backlog of the warm-up, which would use up the measured time.
                batches = Math.max(batches, dueBefore(span.measured()));
            }
            long due = plan.rate() == 0 ? now : due(batches);
            if (span.isOver(now) || span.isOver(due)) {
                ended.countDown();
                return;
            }
            if (due - now > 0) {
                timer.schedule(this::next, due - now, TimeUnit.NANOSECONDS);
                return;
            }
            batches++;
            open.set(1 + plan.batch());
            operations.begin(due, this::responded);
        } while (open.decrementAndGet() == 0);
    }

    private void responded() {
        if (open.decrementAndGet() == 0) {
            next();
        }
    }

    /** Returns when a batch is due. Clients are staggered, so that operations are spread evenly over time. */
    private long due(long batch) {
        double position = (double) batch * plan.clients() + client;
        return span.begin() + (long) (position * plan.batch() / plan.rate() * 1e9);
    }

    /** Returns the number of batches that are due before a time; 0 without a rate. */
    private long dueBefore(long time) {
        double position = (time - span.begin()) * plan.rate() / 1e9 / plan.batch();
        return (long) Math.ceil((position - client) / plan.clients());
    }

    /** Returns the number of operations that were due after the warm-up and before {@code now} but have not started. */
    long behind(long now) {
        return Math.max(0, dueBefore(now) - Math.max(batches, dueBefore(span.measured()))) * plan.batch();
    }

    int inFlight() {
        return open.get();
    }

    /**
     * Waits until all operations have completed. Call this after the end of the run.
     *
     * @return false if that takes too long
     */
    boolean awaitEnd(long nanos) throws InterruptedException {
        return open.get() == 0 || ended.await(nanos, TimeUnit.NANOSECONDS);
    }
}
