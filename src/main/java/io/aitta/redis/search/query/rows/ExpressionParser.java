package io.aitta.redis.search.query.rows;

import com.google.common.base.Ascii;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.query.syntax.Decimals;
import io.aitta.redis.search.text.Tokenizer;
import java.util.ArrayList;
import java.util.List;
import java.util.function.DoubleBinaryOperator;
import java.util.function.IntPredicate;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Parses an expression of APPLY or FILTER by precedence climbing. */
final class ExpressionParser {

    /** These limits bound the recursion of parsing and of evaluation. */
    static final int MAX_DEPTH = 64;

    static final int MAX_OPERANDS = 1024;

    /** The binary operators, from the loosest to the tightest. Only the last level associates to the right. */
    private static final List<List<String>> LEVELS = List.of(
            List.of("||"),
            List.of("&&"),
            List.of("==", "!="),
            List.of("<=", ">=", "<", ">"),
            List.of("+", "-"),
            List.of("*", "/", "%"),
            List.of("^"));

    private static final Pattern NUMBER =
            Pattern.compile("[+-]?(?:inf\\b|(?:\\d++\\.?\\d*+|\\.\\d++)(?:e[+-]?\\d++)?)", Pattern.CASE_INSENSITIVE);

    private final String text;
    private final Columns columns;
    private final Scratch scratch;
    private int offset;
    private int depth;
    private int operands;

    private ExpressionParser(String text, Columns columns, Scratch scratch) {
        this.text = text;
        this.columns = columns;
        this.scratch = scratch;
    }

    /** @param scratch accounts for the results of functions */
    static Expression parse(String text, Columns columns, Scratch scratch) {
        var parser = new ExpressionParser(text, columns, scratch);
        var expression = parser.binary(0);
        if (parser.peek() != 0 || parser.offset < text.length()) {
            throw parser.syntaxError();
        }
        return expression;
    }

    private Expression binary(int level) {
        if (level == LEVELS.size()) {
            return operand();
        }
        var left = binary(level + 1);
        for (String operator = acceptAny(level); operator != null; operator = acceptAny(level)) {
            left = combine(operator, left, binary(operator.equals("^") ? level : level + 1));
        }
        return left;
    }

    private @Nullable String acceptAny(int level) {
        for (String operator : LEVELS.get(level)) {
            if (accept(operator)) {
                return operator;
            }
        }
        return null;
    }

    private Expression operand() {
        if (++depth > MAX_DEPTH || ++operands > MAX_OPERANDS) {
            throw RedisException.limit("the expression has more than " + MAX_OPERANDS + " operands, or more than "
                    + MAX_DEPTH + " levels");
        }
        var operand = nestedOperand();
        depth--;
        return operand;
    }

    private Expression nestedOperand() {
        char first = peek();
        var number = NUMBER.matcher(text).region(offset, text.length());
        if (number.lookingAt()) {
            offset = number.end();
            return constant(Value.of(Decimals.parse(number.group())));
        } else if (first == '"' || first == '\'') {
            return constant(Value.of(string(first)));
        } else if (accept("(")) {
            var inner = binary(0);
            expect(")");
            return inner;
        } else if (accept("!")) {
            var inner = operand();
            return row -> Value.of(!inner.of(row).isTrue());
        } else if (accept("@")) {
            String name = name();
            var column = columns.find(name)
                    .orElseThrow(() -> new RedisException("Property `" + name + "` not loaded nor in pipeline"));
            return new Expression.Property(name, column);
        }
        String name = name();
        if (accept("(")) {
            return Functions.call(Ascii.toLowerCase(name), arguments(), scratch);
        } else if (name.equalsIgnoreCase("null")) {
            return constant(Value.Null.INSTANCE);
        }
        throw new RedisException("Unknown symbol '" + name + "'");
    }

    private List<Expression> arguments() {
        var arguments = new ArrayList<Expression>();
        if (!accept(")")) {
            do {
                arguments.add(binary(0));
            } while (accept(","));
            expect(")");
        }
        return arguments;
    }

    private static Expression constant(Value value) {
        return row -> value;
    }

