package io.aitta.tools.cli.text;

import static java.util.Objects.requireNonNull;

import io.aitta.common.DurationText;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/**
 * Parses and formats human-readable durations: {@code 500ms}, {@code 5s}, {@code 1h30m}, {@code 7d}. The default unit
 * is seconds.
 */
public final class Durations {
    private Durations() {}

    /** Parses a duration, rounded down to milliseconds; empty if the text is malformed. */
    public static Optional<Duration> parse(String text) {
        return DurationText.parseMillis(text).map(Duration::ofMillis);
    }

    /** Formats an uptime, without milliseconds. */
    public static String formatUptime(long millis) {
        return format(Duration.ofSeconds(millis / 1_000));
    }

    /** Formats a duration exactly, in the syntax that {@link #parse} accepts. */
    public static String format(Duration time) {
        long millis = time.toMillis();
        var text = new StringBuilder();
        for (String unit : List.of("d", "h", "m")) {
            long unitMillis = requireNonNull(DurationText.UNIT_MILLIS.get(unit));
            if (millis >= unitMillis) {
                text.append(millis / unitMillis).append(unit);
                millis %= unitMillis;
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
     * Parses a positive duration, with no upper limit.
     *
     * @throws TypeConversionException if the text is invalid
     */
    public static Duration parsePositive(String text) {
        return parse(text)
                .filter(time -> !time.isZero())
                .orElseThrow(() -> new TypeConversionException(
                        "'" + text + "' is not a time above zero, such as 500ms, 30s, 1h30m or 7d"));
    }

    /** Parses a timeout, which must be positive and at most ten minutes; see {@link Durations}. */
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
