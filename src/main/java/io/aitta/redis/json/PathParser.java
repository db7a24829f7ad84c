package io.aitta.redis.json;

import com.google.common.base.CharMatcher;
import com.google.common.primitives.Ints;
import com.google.common.primitives.Longs;
import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.redis.json.Filter.Term;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;

/**
 * Parses a path by recursive descent. Spaces may stand between any two tokens.
 *
 * <pre>
 * path      = "$" { "." (name | "*") | ".." (name | "*" | bracket) | ["."] bracket }
 * bracket   = "[" ("*" | strings | integers | slice | "?" condition) "]"
 * condition = operand { ("&amp;&amp;" | "||") operand }
 * operand   = "(" condition ")" | term [operator term]
 * term      = path | the same with "@" | number | string | "true" | "false" | "null"
 * </pre>
 */
final class PathParser {
    /** These bound the stack. The evaluation of each nested filter may descend through the whole document. */
    private static final int MAX_PARENTHESES = 64;

    private static final int MAX_NESTED_FILTERS = 4;

    /** A compiled expression can take hundreds of kilobytes. */
    private static final int MAX_REGEXES = 16;

    private static final CharMatcher DIGIT = CharMatcher.inRange('0', '9');

    /** Redis allows only the ASCII characters. */
    private static final CharMatcher NAME = CharMatcher.inRange('a', 'z')
            .or(CharMatcher.inRange('A', 'Z'))
            .or(DIGIT)
            .or(CharMatcher.anyOf("-_`~+#%$^/:"))
            .or(CharMatcher.ascii().negate())
            .precomputed();

    private final String text;
    private int at = 1;
    private int parentheses;
    private int filters;
    private int regexes;

    /** The number of unfinished paths from {@code @}. */
    private int relativePaths;

    private PathParser(String text) {
        this.text = text;
    }

    /** @param text begins with {@code $} */
    static List<Selector> parse(String text) {
        requireAtMost(text.length(), JsonPath.MAX_LENGTH, "characters");
        var parser = new PathParser(text);
        var selectors = parser.selectors();
        if (parser.at < text.length()) {
            throw parser.expected("'.' or '['");
        }
        return selectors;
    }

    private List<Selector> selectors() {
        var selectors = new ArrayList<Selector>();
        // Within a filter, the first name needs no dot: @price is @.price.
        if (NAME.matches(peek()) || peek() == '*') {
            selectors.add(afterDot());
        }
        while (peek() == '.' || peek() == '[') {
            if (accept("..")) {
                selectors.add(new Selector.Descendants());
            } else {
                accept(".");
            }
            selectors.add(afterDot());
        }
        return List.copyOf(selectors);
    }

    private Selector afterDot() {
        if (accept("*")) {
            return new Selector.Children(Filter.ALL);
        } else if (accept("[")) {
            var selector = inBrackets();
            expect("]");
            return selector;
        }
        return new Selector.Names(List.of(run(NAME, "a name, '*' or '['")));
    }

    private Selector inBrackets() {
        if (accept("*")) {
            return new Selector.Children(Filter.ALL);
        } else if (accept("?")) {
            requireAtMost(++filters, MAX_NESTED_FILTERS, "nested filters");
            var filter = condition();
            filters--;
            return new Selector.Children(filter);
        } else if (isQuote(peek())) {
            return new Selector.Names(separated(",", this::string));
        }
        var indexes = peek() == ':' ? List.of(0L) : separated(",", this::integer);
        if (indexes.size() > 1 || !accept(":")) {
            return new Selector.Indexes(indexes);
        }
        long end = peek() == ':' || peek() == ']' ? Long.MAX_VALUE : integer();
        long step = accept(":") && peek() != ']' ? integer() : 1;
        if (step < 1) {
            throw expected("a positive step");
        }
        return new Selector.Slice(indexes.get(0), end, Ints.saturatedCast(step));
    }

    // ---- filters ------------------------------------------------------------------------------------------------

    private Filter condition() {
        return Filter.anyOf(separated("||", () -> Filter.allOf(separated("&&", this::operand))));
    }

