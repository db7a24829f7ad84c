package io.aitta.api;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;

/** Sanitizes client-supplied text for display: limited in length, and free of control characters. */
public final class TextSanitizer {
    private static final int MAX_SHOWN = 80;
    /** The maximum number of bytes that are shown. Each may take four characters. */
    private static final int BYTES_SHOWN = 40;

    private TextSanitizer() {}

    public static String shortened(String text) {
        String shown = text.length() <= MAX_SHOWN ? text : text.substring(0, MAX_SHOWN) + "...";
        return shown.codePoints()
                .map(point -> Character.isISOControl(point) ? '?' : point)
                .collect(StringBuilder::new, StringBuilder::appendCodePoint, StringBuilder::append)
                .toString();
    }

    /**
     * Lists the existing names for a not-found error: "there are: a, b, ... (7)".
     *
     * @param max the maximum number of names in the text
     */
    public static String known(List<String> names, String kind, int max) {
        return names.isEmpty()
                ? "this node knows of no " + kind + " yet"
                : "there are: " + names.stream().sorted().limit(max).collect(Collectors.joining(", "))
                        + (names.size() > max ? ", ... (" + names.size() + ")" : "");
    }

    /** Formats a key, escaping quotes, backslashes and everything but printable ASCII as {@code \xHH}. */
    public static String escaped(ByteString key) {
        var shown = new StringBuilder();
        for (int i = 0; i < Math.min(key.size(), BYTES_SHOWN); i++) {
            int value = key.byteAt(i) & 0xff;
            if (value < ' ' || value > '~' || value == '\'' || value == '\\') {
                shown.append(String.format(Locale.ROOT, "\\x%02x", value));
            } else {
                shown.append((char) value);
            }
        }
        return key.size() > BYTES_SHOWN ? shown.append("...").toString() : shown.toString();
    }
}
