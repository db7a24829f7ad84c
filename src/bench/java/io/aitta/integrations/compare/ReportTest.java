package io.aitta.integrations.compare;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.collect.Maps;
import io.aitta.integrations.compare.Measurement.Result;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ReportTest {
    private static final Report REPORT = new Report(new EnumMap<>(Map.of(
            Contender.AITTA_1,
            measured("Aitta 0.1", true, Scenario.SET, 20_012),
            Contender.REDIS_1,
            measured("Redis 8", true, Scenario.SET, 80_000),
            Contender.KVROCKS_1,
            measured("Kvrocks 2", false, Scenario.SET, 10_000),
            Contender.REDIS_3,
            measured("Redis 8", true, Scenario.SET, 40_000),
            Contender.ETCD_1,
            measured("etcd 3", true, Scenario.UNARY_WRITES, 5_000))));

    private static Measurement measured(String name, boolean level, Scenario scenario, double perSecond) {
        var results = Map.of(1, Map.of(scenario, new Result(perSecond, 400, 3_000)));
        return new Measurement(
                name, "synced", List.of("2 cores <A & B>"), 41.7, List.of(100.0, 900.0, 910.0), level, results);
    }

    @Test
    void theTablesCompareEqualNumbersOfNodesAndShowLosses() {
        assertThat(REPORT.markdown())
                .contains(
                        """
                        ### Redis protocol, one node

                        | load | Aitta | Redis | ratio | Kvrocks | ratio |
                        | --- | ---: | ---: | ---: | ---: | ---: |
                        | SET, 64 connections | 20,000 (0.4, 3.0) | 80,000 (0.4, 3.0) | **0.25×** | 10,000 (0.4, 3.0) | **2.0×** |
                        """,
                        "| SET, 64 connections | – | – | 40,000 (0.4, 3.0) | – | – | – |",
                        "| writes, 64 unary calls | – | 5,000 (0.4, 3.0) | – |");
    }

    @Test
    void theTablesShowTheWarmUp() {
        assertThat(REPORT.markdown())
                .contains(
                        "| aitta-1 | synced | 42 s | 3 | 100 | 910 |", "| kvrocks-1 | synced | 42 s, **not level** |");
    }

    @Test
    void aCellShowsTheMedianRunAndTheSpread() {
        var runs = List.of(new Result(1_100, 300, 2_000), new Result(800, 500, 4_000), new Result(1_000, 400, 3_000));
        assertThat(Result.medianOf(runs).text()).isEqualTo("1,000 ±15 % (0.4, 3.0)");
    }

    @Test
    void theReportStatesTheMachineTheVersionsAndMissingOrColdResults() {
        assertThat(REPORT.markdown())
                .containsOnlyOnce("2 cores <A & B>")
                .contains(
                        "Redis 8, Kvrocks 2, etcd 3, Aitta 0.1.",
                        "warm-up was over: kvrocks-1.",
                        "Failed or not run: kvrocks-3, etcd-3, aitta-3.");
    }

    @Test
    void theDocsGetOnlyThreeNodesWithTheRedisProtocol() {
        assertThat(REPORT.forDocs())
                .contains(
                        "| SET, 64 connections | – | – | 40,000 (0.4, 3.0) |", "Failed or not run: kvrocks-3, aitta-3.")
                .doesNotContain("etcd", "80,000");
    }

    @Test
    void onlyTheMarkedPartOfThePageIsReplaced() {
        String start = "Before\n<!-- Start of what tools/compare --update-docs writes. -->\n";
        String end = "<!-- End of what tools/compare --update-docs writes. -->\nAfter\n";
        assertThat(DocsOption.inserted("compare", "new\n", start + "old\n" + end))
                .isEqualTo(start + "\nnew\n\n" + end);
        assertThatThrownBy(() -> DocsOption.inserted("compare turns", "new\n", start + end))
                .hasMessageContaining("Start of what tools/compare turns --update-docs");
    }

    @Test
    void aSavedMeasurementIsReadBackWhole(@TempDir Path directory) throws Exception {
        Measurement measurement = REPORT.measurements().get(Contender.AITTA_1);
        measurement.write(directory.resolve("aitta-1.json"));
        assertThat(Measurement.read(directory.resolve("aitta-1.json"))).isEqualTo(measurement);
    }

    @Test
    void theReportOnLargeDataNamesASystemThatWasNotFullyLoaded(@TempDir Path directory) throws Exception {
        assertThat(large(30_000, true).markdown())
                .contains("| GET, uniform | 30,000 (0.4, 3.0) | 15,000 (0.4, 3.0) | **2×** |")
                .doesNotContain("NOT COMPARABLE");
        LargeReport cutShort = large(30_000, false);
        assertThat(cutShort.markdown()).contains("NOT COMPARABLE", "Aitta has 1.0 GiB");

        LargeMeasurement measurement = cutShort.measurements().get(Contender.AITTA_1);
        measurement.write(directory.resolve("large.json"));
        assertThat(LargeMeasurement.read(directory.resolve("large.json"))).isEqualTo(measurement);
    }

    @Test
    void theDocsHaveAPlaceForTheResultsOfEachSubcommand() throws Exception {
        String page = Files.readString(DocsOption.PAGE);
        for (String subcommand : List.of("", " turns", " latency", " recovery", " restarts")) {
            assertThat(DocsOption.inserted("compare" + subcommand, "| new |", page))
                    .containsOnlyOnce("| new |");
        }
    }

    @Test
    void theReportOnApplicationsNamesASystemThatIsMissingOrCold() {
        assertThat(applications().markdown())
                .contains(
                        "| BullMQ jobs | 1,000 (0.4, 3.0) | 2,000 (0.4, 3.0) | **0.5×** | – | – |",
                        "warm-up was over: Aitta.",
                        "Failed or not run: kvrocks-1.");
    }

    @Test
    void theApplicationsOfASystemThatCannotRunBullMqHaveOnlyTheSessions() {
        var sessions = Map.of(ApplicationMeasurement.Application.SESSIONS, new Result(500, 400, 3_000));
        var report = new ApplicationReport(Map.of(
                Contender.KVROCKS_1, new ApplicationMeasurement("Kvrocks", "synced", List.of(), 30, true, sessions)));
        assertThat(report.markdown()).contains("approximate trimming: Kvrocks.", "| BullMQ jobs | – | – | – | – | – |");
    }

    private static ApplicationReport applications() {
        return new ApplicationReport(new EnumMap<>(Map.of(
                Contender.AITTA_1, applications("Aitta", 1_000, false),
                Contender.REDIS_1, applications("Redis", 2_000, true))));
    }

    private static ApplicationMeasurement applications(String name, double perSecond, boolean level) {
        var results = Maps.toMap(
                EnumSet.allOf(ApplicationMeasurement.Application.class), any -> new Result(perSecond, 400, 3_000));
        return new ApplicationMeasurement(name, "synced", List.of("2 cores"), 30, level, results);
    }

    private static LargeReport large(double aittaPerSecond, boolean complete) {
        return new LargeReport(new EnumMap<>(Map.of(
                Contender.AITTA_1, large("Aitta", aittaPerSecond, complete),
                Contender.KVROCKS_1, large("Kvrocks", 15_000, true))));
    }

    private static LargeMeasurement large(String name, double perSecond, boolean complete) {
        var loads = EnumSet.allOf(LargeMeasurement.Load.class);
        var results = Maps.toMap(loads, load -> new Result(perSecond, 400, 3_000));
        var diskBytes = Maps.toMap(loads, load -> 4_096L);
        return new LargeMeasurement(
                name, "synced", List.of("2 cores"), 1 << 30, complete, 10, 2, true, 1 << 29, 0, results, diskBytes);
    }
}
