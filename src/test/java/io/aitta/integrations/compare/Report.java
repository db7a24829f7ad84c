package io.aitta.integrations.compare;

import io.aitta.cli.text.Text;
import java.math.BigDecimal;
import java.math.MathContext;
import java.util.List;
import java.util.Locale;

/**
 * The results of a comparison.
 *
 * @param partitions the partition counts with which Aitta was measured
 * @param setup short lines about the machine and the settings, which the chart shows too
 */
record Report(List<Integer> partitions, List<Section> sections, List<String> setup) {
    /** @param system the name and version of the other system */
    record Section(String system, String subtitle, List<Row> rows, String notes) {}

    /** @param aitta one result for each partition count */
    record Row(String label, Result baseline, List<Result> aitta) {
        double ratio(Result result) {
            return result.perSecond() / baseline.perSecond();
        }

        String ratioText(Result result) {
            return new BigDecimal(ratio(result), new MathContext(2)).toPlainString() + "×";
        }
    }

    /** @param perSecond successful operations, above 0 */
    record Result(double perSecond, long p50Micros, long p99Micros, long failed) {
        String rate() {
            String rate = format("%,.0f/s", new BigDecimal(perSecond, new MathContext(3)));
            return failed == 0 ? rate : format("%s, %,d FAILED", rate, failed);
        }

        String text() {
            return format("%s (%.1f, %.1f)", rate(), p50Micros / 1e3, p99Micros / 1e3);
        }
    }

    String markdown() {
        var text = new StringBuilder(String.join("\n", setup));
        text.append("\nEach cell has operations per second, and in parentheses the p50 and p99 latency in ms.\n");
        for (Section section : sections) {
            text.append(format("\n## Compared with %s\n\n| load | %1$s |", section.system()));
            partitions.forEach(count -> text.append(format(" Aitta, %s | ratio |", Text.count(count, "partition"))));
            text.append("\n| --- | ---: |").append(" ---: | ---: |".repeat(partitions.size()));
            for (Row row : section.rows()) {
                text.append(format("\n| %s | %s |", row.label(), row.baseline().text()));
                row.aitta()
                        .forEach(result -> text.append(format(" %s | **%s** |", result.text(), row.ratioText(result))));
            }
            text.append("\n\n").append(section.notes());
        }
        return text.toString();
    }

    static String format(String format, Object... arguments) {
        return String.format(Locale.ROOT, format, arguments);
    }
}
