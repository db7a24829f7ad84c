package io.aitta.seedsearch;

import io.aitta.Seeds;
import java.time.Duration;
import java.util.OptionalLong;

/** Consecutive seeds that one run of a simulator's test method tries. The run ends at the first seed that fails. */
record Batch(SimulatorMethod simulator, long firstSeed, int count) {
    /**
     * @param failedSeed empty if the batch has passed, or has failed as a whole, as by a hang or a check of its statistics
     * @param output the last lines that the worker has printed
     */
    record Result(boolean hasPassed, OptionalLong failedSeed, Duration cpuTime, String output) {}

    long seedsTried(Result result) {
        return result.failedSeed().isPresent() ? result.failedSeed().getAsLong() - firstSeed + 1 : count;
    }

    String commandThatRepeats(Result failure) {
        return simulator.command(
                failure.failedSeed().isPresent()
                        ? "-D%s=%d".formatted(Seeds.ONLY, failure.failedSeed().getAsLong())
                        : "-D%s=%d -D%s=%d".formatted(Seeds.FIRST, firstSeed, Seeds.COUNT, count));
    }
}
