package io.aitta.tools.bench;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.tools.bench.BenchReport.IntervalReport;
import io.aitta.tools.bench.BenchReport.Phase;
import io.aitta.tools.transfer.WriteWindow;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Runs a benchmark once. Its clients have no threads: they run on the thread that delivers a response, and a timer
 * starts operations that are due later. {@link #run} blocks the calling thread; {@link #stop} may be called from any
 * thread.
 */
public final class Bench {
    private static final int LOADING_TRIES = 5;

    private final BenchStore store;
    private final BenchPlan plan;
    private final Consumer<IntervalReport> seconds;
    private final KeySpace keys;
    private final CountDownLatch stopped = new CountDownLatch(1);

    /** @param seconds receives the progress once a second, on the thread that calls {@link #run} or {@link #load} */
    public Bench(BenchStore store, BenchPlan plan, Consumer<IntervalReport> seconds) {
        this.store = store;
        this.plan = plan;
        this.seconds = seconds;
        this.keys = new KeySpace(plan.distribution(), plan.keys());
    }

    /** Stops the run early. The report covers what was measured so far. */
    public void stop() {
        stopped.countDown();
    }

    /**
     * Writes all keys.
     *
     * @return false if the benchmark was stopped before all keys were written
     * @throws io.aitta.client.AittaException if a key cannot be written after several attempts
     */
    public boolean load() throws InterruptedException {
        var payloads = new Payloads(plan.valueBytes());
        int window = store.loadWindow(plan.valueBytes());
        var capacity = new Semaphore(window);
        var failure = new AtomicReference<@Nullable AittaException>();
        long begin = System.nanoTime();
        long last = begin;
        long before = 0;
        long begun = 0;
        boolean complete = false;
        while (!complete && failure.get() == null && stopped.getCount() > 0) {
            // After the last write has started, acquire all permits to wait for completion.
            int wanted = begun < plan.keys() ? 1 : window;
            if (capacity.tryAcquire(wanted, 1, TimeUnit.SECONDS)) {
                complete = begun == plan.keys();
                if (!complete) {
                    load(begun++, payloads, capacity, failure);
                }
            }
            long now = System.nanoTime();
            if (!complete && now - last >= TimeUnit.SECONDS.toNanos(1)) {
                long done = begun - window + capacity.availablePermits();
                double rate = (done - before) / ((now - last) / 1e9);
                seconds.accept(new IntervalReport(Phase.LOAD, (now - begin) / 1e9, done, rate, null, 0));
                last = now;
                before = done;
            }
        }
        if (failure.get() != null) {
            throw failure.get();
        }
        return complete;
    }

    /** Writes one key. It retries even if the outcome is unknown, because it writes the same value. */
    private void load(
            long number, Payloads payloads, Semaphore capacity, AtomicReference<@Nullable AittaException> failure) {
        ByteString value = payloads.value(number, ThreadLocalRandom.current().nextLong());
        WriteWindow.attempt(() -> store.load(Payloads.key(number), value).thenApply(done -> true), LOADING_TRIES)
                .whenComplete((done, failed) -> {
                    if (failed != null) {
                        failure.set(AittaException.of(failed));
                    }
                    capacity.release();
                });
    }

    /** Runs the plan; an interrupt stops it. */
    public BenchReport run() {
        ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor(work -> {
            var thread = new Thread(work, "aitta-bench-timer");
            thread.setDaemon(true);
            return thread;
        });
        try {
            return run(timer);
        } finally {
            timer.shutdownNow();
        }
    }

    private BenchReport run(ScheduledExecutorService timer) {
        var warmUp = new LatencyStats();
        var stats = new LatencyStats();
        long begin = System.nanoTime();
        long measured = begin + plan.warmUp().toNanos();
        long end = measured + plan.duration().toNanos();
        var span = new RunInterval(begin, measured, end, warmUp, stats);
        var operations = new Operations(store, plan, keys, span);
        List<BenchLoop> loops = new ArrayList<>(plan.clients());
        for (int client = 0; client < plan.clients(); client++) {
            loops.add(new BenchLoop(plan, client, operations, span, timer));
        }
        loops.forEach(BenchLoop::next);
        follow(Phase.WARM_UP, warmUp, begin, measured);
        follow(Phase.RUN, stats, measured, end);
        long over = Math.min(end, System.nanoTime());
        long inTime = span.served();
        span.stop(over);
        awaitAll(loops);
        double length = Math.max(0, over - measured) / 1e9;
        return new BenchReport(
                length,
                stats.succeeded(),
                length == 0 ? 0 : inTime / length,
                stats.totals(),
                stats.errors(),
                stats.missing.sum(),
                stats.conflicts.sum(),
                loops.stream().mapToLong(loop -> loop.behind(over)).sum(),
                loops.stream().mapToLong(BenchLoop::inFlight).sum());
    }

    /** Reports the progress until a phase ends or the run is stopped. */
    private void follow(Phase phase, LatencyStats stats, long begin, long end) {
        long last = begin;
        long before = 0;
        while (System.nanoTime() < end
                && pause(Math.min(end, last + TimeUnit.SECONDS.toNanos(1)) - System.nanoTime())) {
            long now = System.nanoTime();
            long done = stats.succeeded();
            var latencies = stats.interval();
            double rate = (done - before) / (Math.max(1, now - last) / 1e9);
            seconds.accept(new IntervalReport(phase, (now - begin) / 1e9, done, rate, latencies, stats.errorCount()));
            last = now;
            before = done;
        }
    }

    /** Waits. Returns false if the run must stop. */
    private boolean pause(long nanos) {
        try {
            return !stopped.await(nanos, TimeUnit.NANOSECONDS);
        } catch (InterruptedException e) {
            stop();
            Thread.currentThread().interrupt();
            return false;
        }
    }

    private void awaitAll(List<BenchLoop> loops) {
        long limit = System.nanoTime() + plan.drain().toNanos();
        try {
            for (BenchLoop loop : loops) {
                if (!loop.awaitEnd(Math.max(0, limit - System.nanoTime()))) {
                    return;
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
