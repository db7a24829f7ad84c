package io.aitta.tools.backup;

import static java.util.Objects.requireNonNull;

import io.aitta.common.SizeLimits;
import io.aitta.proto.v1.BackupBegin;
import io.aitta.proto.v1.BackupEnd;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.Event;
import io.aitta.tools.backup.BackupException.Corrupt;
import io.aitta.tools.backup.Manifest.Segment;
import io.aitta.tools.backup.legacy.Format4;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.file.NoSuchFileException;
import java.util.Arrays;
import java.util.List;
import java.util.function.LongConsumer;
import java.util.zip.CRC32C;
import java.util.zip.CheckedOutputStream;
import org.jspecify.annotations.Nullable;

/**
 * Reads one segment, record by record. It verifies the checksum of each record before returning it, and at the
 * end that the file is complete. It throws {@link Corrupt} if anything is wrong. Not thread-safe.
 */
public final class ChunkReader implements AutoCloseable {
    /** The maximum record size. A typical record holds about 256 KiB, or one log entry. */
    private static final int MAX_RECORD_BYTES = SizeLimits.ENTRY;

    /** The maximum size of a record after compression. Data that cannot be compressed grows a little. */
    private static final int MAX_COMPRESSED_BYTES = MAX_RECORD_BYTES + MAX_RECORD_BYTES / 100;

    private static final int BUFFER_BYTES = 1 << 20;

    /** Describes a segment that was read to its end: its manifest entry, and its first and last records. */
    record Summary(Segment segment, BackupBegin begin, BackupEnd end) {}

    private final String file;
    private final InputStream in;
    private final CRC32C whole = new CRC32C();
    private final boolean isFormat4;
    private final BackupBegin begin;
    private @Nullable BackupEnd end;
    private long events;

    private long at;

    /** @throws Corrupt if the file does not exist or has another format */
    ChunkReader(BackupStorage storage, String name) throws IOException {
        this.file = storage.locate(name);
        this.in = new BufferedInputStream(read(storage, name));
        try {
            byte[] magic = read(BackupFormat.MAGIC_BYTES);
            isFormat4 = Format4.isMagic(magic);
            if (!isFormat4 && !Arrays.equals(magic, BackupFormat.magic())) {
                throw corrupt("it is not a backup file, or this release does not know its format");
            }
            BackupRecord first = record();
            if (!first.hasBegin()) {
                throw corrupt("its header is missing");
            }
            begin = first.getBegin();
        } catch (IOException | RuntimeException e) {
            in.close();
            throw e;
        }
    }

    private static InputStream read(BackupStorage storage, String name) throws IOException {
        try {
            return storage.read(name);
        } catch (NoSuchFileException e) {
            throw new Corrupt("'" + storage.locate(name) + "' is missing", e);
        }
    }

    /** @throws Corrupt if the file belongs to another partition or backup */
    public static ChunkReader open(BackupStorage storage, BackupFile stored, Segment segment) throws IOException {
        var reader = new ChunkReader(storage, stored.name(segment));
        boolean ours = reader.begin.getTableEpoch() == stored.table().epoch()
                && reader.begin.getPartition() == stored.originOf(segment).partition()
                && reader.begin.getWhole() != segment.changes();
        if (!ours) {
            reader.close();
            throw new Corrupt("'" + reader.file + "' belongs to another partition or backup");
        }
        return reader;
    }

    /**
     * Compares the size and checksum of each segment with the manifest. The records were decoded when the backup was
     * made, so they are decoded here only to explain a difference.
     *
     * @param progress receives the number of bytes after each read
     * @throws Corrupt if a segment does not match the manifest
     */
    public static void verify(BackupStorage storage, BackupFile stored, LongConsumer progress) throws IOException {
        for (Segment segment : stored.file().segments()) {
            if (!isUnchanged(storage, stored.name(segment), segment, progress)) {
                try (var reader = open(storage, stored, segment)) {
                    var found = reader.summary(segment.number()).segment();
                    throw new Corrupt(
                            "'" + reader.file + "' does not match the manifest: " + found + " instead of " + segment);
                }
            }
        }
    }

