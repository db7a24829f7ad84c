package io.aitta.tools.cli.cluster;

import static java.util.Objects.requireNonNull;

import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.errorprone.annotations.FormatMethod;
import io.aitta.tools.bench.BenchPlan;
import io.aitta.tools.bench.BenchReport;
import io.aitta.tools.bench.BenchReport.IntervalReport;
import io.aitta.tools.bench.BenchReport.Latencies;
import io.aitta.tools.bench.BenchReport.Phase;
import io.aitta.tools.bench.Workload.Kind;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.TextTable;
import java.util.Locale;
import java.util.Map;

/**
 * Formats the progress and the result of a benchmark.
 *
 * @param transport the name of the transport on the command line
 */
record BenchOutput(BenchPlan plan, String table, String transport) {
    /** Returns whether an error of {@link BenchReport#errors} means that data was wrong or lost. */
    static boolean isWrongData(String error) {
        return error.endsWith(" WRONG_VALUE") || error.endsWith(" LOST");
    }

    /** Formats the progress line for one second of the warm-up or of the measurement. */
    String line(IntervalReport second) {
        var latencies = requireNonNull(second.latencies(), "the load phase has no latencies");
        return text(
                "%s %5.0f s  %,10.0f/s  %,12d done  p50 %,d us  p99 %,d us  max %,d us  %,d errors",
                second.phase() == Phase.WARM_UP ? "warm-up" : "run    ",
                second.seconds(),
                second.perSecond(),
                second.done(),
                latencies.p50(),
                latencies.p99(),
                latencies.max(),
                second.errors());
    }

    String text(BenchReport report) {
        var text = new StringBuilder();
        text.append(text(
                "workload %s: %s%n", plan.workload().word(), plan.workload().description()));
        text.append(text(
                "%,d keys of table %s, %s; values of %,d bytes%n",
                plan.keys(), table, plan.distribution().word(), plan.valueBytes()));
        text.append(text(
                "%,d clients, %s%,d at once, by %s%s%n",
                plan.clients(),
                plan.multi() ? "multi-key requests, " : "",
                plan.batch(),
                transport,
                plan.rate() == 0 ? "" : text("; target %,.0f/s", plan.rate())));
        text.append(text(
                "%n%,.0f operations/s: %,d in %.1f s%n%n", report.perSecond(), report.operations(), report.seconds()));
        if (!report.latencies().isEmpty()) {
            String latencies = new TextTable<Map.Entry<Kind, Latencies>>()
                    .column("microseconds", row -> row.getKey().word())
                    .column("count", row -> row.getValue().count())
                    .column("mean", row -> Math.round(row.getValue().mean()))
                    .column("p50", row -> row.getValue().p50())
                    .column("p90", row -> row.getValue().p90())
                    .column("p99", row -> row.getValue().p99())
                    .column("p99.9", row -> row.getValue().p999())
                    .column("p99.99", row -> row.getValue().p9999())
                    .column("max", row -> row.getValue().max())
                    .of(report.latencies().entrySet());
            text.append(latencies).append('\n');
        }
        report.errors().forEach((error, count) -> text.append(text("errors: %,d %s%n", count, error)));
        note(text, report.missing(), "reads found no value");
        note(text, report.conflicts(), "times a read-modify-write had to read again");
        note(text, report.behind(), "operations were due but not begun: the cluster is slower than the target");
        note(text, report.timedOut(), "operations had no response when the run ended");
        if (report.errors().isEmpty()) {
            text.append("no errors\n");
        }
        return text.toString();
    }

    private static void note(StringBuilder text, long count, String what) {
        if (count > 0) {
            text.append(text("%,d %s%n", count, what));
        }
    }

    ObjectNode json(BenchReport report) {
        ObjectNode json = Json.object()
                .put("workload", plan.workload().word())
                .put("distribution", plan.distribution().word())
                .put("transport", transport)
                .put("table", table)
                .put("clients", plan.clients())
                .put("batch", plan.batch())
                .put("multi", plan.multi())
                .put("keys", plan.keys())
                .put("value_bytes", plan.valueBytes())
                .put("target", plan.rate() == 0 ? null : plan.rate())
                .put("seconds", round(report.seconds()))
                .put("operations", report.operations())
                .put("operations_per_second", round(report.perSecond()));
        ObjectNode latencies = json.putObject("latency_micros");
        report.latencies().forEach((kind, one) -> put(latencies.putObject(kind.word()), one));
        ObjectNode errors = json.putObject("errors");
        report.errors().forEach(errors::put);
        return json.put("missing", report.missing())
                .put("conflicts", report.conflicts())
                .put("behind", report.behind())
                .put("timed_out", report.timedOut());
    }

    private static void put(ObjectNode json, Latencies latencies) {
        json.put("count", latencies.count())
                .put("mean", round(latencies.mean()))
                .put("p50", latencies.p50())
                .put("p90", latencies.p90())
                .put("p99", latencies.p99())
                .put("p99.9", latencies.p999())
                .put("p99.99", latencies.p9999())
                .put("max", latencies.max());
    }

    private static double round(double number) {
        return Math.round(number * 1e3) / 1e3;
    }

    @FormatMethod
    private static String text(String format, Object... arguments) {
        return String.format(Locale.ROOT, format, arguments);
    }
}
