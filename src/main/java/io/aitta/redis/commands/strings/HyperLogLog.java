package io.aitta.redis.commands.strings;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.redis.commands.RedisException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * A HyperLogLog of 16,384 registers, in the string format of Redis, so that keys can move between the two.
 *
 * <pre>
 *   header   "HYLL", the encoding, three unused bytes, and a cached count: eight bytes, little-endian, stale if negative
 *   dense    six bits for each register, the lowest bits first
 *   sparse   runs of equal registers. Each length and value is stored minus one:
 *            00llllll and 01llllll llllllll for zeros, 1vvvvvll for other values
 * </pre>
 *
 * Methods throw {@link RedisException} for a string that is not a HyperLogLog, or is corrupt. Not thread-safe.
 */
public final class HyperLogLog {
    private static final int INDEX_BITS = 14;
    private static final int REGISTERS = 1 << INDEX_BITS;
    private static final int REGISTER_BITS = 6;
    private static final int REGISTER_MASK = (1 << REGISTER_BITS) - 1;

    /**
     * The bits of a hash that are left after the register's index. An element's rank is 1 plus the number of trailing
     * zeros in these bits, and a register holds the highest rank that it has seen.
     */
    private static final int RANK_BITS = Long.SIZE - INDEX_BITS;

    private static final ByteString MAGIC = ByteString.copyFromUtf8("HYLL");
    private static final int ENCODING_AT = 4;
    private static final int COUNT_AT = 8;
    private static final long STALE_COUNT = Long.MIN_VALUE;
    private static final int HEADER_BYTES = 16;
    private static final byte DENSE = 0;
    private static final byte SPARSE = 1;
    private static final int DENSE_BYTES = HEADER_BYTES + REGISTERS * REGISTER_BITS / Byte.SIZE;

    /** The default of Redis's {@code hll-sparse-max-bytes}. */
    private static final int MAX_SPARSE_BYTES = 3_000;

    private static final int MAX_SPARSE_VALUE = 32;
    private static final int MAX_VALUE_RUN = 4;
    private static final int MAX_SHORT_ZERO_RUN = 64;
    private static final int VALUE_RUN = 0x80;
    private static final int LONG_ZERO_RUN = 0x40;

    private static final long HASH_SEED = 0xadc83b19L;
    private static final long HASH_MULTIPLIER = 0xc6a4a7935bd1e995L;
    private static final int HASH_SHIFT = 47;

    private final byte[] registers = new byte[REGISTERS];

    /**
     * Whether a merged HyperLogLog had the dense encoding. As in Redis, the result then never returns to the sparse
     * encoding.
     */
    private boolean isDense;

    /** The count in the header of a stored HyperLogLog; empty if it is marked as stale. */
    static OptionalLong cachedCount(ByteString stored) {
        checkHeader(stored);
        long count = littleEndian(stored).getLong(COUNT_AT);
        return count < 0 ? OptionalLong.empty() : OptionalLong.of(count);
    }

    /**
     * The registers of a HyperLogLog, one in each byte; empty for any other string. Two servers that have added the same
     * elements have the same registers, but may differ in the encoding and in the cached count.
     */
    public static Optional<ByteString> registersOf(ByteString string) {
        if (!string.startsWith(MAGIC)) {
            return Optional.empty();
        }
        try {
            var decoded = new HyperLogLog();
            decoded.merge(string);
            return Optional.of(UnsafeByteOperations.unsafeWrap(decoded.registers));
        } catch (RedisException notValid) {
            return Optional.empty();
        }
    }

    private static void checkHeader(ByteString stored) {
        int encoding = stored.size() >= HEADER_BYTES && stored.startsWith(MAGIC) ? stored.byteAt(ENCODING_AT) : -1;
        if (encoding != SPARSE && (encoding != DENSE || stored.size() != DENSE_BYTES)) {
            throw new RedisException("WRONGTYPE Key is not a valid HyperLogLog string value.");
        }
    }

    /** Adds all elements of a stored HyperLogLog. */
    void merge(ByteString stored) {
        checkHeader(stored);
        var body = littleEndian(stored).position(HEADER_BYTES);
        if (stored.byteAt(ENCODING_AT) == DENSE) {
            isDense = true;
            mergeDense(body);
        } else {
            mergeSparse(body);
        }
    }

