package io.aitta.integrations.compare;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.aitta.tools.bench.Bench;
import io.aitta.tools.bench.BenchPlan;
import io.aitta.tools.bench.BenchReport;
import io.aitta.tools.bench.BenchStore;
import io.aitta.tools.bench.Distribution;
import io.aitta.tools.bench.Workload;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalDate;
import picocli.CommandLine.Option;

/** What the measurements over a {@link Wan}, and those of transactions and latencies, have in common: options, loads, and the way to the docs. */
final class WanOptions {
    static final int KEYS = 1_000;

    @Option(
            names = "--duration",
            paramLabel = "TIME",
            defaultValue = "10s",
            description = "The time to measure each load (default: ${DEFAULT-VALUE}).")
    Duration duration;

    @Option(
            names = "--warm-up",
            paramLabel = "TIME",
            defaultValue = "30s",
            description = "The time for which Aitta is warmed up (default: ${DEFAULT-VALUE}).")
    Duration warmUp;

    @Option(
            names = "--aitta",
            paramLabel = "FILE",
            description = "The launcher of another build, to compare with (default: this one).")
    Path launcher = Compare.HOME.resolve("aitta");

    @Option(
            names = "--output",
            paramLabel = "DIR",
            description = "For the results, and the servers' output and temporary data (default: target/compare).")
    Path output = Compare.HOME.resolve("target/compare");

    @Option(
            names = {"-h", "--help"},
            usageHelp = true,
            description = "Show this help.")
    private boolean help;

    Servers servers(int nodes, String name) throws IOException {
        return new Servers(nodes, Files.createDirectories(output), log(name));
    }

    Path log(String name) {
        return output.resolve(name + ".log");
    }

    /**
     * Runs a load, and throws {@link IllegalStateException} if any operation fails.
     *
     * @param rate operations per second; 0: each client sends its next operation when the last one has completed
     */
    static BenchReport run(BenchStore store, Workload workload, int clients, int rate, Duration time) {
        var plan = new BenchPlan(
                workload,
                Distribution.UNIFORM,
                clients,
                1,
                false,
                KEYS,
                Trial.VALUE_BYTES,
                time,
                Duration.ofSeconds(1),
                rate,
                false,
                Trial.TIMEOUT);
        BenchReport report = new Bench(store, plan, second -> {}).run();
        if (report.errorCount() + report.timedOut() > 0 || report.operations() == 0) {
            throw new IllegalStateException(Report.format(
                    "%d operations, errors %s, %d timeouts", report.operations(), report.errors(), report.timedOut()));
        }
        return report;
    }

    /** The median and the 99th percentile, in milliseconds. */
    static String latencies(BenchReport report) {
        var micros = report.latencies().values().iterator().next();
        return Report.format("%.1f, %.1f", micros.p50() / 1e3, micros.p99() / 1e3);
    }

    /** Prints and saves the results, and returns them with their conditions. */
    @CanIgnoreReturnValue
    String report(String subcommand, String conditions, CharSequence table) throws IOException {
        String markdown = Report.format(
                "%s All nodes and clients on one machine. %s.\n%s\n\n%s",
                conditions, LocalDate.now(), Machine.describe(Files.createDirectories(output)), table);
        Files.copy(Files.writeString(output.resolve(subcommand + ".md"), markdown), System.out);
        return markdown;
    }
}
