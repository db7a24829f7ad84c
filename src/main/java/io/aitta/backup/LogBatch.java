package io.aitta.backup;

import io.aitta.backup.BackupException.Corrupt;
import io.aitta.backup.Manifest.Scope;
import io.aitta.backup.Manifest.TableBackup;
import io.aitta.proto.v1.Event;
import io.aitta.transfer.BinlogCursor.Position;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.zip.CRC32C;

/**
 * One batch of a continuous backup: the new changes of all partitions, which are shipped together. Immutable. All times
 * are Unix milliseconds by the cluster's clock.
 *
 * <pre>
 *   "AITTALG1"
 *   the length of the header, that of the body, the CRC32C of both, and the CRC32C of these three (4 bytes each)
 *   the header: compressed JSON
 *   the body: the {@link EventFrames} of each stream
 * </pre>
 */
public final class LogBatch {
    private static final byte[] MAGIC = "AITTALG1".getBytes(StandardCharsets.US_ASCII);
    private static final int PREFIX_BYTES = MAGIC.length + 4 * Integer.BYTES;

    /**
     * A table that the log follows.
     *
     * @param definition the table's name, creation epoch and options, without files
     * @param attachedIn the number of the batch since which the log has all changes of the table
     * @param positions by partition, the binlog position after which its changes continue. Empty until the table has
     *     been read successfully once
     */
    public record LoggedTable(TableBackup definition, long attachedIn, Map<Integer, Position> positions) {
        public String name() {
            return definition.name();
        }
    }

    /**
     * A period of which the log lacks changes.
     *
     * @param tables the affected tables; empty for all
     */
    record Gap(long fromMillis, long toMillis, List<String> tables) {}

    /**
     * The state that the first batch of each group repeats, so that a reader need not read earlier groups.
     *
     * @param gaps the gaps of the log, in the order in which they were found. The first one is the time before the log
     *     began
     */
    public record Checkpoint(String clusterId, Scope scope, List<Gap> gaps) {}

    /**
     * The changes of one partition in a batch.
     *
     * @param splits by the number of each child that was split off, the log index after which the child's own binlog
     *     continues
     * @param bytes the size of the changes in the body
     */
    public record Stream(String table, int partition, Position end, Map<Integer, Long> splits, int bytes) {}

    /**
     * Describes a batch. To keep it small, it only has what has changed since the previous batch. The first batch of a
     * group has a checkpoint and the tables, so a reader can start there.
     *
     * @param sequence the number of the batch, from 1
     * @param group the number of the first batch of this batch's group
     * @param groupMillis the {@code readMillis} of the group's first batch
     * @param readMillis a time just before the batch was read. With this batch, the log has every write that was
     *     acknowledged before that time, except in the tables that are behind
     * @param behind for each table whose binlogs could not be read to their end, the earlier time before which the log
     *     has all its writes
     * @param topologyEpoch the epoch of the topology that the tables come from
     * @param bytesBefore the size of all earlier batches
     * @param tables all tables, with their binlog positions before this batch; empty if they follow from the previous
     *     batch
     */
    public record Header(
            long sequence,
            long group,
            long groupMillis,
            long readMillis,
            Map<String, Long> behind,
            long topologyEpoch,
            long bytesBefore,
            Optional<Checkpoint> checkpoint,
            Optional<List<LoggedTable>> tables,
            Optional<ClusterData> clusterData,
            List<Stream> streams) {
        /** The time before which the log has every write to a table. */
        public long completeUntil(String table) {
            return behind.getOrDefault(table, readMillis);
        }

        /** The time before which the log has every write to the tables in a scope. */
        public long completeUntil(Scope scope) {
            return behind.keySet().stream()
                    .filter(scope::includes)
                    .mapToLong(behind::get)
                    .reduce(readMillis, Math::min);
        }
    }

    /** Receives consecutive changes of one partition. */
    @FunctionalInterface
    public interface Changes {
        void accept(Stream stream, List<Event> changes) throws IOException;
    }

