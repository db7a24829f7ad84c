package io.aitta.common;

import static java.util.Objects.requireNonNull;

import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The syntax of durations on the command line and in the HTTP API: {@code 500ms}, {@code 5s}, {@code 1h30m},
 * {@code 7d}. A number without a unit means seconds.
 */
public final class DurationText {
    /** The length of each unit in milliseconds. */
    public static final Map<String, Long> UNIT_MILLIS =
            Map.of("ms", 1L, "s", 1_000L, "m", 60_000L, "h", 3_600_000L, "d", 86_400_000L);

    /** The number of parts is limited because the regex engine recurses for each, and clients supply the text. */
    private static final Pattern FORM = Pattern.compile("(?:\\d{1,12}(?:\\.\\d{1,3})?(?:ms|s|m|h|d)){1,16}");

    private static final Pattern PART = Pattern.compile("(\\d{1,12})(?:\\.(\\d{1,3}))?(ms|s|m|h|d)");
    private static final Pattern SECONDS = Pattern.compile("\\d{1,12}(?:\\.\\d{1,3})?");

    private DurationText() {}

    /** Returns the duration in milliseconds, rounded down; empty if the text is malformed or overflows a long. */
    public static Optional<Long> parseMillis(String text) {
        String whole = SECONDS.matcher(text).matches() ? text + "s" : text;
        if (!FORM.matcher(whole).matches()) {
            return Optional.empty();
        }
        try {
            long millis = 0;
            Matcher parts = PART.matcher(whole);
            while (parts.find()) {
                long unit = requireNonNull(UNIT_MILLIS.get(parts.group(3)));
                String thousandths = parts.group(2) == null ? "0" : (parts.group(2) + "00").substring(0, 3);
                millis = Math.addExact(millis, Math.multiplyExact(Long.parseLong(parts.group(1)), unit));
                millis = Math.addExact(millis, Long.parseLong(thousandths) * unit / 1_000);
            }
            return Optional.of(millis);
        } catch (ArithmeticException overflow) {
            return Optional.empty();
        }
    }
}
