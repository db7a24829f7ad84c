package io.aitta.redis.json;

import com.fasterxml.jackson.core.io.NumberInput;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.math.MathContext;
import java.math.RoundingMode;

/**
 * The canonical text of numbers. As in Redis, an integer from -2^63 to 2^64 - 1 is exact, and any other number is a
 * double. The text of a double has a point or an exponent, so a number keeps its type.
 */
public final class JsonNumbers {
    /** Every integer of up to this many characters fits into a long. */
    private static final int SHORT_INTEGER = 18;

    /** A double with more digits before the point, or with more zeros after it, gets an exponent. */
    private static final int MAX_PLAIN_DIGITS = 16;

    private static final int MAX_LEADING_ZEROS = 4;

    /** Any double can be written with this many digits. */
    private static final int DOUBLE_DIGITS = 17;

    private JsonNumbers() {}

    /** Whether a valid JSON number is within the range and the precision of a document's numbers. */
    public static boolean fits(String text, boolean isInteger) {
        if (isInteger) {
            return text.length() <= SHORT_INTEGER || fits64Bits(new BigInteger(text));
        }
        int exponent = Math.max(text.indexOf('e'), text.indexOf('E'));
        var digits = new BigDecimal(exponent < 0 ? text : text.substring(0, exponent)).stripTrailingZeros();
        double number = parse(text);
        if (!Double.isFinite(number) || number == 0) {
            return digits.signum() == 0;
        }
        // A program that prints a double with a fixed number of decimals, as in GeoJSON, may show more of its digits.
        var shown = new MathContext(digits.precision(), RoundingMode.HALF_EVEN);
        return digits.precision() <= DOUBLE_DIGITS
                || new BigDecimal(number).round(shown).compareTo(new BigDecimal(text)) == 0;
    }

    /** @param text a valid JSON number */
    static String canonical(String text, boolean isInteger) {
        boolean isExact =
                isInteger && !text.equals("-0") && (text.length() <= SHORT_INTEGER || fits64Bits(new BigInteger(text)));
        return isExact ? text : format(parse(text));
    }

    static boolean fits64Bits(BigInteger number) {
        return number.bitLength() <= (number.signum() < 0 ? Long.SIZE - 1 : Long.SIZE);
    }

    static boolean fitsLong(String integer) {
        return integer.length() <= SHORT_INTEGER || new BigInteger(integer).bitLength() < Long.SIZE;
    }

    static double parse(String text) {
        return NumberInput.parseDouble(text, true);
    }

    /** The shortest text that reads back as the same double. */
    static String format(double number) {
        if (!Double.isFinite(number)) {
            throw new JsonException("number out of range");
        }
        String text = Double.toString(number);
        int mark = text.indexOf('E');
        if (mark < 0) {
            return text;
        }
        String sign = number < 0 ? "-" : "";
        String mantissa = text.substring(sign.length(), text.startsWith(".0E", mark - 2) ? mark - 2 : mark);
        String digits = mantissa.replace(".", "");
        int point = Integer.parseInt(text.substring(mark + 1)) + 1;
        if (point > MAX_PLAIN_DIGITS || point < -MAX_LEADING_ZEROS) {
            return sign + mantissa + "e" + (point - 1);
        } else if (point <= 0) {
            return sign + "0." + "0".repeat(-point) + digits;
        } else if (point >= digits.length()) {
            return sign + digits + "0".repeat(point - digits.length()) + ".0";
        }
        return sign + digits.substring(0, point) + "." + digits.substring(point);
    }
}
