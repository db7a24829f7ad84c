package io.aitta.common;

import java.nio.ByteBuffer;
import java.util.zip.CRC32C;

/**
 * Tells two histories of a partition apart. Index and term are not enough: a single node whose disk is put back uses
 * both again for other changes. The fingerprint at a log index identifies the newest change in the {@link #WINDOW}
 * entries up to that index. Backups store fingerprints, so the computation must never change.
 */
public final class Fingerprint {
    /** The binlog no longer had the entries, or the node is of release 0.2.0. It conflicts with no fingerprint. */
    public static final long UNKNOWN = 0;

    /** No entry in the window has changed a key. */
    public static final long NO_CHANGE = 1;

    /** The number of log entries in which the newest change is searched. It limits the work for one fingerprint. */
    public static final int WINDOW = 1_024;

    /** The other 42 bits hold the change's timestamp, modulo 139 years. */
    private static final int CHECKSUM_BITS = 22;

    private Fingerprint() {}

    /** The fingerprint of a change in the log entry at {@code index}. */
    public static long of(long index, long timestampMillis, ByteBuffer key, ByteBuffer value) {
        var crc = new CRC32C();
        crc.update(ByteBuffer.allocate(Long.BYTES).putLong(index).flip());
        crc.update(key);
        crc.update(value);
        return (timestampMillis << CHECKSUM_BITS) | (crc.getValue() & ((1L << CHECKSUM_BITS) - 1));
    }

    /** Whether the fingerprint is that of a change with this timestamp. */
    public static boolean hasTimestamp(long fingerprint, long timestampMillis) {
        return (fingerprint ^ (timestampMillis << CHECKSUM_BITS)) >>> CHECKSUM_BITS == 0;
    }

    /** Whether two fingerprints at the same log index prove that they are of different histories. */
    public static boolean conflict(long one, long other) {
        return one != other && one != UNKNOWN && other != UNKNOWN;
    }
}
