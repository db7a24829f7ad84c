package io.aitta.redis.rdb;

import com.google.protobuf.ByteString;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteOrder;
import java.util.Arrays;
import java.util.stream.LongStream;

/** The checksum of RDB files and DUMP payloads: CRC-64/Jones, reflected, which starts at 0. */
public final class Crc64 {
    private static final long POLYNOMIAL = 0x95ac9329ac4bc9b5L;

    /** The polynomial x^8. In the reflected form, the highest bit is x^0. */
    private static final long ONE_BYTE = Long.MIN_VALUE >>> Byte.SIZE;

    private static final long[] TABLE =
            LongStream.range(0, 256).map(low -> multiply(low, ONE_BYTE)).toArray();

    /** The remainders of a byte that 0 to 7 zero bytes follow, to process 8 bytes in one step ("slicing-by-8"). */
    private static final long[] SLICES = slices();

    private static final VarHandle WORDS = MethodHandles.byteArrayViewVarHandle(long[].class, ByteOrder.LITTLE_ENDIAN);

    private Crc64() {}

    private static long[] slices() {
        long[] slices = Arrays.copyOf(TABLE, Long.BYTES * TABLE.length);
        for (int i = TABLE.length; i < slices.length; i++) {
            slices[i] = multiply(slices[i - TABLE.length], ONE_BYTE);
        }
        return slices;
    }

    /** Faster than with a {@link ByteString}. */
    static long update(long before, byte[] bytes) {
        long crc = before;
        int at = 0;
        for (; at <= bytes.length - Long.BYTES; at += Long.BYTES) {
            long word = crc ^ (long) WORDS.get(bytes, at);
            crc = 0;
            for (int slice = Long.BYTES - 1; slice >= 0; slice--, word >>>= Byte.SIZE) {
                crc ^= SLICES[slice << Byte.SIZE | (int) word & 0xff];
            }
        }
        for (; at < bytes.length; at++) {
            crc = update(crc, bytes[at]);
        }
        return crc;
    }

    static long update(long before, byte next) {
        return TABLE[(int) (before ^ next) & 0xff] ^ before >>> Byte.SIZE;
    }

    /** Returns the checksum after further bytes. */
    public static long update(long before, ByteString bytes) {
        long crc = before;
        for (var rest = bytes.iterator(); rest.hasNext(); ) {
            crc = update(crc, rest.nextByte());
        }
        return crc;
    }

    /** Returns the checksum of two consecutive parts, from the checksum of each. */
    public static long combine(long first, long second, long secondBytes) {
        long shifted = first;
        long power = ONE_BYTE;
        for (long bytes = secondBytes; bytes != 0; bytes >>>= 1) {
            if ((bytes & 1) != 0) {
                shifted = multiply(shifted, power);
            }
            power = multiply(power, power);
        }
        return shifted ^ second;
    }

    /** Multiplies two polynomials, modulo the CRC's. */
    private static long multiply(long left, long right) {
        long product = 0;
        long term = left;
        for (long bits = right; bits != 0; bits <<= 1) {
            product ^= bits < 0 ? term : 0;
            term = term >>> 1 ^ POLYNOMIAL & -(term & 1);
        }
        return product;
    }
}
