package io.aitta.transfer.redis;

import java.time.Duration;

/** The time of an exporter, which passes only while the exporter sleeps. */
final class VirtualClock implements RedisExporter.Clock {
    /** The clock oversleeps, so that {@code --finish} needs few idle rounds. */
    private static final Duration MIN_SLEEP = Duration.ofMillis(600);

    private final Runnable onSleep;
    private long now;

    VirtualClock(Runnable onSleep) {
        this.onSleep = onSleep;
    }

    @Override
    public long nanos() {
        return now;
    }

    @Override
    public void sleep(Duration time) {
        now += Math.max(time.toNanos(), MIN_SLEEP.toNanos());
        onSleep.run();
    }
}
