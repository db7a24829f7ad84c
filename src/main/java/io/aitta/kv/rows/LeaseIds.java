package io.aitta.kv.rows;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.common.hash.Hashing;
import java.util.HexFormat;
import java.util.regex.Pattern;

/**
 * The ids of leases, and how a key's row names its lease. {@code StoredValue.lease} has the lease's <em>tag</em> in its high bits, and in
 * the rest a few bits that tell apart the times at which the key was attached. All of this is stored, and must never change.
 *
 * <p>An id is its tag as 16 hexadecimal digits: a zero bit, 14 bits of the slot in which the lease is stored, 45 random bits and 4 zero
 * bits. An id from before cluster version 8 has 32 digits, with the duration among them. Its tag is a hash whose highest bit is set.
 */
public final class LeaseIds {
    private static final Pattern TEXT = Pattern.compile("[0-7][0-9a-f]{14}0|[0-9a-f]{32}");
    private static final int DIGITS = 16;
    private static final int SLOT_SHIFT = 49;
    private static final long ATTACHMENT_BITS = 0xf;
    private static final long OLD_ATTACHMENT_BITS = 0xffff;
    private static final int OLD_MILLIS_END = 24;

    private LeaseIds() {}

    public static String of(int slot, long random) {
        // A tag of 0 would mean that a key has no lease.
        long low = Math.max(ATTACHMENT_BITS + 1, random & ((1L << SLOT_SHIFT) - 1) & ~ATTACHMENT_BITS);
        return HexFormat.of().toHexDigits((long) slot << SLOT_SHIFT | low);
    }

    public static boolean isValid(String id) {
        return TEXT.matcher(id).matches();
    }

    /** Whether the lease was granted before cluster version 8. */
    public static boolean isOld(String id) {
        return id.length() != DIGITS;
    }

    public static int millisOfOld(String id) {
        return HexFormat.fromHexDigits(id, DIGITS, OLD_MILLIS_END);
    }

    public static long tagOf(String id) {
        return isOld(id)
                ? (Hashing.murmur3_128().hashString(id, UTF_8).asLong() << Short.SIZE) | Long.MIN_VALUE
                : HexFormat.fromHexDigitsToLong(id);
    }

    /** @param stored a {@code StoredValue.lease} */
    public static long tagIn(long stored) {
        return stored & ~(stored < 0 ? OLD_ATTACHMENT_BITS : ATTACHMENT_BITS);
    }

    /** The id in a {@code StoredValue.lease}; empty if there is none, or only the hash of an old one. */
    public static String idIn(long stored) {
        return stored <= 0 ? "" : HexFormat.of().toHexDigits(tagIn(stored));
    }

    public static int slotOf(String id) {
        return isOld(id) ? LeaseKeys.OLD_SLOT : slotOf(tagOf(id));
    }

    public static int slotOf(long tag) {
        return tag < 0 ? LeaseKeys.OLD_SLOT : (int) (tag >>> SLOT_SHIFT);
    }

    /** The {@code StoredValue.lease} of the key that is attached as the lease's member with this number and this hash of it. */
    public static long stored(long tag, long number, int hash) {
        // With only four bits of the number itself, 16 keys that are attached in turns would always get the same bits.
        return tag | (tag < 0 ? number & OLD_ATTACHMENT_BITS : hash & ATTACHMENT_BITS);
    }
}
