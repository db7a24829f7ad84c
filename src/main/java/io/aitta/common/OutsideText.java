package io.aitta.common;

import java.util.Locale;

/**
 * Makes text from a client, a file or another server safe to show in an error, a log or a terminal. The result has a
 * limited length, and no character that could begin a line, move the cursor, or reverse the direction of the text. Such a
 * character becomes an escape, such as {@code \x0a}. "..." stands for text that was cut.
 */
public final class OutsideText {
    private static final int NAME_CHARACTERS = 80;
    private static final int LINE_CHARACTERS = 8_000;

    private OutsideText() {}

    /** Formats a name or an argument that a message quotes. */
    public static String name(String text) {
        return line(text, NAME_CHARACTERS);
    }

    /** Like {@link #name}, but in quotes, and also with escapes for what looks like a space or like nothing. */
    public static String quoted(String text) {
        var shown = new StringBuilder("'");
        name(text)
                .codePoints()
                .forEach(point -> shown.append(isInvisible(point) ? escapeOf(point) : Character.toString(point)));
        return shown.append('\'').toString();
    }

    private static boolean isInvisible(int point) {
        int type = Character.getType(point);
        return type == Character.FORMAT
                || type == Character.SURROGATE
                || (type == Character.SPACE_SEPARATOR && point != ' ');
    }

    private static String escapeOf(int point) {
        return String.format(Locale.ROOT, point > 0xff ? "\\u%04x" : "\\x%02x", point);
    }

    /** Formats a whole message, which may contain outside text anywhere. The middle is cut, because the end has the cause or advice. */
    public static String line(String text) {
        int half = LINE_CHARACTERS / 2;
        return escape(
                text.length() <= LINE_CHARACTERS
                        ? text
                        : text.substring(0, half) + "..." + text.substring(text.length() - half),
                Integer.MAX_VALUE,
                "");
    }

    /** @param maxCharacters the limit of the result, not counting its last escape and the "..." */
    public static String line(String text, int maxCharacters) {
        return escape(text, maxCharacters, "");
    }

    /** Formats a command's output for a terminal. Line breaks and tabs stay, and nothing is cut. */
    public static String lines(String text) {
        return escape(text, Integer.MAX_VALUE, "\n\t");
    }

    private static String escape(String text, int maxCharacters, String allowed) {
        var shown = new StringBuilder();
        int next = 0;
        while (next < text.length() && shown.length() < maxCharacters) {
            char character = text.charAt(next++);
            if (isControl(character) && allowed.indexOf(character) < 0) {
                shown.append(escapeOf(character));
            } else {
                shown.append(character);
            }
        }
        return next < text.length() ? shown.append("...").toString() : shown.toString();
    }

    /** Besides the controls of ISO 8859, Unicode has separators of lines and paragraphs, and controls of the direction. */
    private static boolean isControl(char character) {
        return Character.isISOControl(character)
                || (character >= 0x2028 && character <= 0x202e)
                || (character >= 0x2066 && character <= 0x2069);
    }
}
