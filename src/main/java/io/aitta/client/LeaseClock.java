package io.aitta.client;

import java.io.File;
import java.io.FileInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;

/**
 * A monotonic clock that also counts the time for which the machine was suspended. {@link System#nanoTime} does not, so by that
 * clock a holder would still have its lock after a night's sleep. Thread-safe.
 */
final class LeaseClock {
    private static final File UPTIME = new File("/proc/uptime");

    /** Only Linux has an uptime. Elsewhere, a forward step of the wall clock looks like a suspension, and can end a lease early. */
    static final LeaseClock SYSTEM =
            new LeaseClock(System::nanoTime, UPTIME.canRead() ? LeaseClock::uptimeMillis : System::currentTimeMillis);

    private final LongSupplier monotonicNanos;
    private final LongSupplier referenceMillis;

    /** The most by which the reference has been ahead of the monotonic clock. */
    private final AtomicLong leadNanos = new AtomicLong(Long.MIN_VALUE);

    /** @param referenceMillis runs during a suspension; may be coarse, and may go back */
    LeaseClock(LongSupplier monotonicNanos, LongSupplier referenceMillis) {
        this.monotonicNanos = monotonicNanos;
        this.referenceMillis = referenceMillis;
    }

    long nanos() {
        // In this order, a pause between the two reads does not look like a suspension.
        long reference = TimeUnit.MILLISECONDS.toNanos(referenceMillis.getAsLong());
        long monotonic = monotonicNanos.getAsLong();
        return monotonic + leadNanos.accumulateAndGet(reference - monotonic, Math::max);
    }

    private static long uptimeMillis() {
        try (var in = new FileInputStream(UPTIME)) {
            String text = new String(in.readNBytes(64), StandardCharsets.US_ASCII);
            return (long) (1_000 * Double.parseDouble(text.substring(0, text.indexOf(' '))));
        } catch (IOException outOfFiles) {
            return 0; // the next read notices a suspension
        }
    }
}