    /** Three bytes hold four registers. */
    private void mergeDense(ByteBuffer body) {
        for (int index = 0; index < REGISTERS; ) {
            int bits = Short.toUnsignedInt(body.getShort()) | Byte.toUnsignedInt(body.get()) << Short.SIZE;
            for (int end = index + 4; index < end; bits >>= REGISTER_BITS) {
                raise(index++, bits & REGISTER_MASK);
            }
        }
    }

    private void mergeSparse(ByteBuffer body) {
        int index = 0;
        while (body.hasRemaining()) {
            int code = Byte.toUnsignedInt(body.get());
            int value = code >= VALUE_RUN ? (code - VALUE_RUN) / MAX_VALUE_RUN + 1 : 0;
            int length = code % (value > 0 ? MAX_VALUE_RUN : MAX_SHORT_ZERO_RUN);
            if (value == 0 && code >= LONG_ZERO_RUN) {
                requireIntact(body.hasRemaining());
                length = length << Byte.SIZE | Byte.toUnsignedInt(body.get());
            }
            int end = index + length + 1;
            requireIntact(end <= REGISTERS);
            while (value > 0 && index < end) {
                raise(index++, value);
            }
            index = end;
        }
        requireIntact(index == REGISTERS);
    }

    private static void requireIntact(boolean isIntact) {
        if (!isIntact) {
            throw new RedisException("INVALIDOBJ Corrupted HLL object detected");
        }
    }

    /** Adds an element, and returns whether a register has changed. */
    boolean add(ByteString element) {
        long hash = murmurHash64A(element);
        int index = indexOf(hash);
        int old = registers[index];
        raise(index, rankOf(hash));
        return registers[index] != old;
    }

    static boolean isDense(ByteString stored) {
        checkHeader(stored);
        return stored.byteAt(ENCODING_AT) == DENSE;
    }

    /**
     * Adds elements to a stored HyperLogLog that {@link #isDense is dense}, and reads only their registers.
     *
     * @return the string to store, whose cached count is stale; empty if no register has changed
     */
    static Optional<ByteString> addToDense(ByteString stored, List<ByteString> elements) {
        byte[] changed = null;
        var current = littleEndian(stored);
        for (var element : elements) {
            long hash = murmurHash64A(element);
            int firstBit = HEADER_BYTES * Byte.SIZE + indexOf(hash) * REGISTER_BITS;
            // Read the two bytes that end with the byte of the register's last bit. For the first register they include
            // a byte of the header, so no read is out of bounds.
            int at = (firstBit + REGISTER_BITS - 1) / Byte.SIZE - 1;
            int shift = firstBit - at * Byte.SIZE;
            int bits = current.getShort(at);
            if ((bits >> shift & REGISTER_MASK) < rankOf(hash)) {
                if (changed == null) {
                    changed = stored.toByteArray();
                    current = ByteBuffer.wrap(changed).order(ByteOrder.LITTLE_ENDIAN);
                }
                current.putShort(at, (short) (bits & ~(REGISTER_MASK << shift) | rankOf(hash) << shift));
                current.putLong(COUNT_AT, STALE_COUNT);
            }
        }
        return Optional.ofNullable(changed).map(UnsafeByteOperations::unsafeWrap);
    }

    private static int indexOf(long hash) {
        return (int) hash & REGISTERS - 1;
    }

    private static int rankOf(long hash) {
        return 1 + Math.min(Long.numberOfTrailingZeros(hash >>> INDEX_BITS), RANK_BITS);
    }

    private void raise(int index, int value) {
        registers[index] = (byte) Math.max(registers[index], value);
    }

    /** Austin Appleby's MurmurHash2 for 64-bit platforms. */
    private static long murmurHash64A(ByteString element) {
        var bytes = littleEndian(element);
        long hash = HASH_SEED ^ element.size() * HASH_MULTIPLIER;
        while (bytes.remaining() >= Long.BYTES) {
            hash = (hash ^ fold(bytes.getLong() * HASH_MULTIPLIER) * HASH_MULTIPLIER) * HASH_MULTIPLIER;
        }
        if (bytes.hasRemaining()) {
            for (int shift = 0; bytes.hasRemaining(); shift += Byte.SIZE) {
                hash ^= Byte.toUnsignedLong(bytes.get()) << shift;
            }
            hash *= HASH_MULTIPLIER;
        }
        return fold(fold(hash) * HASH_MULTIPLIER);
    }

