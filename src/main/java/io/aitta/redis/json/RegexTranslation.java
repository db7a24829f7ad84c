package io.aitta.redis.json;

import com.google.common.base.CharMatcher;
import java.util.ArrayDeque;
import java.util.HashSet;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * One pass over a regular expression, which rewrites it for RE2/J, and rejects it if RE2/J would need too much time or
 * memory: a compilation cannot be interrupted. The limits hold only if RE2/J finds the same items as this pass, so the
 * characters in brackets are passed on as escapes.
 */
final class RegexTranslation {
    /**
     * RE2/J never finishes folding the case of these nine historic Cyrillic letters, which the JDK knows and its own tables
     * do not (re2j#168). Ordinary ranges include them, such as the usual one for Vietnamese.
     */
    private static final char FIRST_UNFOLDABLE = 0x1C80;

    private static final char LAST_UNFOLDABLE = 0x1C88;
    static final CharMatcher UNFOLDABLE = CharMatcher.inRange(FIRST_UNFOLDABLE, LAST_UNFOLDABLE);

    // Generous estimates of a program's heap: for any program, for each item, and for the table of a Unicode class.
    private static final int BASE_BYTES = 16 << 10;
    private static final int ITEM_BYTES = 128;
    private static final int CLASS_BYTES = 8 << 10;

    private static final int MAX_LENGTH = 1_000;

    /** The limit for the length of an expression after its counted repetitions are written out. */
    private static final int MAX_EXPANDED_LENGTH = 2_000;

    /** RE2/J's limit for a counted repetition. */
    private static final int MAX_COUNT = 1_000;

    /** RE2/J folds the case of a range one character at a time, up to this character. */
    private static final int LAST_FOLDED = 0x1044F;

    /** Folding this many characters takes tens of milliseconds. */
    private static final int MAX_FOLDED = 1_000_000;

    private static final Pattern REPETITION = Pattern.compile("\\{(0|[1-9]\\d{0,8})(?:,(0|[1-9]\\d{0,8})?)?}");
    private static final Pattern IGNORE_CASE = Pattern.compile("\\(\\?[a-zA-Z]*i");
    private static final Pattern REPEATED_FLAGS = Pattern.compile("\\(\\?[a-zA-Z-]*\\)[{*+?]");
    private static final Pattern POSIX_CLASS = Pattern.compile("\\[:\\^?[a-z]+:]");
    private static final Pattern CLASS_OPERATOR = Pattern.compile("\\[|&&|--|~~");
    private static final Pattern CLASS_ESCAPE = Pattern.compile("\\\\(?:[dDsSwW]|[pP](?:\\w|\\{\\^?\\w+}))");
    private static final Pattern ASSERTION = Pattern.compile("\\\\[AbBz]");
    private static final Pattern HEX = Pattern.compile("\\\\x(?:(\\p{XDigit}{2})|\\{0*(\\p{XDigit}{1,6})})");
    private static final Pattern OCTAL = Pattern.compile("\\\\([0-7]{2,3}|0)");

    /**
     * @param expression what RE2/J compiles
     * @param outline has the same syntax errors as the expression, but nothing that is costly to compile
     * @param needsAscii whether there is an escape that RE2/J knows only for ASCII, and that cannot be rewritten
     * @param omitsUnfoldable whether the {@link #UNFOLDABLE} letters were cut out of a range
     */
    record Result(String expression, String outline, boolean needsAscii, boolean omitsUnfoldable, int heapBytes) {}

    private final String source;
    private final StringBuilder expression = new StringBuilder();
    private final StringBuilder outline = new StringBuilder();
    private final Set<String> classesInOutline = new HashSet<>();
    private int at;
    private int heapBytes = BASE_BYTES;
    private int folded;

    /** Whether the flag {@code i} has occurred so far. The end of its scope is not tracked. */
    private boolean mayIgnoreCase;

    private boolean needsAscii;
    private boolean omitsUnfoldable;

    private RegexTranslation(String source) {
        this.source = source;
    }

    /** @throws JsonException if the expression is too large, or has a construct that is not supported */
    static Result of(String source) {
        if (source.length() > MAX_LENGTH) {
            throw tooLarge();
        }
        return new RegexTranslation(source).run();
    }

    static JsonException unsupported(String why) {
        return new JsonException.Limit("the regular expression is not supported: " + why);
    }

    static JsonException unfoldable() {
        return unsupported("it cannot ignore the case of the letters U+1C80 to U+1C88; remove the flag i");
    }

    private static JsonException tooLarge() {
        return new JsonException.Limit("a regular expression has at most " + MAX_LENGTH + " characters, and "
                + MAX_EXPANDED_LENGTH + " with its repetitions written out");
    }

