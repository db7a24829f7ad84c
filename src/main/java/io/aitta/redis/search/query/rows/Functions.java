package io.aitta.redis.search.query.rows;

import com.google.protobuf.ByteString;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.query.syntax.Circles;
import io.aitta.redis.search.query.syntax.Decimals;
import io.aitta.redis.search.schema.LetterCase;
import java.nio.charset.StandardCharsets;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.DoubleUnaryOperator;
import java.util.function.Function;
import java.util.function.ToLongFunction;
import java.util.function.UnaryOperator;

/** The functions of expressions. Each is one line in the table below. Lengths and offsets count bytes, as in Redis. */
final class Functions {

    private record Definition(int minArguments, int maxArguments, Function<Call, Value> body) {}

    /** The evaluated arguments of a function. */
    private record Call(String name, List<Value> arguments, Scratch scratch) {
        Value value(int position) {
            return arguments.get(position);
        }

        ByteString bytes(int position) {
            if (value(position) instanceof Value.Text text) {
                return text.bytes();
            }
            throw invalidType(position, "a string");
        }

        /** One character for each byte. */
        String raw(int position, String otherwise) {
            return position < arguments.size() ? bytes(position).toString(StandardCharsets.ISO_8859_1) : otherwise;
        }

        long integer(int position) {
            if (value(position) instanceof Value.Numeric numeric) {
                return (int) numeric.number();
            }
            throw invalidType(position, "a number");
        }

        private RedisException invalidType(int position, String expected) {
            return new RedisException(
                    "Invalid type for argument " + position + " in function '" + name + "'. Expected " + expected);
        }
    }

    /** Bounds the time of a search for a string within another. */
    private static final int MAX_NEEDLE_BYTES = 4096;

    private static final Map<String, Definition> ALL = new HashMap<>();

    static {
        math("abs", Math::abs);
        math("ceil", Math::ceil);
        math("floor", Math::floor);
        math("exp", Math::exp);
        math("sqrt", Math::sqrt);
        math("log", Math::log);
        math("log2", Functions::log2);
        changeCase("lower", LetterCase::lower);
        changeCase("upper", LetterCase::upper);
        define("strlen", 1, 1, call -> Value.of(call.bytes(0).size()));
        define("startswith", 2, 2, call -> Value.of(call.bytes(0).startsWith(call.bytes(1))));
        define("contains", 2, 2, Functions::contains);
        define("substr", 3, 3, Functions::substring);
        define("format", 1, Integer.MAX_VALUE, Functions::format);
        define("split", 1, 3, Functions::split);
        define("to_number", 1, 1, call -> Value.of(ExpressionParser.number(call.value(0))));
        define("to_str", 1, 1, call -> Value.of(call.value(0).toText()));
        define("timefmt", 1, 2, call -> Times.format(call.value(0).toNumber(), call.raw(1, "%FT%TZ")));
        define("parsetime", 2, 2, call -> Times.parse(call.raw(0, ""), call.raw(1, "")));
        time("minute", time -> seconds(time.truncatedTo(ChronoUnit.MINUTES)));
        time("hour", time -> seconds(time.truncatedTo(ChronoUnit.HOURS)));
        time("day", time -> seconds(time.truncatedTo(ChronoUnit.DAYS)));
        time("month", time -> seconds(time.truncatedTo(ChronoUnit.DAYS).withDayOfMonth(1)));
        time("year", LocalDateTime::getYear);
        time("dayofweek", time -> time.getDayOfWeek().getValue() % 7);
        time("dayofmonth", LocalDateTime::getDayOfMonth);
        time("dayofyear", time -> time.getDayOfYear() - 1);
        time("monthofyear", time -> time.getMonthValue() - 1);
        define("geodistance", 2, 4, Functions::distance);
    }

    private Functions() {}

    /** @param name in lower case */
    static Expression call(String name, List<Expression> arguments, Scratch scratch) {
        if (name.equals("exists")) {
            requireArguments(name, arguments, 1, 1);
            var only = arguments.get(0);
            return row -> {
                var value = only instanceof Expression.Property property
                        ? property.column().get(row)
                        : only.of(row);
                return Value.of(value != null && value != Value.Null.INSTANCE);
            };
        }
        if (name.equals("case")) {
            requireArguments(name, arguments, 3, 3);
            return row ->
                    arguments.get(arguments.get(0).of(row).isTrue() ? 1 : 2).of(row);
        }
        var definition = ALL.get(name);
        if (definition == null) {
            throw new RedisException("Unknown function name '" + name + "'");
        }
        requireArguments(name, arguments, definition.minArguments(), definition.maxArguments());
        return row -> {
            var values = new ArrayList<Value>(arguments.size());
            arguments.forEach(argument -> values.add(scratch.hold(argument.of(row))));
            return scratch.hold(definition.body().apply(new Call(name, values, scratch)));
        };
    }

    private static void requireArguments(String name, List<Expression> arguments, int min, int max) {
        if (arguments.size() < min || arguments.size() > max) {
            String expected = min == max ? "" + min : "between " + min + " and " + max;
            throw new RedisException(
                    "Function '" + name + "' expects " + expected + " arguments, but got " + arguments.size());
        }
    }

    private static void define(String name, int minArguments, int maxArguments, Function<Call, Value> body) {
        ALL.put(name, new Definition(minArguments, maxArguments, body));
    }

