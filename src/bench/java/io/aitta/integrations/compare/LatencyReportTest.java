package io.aitta.integrations.compare;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.integrations.compare.LatencyMeasurement.AtRate;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class LatencyReportTest {
    private static final Map<LatencySystem, LatencyMeasurement> MEASURED = new EnumMap<>(Map.of(
            LatencySystem.REDIS_EVERYSEC_1, measured("Redis 8 (everysec)"),
            LatencySystem.REDIS_1, measured("Redis 8"),
            LatencySystem.AITTA_1, measured("Aitta 1")));

    private static LatencyMeasurement measured(String name) {
        var millis = new Percentiles(1, 2, 3, 4);
        var result = new AtRate(2_000, millis, millis, millis, List.of(3.0), 100, 1_000_000);
        return new LatencyMeasurement(name, "defaults", List.of("2 cores"), 1_000, List.of(result));
    }

    @Test
    void theSlowDiskIsMarkedAsSimulatedAndDoesNotMissEtcd() {
        assertThat(new LatencyReport(MEASURED, true).markdown())
                .startsWith("**Simulated disk: 1 ms is added to every fsync")
                .contains("Failed or not run: kvrocks-1, redis-3, redis-everysec-3, kvrocks-3, aitta-3.");
        assertThat(new LatencyReport(MEASURED, false).markdown())
                .doesNotContain("Simulated")
                .contains("Failed or not run: kvrocks-1, etcd-1,");
    }

    @Test
    void redisWithEverysecHasARowAndAWarningButIsNotInTheChart() {
        var report = new LatencyReport(MEASURED, false);
        assertThat(report.markdown())
                .containsSubsequence("can lose", "| Aitta 1 |", "| Redis 8 |", "| Redis 8 (everysec) |");
        assertThat(Chart.svg(report)).contains(">Redis 8<").doesNotContain(">Redis 8 (everysec)<");
    }

    @Test
    void aSystemThatEscapesTheSlowDiskFails() {
        SlowDisk.checkEveryNodeWasDelayed(List.of(5L, 5L), List.of(9L, 6L));
        SlowDisk.checkEveryWriteWasDelayed(1_000);
        assertThatThrownBy(() -> SlowDisk.checkEveryNodeWasDelayed(List.of(5L, 5L), List.of(9L, 5L)))
                .hasMessageEndingWith("node n1");
        assertThatThrownBy(() -> SlowDisk.checkEveryWriteWasDelayed(999)).hasMessageContaining("999");
    }
}
