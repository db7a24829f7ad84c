package io.aitta.integrations.compare;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.KeyHash;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.SplittableRandom;

/**
 * The data of the measurements with gigabytes. Keys are numbered in the order in which they are written, and a number
 * determines its key and its value, so any read can be checked.
 *
 * <p>Two thirds of the values are small, so that there are many keys for the filters. The large ones have most of the
 * bytes. As in RocksDB's db_bench, values compress to about half.
 *
 * <p>A load in random order spends most of its time in compactions. So the first keys come in the order in which the
 * stores keep them, and the others at random places between those, which fills the upper levels as daily use does.
 * Kvrocks sorts by key, and Aitta by bucket first; a hash tag in each key makes these orders the same.
 *
 * @param keys the number of keys to load. Later numbers are valid too, and come in random order
 * @param randomPercent the share of these keys that come in random order, 0 to 100
 */
record Dataset(long keys, int randomPercent) {
    private static final int KEY_BYTES = 21;
    private static final int SMALL_BYTES = 100;
    private static final int LARGE_BYTES = 4_000;

    /** The average size of a key with its value. */
    static final int ENTRY_BYTES = KEY_BYTES + (2 * SMALL_BYTES + LARGE_BYTES) / 3;

    /** Values are slices of this. It is far larger than a block of a store, so those in one block do not overlap. */
    private static final byte[] TEXT = text(8 << 20);

    /** By bucket, a hash tag of that bucket, with its braces. */
    private static final String[] TAGS = tags();

    String description() {
        return Report.format(
                "%,d keys, loaded %d %% in key order and %d %% at random. Two thirds have 100 bytes, the others 4,000.",
                keys, 100 - randomPercent, randomPercent);
    }

    ByteString key(long number) {
        long sortedKeys = keys * (100 - randomPercent) / 100;
        // The last bit keeps the two kinds of keys apart.
        long place = number < sortedKeys ? number * Long.divideUnsigned(-1, sortedKeys) & ~1 : scatter(number) | 1;
        String digits = HexFormat.of().toHexDigits(place);
        return ByteString.copyFromUtf8(digits.substring(0, 2) + TAGS[(int) (place >>> 56)] + digits.substring(2));
    }

    static ByteString value(long number) {
        int start = SMALL_BYTES * Math.floorMod(scatter(~number), (TEXT.length - LARGE_BYTES) / SMALL_BYTES);
        return UnsafeByteOperations.unsafeWrap(TEXT, start, number % 3 == 0 ? LARGE_BYTES : SMALL_BYTES);
    }

    /** Maps a key that {@code aitta bench} has chosen to a number below {@code keys}. */
    static long numberFor(ByteString chosen, long keys) {
        return Math.floorMod(
                Hashing.farmHashFingerprint64().hashBytes(chosen.toByteArray()).asLong(), keys);
    }

    /** The finalizer of SplitMix64, which maps different numbers to different results. */
    private static long scatter(long number) {
        long mixed = (number ^ number >>> 30) * 0xbf58476d1ce4e5b9L;
        mixed = (mixed ^ mixed >>> 27) * 0x94d049bb133111ebL;
        return mixed ^ mixed >>> 31;
    }

    /** Pieces of the size of a small value, each of which has the same random characters twice. */
    private static byte[] text(int bytes) {
        var random = new SplittableRandom(1);
        var text = new byte[bytes];
        int half = SMALL_BYTES / 2;
        for (int i = 0; i < bytes; i++) {
            text[i] = i % SMALL_BYTES < half ? (byte) random.nextInt(' ', '~' + 1) : text[i - half];
        }
        return text;
    }

    private static String[] tags() {
        var tags = new String[KeyHash.BUCKETS];
        // All names of three digits in base 36, which are enough to reach every bucket.
        for (int name = 36 * 36; name < 36 * 36 * 36; name++) {
            String tag = "{" + Integer.toString(name, 36) + "}";
            tags[KeyHash.bucketOf(tag.getBytes(StandardCharsets.US_ASCII))] = tag;
        }
        return tags;
    }
}