    private static long fold(long bits) {
        return bits ^ bits >>> HASH_SHIFT;
    }

    /** Algorithm 6 of Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog sketches" (2017). */
    long count() {
        int[] histogram = new int[REGISTER_MASK + 1];
        for (byte register : registers) {
            histogram[register]++;
        }
        double m = REGISTERS;
        double z = m * tau(1 - histogram[RANK_BITS + 1] / m);
        for (int k = RANK_BITS; k >= 1; k--) {
            z = (z + histogram[k]) / 2;
        }
        z += m * sigma(histogram[0] / m);
        return Math.round(m * m / (2 * Math.log(2)) / z);
    }

    /** x + the sum of x^(2^k) * 2^(k-1) for k from 1. It corrects for registers that are still zero. */
    private static double sigma(double x) {
        double sum = x == 1 ? Double.POSITIVE_INFINITY : x;
        for (double power = x * x, weight = 1; sum + power * weight != sum; power *= power, weight *= 2) {
            sum += power * weight;
        }
        return sum;
    }

    /** (1 - x - the sum of (1 - x^(2^-k))^2 * 2^-k for k from 1) / 3. It corrects for registers that are saturated. */
    private static double tau(double x) {
        double sum = x == 0 ? 0 : 1 - x;
        for (double root = Math.sqrt(x), weight = 0.5; sum > 0; root = Math.sqrt(root), weight /= 2) {
            double next = sum - (1 - root) * (1 - root) * weight;
            if (next == sum) {
                break;
            }
            sum = next;
        }
        return sum / 3;
    }

    /** The string to store. Its cached count is stale. */
    ByteString encode() {
        var out = ByteBuffer.allocate(DENSE_BYTES).order(ByteOrder.LITTLE_ENDIAN);
        MAGIC.copyTo(out);
        out.putLong(COUNT_AT, STALE_COUNT);
        if (!isDense && writeSparse(out.put(ENCODING_AT, SPARSE).position(HEADER_BYTES))) {
            return ByteString.copyFrom(out.flip());
        }
        writeDense(out.put(ENCODING_AT, DENSE).position(HEADER_BYTES));
        return UnsafeByteOperations.unsafeWrap(out.array());
    }

    /**
     * Writes the sparse encoding. Returns false if the registers need the dense encoding, because a value or the result
     * is too large.
     */
    private boolean writeSparse(ByteBuffer out) {
        for (int index = 0, length; index < REGISTERS; index += length) {
            int value = registers[index];
            length = runAt(index);
            if (value > 0) {
                length = Math.min(length, MAX_VALUE_RUN);
                out.put((byte) (VALUE_RUN + (value - 1) * MAX_VALUE_RUN + length - 1));
            } else if (length > MAX_SHORT_ZERO_RUN) {
                out.put((byte) (LONG_ZERO_RUN | length - 1 >> Byte.SIZE)).put((byte) (length - 1));
            } else {
                out.put((byte) (length - 1));
            }
            if (value > MAX_SPARSE_VALUE || out.position() > MAX_SPARSE_BYTES) {
                return false;
            }
        }
        return true;
    }

    /**
     * The length of the run of equal registers that begins at an index. The run ends at the first mismatch between the
     * registers and the same registers shifted by one.
     */
    private int runAt(int index) {
        int last = Arrays.mismatch(registers, index, REGISTERS - 1, registers, index + 1, REGISTERS);
        return last < 0 ? REGISTERS - index : last + 1;
    }

    private void writeDense(ByteBuffer out) {
        for (int index = 0; index < REGISTERS; index += 4) {
            int bits = 0;
            for (int i = 3; i >= 0; i--) {
                bits = bits << REGISTER_BITS | registers[index + i];
            }
            out.putShort((short) bits).put((byte) (bits >> Short.SIZE));
        }
    }

    private static ByteBuffer littleEndian(ByteString bytes) {
        return bytes.asReadOnlyByteBuffer().slice().order(ByteOrder.LITTLE_ENDIAN);
    }
}