    private static void math(String name, DoubleUnaryOperator function) {
        define(name, 1, 1, call -> Value.of(function.applyAsDouble(call.value(0).toNumber())));
    }

    /** Exact for powers of two, so that {@code floor(log2(x))} is right. */
    private static double log2(double number) {
        int exponent = Math.getExponent(number);
        return exponent + Math.log(Math.scalb(number, -exponent)) / Math.log(2);
    }

    private static void changeCase(String name, UnaryOperator<String> change) {
        define(name, 1, 1, call -> {
            if (!(call.value(0) instanceof Value.Text text)) {
                return Value.Null.INSTANCE;
            }
            return text.bytes().isValidUtf8()
                    ? Value.of(change.apply(text.bytes().toStringUtf8()))
                    : text;
        });
    }

    private static void time(String name, ToLongFunction<LocalDateTime> function) {
        define(name, 1, 1, call -> {
            double seconds = call.value(0).toNumber();
            return seconds < 0
                    ? Value.Null.INSTANCE
                    : Times.of(seconds)
                            .map(time -> Value.of((double) function.applyAsLong(time)))
                            .orElse(Value.Null.INSTANCE);
        });
    }

    private static long seconds(LocalDateTime time) {
        return time.toEpochSecond(ZoneOffset.UTC);
    }

    /** The number of occurrences, which may overlap. */
    private static Value contains(Call call) {
        String text = call.raw(0, "");
        String part = call.raw(1, "");
        if (part.length() > MAX_NEEDLE_BYTES) {
            throw RedisException.tooLarge("the second argument of contains()", MAX_NEEDLE_BYTES);
        }
        int count = 0;
        for (int at = text.indexOf(part); at >= 0 && count <= text.length(); at = text.indexOf(part, at + 1)) {
            count++;
        }
        return Value.of(count);
    }

    /**
     * A negative offset counts from the end, and a negative length leaves that many bytes out. As in Redis, an offset
     * before the start gives the empty string.
     */
    private static Value substring(Call call) {
        var text = call.bytes(0);
        long offset = call.integer(1);
        long length = call.integer(2);
        long start = Math.abs(offset) > text.size() ? text.size() : offset < 0 ? text.size() + offset : offset;
        long end = length < 0 ? Math.max(start, text.size() + length) : Math.min(text.size(), start + length);
        return Value.of(
                ByteString.copyFrom(text.substring((int) start, (int) end).toByteArray()));
    }

    private static Value format(Call call) {
        var pattern = call.bytes(0);
        var output = ByteString.newOutput();
        int next = 1;
        for (int i = 0; i < pattern.size(); i++) {
            byte c = pattern.byteAt(i);
            if (c == '%' && ++i == pattern.size()) {
                throw new RedisException("Bad format string!");
            } else if (c != '%' || pattern.byteAt(i) == '%') {
                output.write(c);
            } else if (pattern.byteAt(i) != 's') {
                throw new RedisException("Unknown format specifier passed");
            } else if (next == call.arguments().size()) {
                throw new RedisException("Not enough arguments for format");
            } else {
                var value = call.value(next++);
                byte[] bytes = (value == Value.Null.INSTANCE ? Value.of("(null)") : value)
                        .toText()
                        .toByteArray();
                output.write(bytes, 0, bytes.length);
            }
        }
        return Value.of(output.toByteString());
    }

    /** Divides at each of the separators, strips each of the other characters from the parts, and drops empty ones. */
    private static Value split(Call call) {
        String text = call.raw(0, "");
        boolean[] separates = byteSet(call.raw(1, ","));
        boolean[] strips = byteSet(call.raw(2, " "));
        var parts = new ArrayList<Value>();
        for (int start = 0, end = 0; end <= text.length(); end++) {
            if (end < text.length() && !separates[text.charAt(end)]) {
                continue;
            }
            int last = end;
            while (start < last && strips[text.charAt(start)]) {
                start++;
            }
            while (start < last && strips[text.charAt(last - 1)]) {
                last--;
            }
            if (start < last) {
                call.scratch().hold(Value.BYTES);
                parts.add(Value.of(ByteString.copyFrom(text.substring(start, last), StandardCharsets.ISO_8859_1)));
            }
            start = end + 1;
        }
        return new Value.Items(parts);
    }

    private static boolean[] byteSet(String raw) {
        var set = new boolean[256];
        raw.chars().forEach(c -> set[c] = true);
        return set;
    }

    /** The meters between two points, each of which is "longitude,latitude" or two numbers. */
    private static Value distance(Call call) {
        var radians = new ArrayList<Double>();
        for (var argument : call.arguments()) {
            for (String part : argument instanceof Value.Numeric numeric
                    ? new String[] {Double.toString(numeric.number())}
                    : argument.toText().toStringUtf8().strip().split(", ?| ", 3)) {
                radians.add(Math.toRadians(Decimals.parse(part)));
            }
        }
        if (radians.size() != 4) {
            return Value.of(Double.NaN);
        }
        double east = Math.sin((radians.get(2) - radians.get(0)) / 2);
        double north = Math.sin((radians.get(3) - radians.get(1)) / 2);
        double haversine = north * north + Math.cos(radians.get(1)) * Math.cos(radians.get(3)) * east * east;
        double meters = 2 * Circles.EARTH_RADIUS_METERS * Math.asin(Math.sqrt(Math.min(1, haversine)));
        return Value.of(Math.rint(meters * 100) / 100);
    }
}
