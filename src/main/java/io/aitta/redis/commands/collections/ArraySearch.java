package io.aitta.redis.commands.collections;

import static io.aitta.redis.commands.RedisException.require;
import static io.aitta.redis.commands.collections.ArrayCommands.index;
import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.google.common.base.Ascii;
import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeySpace;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Aggregate;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Glob;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.ArrayValue;
import java.math.BigDecimal;
import java.math.MathContext;
import java.math.RoundingMode;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.BiPredicate;
import java.util.function.BinaryOperator;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/** ARSCAN, ARGREP and AROP, which visit the values of an array between two indexes. */
final class ArraySearch {
    /** The numbers that AROP accepts. The exponent has at most three digits, which keeps exact sums cheap. */
    private static final Pattern NUMBER =
            Pattern.compile("[+-]?([0-9]{1,100}\\.?[0-9]{0,100}|\\.[0-9]{1,100})([eE][+-]?[0-9]{1,3})?");

    /** Redis prints a long double with this many digits. */
    private static final MathContext PRINTED = new MathContext(17, RoundingMode.HALF_EVEN);

    private ArraySearch() {}

    /** ARSCAN key from to [LIMIT count] */
    static Action scan(Invocation call) {
        require(call.size() == 4 || call.size() == 6 && call.word(4).equals("LIMIT"), "syntax error");
        return matches(
                call,
                index(call, 2),
                index(call, 3),
                call.hasAfter(3) ? limit(call, 5) : Long.MAX_VALUE,
                true,
                (keys, value) -> true);
    }

    private static long limit(Invocation call, int position) {
        require(call.integer(position) > 0, "LIMIT must be positive");
        return call.integer(position);
    }

    private static Action matches(
            Invocation call,
            long from,
            long to,
            long limit,
            boolean withValues,
            BiPredicate<KeySpace, ByteString> filter) {
        return keys -> ArrayCommands.read(call, array -> {
                    var reply = new Aggregate(call, Replies.array());
                    long[] found = {0};
                    array.visit(bound(call, 2, from, array), bound(call, 3, to, array), (index, value) -> {
                        if (filter.test(keys, value)) {
                            var position = ArrayCommands.unsigned(index);
                            reply.add(withValues ? Replies.array(position, Replies.bulk(value)) : position);
                            found[0]++;
                        }
                        return found[0] < limit;
                    });
                    return reply.build();
                })
                .run(keys);
    }

    /** Resolves one end of a range: the argument "+" of ARGREP stands for the highest index that has a value. */
    private static long bound(Invocation call, int position, long index, ArrayValue array) {
        return call.text(position).equals("+") && array.count() > 0 ? array.length() - 1 : index;
    }

    /** ARGREP key from to (EXACT | MATCH | GLOB text) .. [AND | OR] [LIMIT count] [WITHVALUES] [NOCASE] */
    static Action grep(Invocation call) {
        var tests = new ArrayList<Integer>();
        var flags = new ArrayList<String>();
        long limit = Long.MAX_VALUE;
        for (int i = 4; i < call.size(); i++) {
            if (List.of("AND", "OR", "WITHVALUES", "NOCASE").contains(call.word(i))) {
                flags.add(call.word(i));
                continue;
            }
            switch (call.option(i++)) {
                case "EXACT", "MATCH", "GLOB" -> tests.add(i - 1);
                case "LIMIT" -> limit = limit(call, i);
                case "RE" -> throw RedisException.limit("ARGREP does not support RE; use GLOB, MATCH or EXACT");
                default -> throw RedisException.syntax();
            }
        }
        require(!tests.isEmpty(), "syntax error");
        boolean ignoresCase = flags.contains("NOCASE");
        boolean needsAll = flags.lastIndexOf("AND") > flags.lastIndexOf("OR");
        var matchers = tests.stream()
                .map(at -> matcher(call.word(at), text(call.bytes(at + 1), ignoresCase)))
                .toList();
        return matches(
                call, grepIndex(call, 2), grepIndex(call, 3), limit, flags.contains("WITHVALUES"), (keys, value) -> {
                    String text = text(value, ignoresCase);
                    Predicate<BiPredicate<KeySpace, String>> holds = matcher -> {
                        keys.checkTime();
                        return matcher.test(keys, text);
                    };
                    return needsAll
                            ? matchers.stream().allMatch(holds)
                            : matchers.stream().anyMatch(holds);
                });
    }

    private static long grepIndex(Invocation call, int position) {
        return call.text(position).equals("-") || call.text(position).equals("+") ? 0 : index(call, position);
    }

    private static String text(ByteString bytes, boolean ignoresCase) {
        return ignoresCase ? Ascii.toLowerCase(bytes.toString(ISO_8859_1)) : bytes.toString(ISO_8859_1);
    }

