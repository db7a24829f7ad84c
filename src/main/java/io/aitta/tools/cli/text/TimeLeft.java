package io.aitta.tools.cli.text;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * Estimates the time until a task is complete, from its rate in the last minute. So neither the work that a resumed run
 * skips nor a slow start affects the estimate for long. Not thread-safe.
 */
public final class TimeLeft {
    private static final long SAMPLE_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(1);
    private static final int MAX_SAMPLES = 60;

    private record Sample(long nanos, long done) {}

    private final ArrayDeque<Sample> samples = new ArrayDeque<>();
    private long done;
    private long nanos;

    /**
     * Records the progress. Cheap enough for every row.
     *
     * @param nowDone in any unit. If it is less than before, a new task has begun
     * @param nowNanos by a monotonic clock
     */
    public void record(long nowDone, long nowNanos) {
        if (nowDone < done) {
            samples.clear();
        }
        done = nowDone;
        nanos = nowNanos;
        if (samples.isEmpty() || nowNanos - samples.getLast().nanos >= SAMPLE_INTERVAL_NANOS) {
            samples.add(new Sample(nowNanos, nowDone));
            if (samples.size() > MAX_SAMPLES) {
                samples.remove();
            }
        }
    }

    /**
     * Returns the estimated time until the progress reaches {@code total}, in whole seconds. Empty in the first second,
     * without recent progress, or if the total has been reached.
     */
    public Optional<Duration> until(long total) {
        if (samples.size() < 2 || done == samples.getFirst().done || done >= total) {
            return Optional.empty();
        }
        Sample first = samples.getFirst();
        double seconds = (nanos - first.nanos) / 1e9 * (total - done) / (done - first.done);
        return Optional.of(Duration.ofSeconds((long) Math.ceil(Math.min(seconds, Integer.MAX_VALUE))));
    }
}
