package io.aitta.redis.commands;

import com.google.protobuf.ByteString;
import io.aitta.kv.types.Decimal;
import io.aitta.proto.v1.ErrorReason;
import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Function;
import java.util.regex.Pattern;

/** Reads numbers by the rules of Redis. Integers have no spaces, plus signs or leading zeros. */
public final class Numbers {
    private static final int MAX_DIGITS = 20;
    private static final Pattern INFINITE = Pattern.compile("(?i)[+-]?inf(inity)?");
    private static final Pattern DECIMAL =
            Pattern.compile("[+-]?([0-9]{1,100}\\.?[0-9]{0,100}|\\.[0-9]{1,100})([eE][+-]?[0-9]{1,4})?");
    private static final Pattern SCORE = Pattern.compile("[+-]?+([0-9]++\\.?+[0-9]*+|\\.[0-9]++)([eE][+-]?+[0-9]++)?+");
    private static final Pattern HEXADECIMAL = Pattern.compile("[+-]?0[xX]\\p{XDigit}{1,100}");

    private Numbers() {}

    /**
     * Parses a double. "inf" is accepted, but a finite number that overflows is not.
     *
     * @param error the error reply if the text is invalid
     */
    public static double score(ByteString bytes, String error) {
        String text = bytes.toString(StandardCharsets.ISO_8859_1);
        if (SCORE.matcher(text).matches()) {
            double score = Double.parseDouble(text);
            if (Double.isFinite(score)) {
                return score;
            }
        } else if (INFINITE.matcher(text).matches()) {
            return text.startsWith("-") ? Double.NEGATIVE_INFINITY : Double.POSITIVE_INFINITY;
        } else if (HEXADECIMAL.matcher(text).matches()) {
            return Double.parseDouble(text + "p0");
        }
        throw new RedisException(error);
    }

    public static boolean isInfinite(String text) {
        return INFINITE.matcher(text).matches();
    }

    /**
     * Checks a decimal number, and returns it unchanged.
     *
     * @param infinite the error message for an infinite number
     * @throws RedisException if the text is not a finite number
     */
    public static String decimal(String text, String infinite) {
        if (INFINITE.matcher(text).matches()) {
            throw new RedisException(infinite);
        }
        if (!DECIMAL.matcher(text).matches()) {
            throw new RedisException("ERR value is not a valid float");
        }
        return text;
    }

    /**
     * Adds two decimal numbers, and returns the sum as the text to store.
     *
     * @param current the stored value; an empty {@code Optional} counts as 0
     * @param notANumber the error message if either operand is not a number in the range of {@link Decimal}
     */
    public static ByteString add(Optional<ByteString> current, String amount, String notANumber) {
        Function<ByteString, BigDecimal> parse = text ->
                Decimal.parseFraction(text).orElseThrow(() -> new RedisException(ErrorReason.NOT_A_NUMBER, notANumber));
        var sum = current.map(parse).orElse(BigDecimal.ZERO).add(parse.apply(ByteString.copyFromUtf8(amount)));
        return Decimal.rounded(sum)
                .map(rounded -> ByteString.copyFromUtf8(Decimal.format(rounded)))
                .orElseThrow(
                        () -> new RedisException(ErrorReason.OVERFLOW, "ERR increment would produce NaN or Infinity"));
    }

    /** Parses an integer; empty if the text is not a signed 64-bit number in canonical form. */
    public static OptionalLong read(ByteString text) {
        if (text.size() > MAX_DIGITS) {
            return OptionalLong.empty();
        }
        try {
            String digits = text.toString(StandardCharsets.ISO_8859_1);
            long number = Long.parseLong(digits);
            return Long.toString(number).equals(digits) ? OptionalLong.of(number) : OptionalLong.empty();
        } catch (NumberFormatException none) {
            return OptionalLong.empty();
        }
    }
}
