package io.aitta.kv.rdb;

import com.google.protobuf.ByteString;
import java.util.stream.LongStream;

/** The checksum of RDB files and DUMP payloads: CRC-64/Jones, reflected, which starts at 0. */
public final class Crc64 {
    private static final long POLYNOMIAL = 0x95ac9329ac4bc9b5L;

    /** The polynomial x^8. In the reflected form, the highest bit is x^0. */
    private static final long ONE_BYTE = Long.MIN_VALUE >>> Byte.SIZE;

    private static final long[] TABLE =
            LongStream.range(0, 256).map(low -> multiply(low, ONE_BYTE)).toArray();

    private Crc64() {}

    /** Returns the checksum after further bytes. */
    public static long update(long before, ByteString bytes) {
        long crc = before;
        for (var rest = bytes.iterator(); rest.hasNext(); ) {
            crc = TABLE[(int) (crc ^ rest.nextByte()) & 0xff] ^ crc >>> Byte.SIZE;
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