    private static BiPredicate<KeySpace, String> matcher(String kind, String operand) {
        if (kind.equals("EXACT")) {
            return (keys, text) -> text.equals(operand);
        }
        // MATCH, a substring search, is done with a glob too, because glob matching checks the operation's time limit.
        var glob = new Glob((kind.equals("GLOB") ? operand : "*" + operand.replaceAll("[*?\\[\\\\]", "\\\\$0") + "*")
                .getBytes(ISO_8859_1));
        return (keys, text) -> glob.matches(text.getBytes(ISO_8859_1), keys::checkTime);
    }

    /** AROP key from to operation. The arithmetic operations skip the values that are not numbers. */
    static Action aggregate(Invocation call) {
        String operation = call.word(4);
        require(
                List.of("SUM", "MIN", "MAX", "AND", "OR", "XOR", "MATCH", "USED")
                        .contains(operation),
                "unknown operation");
        require(!operation.equals("MATCH") || call.size() == 6, "MATCH requires a value argument");
        if (!operation.equals("MATCH") && call.size() != 5) {
            throw call.wrongArity();
        }
        return switch (operation) {
            case "SUM" -> arithmetic(call, Operand::plus);
            case "MIN" -> arithmetic(call, Operand::min);
            case "MAX" -> arithmetic(call, Operand::max);
            case "AND" -> bitwise(call, (one, other) -> one & other);
            case "OR" -> bitwise(call, (one, other) -> one | other);
            case "XOR" -> bitwise(call, (one, other) -> one ^ other);
            default ->
                reduce(
                        call,
                        value -> Optional.of(operation.equals("USED") || value.equals(call.bytes(5)) ? 1L : 0L),
                        Long::sum,
                        count -> Replies.integer(count.orElse(0L)));
        };
    }

    /**
     * A decimal number that can be a negative zero, as Redis's floating-point numbers can. If two operands are equal,
     * such as 0 and -0, {@code min} and {@code max} return the first.
     */
    private record Operand(BigDecimal value, boolean isNegativeZero) {
        static Optional<Operand> parse(ByteString text) {
            return number(text).map(value -> new Operand(value, value.signum() == 0 && text.byteAt(0) == '-'));
        }

        Operand plus(Operand next) {
            return new Operand(value.add(next.value), isNegativeZero && next.isNegativeZero);
        }

        Operand min(Operand next) {
            return next.value.compareTo(value) < 0 ? next : this;
        }

        Operand max(Operand next) {
            return next.value.compareTo(value) > 0 ? next : this;
        }

        String text() {
            return isNegativeZero ? "-0" : format(value);
        }
    }

    private static Action arithmetic(Invocation call, BinaryOperator<Operand> operator) {
        return reduce(
                call,
                Operand::parse,
                operator,
                result -> result.map(Operand::text).map(Replies::bulk).orElse(Replies.NIL));
    }

    /** AND, OR and XOR of AROP. Fractions are truncated, and numbers that do not fit into 64 bits are skipped. */
    private static Action bitwise(Invocation call, BinaryOperator<Long> operator) {
        return reduce(
                call,
                value -> Numbers.isInfinite(text(value, false))
                        ? Optional.empty()
                        : number(value)
                                .map(BigDecimal::toBigInteger)
                                .filter(whole -> whole.bitLength() < Long.SIZE)
                                .map(Number::longValue),
                operator,
                result -> result.map(Replies::integer).orElse(Replies.NIL));
    }

    private static <T> Action reduce(
            Invocation call,
            Function<ByteString, Optional<T>> parse,
            BinaryOperator<T> operator,
            Function<Optional<T>, RedisReply> toReply) {
        long from = index(call, 2);
        long to = index(call, 3);
        return ArrayCommands.read(call, array -> {
            var result = new ArrayList<T>(1);
            array.visit(from, to, (index, value) -> {
                parse.apply(value)
                        .ifPresent(
                                next -> result.add(result.isEmpty() ? next : operator.apply(result.remove(0), next)));
                return true;
            });
            return toReply.apply(result.stream().findAny());
        });
    }

    private static Optional<BigDecimal> number(ByteString value) {
        String text = text(value, false);
        if (Numbers.isInfinite(text)) {
            throw RedisException.limit("AROP does not compute with infinite values");
        }
        return NUMBER.matcher(text).matches() ? Optional.of(new BigDecimal(text)) : Optional.empty();
    }

    /** Formats a number as printf's {@code %.17g} does. */
    private static String format(BigDecimal exact) {
        var number = exact.round(PRINTED).stripTrailingZeros();
        int exponent = number.precision() - number.scale() - 1;
        return exponent >= -4 && exponent < PRINTED.getPrecision()
                ? number.toPlainString()
                : number.scaleByPowerOfTen(-exponent).toPlainString() + String.format(Locale.ROOT, "e%+03d", exponent);
    }
}
