package io.aitta;

import io.aitta.common.Backoff;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/** Waits for conditions, with a time limit. Tests with real JVMs sleep nowhere else. */
public final class Await {
    private static final Duration DEFAULT_LIMIT = Duration.ofSeconds(40);
    private static final Backoff PAUSE_MILLIS = new Backoff(5, 50);
    private static final Backoff LONG_PAUSE_MILLIS = new Backoff(100, 800);

    private Await() {}

    /** As {@link #until(String, Duration, BooleanSupplier)}, where the time is not what is tested. */
    public static void until(String what, BooleanSupplier condition) {
        until(what, DEFAULT_LIMIT, condition);
    }

    /** Returns when the condition holds; fails, naming {@code what}, when it does not within the limit. */
    public static void until(String what, Duration limit, BooleanSupplier condition) {
        until(() -> what, limit, condition);
    }

    /** As {@link #until(String, Duration, BooleanSupplier)}; {@code what} is evaluated only after the limit has passed. */
    public static void until(Supplier<String> what, Duration limit, BooleanSupplier condition) {
        until(what, limit, PAUSE_MILLIS, condition);
    }

    /**
     * As {@link #until(Supplier, Duration, BooleanSupplier)}, with longer pauses. This is for a lasting condition whose probe,
     * such as {@code aitta check}, would otherwise take the CPU time that the nodes need to meet the condition.
     */
    public static void pollingSlowly(Supplier<String> what, Duration limit, BooleanSupplier condition) {
        until(what, limit, LONG_PAUSE_MILLIS, condition);
    }

    private static void until(Supplier<String> what, Duration limit, Backoff pauseMillis, BooleanSupplier condition) {
        if (!isSo(limit, pauseMillis, condition)) {
            throw new AssertionError("not within " + limit.toMillis() + " ms: " + what.get());
        }
    }

    /** Whether the condition comes to hold within the limit; returns as soon as it does. */
    public static boolean isSo(Duration limit, BooleanSupplier condition) {
        return isSo(limit, PAUSE_MILLIS, condition);
    }

    private static boolean isSo(Duration limit, Backoff pauseMillis, BooleanSupplier condition) {
        long end = System.nanoTime() + limit.toNanos();
        for (int polls = 0; !condition.getAsBoolean(); polls++) {
            if (System.nanoTime() - end >= 0) {
                return false;
            }
            pause(pauseMillis.delay(polls));
        }
        return true;
    }

    /** Waits for a fixed time, for example while a fault lasts. To wait for an effect, use {@link #until}. */
    public static void pass(Duration time) {
        long end = System.nanoTime() + time.toNanos();
        while (System.nanoTime() - end < 0) {
            pause(PAUSE_MILLIS.max());
        }
    }

    private static void pause(long millis) {
        try {
            TimeUnit.MILLISECONDS.sleep(millis);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new AssertionError("interrupted while waiting", e);
        }
    }
}
