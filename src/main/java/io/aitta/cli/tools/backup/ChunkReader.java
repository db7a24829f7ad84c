package io.aitta.cli.tools.backup;

import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.cli.tools.backup.BackupChain.Link;
import io.aitta.cli.tools.backup.BackupException.Corrupt;
import io.aitta.cli.tools.backup.Manifest.PartitionFile;
import io.aitta.common.SizeLimits;
import io.aitta.proto.v1.BackupBegin;
import io.aitta.proto.v1.BackupEnd;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.Event;
import java.io.BufferedInputStream;
import java.io.ByteArrayInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.NoSuchFileException;
import java.util.Arrays;
import java.util.List;
import java.util.function.LongToIntFunction;
import java.util.zip.CRC32C;
import java.util.zip.InflaterInputStream;
import java.util.zip.ZipException;

/**
 * Reads one partition's file, record by record. It verifies the checksum of each record before returning it, and at the
 * end that the file is complete. It throws {@link Corrupt} if anything is wrong. Not thread-safe.
 */
final class ChunkReader implements AutoCloseable {
    /** The maximum record size. A typical record holds about 256 KiB, or one log entry. */
    private static final int MAX_RECORD_BYTES = SizeLimits.ENTRY;

    /** Data that cannot be compressed grows a little. */
    private static final int MAX_COMPRESSED_BYTES = MAX_RECORD_BYTES + MAX_RECORD_BYTES / 100;

    private final String file;
    private final InputStream in;
    private final CRC32C whole = new CRC32C();
    private final BackupBegin begin;
    private BackupEnd end;
    private long events;
    private long counted;
    private long at;

    /** @throws Corrupt if the file does not exist or has another format */
    ChunkReader(BackupStorage storage, String name) throws IOException {
        this.file = storage.locate(name);
        try {
            this.in = new BufferedInputStream(storage.read(name), 1 << 18);
        } catch (NoSuchFileException e) {
            throw new Corrupt("'" + file + "' is missing", e);
        }
        try {
            byte[] magic = read(ChunkWriter.MAGIC.length);
            if (!Arrays.equals(magic, ChunkWriter.MAGIC)) {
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

    /** @throws Corrupt if the file belongs to another partition or backup */
    static ChunkReader open(BackupStorage storage, Link link) throws IOException {
        var reader = new ChunkReader(storage, link.name());
        PartitionFile expected = link.file();
        boolean ours = reader.begin.getTableEpoch() == link.table().epoch()
                && reader.begin.getPartition() == expected.partition()
                && reader.begin.getWhole() == expected.holdsAllData()
                && reader.begin.getAfterIndex() == expected.afterIndex();
        if (!ours) {
            reader.close();
            throw new Corrupt("'" + reader.file + "' belongs to another partition or backup");
        }
        return reader;
    }

    /** @throws Corrupt if the file does not match the manifest */
    static void verify(BackupStorage storage, Link link) throws IOException {
        try (var reader = open(storage, link)) {
            var found = reader.summary(afterIndex -> link.file().base());
            if (!found.equals(link.file())) {
                throw new Corrupt(
                        "'" + reader.file + "' does not match the manifest: " + found + " instead of " + link.file());
            }
        }
    }

    /** Returns the next batch of events, which may be empty; null at the end of the file. */
    List<Event> next() throws IOException {
        if (end != null) {
            return null;
        }
        BackupRecord record = record();
        if (record.hasEvents()) {
            events += record.getEvents().getEventsCount();
            counted += keysOrChanges(begin, record);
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

    /** Counts the changes in a record, or in a full backup its keys. The rows of collections and large strings are none. */
    static long keysOrChanges(BackupBegin begin, BackupRecord record) {
        return record.getEvents().getEventsList().stream()
                .filter(event -> !begin.getWhole() || event.getKind() != Event.Kind.KIND_FIELDS_CHANGED)
                .count();
    }

    /**
     * Reads to the end of the file, and returns its properties.
     *
     * @param baseOf returns the backup that ends at a log index; called if the file has only changes
     */
    PartitionFile summary(LongToIntFunction baseOf) throws IOException {
        while (next() != null) {
            // Reading verifies the checksums.
        }
        int base = begin.getWhole() ? 0 : baseOf.applyAsInt(begin.getAfterIndex());
        return PartitionFile.of(begin, base, end, counted, at, whole);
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
        try (var inflated = new InflaterInputStream(new ByteArrayInputStream(payload))) {
            byte[] bytes = inflated.readNBytes(MAX_RECORD_BYTES);
            if (inflated.read() >= 0) {
                throw corrupt("the record at byte " + recordAt + " is too large");
            }
            return BackupRecord.parseFrom(bytes);
        } catch (ZipException | EOFException | InvalidProtocolBufferException e) {
            throw corrupt("the record at byte " + recordAt + " cannot be decoded");
        }
    }

    private byte[] read(int length) throws IOException {
        byte[] bytes = in.readNBytes(length);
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
