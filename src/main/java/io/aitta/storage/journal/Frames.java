package io.aitta.storage.journal;

import java.nio.ByteBuffer;
import java.util.List;

/**
 * The format of the frames in one {@link Segment}. A frame is one group commit, and is atomic.
 *
 * <pre>
 *   file     header  frame...  zeros
 *   header   checksum (4)  salt (8)  number (8)  length of the previous segment (4)
 *   frame    checksum (4)  low half of the salt (4)  length (4)  record...  zeros up to a multiple of 8 bytes
 *   record   checksum (4)  length (4)  CRC-32C of the rest (4)  {@link SegmentRecord}
 * </pre>
 *
 * A checksum is the CRC-32C of the rest of the header, of the frame's first 12 bytes, or of the record up to the end of
 * its {@link SegmentRecord.Key}. So recovery can tell which record is corrupt. The checksums of frames and records are
 * XORed with their offset and the low half of the file's random salt, so that neither misplaced data nor a user's value
 * can pass for a frame.
 *
 * <p>Finally, wherever a frame covers the first 8 bytes of a sector, they are XORed with the salt. A frame's part of a
 * sector thus always has the salt in it, and does not look unwritten even if its data is all zeros.
 */
record Frames(long salt) {
    static final int FRAME_HEADER_BYTES = 12;

    static final int RECORD_HEADER_BYTES = 12;

    /**
     * Frames begin and end at multiples of this many bytes, so that a frame's part of a sector is never shorter than
     * the salt.
     */
    static final int ALIGNMENT = Long.BYTES;

    /** The unit that a disk writes atomically. */
    static final int SECTOR_BYTES = 512;

    /** An upper bound on the size of a frame with these records. */
    static long maxFrameBytes(List<SegmentRecord> records) {
        long bytes = FRAME_HEADER_BYTES + ALIGNMENT;
        for (var record : records) {
            bytes += RECORD_HEADER_BYTES + record.maxBytes();
        }
        return bytes;
    }

    /**
     * Encodes a frame for an offset of a segment, and leaves the buffer ready to be written.
     *
     * @param frame a buffer of at least {@link #maxFrameBytes}
     * @return the records' locations
     */
    long[] encode(List<SegmentRecord> records, ByteBuffer frame, long number, int offset) {
        var locations = new long[records.size()];
        frame.clear().position(FRAME_HEADER_BYTES);
        for (int i = 0; i < locations.length; i++) {
            int at = frame.position();
            records.get(i).encode(frame.position(at + RECORD_HEADER_BYTES));
            int size = frame.position() - at;
            frame.putInt(at + 4, size).putInt(at + 8, Segment.crc(frame, at + 8, size - 8));
            frame.putInt(at, checksum(frame, at, keyEnd(frame, at), offset + at));
            locations[i] = Location.of(number, offset + at, size);
        }
        frame.putInt(4, (int) salt).putInt(8, frame.position());
        frame.putInt(0, checksum(frame, 0, FRAME_HEADER_BYTES, offset));
        while (frame.position() % ALIGNMENT != 0) {
            frame.put((byte) 0);
        }
        toggleSalt(frame.flip(), offset);
        return locations;
    }

    boolean isFrameHeader(ByteBuffer content, int at) {
        return at + FRAME_HEADER_BYTES <= content.limit()
                && content.getInt(at + 4) == (int) salt
                && content.getInt(at + 8) >= FRAME_HEADER_BYTES
                && content.getInt(at) == checksum(content, at, FRAME_HEADER_BYTES, at);
    }

    boolean isIntactFrame(ByteBuffer content, int start) {
        if (!isFrameHeader(content, start) || aligned(content.getInt(start + 8)) > content.limit() - start) {
            return false;
        }
        int end = start + content.getInt(start + 8);
        int at = start + FRAME_HEADER_BYTES;
        while (at < end && isIntactRecord(content, at, end, at)) {
            at += content.getInt(at + 4);
        }
        return at == end;
    }

    boolean isIntactRecord(ByteBuffer bytes, int at, int limit, int offset) {
        return hasIntactKey(bytes, at, limit, offset)
                && bytes.getInt(at + 8) == Segment.crc(bytes, at + 8, bytes.getInt(at + 4) - 8);
    }

    boolean hasIntactKey(ByteBuffer bytes, int at, int limit, int offset) {
        return limit - at >= RECORD_HEADER_BYTES + SegmentRecord.Key.FIXED_BYTES
                && keyEnd(bytes, at) <= bytes.getInt(at + 4)
                && bytes.getInt(at + 4) <= limit - at
                && bytes.getInt(at) == checksum(bytes, at, keyEnd(bytes, at), offset);
    }

    /** The size of a record up to the end of its key. */
    static int keyEnd(ByteBuffer bytes, int at) {
        return RECORD_HEADER_BYTES + SegmentRecord.Key.sizeAt(bytes, at + RECORD_HEADER_BYTES);
    }

    /**
     * Whether the file has only zeros in this range, allowing for one flipped bit. The {@code content} must have had
     * its salt toggled.
     */
    boolean isUnwritten(ByteBuffer content, int from, int to) {
        int bits = 0;
        for (int at = from; at < to && bits <= 1; at++) {
            bits += Integer.bitCount((content.get(at) ^ saltAt(at)) & 0xff);
        }
        return bits <= 1;
    }

    /**
     * XORs the first 8 bytes of each sector with the salt, which either adds the salt or removes it. The buffer holds
     * the bytes of the file from {@code offset} on.
     */
    void toggleSalt(ByteBuffer bytes, int offset) {
        for (int sector = -(offset % SECTOR_BYTES); sector < bytes.limit(); sector += SECTOR_BYTES) {
            if (sector >= 0 && sector + Long.BYTES <= bytes.limit()) {
                bytes.putLong(sector, bytes.getLong(sector) ^ salt);
                continue;
            }
            for (int at = Math.max(sector, 0); at < Math.min(sector + Long.BYTES, bytes.limit()); at++) {
                bytes.put(at, (byte) (bytes.get(at) ^ saltAt(offset + at)));
            }
        }
    }

    private byte saltAt(int offset) {
        int inSector = offset % SECTOR_BYTES;
        return inSector < Long.BYTES ? (byte) (salt >>> (Long.BYTES - 1 - inSector) * Byte.SIZE) : 0;
    }

    static int aligned(int bytes) {
        return (bytes + ALIGNMENT - 1) & -ALIGNMENT;
    }

    private int checksum(ByteBuffer bytes, int at, int size, int offset) {
        return Segment.crc(bytes, at, size) ^ (int) salt ^ offset;
    }
}
