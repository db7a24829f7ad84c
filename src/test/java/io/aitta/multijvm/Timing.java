package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;

/**
 * The time limits that the documentation states. Such a limit holds only on a machine that is fast enough, and has CPU
 * time to spare. So the limits themselves are a benchmark, {@code mvn verify -Ptiming}, which runs the classes with the tag
 * {@code timing} one by one. All other runs allow four times as long, and so only catch a recovery that does not work.
 */
public final class Timing {
    private static final int ALLOWANCE = Boolean.getBoolean("aitta.timing") ? 1 : 4;

    private Timing() {}

    /** The time that this run allows for something that is documented to take at most {@code limit}. */
    public static Duration allowed(Duration limit) {
        return limit.multipliedBy(ALLOWANCE);
    }

    /** Prints the measured time, and fails if it is more than {@link #allowed}. */
    static void check(Stage stage, String what, Duration measured, Duration limit) {
        stage.say("%s: %d ms; the limit is %d ms", what, measured.toMillis(), limit.toMillis());
        assertThat(measured).as(what).isLessThanOrEqualTo(allowed(limit));
    }
}
