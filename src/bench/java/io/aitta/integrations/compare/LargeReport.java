package io.aitta.integrations.compare;

import static io.aitta.integrations.compare.Report.format;

import io.aitta.integrations.compare.LargeMeasurement.Load;
import io.aitta.tools.cli.text.ByteSizes;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.ToDoubleFunction;
import java.util.stream.Collectors;

/** The results of {@code tools/compare large}, as a table. */
record LargeReport(Map<Contender, LargeMeasurement> measurements) {
    /** In the order of the columns and the bars. */
    static final List<Contender> SYSTEMS = List.of(Contender.AITTA_1, Contender.KVROCKS_1);

    /** What a reader must know about the run. */
    private List<String> notes() {
        var notes = measurements.values().stream()
                .flatMap(measured -> measured.conditions().stream())
                .distinct()
                .collect(Collectors.toCollection(ArrayList::new));
        Report.addList(notes, "", measurements.values().stream().map(LargeMeasurement::name));
        Report.addList(
                notes,
                "NOT COMPARABLE, because the time for loading ran out: ",
                measurements.values().stream()
                        .filter(measured -> !measured.complete())
                        .map(measured -> measured.name() + " has " + ByteSizes.approximate(measured.loadedBytes())));
        Report.addList(
                notes,
                "Still compacting when the reads began: ",
                measurements.values().stream()
                        .filter(measured -> !measured.settled())
                        .map(LargeMeasurement::name));
        Report.addList(notes, "Failed or not run: ", SYSTEMS.stream().filter(one -> !measurements.containsKey(one)));
        return notes;
    }

    String markdown() {
        var text = new StringBuilder(String.join("\n", notes()));
        text.append("\nA load has operations per second, and in parentheses the p50 and p99 latency in ms.\n");
        text.append("A ratio above 1 means that Aitta is faster.\n\n");
        Report.header(text, List.of("", "Aitta", "Kvrocks", "ratio"));
        row(
                text,
                "loading, with 8 MSETs of 256 KB in flight",
                measured -> format("%.0f MB/s, %.0f s", measured.loadMegabytesPerSecond(), measured.loadSeconds()),
                ratio(LargeMeasurement::loadMegabytesPerSecond));
        row(
                text,
                "compactions afterwards",
                measured -> format("%s%.0f s", measured.settled() ? "" : "more than ", measured.compactionSeconds()),
                "");
        for (Load load : Load.values()) {
            row(
                    text,
                    load.label,
                    measured -> measured.results().get(load).text(),
                    ratio(measured -> measured.results().get(load).perSecond()));
        }
        for (Load load : Load.values()) {
            row(
                    text,
                    "read from the disk for each " + load.label,
                    measured -> ByteSizes.approximate(
                            measured.diskBytesPerOperation().get(load)),
                    "");
        }
        row(text, "size of the store", measured -> ByteSizes.approximate(measured.storeBytes()), "");
        row(text, "size of the retained log", measured -> ByteSizes.approximate(measured.otherBytes()), "");
        text.append('\n');
        measurements
                .values()
                .forEach(measured -> text.append(format("- %s: %s.\n", measured.name(), measured.settings())));
        return text.toString();
    }

    private void row(StringBuilder text, String label, Function<LargeMeasurement, String> cell, String ratio) {
        var cells = new ArrayList<>(List.of(label));
        SYSTEMS.forEach(system -> cells.add(of(system).map(cell).orElse(Report.NOTHING)));
        cells.add(ratio);
        Report.row(text, cells);
    }

    private String ratio(ToDoubleFunction<LargeMeasurement> rate) {
        return Report.times(of(Contender.AITTA_1)
                .flatMap(aitta -> of(Contender.KVROCKS_1)
                        .map(kvrocks -> rate.applyAsDouble(aitta) / rate.applyAsDouble(kvrocks))));
    }

    Optional<LargeMeasurement> of(Contender system) {
        return Optional.ofNullable(measurements.get(system));
    }
}
