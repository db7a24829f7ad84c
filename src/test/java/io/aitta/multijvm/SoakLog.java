package io.aitta.multijvm;

import java.time.Duration;
import java.time.LocalTime;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

/**
 * Prints the progress of a {@link Soak} or an {@link UpgradeTrial}, and collects the failures, so that one of them does
 * not end a long run. Thread-safe.
 */
final class SoakLog {
    private static final int SUMMARY_CHARACTERS = 300;

    private final long beginNanos = System.nanoTime();
    private final List<String> failures = new CopyOnWriteArrayList<>();

    Duration elapsed() {
        return Duration.ofNanos(System.nanoTime() - beginNanos);
    }

    /** Prints a line with the time of day, which the nodes' logs have too. */
    void say(String format, Object... arguments) {
        System.out.printf("%tT %s%n", LocalTime.now(), String.format(format, arguments));
    }

    void fail(String what) {
        failures.add(what);
        say("FAILED: %s", what);
    }

    /** Runs a step, and records its failure. Returns whether it has passed. */
    boolean check(String name, Runnable step) {
        try {
            step.run();
            return true;
        } catch (AssertionError | RuntimeException failure) {
            String text = failure.toString().replaceAll("\\s+", " ");
            fail(name + ": " + text.substring(0, Math.min(text.length(), SUMMARY_CHARACTERS)));
            failure.printStackTrace(System.out);
            return false;
        }
    }

    /** Prints the verdict, and returns whether nothing has failed. */
    boolean conclude() {
        failures.forEach(failure -> say("- %s", failure));
        say("%s after %d s", failures.isEmpty() ? "PASSED" : "FAILED", elapsed().toSeconds());
        return failures.isEmpty();
    }
}