    private String name() {
        var name = new StringBuilder();
        while (offset < text.length() && (isEscape() || Tokenizer.isWordCharacter(text.charAt(offset)))) {
            name.append(nextCharacter());
        }
        if (name.isEmpty()) {
            throw syntaxError();
        }
        return name.toString();
    }

    private String string(char quote) {
        var string = new StringBuilder();
        offset++;
        while (offset < text.length() && text.charAt(offset) != quote) {
            string.append(nextCharacter());
        }
        expect(String.valueOf(quote));
        return string.toString();
    }

    private boolean isEscape() {
        return text.charAt(offset) == '\\'
                && offset + 1 < text.length()
                && !Character.isLetterOrDigit(text.charAt(offset + 1));
    }

    private char nextCharacter() {
        offset += isEscape() ? 2 : 1;
        return text.charAt(offset - 1);
    }

    /** Skips white space, and returns the next character, or 0 at the end. */
    private char peek() {
        while (offset < text.length() && Character.isWhitespace(text.charAt(offset))) {
            offset++;
        }
        return offset < text.length() ? text.charAt(offset) : 0;
    }

    private boolean accept(String symbol) {
        boolean matches = peek() == symbol.charAt(0) && text.startsWith(symbol, offset);
        offset += matches ? symbol.length() : 0;
        return matches;
    }

    private void expect(String symbol) {
        if (!accept(symbol)) {
            throw syntaxError();
        }
    }

    private RedisException syntaxError() {
        String near = text.substring(offset, Math.min(text.length(), offset + 20));
        return new RedisException("Syntax error at offset " + offset + " near '" + near + "'");
    }

    private static Expression combine(String operator, Expression left, Expression right) {
        return switch (operator) {
            case "||" -> row -> Value.of(left.of(row).isTrue() || right.of(row).isTrue());
            case "&&" -> row -> Value.of(left.of(row).isTrue() && right.of(row).isTrue());
            case "==" -> row -> Value.of(areEqual(left.of(row), right.of(row)));
            case "!=" -> row -> Value.of(!areEqual(left.of(row), right.of(row)));
            case "<" -> comparison(left, right, order -> order < 0);
            case "<=" -> comparison(left, right, order -> order <= 0);
            case ">" -> comparison(left, right, order -> order > 0);
            case ">=" -> comparison(left, right, order -> order >= 0);
            case "+" -> arithmetic(left, right, Double::sum);
            case "-" -> arithmetic(left, right, (a, b) -> a - b);
            case "*" -> arithmetic(left, right, (a, b) -> a * b);
            case "/" -> arithmetic(left, right, (a, b) -> a / b);
            case "%" -> arithmetic(left, right, (a, b) -> a % b);
            // Java and C disagree about the powers of 1 and -1.
            default ->
                arithmetic(left, right, (a, b) -> a == 1 || (a == -1 && Double.isInfinite(b)) ? 1 : Math.pow(a, b));
        };
    }

    /** A text is compared with a number as a number. */
    private static boolean comparesNumbers(Value one, Value other) {
        return (one instanceof Value.Numeric || other instanceof Value.Numeric)
                && one != Value.Null.INSTANCE
                && other != Value.Null.INSTANCE;
    }

    private static boolean areEqual(Value one, Value other) {
        return comparesNumbers(one, other) ? one.toNumber() == other.toNumber() : Value.compare(one, other) == 0;
    }

    private static Expression comparison(Expression left, Expression right, IntPredicate holds) {
        return row -> {
            var one = left.of(row);
            var other = right.of(row);
            if (!comparesNumbers(one, other)) {
                return Value.of(holds.test(Value.compare(one, other)));
            }
            double first = number(one);
            double second = number(other);
            return Value.of(holds.test(first < second ? -1 : first > second ? 1 : 0));
        };
    }

    private static Expression arithmetic(Expression left, Expression right, DoubleBinaryOperator operator) {
        return row -> Value.of(operator.applyAsDouble(number(left.of(row)), number(right.of(row))));
    }

    static double number(Value value) {
        if (!value.isNumber()) {
            var text = value.toText();
            throw new RedisException("Error converting string '"
                    + text.substring(0, Math.min(text.size(), 100)).toStringUtf8() + "' to number");
        }
        return value.toNumber();
    }
}
