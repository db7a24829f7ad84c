package io.aitta.common;

import com.google.common.hash.Hashing;
import java.util.Arrays;
import java.util.Optional;

/**
 * Computes the slot of a key. Clients and nodes in any language must agree, so the rule is part of the API
 * ({@code aitta/v1/kv.proto}) and cannot change. A key has one of {@link #SLOTS} slots: CRC16 of the hash tag, or of
 * the whole key if it has none, modulo the number of slots. Each partition of a table owns a range of consecutive
 * slots ({@link SlotMap}). Redis Cluster gives keys the same slots, so its clients find the right node by themselves.
 *
 * <p>The hash tag is the text between the first '{' and the next '}', if it is not empty. Keys with the same tag have
 * the same slot.
 */
public final class KeyHash {
    /** The number of hash slots, independent of the partition count. */
    public static final int SLOTS = 16_384;

    /** The store groups rows by bucket, which is this many consecutive slots. A partition owns whole buckets. */
    public static final int SLOTS_PER_BUCKET = 64;

    public static final int BUCKETS = SLOTS / SLOTS_PER_BUCKET;

    private static final char[] CRC16 = crc16Table();

    private KeyHash() {}

    /** The key's slot, 0 to {@link #SLOTS} minus 1. */
    public static int slotOf(byte[] key) {
        return slotOf(key, 0, key.length);
    }

    private static int slotOf(byte[] bytes, int from, int to) {
        int open = indexOf(bytes, '{', from, to);
        int close = open < 0 ? -1 : indexOf(bytes, '}', open + 1, to);
        int crc = close > open + 1 ? crc16(bytes, open + 1, close) : crc16(bytes, from, to);
        return crc % SLOTS;
    }

    public static int bucketOf(byte[] key) {
        return bucketOf(key, 0, key.length);
    }

    /** The bucket of the key that is in an array from {@code from} to {@code to} (exclusive). */
    public static int bucketOf(byte[] bytes, int from, int to) {
        return slotOf(bytes, from, to) / SLOTS_PER_BUCKET;
    }

    /** How many of some keys one of several buckets has at most, very likely: four standard deviations more than an even share. */
    public static int likelyMostInBucket(int keys, int buckets) {
        double share = (double) keys / buckets;
        return (int) (share + 4 * Math.sqrt(share)) + 3;
    }

    /** 64 bits that stand for a key, in places that should not have its bytes. They are stored, and must never change. */
    public static long fingerprintOf(byte[] key) {
        return Hashing.murmur3_128().hashBytes(key).asLong();
    }

    /** The key's hash tag, at least one byte; empty if it has none, so that the whole key is hashed. */
    public static Optional<byte[]> tagOf(byte[] key) {
        int open = indexOf(key, '{', 0, key.length);
        int close = open < 0 ? -1 : indexOf(key, '}', open + 1, key.length);
        return close > open + 1 ? Optional.of(Arrays.copyOfRange(key, open + 1, close)) : Optional.empty();
    }

    private static int indexOf(byte[] bytes, char wanted, int from, int to) {
        for (int i = from; i < to; i++) {
            if (bytes[i] == wanted) {
                return i;
            }
        }
        return -1;
    }

    /** CRC-16/XMODEM: polynomial 0x1021, initial value 0, no reflection. */
    static int crc16(byte[] bytes, int from, int to) {
        int crc = 0;
        for (int i = from; i < to; i++) {
            crc = (crc << Byte.SIZE & 0xffff) ^ CRC16[(crc >>> Byte.SIZE ^ bytes[i]) & 0xff];
        }
        return crc;
    }

    private static char[] crc16Table() {
        var table = new char[256];
        for (int first = 0; first < table.length; first++) {
            int crc = first << Byte.SIZE;
            for (int bit = 0; bit < Byte.SIZE; bit++) {
                crc = (crc & 0x8000) == 0 ? crc << 1 : crc << 1 ^ 0x1021;
            }
            table[first] = (char) crc;
        }
        return table;
    }
}
