package io.aitta.platform.health;

import java.io.File;
import java.io.FileInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;

/**
 * Measures how long this process's threads wait for a CPU, from Linux's scheduler statistics. A late timer does not show
 * that: the scheduler favors a thread that mostly sleeps, while the busy threads beside it get a fiftieth of a core. The
 * wait includes the time for which a container is throttled. Not thread-safe.
 */
final class RunQueueDelay {
    /** A sample reads a file for each thread, which takes a few milliseconds in all. */
    private static final long INTERVAL_NANOS = Duration.ofSeconds(2).toNanos();

    /** The CPU time of the task whose wait is reported. */
    private static final long TASK_NANOS = Duration.ofMillis(8).toNanos();

    /**
     * The process counts as using at least one part in this many of a core. An idle process waits for longer than it runs
     * on any busy machine, and is none the worse for it.
     */
    private static final int IDLE_SHARE = 20;

    private record Times(long runNanos, long waitNanos) {}

    private final File threads;
    private Map<String, Times> last;
    private long sampledAtNanos;
    private long delayNanos;

    /** @param threads {@code /proc/self/task} */
    RunQueueDelay(File threads, long nowNanos) {
        this.threads = threads;
        last = sample();
        sampledAtNanos = nowNanos;
    }

    /** How long a small task has lately had to wait for a CPU; 0 if the operating system does not tell. */
    long nanos(long nowNanos) {
        long elapsed = nowNanos - sampledAtNanos;
        if (elapsed >= INTERVAL_NANOS) {
            var now = sample();
            long ran = 0;
            long waited = 0;
            for (var thread : now.entrySet()) {
                var before = last.getOrDefault(thread.getKey(), thread.getValue());
                ran += thread.getValue().runNanos() - before.runNanos();
                waited += thread.getValue().waitNanos() - before.waitNanos();
            }
            delayNanos = (long) ((double) TASK_NANOS * waited / Math.max(ran, elapsed / IDLE_SHARE));
            last = now;
            sampledAtNanos = nowNanos;
        }
        return delayNanos;
    }

    private Map<String, Times> sample() {
        var times = new HashMap<String, Times>();
        for (String thread : Objects.requireNonNullElse(threads.list(), new String[0])) {
            timesOf(thread).ifPresent(found -> times.put(thread, found));
        }
        return times;
    }

    /** Empty if the thread has just exited, or the kernel keeps no statistics. */
    private Optional<Times> timesOf(String thread) {
        try (var file = new FileInputStream(new File(threads, thread + "/schedstat"))) {
            byte[] line = new byte[64];
            String[] fields =
                    new String(line, 0, Math.max(0, file.read(line)), StandardCharsets.ISO_8859_1).split(" ", 3);
            return fields.length < 3
                    ? Optional.empty()
                    : Optional.of(new Times(Long.parseLong(fields[0]), Long.parseLong(fields[1])));
        } catch (IOException absent) {
            return Optional.empty();
        }
    }
}
