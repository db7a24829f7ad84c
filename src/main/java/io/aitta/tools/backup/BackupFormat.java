package io.aitta.tools.backup;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import net.jpountz.lz4.LZ4Exception;
import net.jpountz.lz4.LZ4Factory;

/** The format of a backup's files. A record is stored as its length, followed by an LZ4 block. */
final class BackupFormat {
    /** The JSON files store this number in their {@code format} field. */
    static final int NUMBER = 5;

    static final int MAGIC_BYTES = 8;

    /** In LZ4, one byte extends a match by at most this many bytes. */
    private static final long MAX_LZ4_RATIO = 255;

    private static final int TRUSTED_LENGTH = 1 << 20;

    private BackupFormat() {}

    /** The first bytes of a segment. */
    static byte[] magic() {
        return "AITTABK3".getBytes(StandardCharsets.US_ASCII);
    }

    /**
     * Reads as many bytes as a file declares. A corrupt length allocates little more than the file has.
     *
     * @return fewer bytes if the file ends, and none if the length is negative
     */
    static byte[] readDeclared(InputStream in, int length) throws IOException {
        if (length > TRUSTED_LENGTH) {
            return in.readNBytes(length);
        }
        byte[] bytes = new byte[Math.max(0, length)];
        int found = in.readNBytes(bytes, 0, bytes.length);
        return found == length ? bytes : Arrays.copyOf(bytes, found);
    }

    /** Returns the payload of a record. */
    static byte[] compress(byte[] record) {
        var lz4 = LZ4Factory.fastestInstance().fastCompressor();
        byte[] payload = ByteBuffer.allocate(Integer.BYTES + lz4.maxCompressedLength(record.length))
                .putInt(record.length)
                .array();
        int length = lz4.compress(record, 0, record.length, payload, Integer.BYTES);
        return Arrays.copyOf(payload, Integer.BYTES + length);
    }

    /** @throws IOException if the payload is invalid, or its record is larger than {@code maxBytes} */
    static byte[] decompress(byte[] payload, int maxBytes) throws IOException {
        int length =
                payload.length < Integer.BYTES ? -1 : ByteBuffer.wrap(payload).getInt();
        if (length < 0 || length > Math.min(maxBytes, MAX_LZ4_RATIO * payload.length)) {
            throw new IOException("its length is invalid");
        }
        byte[] record = new byte[length];
        try {
            var lz4 = LZ4Factory.fastestInstance().safeDecompressor();
            if (lz4.decompress(payload, Integer.BYTES, payload.length - Integer.BYTES, record, 0) != length) {
                throw new IOException("it is shorter than its length");
            }
        } catch (LZ4Exception e) {
            throw new IOException(e.getMessage(), e);
        }
        return record;
    }
}
