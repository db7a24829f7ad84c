package io.aitta.cli.text;

import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/** Times as people write them: {@code 500ms}, {@code 5s}, {@code 1h30m}, {@code 7d}; without a unit, seconds. */
public final class Durations {
    private static final Pattern FORM = Pattern.compile("(?:\\d{1,12}(?:\\.\\d{1,3})?(?:ms|s|m|h|d))+");
    private static final Pattern PART = Pattern.compile("(\\d{1,12})(?:\\.(\\d{1,3}))?(ms|s|m|h|d)");
    private static final Pattern SECONDS = Pattern.compile("\\d{1,12}(?:\\.\\d{1,3})?");

    private static final Map<String, Long> MILLIS =
            Map.of("ms", 1L, "s", 1_000L, "m", 60_000L, "h", 3_600_000L, "d", 86_400_000L);

    private Durations() {}

    /** Reads a time, rounded down to milliseconds; empty if the text is not one. */
    public static Optional<Duration> parse(String text) {
        String whole = SECONDS.matcher(text).matches() ? text + "s" : text;
        if (!FORM.matcher(whole).matches()) {
            return Optional.empty();
        }
        try {
            long millis = 0;
            Matcher parts = PART.matcher(whole);
            while (parts.find()) {
                long unit = MILLIS.get(parts.group(3));
                String thousandths = parts.group(2) == null ? "0" : (parts.group(2) + "00").substring(0, 3);
                millis = Math.addExact(millis, Math.multiplyExact(Long.parseLong(parts.group(1)), unit));
                millis = Math.addExact(millis, Long.parseLong(thousandths) * unit / 1_000);
            }
            return Optional.of(Duration.ofMillis(millis));
        } catch (ArithmeticException e) {
            return Optional.empty(); // more than a long can count
        }
    }

    /** Writes how long something has been running, without milliseconds. */
    public static String upFor(long millis) {
        return shown(Duration.ofSeconds(millis / 1_000));
    }

    /** Writes a time exactly, in the form that {@link #parse} reads. */
    public static String shown(Duration time) {
        long millis = time.toMillis();
        var text = new StringBuilder();
        for (String unit : List.of("d", "h", "m")) {
            if (millis >= MILLIS.get(unit)) {
                text.append(millis / MILLIS.get(unit)).append(unit);
                millis %= MILLIS.get(unit);
            }
        }
        if (millis > 0 || text.isEmpty()) {
            text.append(millis % 1_000 == 0 ? millis / 1_000 + "s" : secondsOrLess(millis, text.isEmpty()));
        }
        return text.toString();
    }

    private static String secondsOrLess(long millis, boolean alone) {
        return alone && millis < 1_000
                ? millis + "ms"
                : millis / 1_000 + "." + String.format(Locale.ROOT, "%03d", millis % 1_000) + "s";
    }

    /**
     * Reads a time above zero, of any length.
     *
     * @throws TypeConversionException if the text is not one
     */
    public static Duration aboveZero(String text) {
        return parse(text)
                .filter(time -> !time.isZero())
                .orElseThrow(() -> new TypeConversionException(
                        "'" + text + "' is not a time above zero, such as 500ms, 30s, 1h30m or 7d"));
    }

    /** Reads a timeout: above zero and at most ten minutes; see {@link Durations}. */
    public static final class TimeoutConverter implements ITypeConverter<Duration> {
        private static final Duration MAX = Duration.ofMinutes(10);

        @Override
        public Duration convert(String text) {
            return Durations.parse(text)
                    .filter(time -> !time.isZero() && time.compareTo(MAX) <= 0)
                    .orElseThrow(() -> new TypeConversionException(
                            "'" + text + "' is not a time of 1ms to 10m, such as 500ms, 5s or 2m"));
        }
    }
}
