package io.aitta.tools.cli.command;

import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Splits a line into words as a shell does. Whitespace separates words, unless it is quoted or escaped with a
 * backslash. Within double quotes, a backslash escapes only a double quote and a backslash. A line that starts with #
 * is a comment.
 */
public final class ShellWords {
    private static final Pattern PLAIN = Pattern.compile("[A-Za-z0-9_./:,@%+=-]+");

    private final String line;
    private final List<String> words = new ArrayList<>();
    /** The word that is being read; null between words. An empty builder is different, so that '' counts as a word. */
    private @Nullable StringBuilder word;

    private int at;

    private ShellWords(String line) {
        this.line = line;
    }

    /** Splits a line into words. A blank line or a comment has none. Fails with bad input if a quote is not closed. */
    public static List<String> split(String line) {
        return line.strip().startsWith("#") ? List.of() : new ShellWords(line).split();
    }

    /** Quotes a word so that both a shell and this class parse it back unchanged. */
    public static String quote(String word) {
        return PLAIN.matcher(word).matches() ? word : "'" + word.replace("'", "'\\''") + "'";
    }

    private List<String> split() {
        while (at < line.length()) {
            char c = line.charAt(at++);
            if (Character.isWhitespace(c)) {
                endWord();
            } else if (c == '\'' || c == '"') {
                readQuoted(c);
            } else if (c == '\\') {
                inWord().append(escaped());
            } else {
                inWord().append(c);
            }
        }
        endWord();
        return words;
    }

    private void readQuoted(char quote) {
        StringBuilder target = inWord();
        while (at < line.length()) {
            char c = line.charAt(at++);
            if (c == quote) {
                return;
            }
            boolean escape = quote == '"' && c == '\\' && at < line.length() && "\"\\".indexOf(line.charAt(at)) >= 0;
            target.append(escape ? line.charAt(at++) : c);
        }
        throw CommandException.badInput("a quote (" + quote + ") is not closed");
    }

    private char escaped() {
        if (at == line.length()) {
            throw CommandException.badInput("the line ends with a backslash; write \\\\ for the character itself");
        }
        return line.charAt(at++);
    }

    private StringBuilder inWord() {
        if (word == null) {
            word = new StringBuilder();
        }
        return word;
    }

    private void endWord() {
        if (word != null) {
            words.add(word.toString());
            word = null;
        }
    }
}
