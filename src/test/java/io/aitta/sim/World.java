package io.aitta.sim;

import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.random.RandomGenerator;

/**
 * What the simulated worlds in virtual time have in common: the clock, random choices, the schedule of faults, a trace and the
 * first failure. {@link Links} is their network. Used by one thread.
 *
 * <p>Tests record the seeds that find their planted bugs, so a change to how a method here draws its random numbers shifts the
 * seeds of all worlds.
 */
public abstract class World<R extends RandomGenerator> {
    public static final long MILLI = 1_000_000;

    public final VirtualTime time = new VirtualTime();
    public final R random;

    private final Consumer<String> trace;
    private AssertionError failure;

    /** @param trace gets one line for each event; null for no trace, which is faster */
    protected World(R random, Consumer<String> trace) {
        this.random = random;
        this.trace = trace;
    }

    /** A trace on the standard output, or none. */
    protected static Consumer<String> printedIf(boolean isTraced) {
        return isTraced ? System.out::println : null;
    }

    // ---- the clock ----------------------------------------------------------------------------------------------

    /** Nanoseconds since the beginning. */
    public final long now() {
        return time.nanos();
    }

    /** The true time of day, in milliseconds since the epoch. */
    public final long nowMillis() {
        return 1_700_000_000_000L + now() / MILLI;
    }

    public final void every(long nanos, Runnable action) {
        repeat(() -> nanos, () -> true, action);
    }

    /** Runs the action after each pause, and ends after the first pause at whose end {@code lasts} is false. */
    public final void repeat(LongSupplier pauseNanos, BooleanSupplier lasts, Runnable action) {
        time.after(pauseNanos.getAsLong(), () -> {
            if (lasts.getAsBoolean()) {
                action.run();
                repeat(pauseNanos, lasts, action);
            }
        });
    }

    // ---- random choices -----------------------------------------------------------------------------------------

    /** Runs the action at a random time within the next milliseconds. */
    public final void within(long millis, Runnable action) {
        time.after(random.nextLong(millis * MILLI), action);
    }

    public final boolean chance(double probability) {
        return random.nextDouble() < probability;
    }

    public final <T> T pick(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }

    // ---- the trace and the verdict ------------------------------------------------------------------------------

    public final void trace(String format, Object... values) {
        trace(() -> String.format(format, values));
    }

    public final void trace(Supplier<String> event) {
        if (trace != null) {
            trace.accept(String.format("%10.3f ms  %s", now() / 1e6, event.get()));
        }
    }

    /** Like {@link #failed}, unless the condition holds. */
    public final void check(boolean holds, Supplier<String> otherwise) {
        if (!holds && failure == null) {
            failed(otherwise.get());
        }
    }

    /**
     * Records a failure, with which {@link #throwIfFailed} ends the run. Only throwing it would not do, because the code under
     * test catches what its callbacks throw.
     *
     * @return the first failure of this run
     */
    public final AssertionError failed(String why) {
        return failed(new AssertionError("after " + now() / MILLI + " ms: " + why));
    }

    protected final AssertionError failed(AssertionError error) {
        if (failure == null) {
            failure = error;
            trace(error::getMessage);
        }
        return failure;
    }

    protected final void throwIfFailed() {
        if (failure != null) {
            throw failure;
        }
    }
}
