package io.aitta.integrations.compare;

import io.aitta.integrations.compare.Contender.Product;
import io.aitta.integrations.compare.LatencyMeasurement.AtRate;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/** The results of {@link LatencyCompare}, as tables. Only systems with the same number of nodes and the same rate share a table. */
record LatencyReport(Map<LatencySystem, LatencyMeasurement> measurements, boolean isDiskSlow) {
    record Group(int nodes, int rate) {
        String title() {
            return Report.format("%s, %,d requests a second", nodes == 1 ? "One node" : "Three nodes", rate);
        }
    }

    /** In the order in which they are shown, each with Aitta first. */
    Map<Group, Map<LatencySystem, AtRate>> groups() {
        var groups = new TreeMap<Group, Map<LatencySystem, AtRate>>(
                Comparator.comparingInt(Group::nodes).thenComparing(Group::rate, Comparator.reverseOrder()));
        Comparator<LatencySystem> byProduct = Comparator.<LatencySystem, Product>comparing(
                        system -> system.contender.product)
                .thenComparing(Comparator.naturalOrder());
        measurements.forEach((system, measured) -> {
            for (AtRate result : measured.results()) {
                groups.computeIfAbsent(
                                new Group(system.contender.nodes, result.rate()), group -> new TreeMap<>(byProduct))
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
        measurements.values().stream()
                .collect(Collectors.groupingBy(
                        LatencyMeasurement::keys,
                        TreeMap::new,
                        Collectors.mapping(LatencyMeasurement::name, Collectors.toList())))
                .forEach((keys, names) -> Report.addList(notes, Report.format("%,d keys in ", keys), names.stream()));
        Report.addList(
                notes,
                "Failed or not run: ",
                LatencySystem.all(isDiskSlow).stream()
                        .filter(system -> !measurements.containsKey(system) && hasTableFor(system)));
        notes.add(
                "CPU time and memory (PSS) are those of all nodes. Writes are fsynced: with three nodes on two, but in Kvrocks on one.");
        return notes;
    }

    private boolean hasTableFor(LatencySystem system) {
        return measurements.keySet().stream().anyMatch(measured -> measured.contender.nodes == system.contender.nodes);
    }

    String markdown() {
        var text = new StringBuilder();
        if (isDiskSlow) {
            text.append(Report.format(
                    "**Simulated disk: %d ms is added to every fsync of every server**, beyond the time below. etcd is left out.\n",
                    SlowDisk.DELAY.toMillis()));
        }
        text.append(String.join("\n", notes()));
        text.append(
                "\n**Redis with `everysec` is the exception: it can lose a second or two of acknowledged writes.**");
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