    /** Whether a file has the size and the checksum of a segment. */
    static boolean isUnchanged(BackupStorage storage, String name, Segment expected, LongConsumer progress)
            throws IOException {
        var crc = new CRC32C();
        byte[] buffer = new byte[(int) Math.max(1, Math.min(BUFFER_BYTES, expected.bytes()))];
        long bytes = 0;
        try (var in = read(storage, name)) {
            for (int count = in.read(buffer); count >= 0; count = in.read(buffer)) {
                crc.update(buffer, 0, count);
                bytes += count;
                progress.accept(count);
            }
        }
        return bytes == expected.bytes() && Long.toHexString(crc.getValue()).equals(expected.crc32c());
    }

    /**
     * Reads the rest of the file without decoding it, and compares the file's size and checksum with the manifest.
     *
     * @throws Corrupt if they differ
     */
    public void verifyRest(Segment expected) throws IOException {
        at += in.transferTo(new CheckedOutputStream(OutputStream.nullOutputStream(), whole));
        String crc = Long.toHexString(whole.getValue());
        if (at != expected.bytes() || !crc.equals(expected.crc32c())) {
            throw corrupt("unlike in the manifest, it has " + at + " bytes with the checksum " + crc + " instead of "
                    + expected.bytes() + " with " + expected.crc32c());
        }
    }

    /** The number of bytes of the file that were read so far. */
    public long position() {
        return at;
    }

    /** Returns the next batch of events, which may be empty; null at the end of the file. */
    public @Nullable List<Event> next() throws IOException {
        if (end != null) {
            return null;
        }
        BackupRecord record = record();
        if (record.hasEvents()) {
            events += record.getEvents().getEventsCount();

            return record.getEvents().getEventsList();
        }
        if (!record.hasEnd()) {
            throw corrupt("it has two headers");
        }
        end = record.getEnd();
        if (end.getEvents() != events) {
            throw corrupt("it holds " + events + " events instead of " + end.getEvents());
        }
        if (in.read() >= 0) {
            throw corrupt("there is more data after its end");
        }
        return null;
    }

    /** Reads and verifies the whole file, and describes it as the segment with this number. */
    Summary summary(int number) throws IOException {
        var totals = new SegmentTotals(begin);
        for (var batch = next(); batch != null; batch = next()) {
            totals.add(batch);
        }
        return totals.summary(number, at, whole.getValue(), requireNonNull(end));
    }

    private BackupRecord record() throws IOException {
        long recordAt = at;
        var header = ByteBuffer.wrap(read(ChunkWriter.HEADER_BYTES));
        int length = header.getInt();
        int checksum = header.getInt();
        if (length < 0 || length > MAX_COMPRESSED_BYTES) {
            throw corrupt("the record at byte " + recordAt + " has a length of " + length);
        }
        byte[] payload = read(length);
        var crc = new CRC32C();
        crc.update(payload);
        if ((int) crc.getValue() != checksum) {
            throw corrupt("the record at byte " + recordAt + " has a wrong checksum");
        }
        try {
            return BackupRecord.parseFrom(
                    isFormat4
                            ? Format4.decompress(payload, MAX_RECORD_BYTES)
                            : BackupFormat.decompress(payload, MAX_RECORD_BYTES));
        } catch (IOException e) {
            throw corrupt("the record at byte " + recordAt + " cannot be decoded: " + e.getMessage());
        }
    }

    private byte[] read(int length) throws IOException {
        byte[] bytes = BackupFormat.readDeclared(in, length);
        if (bytes.length < length) {
            throw corrupt("it is cut off at byte " + (at + bytes.length));
        }
        whole.update(bytes);
        at += length;
        return bytes;
    }

    private Corrupt corrupt(String why) {
        return new Corrupt("'" + file + "' is corrupt: " + why);
    }

    @Override
    public void close() throws IOException {
        in.close();
    }
}
