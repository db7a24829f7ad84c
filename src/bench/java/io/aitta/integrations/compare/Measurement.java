package io.aitta.integrations.compare;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.math.BigDecimal;
import java.math.MathContext;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;

/**
 * What was measured of one {@link Contender}. It is saved at once, so that a run can be resumed.
 *
 * @param name with the version
 * @param settings what else decides its speed or its durability
 * @param conditions lines about the machine and the loads, which are the same for all systems of one run
 * @param rounds the rate of each round of the warm-up
 * @param results by the number of partitions
 */
record Measurement(
        String name,
        String settings,
        List<String> conditions,
        double warmUpSeconds,
        List<Double> rounds,
        boolean level,
        Map<Integer, Map<Scenario, Result>> results) {
    static final ObjectMapper JSON = new ObjectMapper();

    /**
     * @param perSecond successful operations, above 0
     * @param rates that of each run, if this is the median of several; else only {@code perSecond}
     */
    record Result(double perSecond, long p50Micros, long p99Micros, List<Double> rates) {
        /** How often a comparison measures each load. */
        static final int RUNS = 3;

        /** Explains {@link #text} to a reader. */
        static final String LEGEND =
                "of the median run, half the range of all runs, and in parentheses the p50 and p99 latency in ms";

        Result(double perSecond, long p50Micros, long p99Micros) {
            this(perSecond, p50Micros, p99Micros, List.of(perSecond));
        }

        /** The run with the median rate, with the rates of all runs. */
        static Result medianOf(List<Result> runs) {
            var sorted = runs.stream()
                    .sorted(Comparator.comparingDouble(Result::perSecond))
                    .toList();
            var median = sorted.get((sorted.size() - 1) / 2);
            return new Result(
                    median.perSecond,
                    median.p50Micros,
                    median.p99Micros,
                    runs.stream().map(Result::perSecond).toList());
        }

        String rate() {
            return Measurement.rounded(perSecond);
        }

        String text() {
            double halfRange = (Collections.max(rates) - Collections.min(rates)) / 2;
            String spread = rates.size() == 1 ? "" : Report.format(" ±%.0f %%", 100 * halfRange / perSecond);
            return Report.format("%s%s (%.1f, %.1f)", rate(), spread, p50Micros / 1e3, p99Micros / 1e3);
        }
    }

    static String rounded(double perSecond) {
        return Report.format("%,.0f", new BigDecimal(perSecond, new MathContext(3)));
    }

    static Measurement read(Path file) throws IOException {
        return JSON.readValue(file.toFile(), Measurement.class);
    }

    void write(Path file) throws IOException {
        save(this, file);
    }

    /** An interrupted run leaves the whole file or none. */
    static void save(Record result, Path file) throws IOException {
        Path partial = file.resolveSibling(file.getFileName() + ".tmp");
        JSON.writerWithDefaultPrettyPrinter().writeValue(partial.toFile(), result);
        Files.move(partial, file, StandardCopyOption.ATOMIC_MOVE);
    }
}
