package io.aitta.platform.metrics;

import io.aitta.platform.config.ConfigSection;
import io.aitta.platform.config.Settings;
import java.time.Duration;

/**
 * The sections {@code aitta.metrics}, {@code aitta.slow-log} and {@code aitta.request-log}; reference.conf explains
 * them.
 *
 * @param tables the maximum number of tables with their own label
 * @param partitions the maximum number of partitions with their own label
 * @param sample the interval at which expensive values are updated
 * @param longGcPause garbage collection pauses of at least this length are reported
 * @param slowThreshold requests that take at least this long are slow; negative if the slow log is off
 * @param slowEntries the maximum number of slow requests that are kept
 * @param errorsPerSecond the maximum number of failed requests that are logged per second
 */
public record MetricsSettings(
        int tables,
        int partitions,
        Duration sample,
        Duration longGcPause,
        Duration slowThreshold,
        int slowEntries,
        int errorsPerSecond) {
    public static final Duration MAX_THRESHOLD = Duration.ofHours(1);
    public static final int MAX_SLOW_ENTRIES = 100_000;

    /** Redis's slowlog-log-slower-than is then -1. */
    private static final Duration OFF = Duration.ofNanos(-1_000);

    public static MetricsSettings read(Settings settings) {
        ConfigSection metrics = settings.section("aitta.metrics");
        ConfigSection slow = settings.section("aitta.slow-log");
        return new MetricsSettings(
                metrics.integer("tables", 1, 10_000),
                metrics.integer("partitions", 1, 100_000),
                metrics.duration("sample", Duration.ofMillis(100), Duration.ofMinutes(10)),
                metrics.duration("long-gc-pause", Duration.ofMillis(1), Duration.ofHours(1)),
                slow.string("threshold").equals("off") ? OFF : slow.duration("threshold", Duration.ZERO, MAX_THRESHOLD),
                slow.integer("entries", 0, MAX_SLOW_ENTRIES),
                settings.section("aitta.request-log").integer("errors-per-second", 0, 100_000));
    }
}