    private Result run() {
        var lengthsBeforeGroups = new ArrayDeque<Long>();
        long length = 0;
        long lastItem = 0;
        while (at < source.length()) {
            char next = source.charAt(at);
            var repetition = next == '{' ? take(REPETITION) : null;
            if (repetition != null) {
                long repeated = lastItem * Math.max(1, copyRepetition(repetition));
                length += repeated - lastItem;
                lastItem = repeated;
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
        heapBytes += ITEM_BYTES * (int) length + folded;
        return new Result(expression.toString(), outline.toString(), needsAscii, omitsUnfoldable, heapBytes);
    }

    /** Returns how many times the item is written out. */
    private int copyRepetition(MatchResult repetition) {
        int min = Integer.parseInt(repetition.group(1));
        int max = repetition.group(2) == null ? min : Integer.parseInt(repetition.group(2));
        emit(repetition.group(), min <= max && max <= MAX_COUNT ? "{1}" : repetition.group());
        return max;
    }

    private void copyItem(char first) {
        if (first == '[') {
            copyBrackets();
        } else if (first == '\\') {
            copyEscape();
        } else if (first == '(' && peek(REPEATED_FLAGS) != null) {
            // In an expression such as a(?i)*, RE2/J would apply the repetition to the item before the flags.
            throw unsupported("it repeats a group of flags");
        } else {
            mayIgnoreCase |= first == '(' && peek(IGNORE_CASE) != null;
            emit(Character.toString(character()));
        }
    }

    private void copyEscape() {
        var assertion = take(ASSERTION);
        if (assertion != null) {
            needsAscii |= assertion.group().equalsIgnoreCase("\\b");
            emit(assertion.group());
        } else if (!copyClassEscape(false)) {
            emit(escaped(character()));
        }
    }

    private void copyBrackets() {
        String opening = source.startsWith("[^", at) ? "[^" : "[";
        at += opening.length();
        emit(opening);
        for (int first = at; at == first || !source.startsWith("]", at); ) {
            var named = take(POSIX_CLASS);
            if (named != null) {
                emit(named.group());
            } else if (!copyClassEscape(true)) {
                copyRange();
            }
        }
        at++;
        emit("]");
    }

    private void copyRange() {
        int low = characterInBrackets();
        int high = low;
        if (source.startsWith("-", at) && !source.startsWith("-]", at)) {
            characterInBrackets();
            high = characterInBrackets();
        }
        if (high < low) {
            throw unsupported("invalid character class range");
        }
        folded += mayIgnoreCase ? Math.max(0, Math.min(high, LAST_FOLDED) - low) : 0;
        if (folded > MAX_FOLDED) {
            throw unsupported("it ignores case in ranges of more than " + MAX_FOLDED
                    + " characters in total; use fewer ranges, or classes such as \\p{L}");
        }
        boolean isCut = mayIgnoreCase && low < FIRST_UNFOLDABLE && LAST_UNFOLDABLE < high;
        omitsUnfoldable |= isCut;
        emit(isCut ? range(low, FIRST_UNFOLDABLE - 1) + range(LAST_UNFOLDABLE + 1, high) : range(low, high), "a");
    }

    /** Copies an escape such as {@code \w} or {@code \p{L}}. Returns false if the next item is something else. */
    private boolean copyClassEscape(boolean isInBrackets) {
        var escape = take(CLASS_ESCAPE);
        if (escape == null) {
            return false;
        }
        String text = escape.group();
        boolean isNegated = Character.isUpperCase(text.charAt(1));
        String members = switch (text.charAt(1)) {
            case 'd', 'D' -> "\\p{Nd}";
            case 's', 'S' -> "\\t-\\r\\x{85}\\p{Z}";
            case 'w', 'W' -> "\\p{L}\\p{M}\\p{Nd}\\p{Nl}\\p{Pc}";
            default -> "";
        };
        heapBytes += CLASS_BYTES;
        if (members.isEmpty()) {
            emit(text, classesInOutline.add(text) ? text : "\\d");
        } else if (!isInBrackets) {
            emit((isNegated ? "[^" : "[") + members + "]", text);
        } else if (!isNegated || text.equals("\\D")) {
            emit(isNegated ? "\\P{Nd}" : members, text);
        } else {
            needsAscii = true;
            emit(text);
        }
        return true;
    }

    private int characterInBrackets() {
        if (at == source.length()) {
            throw unsupported("missing closing ]");
        } else if (peek(CLASS_OPERATOR) != null) {
            throw unsupported("it combines classes");
        }
        return character();
    }

    /** Reads a character, which may be escaped. */
    private int character() {
        int character = source.charAt(at) == '\\' ? unescape() : nextCodePoint();
        if (mayIgnoreCase && character >= FIRST_UNFOLDABLE && character <= LAST_UNFOLDABLE) {
            throw unfoldable();
        } else if (!Character.isValidCodePoint(character)) {
            throw unsupported("invalid escape sequence");
        }
        return character;
    }

    private int unescape() {
        var hex = take(HEX);
        if (hex != null) {
            return Integer.parseInt(hex.group(hex.group(1) != null ? 1 : 2), 16);
        }
        var octal = take(OCTAL);
        if (octal != null) {
            return Integer.parseInt(octal.group(1), 8);
        } else if (++at == source.length()) {
            throw unsupported("trailing backslash at end of expression");
        }
        int next = nextCodePoint();
        int control = "afnrtv".indexOf(next);
        if (control >= 0) {
            return "\007\f\n\r\t\013".charAt(control);
        } else if (next == '<' || next == '>' || next < 0x80 && Character.isLetterOrDigit(next)) {
            throw unsupported("it has \\" + (char) next);
        }
        return next;
    }

    private int nextCodePoint() {
        int next = source.codePointAt(at);
        at += Character.charCount(next);
        return next;
    }

    private static String range(int low, int high) {
        return escaped(low) + "-" + escaped(high);
    }

    private static String escaped(int character) {
        return "\\x{" + Integer.toHexString(character) + "}";
    }

    private @Nullable MatchResult peek(Pattern token) {
        var matcher = token.matcher(source).region(at, source.length());
        return matcher.lookingAt() ? matcher : null;
    }

    private @Nullable MatchResult take(Pattern token) {
        var found = peek(token);
        at = found == null ? at : found.end();
        return found;
    }

    private void emit(String text) {
        emit(text, text);
    }

    private void emit(String text, String inOutline) {
        expression.append(text);
        outline.append(inOutline);
    }
}
