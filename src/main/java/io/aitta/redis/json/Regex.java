package io.aitta.redis.json;

import com.google.common.base.CharMatcher;
import com.google.re2j.Pattern;
import com.google.re2j.PatternSyntaxException;

/**
 * The regular expression of the operator {@code =~}. RE2/J matches in linear time, but limits neither the size of a
 * program nor the time of a match, so this class does. Its classes {@code \d}, {@code \s} and {@code \w} are ASCII,
 * whereas those of Redis are Unicode, so {@link RegexTranslation} rewrites them. An instance is immutable.
 */
final class Regex {
    private final Pattern pattern;
    private final boolean needsAscii;
    private final boolean omitsUnfoldable;

    /** An estimate, which is also what the compilation is charged, as bytes that are scanned. */
    final int heapBytes;

    private Regex(RegexTranslation.Result translation) {
        pattern = patternOf(translation.expression());
        needsAscii = translation.needsAscii();
        omitsUnfoldable = translation.omitsUnfoldable();
        heapBytes = translation.heapBytes();
    }

    /** @throws JsonException if the expression is invalid or too large */
    static Regex compile(String source) {
        return new Regex(RegexTranslation.of(source));
    }

    /** Throws what {@link #compile} would. Paths are parsed outside any time limit, so this check is much cheaper. */
    static void check(String source) {
        patternOf(RegexTranslation.of(source).outline());
    }

    private static Pattern patternOf(String translated) {
        try {
            return Pattern.compile(translated);
        } catch (PatternSyntaxException e) {
            throw RegexTranslation.unsupported(e.getDescription());
        } catch (StackOverflowError e) {
            throw tooDeep();
        }
    }

    /**
     * RE2/J recurses for each optional repetition, which can take most of a stack of which nested filters have used the
     * rest. It holds no lock and changes no shared state meanwhile, so the overflow need not stop the node.
     */
    private static JsonException tooDeep() {
        return RegexTranslation.unsupported("it is nested too deeply; use smaller counts in {min,max}");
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
        if (omitsUnfoldable && RegexTranslation.UNFOLDABLE.matchesAnyOf(text)) {
            throw RegexTranslation.unfoldable();
        }
        try {
            return pattern.matcher(new Metered(text, value.budget())).find();
        } catch (StackOverflowError e) {
            throw tooDeep();
        }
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
}
