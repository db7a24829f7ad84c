package io.aitta.kv.json;

import com.google.common.base.CharMatcher;
import com.google.re2j.Pattern;
import com.google.re2j.PatternSyntaxException;
import java.util.ArrayDeque;

/**
 * The regular expression of the operator {@code =~}. RE2/J matches in linear time, but limits neither the size of a
 * program nor the time of a match, so this class does. Its classes {@code \d}, {@code \s} and {@code \w} are ASCII,
 * whereas those of Redis are Unicode, so this class rewrites them. An instance is immutable.
 */
final class Regex {
    // Generous estimates of a program's heap: for any program, for each item, and for the table of a Unicode class.
    private static final int BASE_BYTES = 16 << 10;
    private static final int ITEM_BYTES = 128;
    private static final int CLASS_BYTES = 8 << 10;

    private static final int MAX_LENGTH = 1_000;

    /** The limit for the length of an expression after its counted repetitions are written out. */
    private static final int MAX_EXPANDED_LENGTH = 2_000;

    private static final Pattern REPETITION = Pattern.compile("\\{(?:\\d+,)?(\\d{1,9}),?}");

    private final Pattern pattern;

    /** Whether the expression has an escape that RE2/J knows only for ASCII, and that cannot be rewritten. */
    private final boolean needsAscii;

    /** An estimate, which is also what the compilation is charged, as bytes that are scanned. */
    final int heapBytes;

    private Regex(Pattern pattern, boolean needsAscii, int heapBytes) {
        this.heapBytes = heapBytes;
        this.pattern = pattern;
        this.needsAscii = needsAscii;
    }

    /** @throws JsonException if the expression is invalid or too large */
    static Regex compile(String source) {
        if (source.length() > MAX_LENGTH) {
            throw tooLarge();
        }
        var translation = new Translation(source);
        try {
            var pattern = Pattern.compile(translation.run());
            return new Regex(pattern, translation.needsAscii, translation.heapBytes);
        } catch (PatternSyntaxException e) {
            throw new JsonException.Limit("the regular expression is not supported: " + e.getDescription());
        }
    }

    private static JsonException tooLarge() {
        return new JsonException.Limit("a regular expression has at most " + MAX_LENGTH + " characters, and "
                + MAX_EXPANDED_LENGTH + " with its repetitions written out");
    }

    /** Whether a value is a string that contains a match. */
    boolean isFoundIn(JsonValue value) {
        if (value.type() != JsonValue.Type.STRING) {
            return false;
        }
        String text = value.asString();
        if (needsAscii && !CharMatcher.ascii().matchesAllOf(text)) {
            throw new JsonException.Limit(
                    "\\b and \\B, and \\S and \\W in brackets, are supported only for ASCII strings");
        }
        return pattern.matcher(new Metered(text, value.budget())).find();
    }

    private record Metered(String text, JsonBudget budget) implements CharSequence {
        @Override
        public char charAt(int index) {
            budget.step();
            return text.charAt(index);
        }

        @Override
        public int length() {
            return text.length();
        }

        @Override
        public CharSequence subSequence(int from, int to) {
            return text.subSequence(from, to);
        }

        @Override
        public String toString() {
            return text;
        }
    }

    /** One pass over an expression, which rewrites its escapes and adds up its expanded length. */
    private static final class Translation {
        private final String source;
        private final StringBuilder out = new StringBuilder();
        private int at;
        private boolean needsAscii;
        private int heapBytes = BASE_BYTES;

        Translation(String source) {
            this.source = source;
        }

        String run() {
            var lengthsBeforeGroups = new ArrayDeque<Long>();
            long length = 0;
            long lastItem = 0;
            while (at < source.length()) {
                char next = source.charAt(at);
                var repetition = next == '{' ? REPETITION.matcher(source.substring(at)) : null;
                if (repetition != null && repetition.lookingAt()) {
                    long repeated = lastItem * Math.max(1, Long.parseLong(repetition.group(1)));
                    length += repeated - lastItem;
                    lastItem = repeated;
                    copy(repetition.end());
                } else {
                    if (next == '(') {
                        lengthsBeforeGroups.push(length);
                    }
                    length++;
                    lastItem = next == ')' && !lengthsBeforeGroups.isEmpty() ? length - lengthsBeforeGroups.pop() : 1;
                    copyItem(next);
                }
                if (length > MAX_EXPANDED_LENGTH) {
                    throw tooLarge();
                }
            }
            heapBytes += ITEM_BYTES * (int) length;
            return out.toString();
        }

        private void copyItem(char first) {
            switch (first) {
                case '\\' -> copyEscape(false);
                case '[' -> copyClass();
                default -> copy(1);
            }
            // A repetition after a group of flags would apply to the item before that group.
            if (first == '(' && Pattern.matches("(?s)\\?[a-zA-Z-]*\\)[{*+?].*", source.substring(at))) {
                throw new JsonException.Limit("the regular expression is not supported: it repeats a group of flags");
            }
        }

        private void copyClass() {
            copy(source.startsWith("[^", at) ? 2 : 1);
            for (int first = at; at < source.length() && (at == first || source.charAt(at) != ']'); ) {
                if (source.charAt(at) == '\\') {
                    copyEscape(true);
                } else if (source.startsWith("[:", at) && source.indexOf(":]", at) > 0) {
                    copy(source.indexOf(":]", at) + 2 - at);
                } else if (source.charAt(at) == '[' || Pattern.matches("(?s)(&&|--|~~).*", source.substring(at))) {
                    throw new JsonException.Limit("the regular expression is not supported: it combines classes");
                } else {
                    copy(1);
                }
            }
            copy(1);
        }

        private void copyEscape(boolean isInClass) {
            char letter = at + 1 < source.length() ? source.charAt(at + 1) : '\\';
            if ("Q<>".indexOf(letter) >= 0) {
                throw new JsonException.Limit("the regular expression is not supported: it has \\" + letter);
            }
            String members =
                    switch (letter) {
                        case 'd', 'D' -> "\\p{Nd}";
                        case 's', 'S' -> "\\t-\\r\\x{85}\\p{Z}";
                        case 'w', 'W' -> "\\p{L}\\p{M}\\p{Nd}\\p{Nl}\\p{Pc}";
                        default -> "";
                    };
            heapBytes += members.isEmpty() && "pP".indexOf(letter) < 0 ? 0 : CLASS_BYTES;
            boolean isNegated = Character.isUpperCase(letter);
            if (members.isEmpty() || isNegated && isInClass && letter != 'D') {
                needsAscii |= "bBSW".indexOf(letter) >= 0;
                boolean hasBraces = "xpP".indexOf(letter) >= 0 && source.startsWith("{", at + 2);
                copy(hasBraces ? Math.max(2, source.indexOf('}', at) + 1 - at) : 2);
                return;
            }
            at += 2;
            if (isInClass) {
                out.append(isNegated ? "\\P{Nd}" : members);
            } else {
                out.append(isNegated ? "[^" : "[").append(members).append(']');
            }
        }

        private void copy(int count) {
            int end = Math.min(source.length(), at + count);
            out.append(source, at, end);
            at = end;
        }
    }
}
