package io.aitta.redis.types;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.BigEndian;
import java.math.BigDecimal;
import java.math.MathContext;

/** The scores of sorted sets, as bytes that sort like the numbers and as the text that Redis 7.2 replies with. */
public final class Scores {
    static final int BYTES = Long.BYTES;

    /**
     * At most one decimal number with up to this many significant digits parses to a given double, so the search for
     * the shortest form begins here.
     */
    private static final int EXACT_DIGITS = 15;

    private Scores() {}

    /**
     * Maps a score to a number whose unsigned order is the order of the scores. 0.0 and -0.0 map to the same number.
     */
    static long sortable(double score) {
        long bits = Double.doubleToLongBits(score + 0.0);
        return bits < 0 ? ~bits : bits ^ Long.MIN_VALUE;
    }

    static ByteString encode(double score) {
        return BigEndian.encode(sortable(score), BYTES);
    }

    public static double decode(ByteString bytes, int offset) {
        long sortable = BigEndian.decode(bytes, offset, BYTES);
        return Double.longBitsToDouble(sortable < 0 ? sortable ^ Long.MIN_VALUE : ~sortable);
    }

    /** The shortest text that reads back as the same number. */
    public static String format(double score) {
        if (!Double.isFinite(score)) {
            return Double.isNaN(score) ? "nan" : score > 0 ? "inf" : "-inf";
        }
        if (score == (long) score && Math.abs(score) <= 0x1p62) {
            return Long.toString((long) score);
        }
        var number = shortest(score).stripTrailingZeros();
        int exponent = number.precision() - number.scale() - 1;
        boolean isPlain = number.scale() <= 0 ? number.scale() >= -7 : number.scale() < 7 || Math.abs(exponent) < 4;
        return isPlain
                ? number.toPlainString()
                : number.scaleByPowerOfTen(-exponent).toPlainString() + (exponent < 0 ? "e" : "e+") + exponent;
    }

    /** Before JDK 19, {@link Double#toString} sometimes returns more digits than needed. */
    private static BigDecimal shortest(double score) {
        var number = BigDecimal.valueOf(score);
        for (int digits = EXACT_DIGITS; digits < number.precision(); digits++) {
            var rounded = new BigDecimal(score, new MathContext(digits));
            if (rounded.doubleValue() == score) {
                return rounded;
            }
        }
        return number;
    }
}
