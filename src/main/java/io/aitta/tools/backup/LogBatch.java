package io.aitta.tools.backup;

import io.aitta.common.SizeLimits;
import io.aitta.proto.v1.Event;
import io.aitta.tools.backup.BackupException.Corrupt;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.backup.Manifest.TableBackup;
import io.aitta.tools.transfer.BinlogCursor.Position;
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
    static final int PREFIX_BYTES = MAGIC.length + 4 * Integer.BYTES;

    /** The {@link Header#previous} of a batch that continues no other batch, or is of release 0.2.0. */
    static final long NO_BATCH = 0;

    /** How long the reading of a batch of release 0.2.0 is assumed to have taken. */
    private static final long LONGEST_READ_MILLIS = 60_000;

    /**
     * A table whose changes the continuous backup copies to its log.
     *
     * @param definition the table's name, creation epoch and options, without files
     * @param attachedIn the number of the batch in which the backup began to copy the table's changes. From that batch
     *     on, the log has all of them
     * @param positions for each partition, the binlog position up to which its changes were copied. Empty until the
     *     table has been read successfully once
     */
    public record LoggedTable(TableBackup definition, long attachedIn, Map<Integer, Position> positions) {
        public String name() {
            return definition.name();
        }
    }

    /**
     * A part of the log that lacks changes. Release 0.2.0 has stored only the times, so its batch numbers are 0.
     *
     * @param lastBatch the last batch before the gap. {@code fromMillis} is a time in that batch's {@link ClockPeriod}
     * @param nextBatch the batch from which the log is complete again
     * @param tables the affected tables; empty for all
     */
    public record Gap(long lastBatch, long fromMillis, long nextBatch, long toMillis, List<String> tables) {
        /**
         * Whether the gap had ended when a full or incremental backup began. If so, a restore can start from that
         * backup and replay the log without meeting this gap.
         */
        boolean precedes(Optional<LogPosition> backupStart, long startedMillis) {
            if (nextBatch == 0) {
                return backupStart.isPresent() || toMillis <= startedMillis;
            }
            return backupStart.isPresent() && nextBatch <= backupStart.get().batch();
        }

        boolean precedes(Manifest backup) {
            return precedes(backup.log().map(Manifest.LogSpan::start), backup.startedMillis());
        }

        boolean affects(Scope scope) {
            return tables.isEmpty() || tables.stream().anyMatch(scope::includes);
        }
    }

    /**
     * A jump of the cluster's clock, forward or backward, which begins a new {@link ClockPeriod}.
     *
     * @param batch the number of the first batch after the jump. {@code toMillis} is its {@link Header#readMillis}
     * @param fromMillis the {@link Header#readMillis} of the last batch before the jump
     * @param behind the {@link Header#behind} of the last batch before the jump
     */
    record ClockJump(long batch, long fromMillis, Map<String, Long> behind, long toMillis) {}

    /**
     * The state that the first batch of each group repeats, so that a reader need not read earlier groups.
     *
     * @param gaps the gaps of the log, in the order in which they were found. The first one is the time before the log
     *     began
     * @param steps the jumps of the clock, the oldest first. Release 0.2.0 has stored none
     * @param switches the tables that were loaded, the oldest first. Release 0.4.0 has stored none
     */
    public record Checkpoint(
            String clusterId, Scope scope, List<Gap> gaps, List<ClockJump> steps, List<TableSwitch> switches) {
        public Checkpoint {
            steps = steps == null ? List.of() : steps;
            switches = switches == null ? List.of() : switches;
        }
    }

    /**
     * The changes of one partition in a batch.
     *
     * @param begin the position after which the changes begin; empty in a batch of release 0.2.0
     * @param splits by the number of each child that was split off, the log index after which the child's own binlog
     *     continues
     * @param bytes the size of the changes in the body
     */
    public record Stream(
            String table,
            int partition,
            Optional<Position> begin,
            Position end,
            Map<Integer, Long> splits,
            int bytes) {}

    /**
     * Describes a batch. To stay small, most headers leave out what has not changed since the previous batch. But the
     * first batch of each group (see {@link BackupLog}) has a checkpoint and all tables, so a reader can start there.
     *
     * @param sequence the number of the batch, from 1
     * @param previous the {@link LogBatch#id} of the batch that this batch continues, or {@link LogBatch#NO_BATCH}
     * @param group the number of the first batch of this batch's group
     * @param groupMillis the {@code readMillis} of the group's first batch
     * @param readMillis a time just before the batch's changes were read from the cluster. The log up to this batch has
     *     every write that was acknowledged before that time, except in the tables that are {@code behind}
     * @param doneMillis a time just after the changes were read, by the same clock. The batch has no write that was
     *     made after that time
     * @param steadyMillis the time on a clock that measures the age of backups. That clock starts at the cluster's time
     *     with the first batch, but never jumps, and stands still while no continuous backup runs
     * @param behind the tables whose binlogs could not be read to their end, each with the time that replaces
     *     {@code readMillis} for it: the log has all writes to the table that were acknowledged before that time
     * @param topologyEpoch the epoch of the topology that the tables come from
     * @param bytesBefore the size of all earlier batches
     * @param tables all tables, with their binlog positions before this batch; empty if they follow from the previous
     *     batch
     */
    public record Header(
            long sequence,
            long previous,
            long group,
            long groupMillis,
            long readMillis,
            long doneMillis,
            long steadyMillis,
            Map<String, Long> behind,
            long topologyEpoch,
            long bytesBefore,
            Optional<Checkpoint> checkpoint,
            Optional<List<LoggedTable>> tables,
            Optional<ClusterData> clusterData,
            List<Stream> streams) {
        public Header {
            // Release 0.2.0 has stored neither.
            doneMillis = doneMillis == 0 ? readMillis + LONGEST_READ_MILLIS : doneMillis;
            steadyMillis = steadyMillis == 0 ? readMillis : steadyMillis;
        }

        /** Whether this batch was stored after a backup was complete. For a backup of release 0.2.0, times must do. */
        public boolean isAfter(Manifest backup) {
            return backup.log()
                    .map(span -> sequence > span.end().batch())
                    .orElseGet(() -> readMillis >= backup.restorableFromMillis());
        }

        /**
         * Whether the log resumes with this batch after a gap that affects all tables, so that no table's changes
         * continue those of an earlier batch.
         */
        public boolean endsGapOfAllTables() {
            return checkpoint.stream()
                    .flatMap(state -> state.gaps().stream())
                    .anyMatch(gap -> gap.nextBatch() == sequence && gap.tables().isEmpty());
        }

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
    private final int checksum;

    private LogBatch(Header header, byte[] encodedHeader, byte[] body, int checksum) {
        this.header = header;
        this.encodedHeader = encodedHeader;
        this.body = body;
        this.checksum = checksum;
    }

    /** @param body the frames of the header's streams, in their order */
    static LogBatch of(Header header, byte[] body) throws IOException {
        byte[] encodedHeader = BackupFormat.compress(ChecksummedJson.encode(header));
        return new LogBatch(header, encodedHeader, body, checksum(encodedHeader, body));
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
        try {
            byte[] json = BackupFormat.decompress(encodedHeader, SizeLimits.ENTRY);
            return new LogBatch(ChecksummedJson.decode(json, Header.class), encodedHeader, body, checksum);
        } catch (IOException e) {
            throw corrupt(file, "the header of a batch cannot be decoded: " + ChecksummedJson.problemOf(e));
        }
    }

    private static byte[] readFully(InputStream in, int length, String file) throws IOException {
        byte[] bytes = BackupFormat.readDeclared(in, length);
        if (bytes.length != length) {
            throw corrupt(file, "it is cut off");
        }
        return bytes;
    }

    private static Corrupt corrupt(String file, String why) {
        return new Corrupt("'" + file + "' is corrupt: " + why);
    }

    void writeTo(BackupStorage.Upload out) throws IOException {
        out.write(prefix(encodedHeader.length, body.length, checksum));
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

    /**
     * An id that distinguishes this batch from a batch that another writer has stored under the same number. It is
     * derived from the checksum, and is never {@link #NO_BATCH}.
     */
    long id() {
        return idOf(checksum);
    }

    /**
     * Reads the {@link #id} of a batch from its first {@link #PREFIX_BYTES}; {@link #NO_BATCH} if the array is shorter
     * than that.
     */
    static long idIn(byte[] prefix) {
        return prefix.length < PREFIX_BYTES
                ? NO_BATCH
                : idOf(ByteBuffer.wrap(prefix).getInt(MAGIC.length + 2 * Integer.BYTES));
    }

    private static long idOf(int checksum) {
        return Integer.toUnsignedLong(checksum) + 1;
    }

    /** The number of bytes that the batch takes in a file. */
    long bytes() {
        return (long) PREFIX_BYTES + encodedHeader.length + body.length;
    }

    long bytesOfChanges() {
        return body.length;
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
