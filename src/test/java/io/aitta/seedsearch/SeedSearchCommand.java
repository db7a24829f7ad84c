package io.aitta.seedsearch;

import com.google.common.base.Stopwatch;
import io.aitta.platform.config.Directories;
import io.aitta.tools.cli.text.Durations;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** The options of {@code tools/seed-search}, and the life cycle of its workers. */
@Command(
        name = "tools/seed-search",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Runs the simulators with fresh seeds until a budget of time is spent. A simulator is a test method that is "
                    + "marked @Simulator. Each one runs its minimum of seeds, even if that exceeds the budget.",
            "The search continues after a failure. At its end, or after Ctrl-C, it prints the seeds and the CPU time of each "
                    + "simulator, and the command that repeats each failure. It runs a copy of the compiled classes, so you "
                    + "can keep working meanwhile.%n"
        },
        footer = {
            "%nExamples:",
            "  tools/seed-search --time 1h",
            "  tools/seed-search --time 10m --only TurnSimulationTest",
            "%nExit code: 0 if nothing was found, 1 if something was, 2 for a wrong option."
        })
public final class SeedSearchCommand implements Callable<Integer> {
    /** With only four classes of simulators, C2 took over 40 % of the first five minutes, and its code saved about as much. */
    private static final Duration C2_PAYS_AFTER = Duration.ofMinutes(20);

    private static final class Budget {
        @Option(names = "--time", paramLabel = "TIME", description = "The elapsed time, such as 90s, 5m or 1h.")
        @Nullable
        Duration time;

        @Option(
                names = "--cpu-time",
                paramLabel = "TIME",
                description =
                        "The CPU time of all jobs together. A busy machine then takes longer, but tries as many seeds.")
        @Nullable
        Duration cpuTime;

        @Option(
                names = "--counts",
                paramLabel = "FILE",
                description =
                        "A fixed number of seeds for each simulator, in lines of the form COUNT NAME. Every machine then tries the same seeds.")
        @Nullable
        Path counts;

        boolean isSpent(Duration elapsed, Duration usedCpuTime) {
            return counts != null
                    || (time != null ? elapsed.compareTo(time) >= 0 : usedCpuTime.compareTo(cpuTime) >= 0);
        }

        boolean paysForC2(int jobs) {
            return counts == null && (time != null ? time : cpuTime.dividedBy(jobs)).compareTo(C2_PAYS_AFTER) >= 0;
        }
    }

    @ArgGroup(multiplicity = "1")
    private Budget budget;

    @Option(
            names = "--jobs",
            paramLabel = "N",
            description = "The JVMs that search, each with a heap of 1 GiB (default: one for each core).")
    private int jobs = Runtime.getRuntime().availableProcessors();

    @Option(
            names = "--first-seed",
            paramLabel = "S",
            description = "The seed at which each simulator begins (default: a fresh one).")
    private long firstSeed = ThreadLocalRandom.current().nextInt(1, 1_000_000_000);

    @Option(
            names = "--only",
            paramLabel = "NAME",
            split = ",",
            description = "Runs only the simulators whose Class#method begins with NAME.")
    private List<String> only = new ArrayList<>(List.of(""));

    @Option(
            names = {"-h", "--help"},
            usageHelp = true,
            description = "Show this help.")
    private boolean help;

    @Spec
    private CommandSpec spec;

    private final Path directory = Path.of(System.getProperty("search.directory"));

    /** What is done at the exit, in reverse order, whether the budget is spent or a signal has arrived. */
    private final Deque<Runnable> atExit = new ConcurrentLinkedDeque<>();

    public static void main(String[] arguments) {
        var command = new SeedSearchCommand();
        command.atExit.push(() -> Directories.delete(command.directory));
        Runtime.getRuntime().addShutdownHook(new Thread(() -> command.atExit.forEach(Runnable::run)));
        System.exit(new CommandLine(command)
                .registerConverter(Duration.class, Durations::parsePositive)
                .execute(arguments));
    }

    @Override
    public Integer call() throws InterruptedException, ExecutionException {
        if (jobs < 1 || firstSeed < 1) {
            throw new ParameterException(spec.commandLine(), "--jobs and --first-seed must be at least 1");
        }
        var stopwatch = Stopwatch.createStarted();
        var simulators = chosenSimulators();
        var search =
                new SeedSearch(simulators, firstSeed, used -> budget.isSpent(stopwatch.elapsed(), used), System.out);
        System.out.printf(
                "Searching with --first-seed %d --jobs %d. Simulators: %d.%n", firstSeed, jobs, simulators.size());
        atExit.push(() -> report(search));
        var tasks = new ArrayList<Callable<Void>>();
        for (int job = 0; job < jobs; job++) {
            var worker = new Worker(directory.resolve("job-" + job), budget.paysForC2(jobs));
            atExit.push(worker::close);
            tasks.add(() -> {
                while (search.runNextBatch(worker)) {}
                return null;
            });
        }
        for (var task : Executors.newFixedThreadPool(jobs).invokeAll(tasks)) {
            task.get();
        }
        return search.failures().isEmpty() ? 0 : 1;
    }

    private List<SimulatorMethod> chosenSimulators() {
        var all = budget.counts == null ? SimulatorMethod.discover() : withCounts(SimulatorMethod.discover());
        var names = all.stream().map(SimulatorMethod::name).toList();
        for (String prefix : only) {
            if (names.stream().noneMatch(name -> name.startsWith(prefix))) {
                throw new ParameterException(
                        spec.commandLine(),
                        "No simulator's name begins with '" + prefix + "'. The simulators are:\n  "
                                + String.join("\n  ", names));
            }
        }
        return all.stream()
                .filter(simulator -> only.stream().anyMatch(simulator.name()::startsWith))
                .toList();
    }

    private List<SimulatorMethod> withCounts(List<SimulatorMethod> all) {
        try {
            return SeedCounts.apply(Files.readAllLines(budget.counts), all);
        } catch (IOException e) {
            throw new ParameterException(spec.commandLine(), budget.counts + " cannot be read: " + e);
        } catch (IllegalArgumentException e) {
            throw new ParameterException(spec.commandLine(), budget.counts + ": " + e.getMessage());
        }
    }

    private static void report(SeedSearch search) {
        search.printTable();
        if (!search.failures().isEmpty()) {
            System.out.println("\nThese commands repeat the failures:\n  " + String.join("\n  ", search.failures()));
        }
    }
}
