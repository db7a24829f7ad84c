package io.aitta.integrations.compare;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.math.BigDecimal;
import java.math.MathContext;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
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

    /** @param perSecond successful operations, above 0 */
    record Result(double perSecond, long p50Micros, long p99Micros) {
        String rate() {
            return Measurement.rounded(perSecond);
        }

        String text() {
            return Report.format("%s (%.1f, %.1f)", rate(), p50Micros / 1e3, p99Micros / 1e3);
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
