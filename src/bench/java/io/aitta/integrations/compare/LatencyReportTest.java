package io.aitta.integrations.compare;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.integrations.compare.LatencyMeasurement.AtRate;
import java.io.StringReader;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import javax.xml.xpath.XPathFactory;
import org.junit.jupiter.api.Test;
import org.xml.sax.InputSource;

class LatencyReportTest {
    private static final Map<LatencySystem, LatencyMeasurement> MEASURED = new EnumMap<>(Map.of(
            LatencySystem.REDIS_EVERYSEC_1, measured("Redis 8 (everysec)", 1),
            LatencySystem.REDIS_1, measured("Redis 8", 1),
            LatencySystem.AITTA_1, measured("Aitta 1", 1)));

    private static LatencyMeasurement measured(String name, double p50) {
        var millis = new Percentiles(p50, 5, 6, 7);
        var result = new AtRate(2_000, millis, millis, millis, List.of(3.0), 100, 1_000_000);
        return new LatencyMeasurement(name, "defaults", List.of("2 cores"), 1_000, List.of(result));
    }

    @Test
    void theSlowDiskIsMarkedAsSimulatedAndDoesNotMissEtcd() {
        assertThat(new LatencyReport(MEASURED, true).markdown())
                .startsWith("**Simulated disk: 1 ms is added to every fsync")
                .contains("Failed or not run: kvrocks-1.");
        assertThat(new LatencyReport(MEASURED, false).markdown())
                .doesNotContain("Simulated")
                .contains("Failed or not run: kvrocks-1, etcd-1.");
    }

    @Test
    void redisWithEverysecHasARowAndAWarningButIsNotInTheChart() {
        var report = new LatencyReport(MEASURED, false);
        assertThat(report.markdown())
                .containsSubsequence("can lose", "| Aitta 1 |", "| Redis 8 |", "| Redis 8 (everysec) |");
        assertThat(Chart.svg(report)).contains(">Redis 8<").doesNotContain(">Redis 8 (everysec)<");
    }

    @Test
    void theChartIsXmlWhoseBarsShareALinearScale() throws Exception {
        var report = new LatencyReport(
                Map.of(LatencySystem.AITTA_3, measured("A & <B>", 4), LatencySystem.ETCD_3, measured("etcd", 2)),
                false);
        var chart = new InputSource(new StringReader(Chart.svg(report)));
        String ratio = "(//*[@class='aitta'])[1]/@width div (//*[@class='etcd'])[1]/@width";
        assertThat(XPathFactory.newInstance().newXPath().evaluate(ratio, chart)).isEqualTo("2");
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
