package io.aitta.kv.rows;

import io.aitta.proto.v1.RowTotals;
import java.util.zip.CRC32C;

/**
 * Adds up the {@link RowTotals} of rows. The digest is the sum of a hash of each row, so it can be computed in parts, on
 * different machines. It detects lost, repeated and corrupt rows, but not forged ones. Not thread-safe.
 */
public final class RowCounter implements RowSink {
    private final CRC32C crc = new CRC32C();
    private long rows;
    private long keys;
    private long bytes;
    private long digest;

    public static RowTotals sum(RowTotals one, RowTotals other) {
        return RowTotals.newBuilder()
                .setRows(one.getRows() + other.getRows())
                .setKeys(one.getKeys() + other.getKeys())
                .setBytes(one.getBytes() + other.getBytes())
                .setDigest(one.getDigest() + other.getDigest())
                .build();
    }

    @Override
    public void put(byte[] key, byte[] row) {
        rows++;
        keys += RowLayout.typeOf(key) == RowLayout.VALUE ? 1 : 0;
        bytes += key.length + row.length;
        digest += mix(checksum(key) << Integer.SIZE | checksum(row));
    }

    private long checksum(byte[] data) {
        crc.reset();
        crc.update(data, 0, data.length);
        return crc.getValue();
    }

    /** The finalizer of SplitMix64. A plain sum of checksums would not notice that two keys have swapped their values. */
    private static long mix(long checksums) {
        long hash = (checksums ^ checksums >>> 30) * 0xbf58476d1ce4e5b9L;
        hash = (hash ^ hash >>> 27) * 0x94d049bb133111ebL;
        return hash ^ hash >>> 31;
    }

    public long rows() {
        return rows;
    }

    public long bytes() {
        return bytes;
    }

    public RowTotals totals() {
        return RowTotals.newBuilder()
                .setRows(rows)
                .setKeys(keys)
                .setBytes(bytes)
                .setDigest(digest)
                .build();
    }
}