    private final Header header;
    private final byte[] encodedHeader;
    private final byte[] body;

    private LogBatch(Header header, byte[] encodedHeader, byte[] body) {
        this.header = header;
        this.encodedHeader = encodedHeader;
        this.body = body;
    }

    /** @param body the frames of the header's streams, in their order */
    static LogBatch of(Header header, byte[] body) throws IOException {
        return new LogBatch(header, BackupFormat.compress(ChecksummedJson.encode(header)), body);
    }

    /**
     * Reads and verifies the next batch of a file.
     *
     * @param file the path or URL, for messages
     * @throws Corrupt if the file ends, or the batch is corrupt
     */
    static LogBatch read(InputStream in, String file) throws IOException {
        byte[] prefix = readFully(in, PREFIX_BYTES, file);
        if (!Arrays.equals(prefix, 0, MAGIC.length, MAGIC, 0, MAGIC.length)) {
            throw corrupt(file, "it is not a log of changes, or this release does not know its format");
        }
        var numbers = ByteBuffer.wrap(prefix).position(MAGIC.length);
        int headerBytes = numbers.getInt();
        int bodyBytes = numbers.getInt();
        int checksum = numbers.getInt();
        if (!Arrays.equals(prefix, prefix(headerBytes, bodyBytes, checksum))) {
            throw corrupt(file, "the length of a batch has a wrong checksum");
        }
        byte[] encodedHeader = readFully(in, headerBytes, file);
        byte[] body = readFully(in, bodyBytes, file);
        if (checksum(encodedHeader, body) != checksum) {
            throw corrupt(file, "a batch has a wrong checksum");
        }
        byte[] json = BackupFormat.SEGMENTED.decompress(encodedHeader, Integer.MAX_VALUE);
        return new LogBatch(ChecksummedJson.decode(json, Header.class), encodedHeader, body);
    }

    private static byte[] readFully(InputStream in, int length, String file) throws IOException {
        byte[] bytes = new byte[length];
        if (in.readNBytes(bytes, 0, length) < length) {
            throw corrupt(file, "it is cut off");
        }
        return bytes;
    }

    private static Corrupt corrupt(String file, String why) {
        return new Corrupt("'" + file + "' is corrupt: " + why);
    }

    void writeTo(BackupStorage.Upload out) throws IOException {
        out.write(prefix(encodedHeader.length, body.length, checksum(encodedHeader, body)));
        out.write(encodedHeader);
        out.write(body);
    }

    private static byte[] prefix(int headerBytes, int bodyBytes, int checksum) {
        var prefix = ByteBuffer.allocate(PREFIX_BYTES)
                .put(MAGIC)
                .putInt(headerBytes)
                .putInt(bodyBytes)
                .putInt(checksum);
        var crc = new CRC32C();
        crc.update(prefix.array(), MAGIC.length, 3 * Integer.BYTES);
        return prefix.putInt((int) crc.getValue()).array();
    }

    private static int checksum(byte[] encodedHeader, byte[] body) {
        var crc = new CRC32C();
        crc.update(encodedHeader);
        crc.update(body);
        return (int) crc.getValue();
    }

    public Header header() {
        return header;
    }

    /** The number of bytes that the batch takes in a file. */
    long bytes() {
        return (long) PREFIX_BYTES + encodedHeader.length + body.length;
    }

    /** Decodes the changes of the tables in a scope. */
    public void forEach(Scope scope, Changes receiver) throws IOException {
        int offset = 0;
        for (Stream stream : header.streams()) {
            if (scope.includes(stream.table())) {
                var in = new ByteArrayInputStream(body, offset, stream.bytes());
                for (var changes = EventFrames.read(in); changes != null; changes = EventFrames.read(in)) {
                    receiver.accept(stream, changes);
                }
            }
            offset += stream.bytes();
        }
    }
}
