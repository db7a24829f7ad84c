package io.aitta.kv.redis.strings;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.HexFormat;

/**
 * XXH3 with the default secret and no seed, written from the xxHash specification (version 0.2.0). Redis shows these hashes in
 * DIGEST, and stores them for XADD IDMPAUTO, so no other function will do. Thread-safe.
 */
public final class Xxh3 {
    public record Hash128(long low, long high) {}

    private static final long PRIME32_1 = 0x9E3779B1L;
    private static final long PRIME32_2 = 0x85EBCA77L;
    private static final long PRIME32_3 = 0xC2B2AE3DL;
    private static final long PRIME64_1 = 0x9E3779B185EBCA87L;
    private static final long PRIME64_2 = 0xC2B2AE3D27D4EB4FL;
    private static final long PRIME64_3 = 0x165667B19E3779F9L;
    private static final long PRIME64_4 = 0x85EBCA77C2B2AE63L;
    private static final long PRIME64_5 = 0x27D4EB2F165667C5L;
    private static final long PRIME_MX1 = 0x165667919E3779F9L;
    private static final long PRIME_MX2 = 0x9FB21C651E98DF25L;
    private static final long LOW_HALF = 0xFFFFFFFFL;

    private static final ByteBuffer SECRET = littleEndian(
            HexFormat.of()
                    .parseHex(
                            "b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671fcb79e64eccc0e578825ad07dccff7221"
                                    + "b8084674f743248ee03590e6813a264c3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8"
                                    + "a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364eac5ac8334d3ebc3c581a0fffa1363eb"
                                    + "170ddd51b7f0da49d316552629d4689e2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e"));

    private static final int STRIPE_BYTES = 64;
    private static final int STRIPES_PER_BLOCK = 16;

    private final ByteBuffer input;
    private final int length;

    private Xxh3(byte[] bytes) {
        input = littleEndian(bytes);
        length = bytes.length;
    }

    static long hash64(byte[] bytes) {
        var hash = new Xxh3(bytes);
        return bytes.length <= 16
                ? hash.small64()
                : bytes.length <= 240 ? hash.medium64() : merge(hash.accumulate(), 11, bytes.length * PRIME64_1);
    }

    public static Hash128 hash128(byte[] bytes) {
        var hash = new Xxh3(bytes);
        if (bytes.length <= 240) {
            return bytes.length <= 8 ? hash.tiny128() : bytes.length <= 16 ? hash.small128() : hash.medium128();
        }
        long[] lanes = hash.accumulate();
        return new Hash128(merge(lanes, 11, bytes.length * PRIME64_1), merge(lanes, 117, ~(bytes.length * PRIME64_2)));
    }

    // ---- up to 16 bytes

    private long small64() {
        if (length == 0) {
            return avalanche64(secretPair(56));
        } else if (length <= 3) {
            return avalanche64((SECRET.getInt(0) ^ SECRET.getInt(4) ^ combinedBytes()) & LOW_HALF);
        } else if (length <= 8) {
            long value = secretPair(8) ^ (word(length - 4) | word(0) << 32);
            value = (value ^ Long.rotateLeft(value, 49) ^ Long.rotateLeft(value, 24)) * PRIME_MX2;
            value = (value ^ (value >>> 35) + length) * PRIME_MX2;
            return value ^ value >>> 28;
        }
        long low = secretPair(24) ^ input.getLong(0);
        long high = secretPair(40) ^ input.getLong(length - 8);
        return avalanche(length + Long.reverseBytes(low) + high + fold(low, high));
    }

    private Hash128 tiny128() {
        if (length == 0) {
            return new Hash128(avalanche64(secretPair(64)), avalanche64(secretPair(80)));
        } else if (length <= 3) {
            int swapped = Integer.rotateLeft(Integer.reverseBytes(combinedBytes()), 13);
            return new Hash128(small64(), avalanche64((SECRET.getInt(8) ^ SECRET.getInt(12) ^ swapped) & LOW_HALF));
        }
        long value = secretPair(16) ^ (word(0) | word(length - 4) << 32);
        long factor = PRIME64_1 + 4L * length;
        long high = multiplyHigh(value, factor) + (value * factor << 1);
        long low = value * factor ^ high >>> 3;
        low = (low ^ low >>> 35) * PRIME_MX2;
        return new Hash128(low ^ low >>> 28, avalanche(high));
    }

    private Hash128 small128() {
        long first = secretPair(32) ^ input.getLong(0) ^ input.getLong(length - 8);
        long second = secretPair(48) ^ input.getLong(length - 8);
        long high = multiplyHigh(first, PRIME64_1) + second + (second & LOW_HALF) * (PRIME32_2 - 1);
        long low = first * PRIME64_1 + (length - 1L << 54) ^ Long.reverseBytes(high);
        return new Hash128(avalanche(low * PRIME64_2), avalanche(multiplyHigh(low, PRIME64_2) + high * PRIME64_2));
    }

