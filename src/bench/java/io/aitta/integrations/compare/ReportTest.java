package io.aitta.integrations.compare;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.collect.Maps;
import io.aitta.integrations.compare.Measurement.Result;
import java.io.StringReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import javax.xml.xpath.XPathFactory;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.xml.sax.InputSource;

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
    void theChartStatesTheMachineTheVersionsAndMissingOrColdResults() throws Exception {
        assertThat(inChart("/*"))
                .containsOnlyOnce("2 cores <A & B>")
                .contains(
                        "Redis 8, Kvrocks 2, etcd 3, Aitta 0.1.",
                        "warm-up was over: kvrocks-1.",
                        "Failed or not run: kvrocks-3, etcd-3, aitta-3.");
    }

    @Test
    void theBarsOfARowShareALinearScale() throws Exception {
        // The first rectangle of each color is in the legend.
        assertThat(inChart("//*[@class='redis'][2]/@width div //*[@class='aitta'][2]/@width"))
                .isEqualTo("4");
        assertThat(inChart("//*[@class='redis'][2]/@width div //*[@class='redis'][3]/@width"))
                .isEqualTo("2");
    }

    @Test
    void onlyTheMarkedPartOfThePageIsReplaced() throws Exception {
        String page = Files.readString(Path.of("docs/reference/performance.md"));
        String updated = REPORT.insertedInto(page);
        assertThat(updated)
                .startsWith(page.substring(0, page.indexOf(Report.BEGIN)))
                .containsOnlyOnce(REPORT.markdown())
                .endsWith(page.substring(page.indexOf(Report.END)))
                .isEqualTo(REPORT.insertedInto(updated));
        assertThatThrownBy(() -> REPORT.insertedInto("# Performance\n")).hasMessageContaining(Report.BEGIN);
    }

    @Test
    void aSavedMeasurementIsReadBackWhole(@TempDir Path directory) throws Exception {
        Measurement measurement = REPORT.measurements().get(Contender.AITTA_1);
        measurement.write(directory.resolve("aitta-1.json"));
        assertThat(Measurement.read(directory.resolve("aitta-1.json"))).isEqualTo(measurement);
    }

    @Test
    void theSectionOnLargeDataAndTheOtherRowsAreReplacedIndependently() throws Exception {
        String chart = Chart.svg(REPORT);
        String extended = Chart.withLargeData(chart, large(30_000, true));
        assertThat(extended.lines().filter(line -> line.contains("'")))
                .containsAll(chart.lines().filter(line -> line.contains("'")).toList());
        assertThat(in(extended, "//*[@id='large']/*[@class='aitta'][3]/@width")).isEqualTo("220");
        assertThat(in(extended, "//*[@id='large']/*[@class='kvrocks'][3]/@width"))
                .isEqualTo("110");
        assertThat(in(extended, "/*/@height - //*[@id='large']/@data-height")).isEqualTo(inChart("/*/@height"));
        assertThat(in(extended, "/*/@height - //*[@class='panel']/@height")).isEqualTo("1");

        String earlier = Chart.withLargeData(chart, large(1_000, false));
        assertThat(Chart.withLargeData(earlier, large(30_000, true))).isEqualTo(extended);
        assertThat(Chart.withPartsOf(chart, extended)).isEqualTo(extended);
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
        String page = Files.readString(Path.of("docs/reference/performance.md"));
        for (String subcommand : List.of("large", "applications", "recovery", "restarts")) {
            assertThat(Report.inserted(subcommand, "| new |", page)).containsOnlyOnce("| new |");
        }
    }

    @Test
    void theApplicationsComeBeforeLargeDataInTheChartWhicheverIsMeasuredFirst() throws Exception {
        String chart = Chart.svg(REPORT);
        String both = Chart.withApplications(Chart.withLargeData(chart, large(30_000, true)), applications());
        assertThat(Chart.withLargeData(Chart.withApplications(chart, applications()), large(30_000, true)))
                .isEqualTo(both);
        assertThat(Chart.withPartsOf(chart, both)).isEqualTo(both);
        assertThat(both).containsSubsequence("id='applications'", "id='large'");
        assertThat(in(both, "/*/@height - sum(//@data-height)")).isEqualTo(inChart("/*/@height"));
        assertThat(in(both, "//*[@id='applications']/*[@class='aitta'][1]/@width"))
                .isEqualTo("110");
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
    void theApplicationsOfASystemThatCannotRunBullMqHaveOnlyTheSessions() throws Exception {
        var sessions = Map.of(ApplicationMeasurement.Application.SESSIONS, new Result(500, 400, 3_000));
        var report = new ApplicationReport(Map.of(
                Contender.KVROCKS_1, new ApplicationMeasurement("Kvrocks", "synced", List.of(), 30, true, sessions)));
        assertThat(report.markdown()).contains("approximate trimming: Kvrocks.", "| BullMQ jobs | – | – | – | – | – |");
        String chart = Chart.withApplications(Chart.svg(REPORT), report);
        assertThat(in(chart, "count(//*[@id='applications']/*[@class='kvrocks'])"))
                .isEqualTo("2");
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

    private static String inChart(String path) throws Exception {
        return in(Chart.svg(REPORT), path);
    }

    private static String in(String chart, String path) throws Exception {
        return XPathFactory.newInstance().newXPath().evaluate(path, new InputSource(new StringReader(chart)));
    }
}
