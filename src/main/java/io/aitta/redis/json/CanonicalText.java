package io.aitta.redis.json;

import static java.nio.charset.StandardCharsets.UTF_8;

/** Scans text that {@link JsonOutput} has written in the compact layout. Such text is valid, so nothing is checked. */
final class CanonicalText {
    private CanonicalText() {}

    /** The position after the value that begins at {@code from}. The value must be inside a container. */
    static int endOfValue(byte[] text, int from) {
        int open = 0;
        for (int at = from; ; at++) {
            byte next = text[at];
            if (next == '"') {
                at = endOfString(text, at) - 1;
            } else if (next == '[' || next == '{') {
                open++;
            } else if (next == ']' || next == '}' ? open-- == 0 : next == ',' && open == 0) {
                return at;
            }
        }
    }

    /** The position after the closing quote of the string whose opening quote is at {@code from}. */
    static int endOfString(byte[] text, int from) {
        int at = from + 1;
        while (text[at] != '"') {
            at += text[at] == '\\' ? 2 : 1;
        }
        return at + 1;
    }

    /** The highest number of nested containers in a value. */
    static int depth(byte[] text, int from, int to) {
        int open = 0;
        int depth = 0;
        for (int at = from; at < to; at++) {
            switch (text[at]) {
                case '"' -> at = endOfString(text, at) - 1;
                case '[', '{' -> depth = Math.max(depth, ++open);
                case ']', '}' -> open--;
                default -> {}
            }
        }
        return depth;
    }

    /** The content of the string between two positions, which include its quotes. */
    static String string(byte[] text, int from, int to) {
        String escaped = new String(text, from + 1, to - from - 2, UTF_8);
        if (escaped.indexOf('\\') < 0) {
            return escaped;
        }
        var content = new StringBuilder(escaped.length());
        for (int at = 0; at < escaped.length(); at++) {
            char next = escaped.charAt(at);
            if (next != '\\') {
                content.append(next);
            } else if (escaped.charAt(++at) == 'u') {
                content.append((char) Integer.parseInt(escaped, at + 1, at + 5, 16));
                at += 4;
            } else {
                int control = JsonOutput.CONTROL_LETTERS.indexOf(escaped.charAt(at));
                content.append(control < 0 ? escaped.charAt(at) : JsonOutput.CONTROLS.charAt(control));
            }
        }
        return content.toString();
    }
}