    private int combinedBytes() {
        return input.get(length - 1) & 0xff | length << 8 | (input.get(0) & 0xff) << 16 | input.get(length >> 1) << 24;
    }

    private long word(int at) {
        return input.getInt(at) & LOW_HALF;
    }

    private static long secretPair(int at) {
        return SECRET.getLong(at) ^ SECRET.getLong(at + 8);
    }

    // ---- 17 to 240 bytes

    private long medium64() {
        long sum = length * PRIME64_1;
        if (length <= 128) {
            for (int i = (length - 1) / 32; i >= 0; i--) {
                sum += mix(16 * i, 32 * i) + mix(length - 16 * i - 16, 32 * i + 16);
            }
            return avalanche(sum);
        }
        for (int i = 0; i < length / 16; i++) {
            sum += mix(16 * i, i < 8 ? 16 * i : 16 * (i - 8) + 3);
            sum = i == 7 ? avalanche(sum) : sum;
        }
        return avalanche(sum + mix(length - 16, 119));
    }

    private Hash128 medium128() {
        var sums = new Hash128(length * PRIME64_1, 0);
        if (length <= 128) {
            for (int i = (length - 1) / 32; i >= 0; i--) {
                sums = mixTwo(sums, 16 * i, length - 16 * i - 16, 32 * i);
            }
        } else {
            for (int i = 0; i < length / 32; i++) {
                sums = mixTwo(sums, 32 * i, 32 * i + 16, i < 4 ? 32 * i : 32 * (i - 4) + 3);
                sums = i == 3 ? new Hash128(avalanche(sums.low), avalanche(sums.high)) : sums;
            }
            sums = mixTwo(sums, length - 16, length - 32, 103);
        }
        return new Hash128(
                avalanche(sums.low + sums.high),
                -avalanche(sums.low * PRIME64_1 + sums.high * PRIME64_4 + length * PRIME64_2));
    }

    private long mix(int at, int secretAt) {
        return fold(input.getLong(at) ^ SECRET.getLong(secretAt), input.getLong(at + 8) ^ SECRET.getLong(secretAt + 8));
    }

    private Hash128 mixTwo(Hash128 sums, int first, int second, int secretAt) {
        return new Hash128(
                (sums.low + mix(first, secretAt)) ^ (input.getLong(second) + input.getLong(second + 8)),
                (sums.high + mix(second, secretAt + 16)) ^ (input.getLong(first) + input.getLong(first + 8)));
    }

    // ---- more than 240 bytes

    private long[] accumulate() {
        long[] lanes = {PRIME32_3, PRIME64_1, PRIME64_2, PRIME64_3, PRIME64_4, PRIME32_2, PRIME64_5, PRIME32_1};
        for (int stripe = 0; stripe < (length - 1) / STRIPE_BYTES; stripe++) {
            addStripe(lanes, stripe * STRIPE_BYTES, stripe % STRIPES_PER_BLOCK * 8);
            if (stripe % STRIPES_PER_BLOCK == STRIPES_PER_BLOCK - 1) {
                for (int i = 0; i < lanes.length; i++) {
                    lanes[i] = (lanes[i] ^ lanes[i] >>> 47 ^ SECRET.getLong(128 + 8 * i)) * PRIME32_1;
                }
            }
        }
        addStripe(lanes, length - STRIPE_BYTES, 121);
        return lanes;
    }

    private void addStripe(long[] lanes, int at, int secretAt) {
        for (int i = 0; i < lanes.length; i++) {
            long value = input.getLong(at + 8 * i);
            long keyed = value ^ SECRET.getLong(secretAt + 8 * i);
            lanes[i ^ 1] += value;
            lanes[i] += (keyed & LOW_HALF) * (keyed >>> 32);
        }
    }

    private static long merge(long[] lanes, int secretAt, long start) {
        long sum = start;
        for (int i = 0; i < lanes.length; i += 2) {
            sum += fold(
                    lanes[i] ^ SECRET.getLong(secretAt + 8 * i), lanes[i + 1] ^ SECRET.getLong(secretAt + 8 * i + 8));
        }
        return avalanche(sum);
    }

    // ---- arithmetic

    private static long avalanche(long value) {
        long mixed = (value ^ value >>> 37) * PRIME_MX1;
        return mixed ^ mixed >>> 32;
    }

    private static long avalanche64(long value) {
        long mixed = (value ^ value >>> 33) * PRIME64_2;
        mixed = (mixed ^ mixed >>> 29) * PRIME64_3;
        return mixed ^ mixed >>> 32;
    }

    /** The two halves of an unsigned product of 128 bits, combined by XOR. */
    private static long fold(long one, long other) {
        return one * other ^ multiplyHigh(one, other);
    }

    /** The upper 64 bits of an unsigned 128-bit product. Java 17 has only the signed {@link Math#multiplyHigh}. */
    private static long multiplyHigh(long one, long other) {
        return Math.multiplyHigh(one, other) + (one >> 63 & other) + (other >> 63 & one);
    }

    private static ByteBuffer littleEndian(byte[] bytes) {
        return ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
    }
}
