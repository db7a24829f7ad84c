package io.aitta.backup;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Optional;
import java.util.zip.InflaterInputStream;
import net.jpountz.lz4.LZ4Exception;
import net.jpountz.lz4.LZ4Factory;

/** The versions of the backup format. All of them can be read, and only {@link #WRITTEN} is written. */
enum BackupFormat {
    /** Of cluster version 1: a partition has one segment, and records are compressed with zlib. */
    SINGLE_FILE(4, "AITTABK2") {
        @Override
        byte[] decompress(byte[] payload, int maxBytes) throws IOException {
            try (var inflated = new InflaterInputStream(new ByteArrayInputStream(payload))) {
                byte[] record = inflated.readNBytes(maxBytes);
                if (inflated.read() >= 0) {
                    throw new IOException("it is too large");
                }
                return record;
            }
        }
    },

    /** A partition has any number of segments. A record is stored as its length, followed by an LZ4 block. */
    SEGMENTED(5, "AITTABK3") {
        @Override
        byte[] decompress(byte[] payload, int maxBytes) throws IOException {
            int length = payload.length < Integer.BYTES
                    ? -1
                    : ByteBuffer.wrap(payload).getInt();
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
    };

    static final BackupFormat WRITTEN = SEGMENTED;

    static final int MAGIC_BYTES = 8;

    /** In LZ4, one byte extends a match by at most this many bytes. */
    private static final long MAX_LZ4_RATIO = 255;

    private static final int TRUSTED_LENGTH = 1 << 20;

    private final int number;
    private final String magic;

    BackupFormat(int number, String magic) {
        this.number = number;
        this.magic = magic;
    }

    /** Empty if this release does not know the format. */
    static Optional<BackupFormat> withNumber(int number) {
        return Arrays.stream(values()).filter(format -> format.number == number).findAny();
    }

    /** Empty if this release does not know the format. */
    static Optional<BackupFormat> withMagic(byte[] magic) {
        return Arrays.stream(values())
                .filter(format -> Arrays.equals(format.magic(), magic))
                .findAny();
    }

    /** The format's number, which the JSON files store in their {@code format} field. */
    int number() {
        return number;
    }

    /** The first bytes of a segment. */
    byte[] magic() {
        return magic.getBytes(StandardCharsets.US_ASCII);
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

    /** Returns the payload of a record in the format {@link #WRITTEN}. */
    static byte[] compress(byte[] record) {
        var lz4 = LZ4Factory.fastestInstance().fastCompressor();
        byte[] payload = ByteBuffer.allocate(Integer.BYTES + lz4.maxCompressedLength(record.length))
                .putInt(record.length)
                .array();
        int length = lz4.compress(record, 0, record.length, payload, Integer.BYTES);
        return Arrays.copyOf(payload, Integer.BYTES + length);
    }

    /** @throws IOException if the payload is invalid, or its record is larger than {@code maxBytes} */
    abstract byte[] decompress(byte[] payload, int maxBytes) throws IOException;
}
