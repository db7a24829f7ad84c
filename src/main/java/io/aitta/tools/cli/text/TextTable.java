package io.aitta.tools.cli.text;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Text in columns. A column is as wide as its widest cell. Columns that contain only numbers are aligned to the right.
 * An empty cell is shown as a dash, and an enum constant by its {@link Text#label}.
 *
 * @param <T> the type of the items; each has a row
 */
public final class TextTable<T> {
    private static final String GAP = "  ";

    private record Column<T>(String heading, Function<T, Object> cell) {}

    private final List<Column<T>> columns = new ArrayList<>();

    public TextTable<T> column(String heading, Function<T, Object> cell) {
        columns.add(new Column<>(heading, cell));
        return this;
    }

    /** Returns the headings and the rows as lines, each with a newline. */
    public String of(Collection<T> rows) {
        var lines = Stream.generate(StringBuilder::new).limit(rows.size() + 1).toList();
        for (Column<T> column : columns) {
            var cells = new ArrayList<>(List.of(column.heading));
            rows.forEach(row -> cells.add(text(column.cell.apply(row))));
            int width = cells.stream().mapToInt(String::length).max().orElseThrow();
            boolean numeric =
                    cells.stream().skip(1).allMatch(cell -> cell.chars().allMatch(Character::isDigit));
            // Avoid trailing padding, which would waste a lot of memory if one cell is very wide.
            boolean padded = numeric || column != columns.get(columns.size() - 1);
            for (int i = 0; i < cells.size(); i++) {
                String padding = padded ? " ".repeat(width - cells.get(i).length()) : "";
                lines.get(i).append(lines.get(i).isEmpty() ? "" : GAP);
                lines.get(i).append(numeric ? padding + cells.get(i) : cells.get(i) + padding);
            }
        }
        return lines.stream()
                .map(line -> line.toString().stripTrailing() + "\n")
                .collect(Collectors.joining());
    }

    private static String text(Object cell) {
        return cell instanceof Enum<?> constant ? Text.label(constant) : Text.orDash(String.valueOf(cell));
    }
}
