package io.aitta.integrations.compare;

import io.aitta.Await;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;

/** Writes further keys of the {@link Dataset} at 2 MB/s, on a thread of its own, through whichever node is up. */
final class SteadyWriter implements AutoCloseable {
    private static final double BYTES_PER_SECOND = 2e6;
    private static final long INTERVAL_NANOS =
            (long) (1e9 * Loader.BATCH_KEYS * Dataset.ENTRY_BYTES / BYTES_PER_SECOND);

    private final AtomicLong slowestNanos = new AtomicLong();
    private final CompletableFuture<Void> writing;
    private volatile long keys;
    private volatile boolean isClosed;
    private long summarizedKeys;
    private long summarizedAtNanos = System.nanoTime();

    /** @param dataset its keys must have been loaded */
    SteadyWriter(Dataset dataset, List<Integer> redisPorts) {
        keys = dataset.keys();
        summarizedKeys = keys;
        writing = CompletableFuture.runAsync(() -> write(dataset, redisPorts), task -> new Thread(task).start());
    }

    private void write(Dataset dataset, List<Integer> redisPorts) {
        try (var loader = new Loader(dataset, redisPorts)) {
            // After a slow write, the following ones make up for the delay.
            for (long due = System.nanoTime(); !isClosed; due += INTERVAL_NANOS) {
                Await.pass(Duration.ofNanos(Math.max(0, due - System.nanoTime())));
                long begin = System.nanoTime();
                loader.write(keys, Loader.BATCH_KEYS);
                slowestNanos.accumulateAndGet(System.nanoTime() - begin, Math::max);
                keys += Loader.BATCH_KEYS;
            }
        }
    }

    /** All keys below this number were acknowledged. Throws if the writer has failed. */
    long keys() {
        writing.getNow(null);
        return keys;
    }

    /** Describes the writes since the last call. Only one thread may call it. */
    String takeSummary() {
        long now = System.nanoTime();
        long written = keys - summarizedKeys;
        double megabytesPerSecond = written * Dataset.ENTRY_BYTES * 1e3 / (now - summarizedAtNanos);
        summarizedKeys += written;
        summarizedAtNanos = now;
        return Report.format(
                "The client wrote %.1f MB/s, and waited %.1f s at most.",
                megabytesPerSecond, slowestNanos.getAndSet(0) / 1e9);
    }

    @Override
    public void close() {
        isClosed = true;
        writing.join();
    }
}
