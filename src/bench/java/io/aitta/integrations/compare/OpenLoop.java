package io.aitta.integrations.compare;

import com.google.common.util.concurrent.Uninterruptibles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.HdrHistogram.Histogram;

/**
 * Sends reads and writes, half each, at random (Poisson) times, whether or not earlier requests have been answered. A
 * latency counts from the time at which the request was due, so a pause of the server shows in every request that it delays.
 *
 * <p>The loop allocates nothing for a request, so that its own garbage collector does not cause the tail.
 */
final class OpenLoop {
    /** The limit of requests in flight. Further requests wait for a slot, and that wait counts as latency. */
    static final int SLOTS = 256;

    /** A server. */
    interface Target {
        /** Sends a request for a key of {@link SteadyData}, and later calls {@link Slot#succeed} or {@link Slot#fail}. */
        void send(Slot slot, boolean isWrite, int key) throws IOException;
    }

    /**
     * Histograms of microseconds.
     *
     * @param lateness how late the loop itself woke up for a request. The latencies include that time
     */
    record Latencies(Histogram reads, Histogram writes, Histogram lateness) {
        Latencies() {
            this(histogram(), histogram(), histogram());
        }

        private static Histogram histogram() {
            return new Histogram(TimeUnit.DAYS.toMicros(1), 3);
        }

        void add(Latencies other) {
            reads.add(other.reads);
            writes.add(other.writes);
            lateness.add(other.lateness);
        }

        long requests() {
            return reads.getTotalCount() + writes.getTotalCount();
        }
    }

    /** Holds one request at a time. Any thread may complete the request. */
    final class Slot {
        /** Below {@link #SLOTS}. */
        final int number;

        private volatile long dueNanos;
        private volatile Histogram histogram;

        private Slot(int number) {
            this.number = number;
        }

        void succeed() {
            long micros = (System.nanoTime() - dueNanos) / 1_000;
            synchronized (idle) {
                histogram.recordValue(micros);
                release();
            }
        }

        void fail(Throwable cause) {
            failure.compareAndSet(null, cause);
            release();
        }

        private void release() {
            synchronized (idle) {
                idle.push(this);
            }
            idleCount.release();
        }
    }

    private final Latencies latencies = new Latencies();

    /** A stack, as in the connection pools of applications, so that few connections carry most requests. */
    private final Deque<Slot> idle = new ArrayDeque<>(SLOTS);

    private final Semaphore idleCount = new Semaphore(0);
    private final AtomicReference<Throwable> failure = new AtomicReference<>();
    private final long beginNanos = System.nanoTime();
    private volatile long durationNanos = Long.MAX_VALUE;

    private OpenLoop() {
        IntStream.range(0, SLOTS).forEach(number -> new Slot(number).release());
    }

    /**
     * Runs {@code work} on the calling thread, and measures all requests that become due meanwhile.
     *
     * @param rate requests per second
     * @throws IllegalStateException if a request fails, or if the server falls behind by {@link Trial#TIMEOUT}
     */
    static Latencies during(Target target, int rate, int keys, Runnable work) {
        // The garbage of earlier steps must not cause a collection during the measurement.
        System.gc();
        var loop = new OpenLoop();
        var sender = startThread("open-loop", () -> loop.send(target, rate, keys));
        try {
            work.run();
        } finally {
            loop.durationNanos = System.nanoTime() - loop.beginNanos;
            Uninterruptibles.joinUninterruptibly(sender);
        }
        if (loop.failure.get() != null) {
            throw new IllegalStateException("a request has failed: " + loop.failure.get(), loop.failure.get());
        }
        return loop.latencies;
    }

    private void send(Target target, int rate, int keys) {
        var random = ThreadLocalRandom.current();
        try {
            long dueNanos = System.nanoTime();
            while (dueNanos - beginNanos < durationNanos && failure.get() == null) {
                sleepUntil(dueNanos);
                awaitIdleSlots(1, dueNanos);
                Slot slot;
                synchronized (idle) {
                    slot = idle.pop();
                }
                boolean isWrite = random.nextBoolean();
                slot.dueNanos = dueNanos;
                slot.histogram = isWrite ? latencies.writes : latencies.reads;
                target.send(slot, isWrite, random.nextInt(keys));
                dueNanos += (long) (-Math.log(1 - random.nextDouble()) * 1e9 / rate);
            }
            awaitIdleSlots(SLOTS, dueNanos);
        } catch (IOException | InterruptedException | TimeoutException | RuntimeException e) {
            failure.compareAndSet(null, e);
        }
    }

    private void awaitIdleSlots(int count, long dueNanos) throws InterruptedException, TimeoutException {
        if (!idleCount.tryAcquire(
                count, dueNanos + Trial.TIMEOUT.toNanos() - System.nanoTime(), TimeUnit.NANOSECONDS)) {
            throw new TimeoutException("the server is " + Trial.TIMEOUT.toSeconds() + " s behind; try a lower rate");
        }
    }

    private void sleepUntil(long dueNanos) {
        long remainingNanos = dueNanos - System.nanoTime();
        if (remainingNanos > 0) {
            do {
                LockSupport.parkNanos(remainingNanos);
                remainingNanos = dueNanos - System.nanoTime();
            } while (remainingNanos > 0);
            latencies.lateness.recordValue(-remainingNanos / 1_000);
        }
    }

    /**
     * Gives the calling thread real-time priority, if the user may do so. A client on another machine would not wait for the
     * servers' threads either. Linux also wakes such a thread without the usual timer slack of 50 microseconds.
     */
    static void raisePriority() {
        try {
            String thread = Files.readSymbolicLink(Path.of("/proc/thread-self"))
                    .getFileName()
                    .toString();
            new ProcessBuilder("chrt", "--fifo", "--reset-on-fork", "--pid", "1", thread)
                    .start()
                    .onExit()
                    .join();
        } catch (IOException unsupported) {
            // The effect of the normal priority shows in the lateness.
        }
    }

    /** Starts a thread, and returns when the thread has {@linkplain #raisePriority raised its priority}. */
    static Thread startThread(String name, Runnable task) {
        var raised = new CompletableFuture<Void>();
        var thread = new Thread(
                () -> {
                    raisePriority();
                    raised.complete(null);
                    task.run();
                },
                name);
        thread.start();
        raised.join();
        return thread;
    }
}
