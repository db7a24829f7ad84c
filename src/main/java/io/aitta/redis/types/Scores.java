package io.aitta.redis.types;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.BigEndian;
import java.math.BigDecimal;

/** The scores of sorted sets, as bytes that sort like the numbers and as the text that Redis 7.2 replies with. */
public final class Scores {
    static final int BYTES = Long.BYTES;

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
        var number = BigDecimal.valueOf(score).stripTrailingZeros();
        int exponent = number.precision() - number.scale() - 1;
        boolean isPlain = number.scale() <= 0 ? number.scale() >= -7 : number.scale() < 7 || Math.abs(exponent) < 4;
        return isPlain
                ? number.toPlainString()
                : number.scaleByPowerOfTen(-exponent).toPlainString() + (exponent < 0 ? "e" : "e+") + exponent;
    }
}
