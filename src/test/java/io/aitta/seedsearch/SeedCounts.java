package io.aitta.seedsearch;

import java.util.List;
import java.util.TreeMap;
import java.util.regex.Pattern;

/** The file of {@code --counts}. Within a budget of time, a faster machine would try more seeds, and could give another verdict. */
final class SeedCounts {
    private static final Pattern LINE = Pattern.compile("\\s*(\\d{1,9})\\s+(\\S+)\\s*");

    private SeedCounts() {}

    /** @throws IllegalArgumentException unless the lines name exactly these simulators */
    static List<SimulatorMethod> apply(List<String> lines, List<SimulatorMethod> simulators) {
        var counts = new TreeMap<String, Integer>();
        for (String line : lines) {
            var parts = LINE.matcher(line);
            if (parts.matches()) {
                counts.put(parts.group(2), Integer.valueOf(parts.group(1)));
            } else if (!line.isBlank() && !line.startsWith("#")) {
                throw new IllegalArgumentException("'" + line + "' does not have the form COUNT NAME");
            }
        }
        var names = simulators.stream().map(SimulatorMethod::name).toList();
        var missing = names.stream().filter(name -> !counts.containsKey(name)).toList();
        var unknown =
                counts.keySet().stream().filter(name -> !names.contains(name)).toList();
        if (!missing.isEmpty() || !unknown.isEmpty()) {
            throw new IllegalArgumentException(
                    "each simulator needs one line. Add " + missing + ", and remove " + unknown);
        }
        return simulators.stream()
                .map(simulator -> simulator.withAtLeast(counts.get(simulator.name())))
                .toList();
    }
}
