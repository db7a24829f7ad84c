package io.aitta.integrations.compare;

import com.google.common.collect.Iterables;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/** The results of {@link CollectionsCompare}, as a table. A command that a server rejects is shown with its error. */
record CollectionsReport(Measured aitta, List<Measured> others) {
    /** @param costs in the order of the sizes */
    record Measured(String name, String settings, Map<CollectionCommand, List<Cost>> costs) {}

    sealed interface Cost {}

    /** The median latency. */
    record Took(double micros) implements Cost {}

    record Rejected(int size, String error) implements Cost {}

    String markdown() {
        var titles = new ArrayList<>(List.of("command", aitta.name));
        others.forEach(other -> titles.addAll(List.of(other.name, "ratio")));
        var text = new StringBuilder();
        Report.header(text, titles);
        for (CollectionCommand command : aitta.costs.keySet()) {
            List<Cost> ours = aitta.costs.get(command);
            var cells = new ArrayList<>(List.of(command.label(), cell(ours)));
            for (Measured other : others) {
                List<Cost> theirs = other.costs.get(command);
                cells.add(cell(theirs));
                cells.add(Report.times(ratio(Iterables.getLast(ours), Iterables.getLast(theirs))));
            }
            Report.row(text, cells);
        }
        text.append('\n');
        addNotes(text, aitta);
        others.forEach(other -> addNotes(text, other));
        return text.toString();
    }

    private static String cell(List<Cost> costs) {
        return costs.stream()
                .map(cost -> cost instanceof Took took ? Measurement.rounded(took.micros) : "**error**")
                .collect(Collectors.joining(" / "));
    }

    private static Optional<Double> ratio(Cost ours, Cost theirs) {
        return ours instanceof Took aitta && theirs instanceof Took other
                ? Optional.of(other.micros / aitta.micros)
                : Optional.empty();
    }

    private static void addNotes(StringBuilder text, Measured system) {
        text.append(Report.format("- %s: %s.\n", system.name, system.settings));
        system.costs.forEach((command, costs) -> {
            for (Cost cost : costs) {
                if (cost instanceof Rejected rejected) {
                    text.append(Report.format(
                            "- %s rejects %s with %,d elements: `%s`\n",
                            system.name, command.label(), rejected.size, rejected.error));
                }
            }
        });
    }
}