    private Filter operand() {
        if (accept("(")) {
            requireAtMost(++parentheses, MAX_PARENTHESES, "nested parentheses");
            var inner = condition();
            parentheses--;
            expect(")");
            return inner;
        }
        var left = term();
        if (accept("==")) {
            return Filter.equal(left, term());
        } else if (accept("!=")) {
            return Filter.notEqual(left, term());
        } else if (accept("=~")) {
            requireAtMost(++regexes, MAX_REGEXES, "regular expressions");
            return Filter.matches(left, term());
        } else if (accept("<=")) {
            return Filter.order(left, term(), order -> order <= 0);
        } else if (accept(">=")) {
            return Filter.order(left, term(), order -> order >= 0);
        } else if (accept("<")) {
            return Filter.order(left, term(), order -> order < 0);
        } else if (accept(">")) {
            return Filter.order(left, term(), order -> order > 0);
        }
        return Filter.exists(left);
    }

    private Term term() {
        if (accept("@")) {
            relativePaths++;
            var selectors = selectors();
            relativePaths--;
            return new Filter.Query(false, selectors);
        } else if (accept("$")) {
            if (relativePaths > 0) {
                throw new JsonException.Limit(
                        "$ is not supported in a filter within a path from @, because Redis takes it"
                                + " for that @ instead of the root");
            }
            return new Filter.Query(true, selectors());
        } else if (isQuote(peek())) {
            var out = new JsonOutput(JsonBudget.unlimited(), 0, SizeLimits.MAX_REQUEST);
            return new Filter.Constant(out.string(string()).text());
        }
        for (String word : List.of("true", "false", "null")) {
            if (accept(word)) {
                return new Filter.Constant(ByteString.copyFromUtf8(word));
            }
        }
        String number = digits("a path, a number, a string, true, false or null");
        if (text.startsWith(".", at)) {
            at++;
            number += "." + run(DIGIT, "a digit");
        }
        var value = JsonInput.parse(ByteString.copyFromUtf8(number), JsonPath.MAX_LENGTH, JsonBudget.unlimited());
        return new Filter.Constant(value.text());
    }

    // ---- tokens -------------------------------------------------------------------------------------------------

    private <T> List<T> separated(String separator, Supplier<T> item) {
        var items = new ArrayList<T>();
        do {
            items.add(item.get());
        } while (accept(separator));
        return List.copyOf(items);
    }

    /** A backslash escapes only itself and the enclosing quote. */
    private String string() {
        char quote = peek();
        if (!isQuote(quote)) {
            throw expected("a string");
        }
        var content = new StringBuilder();
        for (at++; at < text.length() && text.charAt(at) != quote; at++) {
            if (text.charAt(at) == '\\' && !text.startsWith("\\", ++at) && !text.startsWith("" + quote, at)) {
                throw expected("a backslash or the quote after a backslash");
            }
            content.append(text.charAt(at));
        }
        expect(String.valueOf(quote));
        return content.toString();
    }

    /** An integer beyond 64 bits is beyond the ends of any array, too. */
    private long integer() {
        String digits = digits("an index, a slice, a string, '*' or '?'");
        Long number = Longs.tryParse(digits);
        return number != null ? number : digits.startsWith("-") ? Long.MIN_VALUE : Long.MAX_VALUE;
    }

    private String digits(String what) {
        String sign = accept("-") ? "-" : "";
        return sign + (accept("0") ? "0" : run(DIGIT, what));
    }

    private String run(CharMatcher characters, String what) {
        int from = at;
        while (at < text.length() && characters.matches(text.charAt(at))) {
            at++;
        }
        if (at == from) {
            throw expected(what);
        }
        return text.substring(from, at);
    }

    private static boolean isQuote(char character) {
        return character == '"' || character == '\'';
    }

    /** Skips spaces, and returns the next character; 0 at the end. */
    private char peek() {
        while (text.startsWith(" ", at)) {
            at++;
        }
        return at < text.length() ? text.charAt(at) : 0;
    }

    private boolean accept(String token) {
        boolean isNext = peek() != 0 && text.startsWith(token, at);
        at += isNext ? token.length() : 0;
        return isNext;
    }

    private void expect(String token) {
        if (!accept(token)) {
            throw expected("'" + token + "'");
        }
    }

    private JsonException expected(String what) {
        return new JsonException("invalid JSON path: expected " + what + " at position " + at);
    }

    private static void requireAtMost(int count, int limit, String what) {
        if (count > limit) {
            throw new JsonException.Limit("a JSON path has at most " + limit + " " + what);
        }
    }
}
