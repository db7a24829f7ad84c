package io.aitta;

import java.lang.management.ManagementFactory;
import java.time.Duration;

/** Measures the CPU time of the calling thread, which, unlike the elapsed time, does not grow on a busy machine. */
public final class CpuTime {
    private CpuTime() {}

    public static Duration of(Runnable work) {
        var threads = ManagementFactory.getThreadMXBean();
        long before = threads.getCurrentThreadCpuTime();
        work.run();
        return Duration.ofNanos(threads.getCurrentThreadCpuTime() - before);
    }
}
