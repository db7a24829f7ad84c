package io.aitta.seedsearch;

import java.io.IOException;
import java.io.PrintStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * Divides a budget among simulators, and collects their results. Each simulator first runs its minimum of seeds. After that, the
 * next batch goes to the simulator that is furthest behind its share of the CPU time. Thread-safe: each worker has a thread.
 */
public final class SeedSearch {
    /** Long enough to make the cost of starting a test negligible, and short enough to end near the budget. */
    private static final Duration BATCH_TIME = Duration.ofSeconds(2);

    /** A simulator that fails so often is broken, and more reports would bury those of the others. */
    static final int MAX_FAILURES = 5;

    private static final class Progress {
        final SimulatorMethod simulator;
        long seedsAssigned;
        long seedsTried;
        int batchesInFlight;
        int failures;
        Duration cpuTime = Duration.ZERO;

        Progress(SimulatorMethod simulator) {
            this.simulator = simulator;
        }

        long seedsOwed() {
            return Math.max(0, simulator.minSeeds() - seedsAssigned);
        }

        double timePerShare() {
            return cpuTime.plus(BATCH_TIME.multipliedBy(batchesInFlight)).toNanos() / simulator.share();
        }

        int nextCount() {
            if (simulator.isProperty()) {
                return 1;
            }
            long affordable = seedsTried * BATCH_TIME.toMillis() / Math.max(10, cpuTime.toMillis());
            return Math.toIntExact(seedsOwed() > 0 ? seedsOwed() : Math.max(1, affordable));
        }
    }

    private final Map<SimulatorMethod, Progress> simulators = new LinkedHashMap<>();
    private final List<String> failures = new ArrayList<>();
    private final long firstSeed;
    private final Predicate<Duration> isBudgetSpent;
    private final PrintStream out;

    /** @param isBudgetSpent gets the CPU time that all workers have used so far */
    public SeedSearch(
            List<SimulatorMethod> simulators, long firstSeed, Predicate<Duration> isBudgetSpent, PrintStream out) {
        simulators.forEach(simulator -> this.simulators.put(simulator, new Progress(simulator)));
        this.firstSeed = firstSeed;
        this.isBudgetSpent = isBudgetSpent;
        this.out = out;
    }

    /** Runs one batch on the worker. Returns false if the search is over. */
    public boolean runNextBatch(Worker worker) throws IOException {
        var batch = next();
        if (batch.isEmpty()) {
            return false;
        }
        var result = worker.run(batch.get());
        result.ifPresent(ended -> record(batch.get(), ended));
        return result.isPresent();
    }

    synchronized Optional<Batch> next() {
        boolean isSpent = isBudgetSpent.test(cpuTime());
        return simulators.values().stream()
                .filter(progress -> progress.failures < MAX_FAILURES && (!isSpent || progress.seedsOwed() > 0))
                .min(Comparator.comparingDouble(Progress::timePerShare))
                .map(this::assign);
    }

    private Batch assign(Progress progress) {
        var batch = new Batch(progress.simulator, firstSeed + progress.seedsAssigned, progress.nextCount());
        progress.seedsAssigned += batch.count();
        progress.batchesInFlight++;
        return batch;
    }

    synchronized void record(Batch batch, Batch.Result result) {
        var progress = simulators.get(batch.simulator());
        progress.batchesInFlight--;
        progress.seedsTried += batch.seedsTried(result);
        progress.cpuTime = progress.cpuTime.plus(result.cpuTime());
        if (!result.hasPassed()) {
            progress.failures++;
            String command = batch.commandThatRepeats(result);
            failures.add(command);
            out.printf("%nFAILED: %s%n%s", command, result.output().indent(4));
        }
    }

    /** The CPU time of all finished batches, including that of the workers' compilers and garbage collectors. */
    public synchronized Duration cpuTime() {
        return simulators.values().stream().map(progress -> progress.cpuTime).reduce(Duration.ZERO, Duration::plus);
    }

    /** The command that repeats each failure. */
    public synchronized List<String> failures() {
        return List.copyOf(failures);
    }

    public synchronized void printTable() {
        String row = "%9s %8s %7s  %s%n";
        out.printf("%n" + row, "seeds", "CPU (s)", "failed", "simulator");
        long seeds = 0;
        for (var progress : simulators.values()) {
            out.printf(
                    row, progress.seedsTried, seconds(progress.cpuTime), progress.failures, progress.simulator.name());
            seeds += progress.seedsTried;
        }
        out.printf(row, seeds, seconds(cpuTime()), failures.size(), "in all, from seed " + firstSeed);
    }

    private static String seconds(Duration time) {
        return String.format(Locale.ROOT, "%.1f", time.toMillis() / 1e3);
    }
}
