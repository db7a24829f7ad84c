package io.aitta.tools.cli.text;

import java.util.List;
import java.util.Locale;
import java.util.OptionalLong;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses and formats human-readable sizes: {@code 65536}, {@code 64KiB}, {@code 1MiB}. */
public final class ByteSizes {
    private static final Pattern FORM = Pattern.compile("(\\d{1,12})(B|KiB|MiB|GiB)?");
    private static final List<String> UNITS = List.of("B", "KiB", "MiB", "GiB");

    private ByteSizes() {}

    /** Parses a size; empty if the text is malformed, or the bytes do not fit into a long. */
    public static OptionalLong parse(String text) {
        Matcher form = FORM.matcher(text);
        if (!form.matches()) {
            return OptionalLong.empty();
        }
        long count = Long.parseLong(form.group(1));
        int shift = 10 * Math.max(0, UNITS.indexOf(String.valueOf(form.group(2))));
        return count <= Long.MAX_VALUE >> shift ? OptionalLong.of(count << shift) : OptionalLong.empty();
    }

    /** Formats a size with one decimal, in the largest unit that fits. */
    public static String approximate(long bytes) {
        int unit = 0;
        double count = bytes;
        while (count >= 1_024 && unit < UNITS.size() - 1) {
            count /= 1_024;
            unit++;
        }
        return unit == 0 ? bytes + " B" : String.format(Locale.ROOT, "%.1f %s", count, UNITS.get(unit));
    }

    /** Formats a size exactly, in the largest unit that divides it. */
    public static String exact(long bytes) {
        int unit = 0;
        long count = bytes;
        while (count != 0 && count % 1024 == 0 && unit < UNITS.size() - 1) {
            count /= 1024;
            unit++;
        }
        return count + UNITS.get(unit);
    }
}
