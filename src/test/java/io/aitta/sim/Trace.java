package io.aitta.sim;

import java.util.ArrayDeque;
import java.util.function.Consumer;
import java.util.function.Function;

/** The last events of a simulation, one per line. */
final class Trace implements Consumer<String> {
    private static final int LINES = 200;

    private final ArrayDeque<String> lines = new ArrayDeque<>();

    /** Runs a simulation without a trace, which is faster. If it fails, runs it again, and reports the end of its trace. */
    static <T> T ifItFails(Function<Trace, T> simulation) {
        try {
            return simulation.apply(null);
        } catch (AssertionError | RuntimeException broken) {
            var trace = new Trace();
            try {
                simulation.apply(trace);
            } catch (AssertionError | RuntimeException again) {
                throw new AssertionError(again + "\n" + trace, again);
            }
            throw new IllegalStateException("the simulation failed, but not when it was repeated", broken);
        }
    }

    @Override
    public void accept(String line) {
        lines.add(line);
        if (lines.size() > LINES) {
            lines.poll();
        }
    }

    @Override
    public String toString() {
        return String.join("\n", lines);
    }
}
