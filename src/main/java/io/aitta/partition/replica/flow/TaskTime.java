package io.aitta.partition.replica.flow;

import java.lang.management.ManagementFactory;

/**
 * The time that a thread has spent on one task, from periodic samples. It leaves out what the thread is not to blame for:
 * waiting for a CPU counts as nothing, and a pause of the process as one interval.
 *
 * @param cpuNanos the thread's CPU time at the last sample
 * @param spentNanos the time for which the thread has computed, slept, or waited for another thread
 * @param idleNanos the time since the thread last used a CPU. A thread that is blocked in native code looks runnable, and
 *     only this time tells it from a thread on an overloaded machine
 */
record TaskTime(long cpuNanos, long spentNanos, long idleNanos) {
    record Sample(long cpuNanos, boolean isRunnable) {
        static Sample of(Thread thread) {
            return new Sample(
                    ManagementFactory.getThreadMXBean().getThreadCpuTime(thread.getId()),
                    thread.getState() == Thread.State.RUNNABLE);
        }
    }

    static TaskTime from(Sample first) {
        return new TaskTime(first.cpuNanos(), 0, 0);
    }

    TaskTime after(long intervalNanos, Sample sample) {
        // A paused virtual machine may book the whole pause as CPU time.
        long computed = Math.min(intervalNanos, sample.cpuNanos() - cpuNanos);
        return new TaskTime(
                sample.cpuNanos(),
                spentNanos + (sample.isRunnable() ? computed : intervalNanos),
                computed > 0 ? 0 : idleNanos + intervalNanos);
    }

    boolean exceeds(long nanos) {
        return Math.max(spentNanos, idleNanos) > nanos;
    }
}
