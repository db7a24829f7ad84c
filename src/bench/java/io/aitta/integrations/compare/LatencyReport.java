package io.aitta.integrations.compare;

import io.aitta.integrations.compare.LatencyMeasurement.AtRate;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The results of {@link LatencyCompare}, as tables. Only systems with the same number of nodes and the same rate share a table. */
record LatencyReport(Map<Contender, LatencyMeasurement> measurements) {
    record Group(int nodes, int rate) {
        String title() {
            return Report.format("%s, %,d requests a second", nodes == 1 ? "One node" : "Three nodes", rate);
        }
    }

    /** In the order in which they are shown, each with Aitta first. */
    Map<Group, Map<Contender, AtRate>> groups() {
        var groups = new TreeMap<Group, Map<Contender, AtRate>>(
                Comparator.comparingInt(Group::nodes).thenComparing(Group::rate, Comparator.reverseOrder()));
        Comparator<Contender> byProduct = Comparator.comparing(system -> system.product);
        measurements.forEach((system, measured) -> {
            for (AtRate result : measured.results()) {
                groups.computeIfAbsent(new Group(system.nodes, result.rate()), group -> new TreeMap<>(byProduct))
                        .put(system, result);
            }
        });
        return groups;
    }

    /** What a reader must know about the run, in short lines, which the chart shows too. */
    List<String> notes() {
        var notes = new ArrayList<String>();
        measurements.values().stream()
                .flatMap(measured -> measured.conditions().stream())
                .distinct()
                .forEach(notes::add);
        Report.addList(
                notes,
                "Keys: ",
                measurements.values().stream()
                        .map(measured -> Report.format("%,d in %s", measured.keys(), measured.name())));
        notes.add(
                "Writes are fsynced: with three nodes on two, but in Kvrocks on one. CPU time and memory (PSS) are those of all nodes.");
        Report.addList(
                notes,
                "Failed or not run: ",
                Stream.of(Contender.values()).filter(system -> !measurements.containsKey(system)));
        return notes;
    }

    String markdown() {
        var text = new StringBuilder(String.join("\n", notes()));
        text.append("\nLatencies are in ms, over all runs together.\n\n");
        groups().forEach((group, results) -> {
            Report.header(
                    text,
                    List.of(
                            group.title(),
                            "read p50, p99, p99.9",
                            "write p50, p99, p99.9",
                            "maximum",
                            "read p99.9 of each run",
                            "CPU time for a request",
                            "memory",
                            "generator's p99.9"));
            results.forEach((system, result) -> Report.row(
                    text,
                    List.of(
                            measurements.get(system).name(),
                            result.reads().text(),
                            result.writes().text(),
                            Percentiles.rounded(Math.max(
                                    result.reads().max(), result.writes().max())),
                            result.readTails().stream()
                                    .map(Percentiles::rounded)
                                    .collect(Collectors.joining(", ")),
                            Report.format("%,.0f µs", result.cpuMicros()),
                            Report.format("%,.0f MB", result.memoryBytes() / 1e6),
                            Percentiles.rounded(result.lateness().p999()))));
            text.append('\n');
        });
        measurements.forEach((system, measured) -> text.append("- " + system + ": " + measured.settings() + ".\n"));
        return text.toString();
    }
}
