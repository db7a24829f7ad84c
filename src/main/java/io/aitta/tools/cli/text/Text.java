package io.aitta.tools.cli.text;

import io.aitta.common.ApiEnums;
import java.util.Locale;

/** Formats the parts of messages and table cells. */
public final class Text {
    private static final int MAX_QUOTED = 40;

    private Text() {}

    /** Formats a count with its noun, such as {@code 1 node} or {@code 3 nodes}. */
    public static String count(long count, String noun) {
        return count + " " + noun + (count == 1 ? "" : "s");
    }

    /** Quotes and truncates text for use in a message. */
    public static String quote(String text) {
        return "'" + (text.length() <= MAX_QUOTED ? text : text.substring(0, MAX_QUOTED) + "...") + "'";
    }

    public static String orDash(String text) {
        return text.isEmpty() ? "-" : text;
    }

    /** Returns the label of an API constant, such as {@code no primary} for PARTITION_STATE_NO_PRIMARY. */
    public static String label(Enum<?> constant) {
        String name = ApiEnums.shortName(constant);
        return name.equals("UNSPECIFIED") || name.equals("UNRECOGNIZED")
                ? "unknown"
                : name.toLowerCase(Locale.ROOT).replace('_', ' ');
    }
}
