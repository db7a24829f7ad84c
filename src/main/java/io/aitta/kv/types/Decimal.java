package io.aitta.kv.types;

import com.google.protobuf.ByteString;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.v1.ErrorReason;
import java.math.BigDecimal;
import java.math.RoundingMode;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.regex.Pattern;

/**
 * Parses and formats the numbers in values.
 *
 * <p>An integer is an optional '-' and decimal digits, in the range of a signed 64-bit number. Leading zeros are
 * accepted, but never written. A '+', spaces and other characters are not accepted.
 *
 * <p>A decimal number may also have a point and an exponent, and is smaller than 10^{@value #MAX_WHOLE_DIGITS}. It is
 * written without an exponent, with at most {@value #FRACTION_DIGITS} digits after the point and no zeros at the end,
 * as Redis does it.
 */
public final class Decimal {
    static final int FRACTION_DIGITS = 17;
    static final int MAX_WHOLE_DIGITS = 308;

    /** Bounds the cost of parsing, which works digit by digit. */
    private static final int MAX_TEXT_BYTES = 1024;

    private static final Pattern DECIMAL = Pattern.compile("[+-]?([0-9]++\\.?[0-9]*|\\.[0-9]+)([eE][+-]?[0-9]{1,9})?");

    private Decimal() {}

    /** Empty if the text is not an integer, or does not fit into 64 bits. */
    public static OptionalLong parse(ByteString text) {
        boolean negative = !text.isEmpty() && text.byteAt(0) == '-';
        int first = negative ? 1 : 0;
        if (first == text.size()) {
            return OptionalLong.empty();
        }
        // Accumulate negatively, because Long.MIN_VALUE has no positive counterpart.
        long sum = 0;
        for (int i = first; i < text.size(); i++) {
            int digit = text.byteAt(i) - '0';
            if (digit < 0 || digit > 9 || sum < Long.MIN_VALUE / 10) {
                return OptionalLong.empty();
            }
            sum = sum * 10 - digit;
            if (sum > 0) {
                return OptionalLong.empty();
            }
        }
        return negative ? OptionalLong.of(sum) : sum == Long.MIN_VALUE ? OptionalLong.empty() : OptionalLong.of(-sum);
    }

    /**
     * Adds to an integer.
     *
     * @param current empty counts as 0
     * @throws Rejected if {@code current} is not an integer, or the sum does not fit into 64 bits
     */
    public static long add(Optional<ByteString> current, long amount) throws Rejected {
        long number = 0;
        if (current.isPresent()) {
            number = parse(current.get())
                    .orElseThrow(() -> new Rejected(
                            ErrorReason.NOT_A_NUMBER,
                            "the value is no number: an optional '-' and decimal digits, from " + Long.MIN_VALUE
                                    + " to " + Long.MAX_VALUE));
        }
        long sum = number + amount;
        // Overflow: both operands have the same sign, and the sum has the opposite sign.
        if (((number ^ sum) & (amount ^ sum)) < 0) {
            throw new Rejected(
                    ErrorReason.OVERFLOW,
                    "the value is " + number + "; adding " + amount + " leaves the range from " + Long.MIN_VALUE
                            + " to " + Long.MAX_VALUE);
        }
        return sum;
    }

    /**
     * Parses a decimal number and rounds it to {@value #FRACTION_DIGITS} digits after the point. Empty if the text is
     * not a number, or if the number is too large.
     */
    public static Optional<BigDecimal> parseFraction(ByteString text) {
        if (text.size() > MAX_TEXT_BYTES || !text.isValidUtf8()) {
            return Optional.empty();
        }
        String digits = text.toStringUtf8();
        return DECIMAL.matcher(digits).matches() ? rounded(new BigDecimal(digits)) : Optional.empty();
    }

    /**
     * Rounds to {@value #FRACTION_DIGITS} digits after the point. Empty if the number has more than
     * {@value #MAX_WHOLE_DIGITS} digits before the point.
     */
    public static Optional<BigDecimal> rounded(BigDecimal number) {
        // The number of digits before the point; negative if zeros follow the point. It is checked first, because the
        // digits of a very large number would fill the memory.
        long wholeDigits = (long) number.precision() - number.scale();
        if (number.signum() == 0 || wholeDigits < -FRACTION_DIGITS) {
            return Optional.of(BigDecimal.ZERO);
        }
        return wholeDigits > MAX_WHOLE_DIGITS
                ? Optional.empty()
                : Optional.of(number.setScale(FRACTION_DIGITS, RoundingMode.HALF_EVEN));
    }

    public static String format(BigDecimal number) {
        return number.signum() == 0 ? "0" : number.stripTrailingZeros().toPlainString();
    }
}
