package io.aitta.redis.rdb;

import static com.google.common.base.Preconditions.checkArgument;

import com.google.protobuf.ByteString;
import io.aitta.kv.types.Element;
import io.aitta.redis.types.ArrayValue;
import io.aitta.redis.types.Scores;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/**
 * Reads and writes a sparse array in RDB format: the number of values, the index of the last insertion if there is one,
 * and then for each value its index, a type tag and its content.
 */
final class RdbArrays {
    static final int ENCODING = 28;

    private static final int STRING = 0;
    private static final int INTEGER = 1;
    private static final int DOUBLE = 2;
    private static final int SHORT_STRING = 3;

    private RdbArrays() {}

    static Stream<Element> read(RdbInput in) {
        long count = in.length();
        checkArgument(count > 0, "the array is empty");
        long next = in.length() == 0 ? 0 : in.length() + 1;
        return Stream.concat(
                LongStream.range(0, count).mapToObj(i -> Element.of(Long.toUnsignedString(in.length()), readValue(in))),
                ArrayValue.nextElement(next).stream());
    }

    private static ByteString readValue(RdbInput in) {
        return switch ((int) in.length()) {
            case STRING, SHORT_STRING -> in.string();
            case INTEGER -> in.charge(ByteString.copyFromUtf8(Long.toString(in.littleEndian(Long.BYTES))));
            case DOUBLE ->
                in.charge(ByteString.copyFromUtf8(format(Double.longBitsToDouble(in.littleEndian(Long.BYTES)))));
            default -> throw new IllegalArgumentException("a value of an array is corrupt");
        };
    }

    /**
     * Restores the text of a value that Redis has stored as a double. Redis does that only if this formatting gives
     * back the original text, which always has a decimal point or an exponent.
     */
    private static String format(double number) {
        String text = number == 0 ? Double.toString(number) : Scores.format(number);
        return text.contains(".") || text.contains("e") ? text : text + ".0";
    }

    static void write(RdbOutput out, Section values, long nextIndex) {
        out.length(values.size());
        if (nextIndex == 0) {
            out.length(0);
        } else {
            out.length(1).length(nextIndex - 1);
        }
        values.forEach(value ->
                out.length(Long.parseUnsignedLong(value.text(0))).length(STRING).string(value.get(1)));
    }
}
