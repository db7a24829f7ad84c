package io.aitta.integrations.compare;

import com.google.common.collect.Maps;
import io.aitta.integrations.compare.Measurement.Result;
import io.aitta.integrations.compare.Scenario.Api;
import java.math.BigDecimal;
import java.math.MathContext;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/** The results of a comparison, as tables. A system without a measurement keeps its column, and is named as missing. */
record Report(Map<Contender, Measurement> measurements) {
    /** The docs compare three nodes through the Redis protocol. Their comparison with etcd is {@link TurnsCompare}'s. */
    static final List<Contender> IN_DOCS = List.of(Contender.REDIS_3, Contender.KVROCKS_3, Contender.AITTA_3);

    static final String NOTHING = "–";

    private static final Column ONE = new Column("Aitta", Contender.AITTA_1, 1);
    private static final Column THREE = new Column("Aitta", Contender.AITTA_3, 1);
    private static final Column SPLIT = new Column(
            "Aitta, " + Contender.MANY_PARTITIONS + " partitions", Contender.AITTA_3, Contender.MANY_PARTITIONS);

    private static final List<Section> SECTIONS = List.of(
            new Section(
                    "Redis protocol",
                    Scenario.of(Api.REDIS),
                    List.of(
                            ONE,
                            new Column("Redis", Contender.REDIS_1, 1),
                            new Column("Kvrocks", Contender.KVROCKS_1, 1)),
                    List.of(
                            THREE,
                            SPLIT,
                            new Column("Redis", Contender.REDIS_3, 1),
                            new Column("Kvrocks", Contender.KVROCKS_3, 1))),
            new Section(
                    "gRPC",
                    Scenario.of(Api.STREAMING, Api.UNARY),
                    List.of(ONE, new Column("etcd", Contender.ETCD_1, 1)),
                    List.of(THREE, SPLIT, new Column("etcd", Contender.ETCD_3, 1))));

    record Column(String title, Contender contender, int partitions) {}

    /** The first column of each list is the one that is compared with the other products. */
    record Section(String title, List<Scenario> scenarios, List<Column> oneNode, List<Column> threeNodes) {}

    Optional<Result> result(Column column, Scenario scenario) {
        return Optional.ofNullable(measurements.get(column.contender))
                .map(measurement -> measurement.results().get(column.partitions))
                .map(results -> results.get(scenario));
    }

    /** What a reader must know about the run. */
    private StringBuilder introduction(List<Contender> expected) {
        var notes = new ArrayList<String>();
        measurements.values().stream()
                .flatMap(measurement -> measurement.conditions().stream())
                .distinct()
                .forEach(notes::add);
        addList(notes, "", measurements.values().stream().map(Measurement::name));
        addList(
                notes,
                "Still getting faster when the time for the warm-up was over: ",
                measurements.keySet().stream()
                        .filter(contender -> !measurements.get(contender).level()));
        addList(
                notes,
                "Failed or not run: ",
                expected.stream().filter(contender -> !measurements.containsKey(contender)));
        notes.add("A cell has the operations per second " + Result.LEGEND + ".");
        notes.add("A ratio above 1 means that Aitta, with one partition, is faster.");
        return new StringBuilder(String.join("\n", notes)).append('\n');
    }

    static void addList(List<String> notes, String prefix, Stream<?> items) {
        List<String> distinct = items.map(Object::toString).distinct().toList();
        if (!distinct.isEmpty()) {
            notes.add(prefix + String.join(", ", distinct) + ".");
        }
    }

    String markdown() {
        var text = introduction(List.of(Contender.values()));
        for (Section section : SECTIONS) {
            text.append(format("\n### %s, one node\n\n", section.title));
            table(text, section.scenarios, section.oneNode);
            text.append(format("\n### %s, three nodes\n\n", section.title));
            table(text, section.scenarios, section.threeNodes);
        }
        text.append("\n### Settings and warm-up\n\n");
        warmUpTable(text);
        return text.toString();
    }

    String forDocs() {
        var shown = new Report(Maps.filterKeys(measurements, IN_DOCS::contains));
        var text = shown.introduction(IN_DOCS).append('\n');
        table(text, SECTIONS.getFirst().scenarios, SECTIONS.getFirst().threeNodes);
        text.append('\n');
        shown.measurements
                .values()
                .forEach(measured -> text.append(format(
                        "- %s: %s; %.0f s of warm-up.\n",
                        measured.name(), measured.settings(), measured.warmUpSeconds())));
        return text.toString();
    }

    private void table(StringBuilder text, List<Scenario> scenarios, List<Column> columns) {
        Column aitta = columns.get(0);
        var titles = new ArrayList<>(List.of("load"));
        for (Column column : columns) {
            titles.addAll(column.contender == aitta.contender ? List.of(column.title) : List.of(column.title, "ratio"));
        }
        header(text, titles);
        for (Scenario scenario : scenarios) {
            var cells = new ArrayList<>(List.of(scenario.label));
            for (Column column : columns) {
                cells.add(cell(column, scenario));
                if (column.contender != aitta.contender) {
                    cells.add(times(ratio(aitta, column, scenario)));
                }
            }
            row(text, cells);
        }
    }

    private void warmUpTable(StringBuilder text) {
        row(text, List.of("system", "settings", "warm-up", "rounds", "first round", "last round"));
        row(text, List.of("---", "---", "---:", "---:", "---:", "---:"));
        measurements.forEach((contender, measured) -> {
            List<Double> rounds = measured.rounds();
            row(
                    text,
                    List.of(
                            contender.toString(),
                            measured.settings(),
                            format("%.0f s%s", measured.warmUpSeconds(), measured.level() ? "" : ", **not level**"),
                            Integer.toString(rounds.size()),
                            Measurement.rounded(rounds.get(0)),
                            Measurement.rounded(rounds.get(rounds.size() - 1))));
        });
        text.append(format("""

                A warm-up writes all keys, and then runs all loads in rounds, until two rounds in a row gain at most %d %% on the best
                one before them. A round's rate is the geometric mean of its loads, so do not compare it between products.
                """, WarmUp.TOLERANCE_PERCENT));
    }

    private String cell(Column column, Scenario scenario) {
        return result(column, scenario).map(Result::text).orElse(NOTHING);
    }

    private Optional<Double> ratio(Column column, Column baseline, Scenario scenario) {
        return result(column, scenario)
                .flatMap(result -> result(baseline, scenario).map(base -> result.perSecond() / base.perSecond()));
    }

    static String times(Optional<Double> ratio) {
        return ratio.map(value -> "**" + new BigDecimal(value, new MathContext(2)).toPlainString() + "×**")
                .orElse(NOTHING);
    }

    static void header(StringBuilder text, List<String> titles) {
        row(text, titles);
        text.append("| --- ");
        row(text, Collections.nCopies(titles.size() - 1, "---:"));
    }

    static void row(StringBuilder text, List<String> cells) {
        text.append("| ").append(String.join(" | ", cells)).append(" |\n");
    }

    static String format(String format, Object... arguments) {
        return String.format(Locale.ROOT, format, arguments);
    }
}
