package io.aitta.tools.backup;

import static com.google.common.base.Preconditions.checkArgument;

import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonInclude.Include;
import com.google.protobuf.Descriptors.FieldDescriptor;
import io.aitta.common.Names;
import io.aitta.common.SlotMap;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TableOptions;
import io.aitta.tools.transfer.BinlogCursor.Position;
import io.aitta.tools.transfer.IndexDefinitions;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Describes a full backup. It is written last: a backup without it is incomplete.
 *
 * @param number the backup's number, starting at 1
 * @param directory the name of the directory in the repository that holds the backup's files
 * @param clusterId the cluster that was backed up
 * @param startedMillis when the backup started, in Unix milliseconds, by the cluster's clock. The backup has all writes
 *     that were acknowledged before that time
 * @param completedMillis when the backup was complete, by the same clock
 * @param log the backup's place in the log of a continuous backup; empty if the location had no log, and in a manifest
 *     of release 0.2.0 or earlier
 * @param copyFor the scope of the log, if this is a {@linkplain #isTableCopy table copy}; otherwise empty
 * @param bases empty, except in the {@link io.aitta.tools.backup.legacy.ChainedManifests}
 */
public record Manifest(
        int number,
        String directory,
        String clusterId,
        long startedMillis,
        long completedMillis,
        Scope scope,
        List<TableBackup> tables,
        Optional<LogSpan> log,
        Optional<Scope> copyFor,
        @JsonInclude(Include.NON_EMPTY) Set<Integer> bases)
        implements Backup {
    /**
     * The place of a backup among the batches of the log. Unlike the backup's times, it cannot be wrong.
     *
     * @param start the newest batch before the backup began. The backup has all changes up to that batch
     * @param end the newest batch when the backup was complete
     * @param topologyEpoch the epoch of the topology that the backup's tables come from
     */
    public record LogSpan(LogPosition start, LogPosition end, long topologyEpoch) {}

    /**
     * What is backed up or restored.
     *
     * @param table empty for all tables
     * @param tablesOnly whether users and scripts are left out; always true if a single table is named
     */
    public record Scope(Optional<String> table, boolean tablesOnly) {
        public static final Scope CLUSTER = new Scope(Optional.empty(), false);

        public Scope {
            tablesOnly |= table.isPresent();
        }

        public static Scope of(String table) {
            return new Scope(Optional.of(table), true);
        }

        public boolean covers(Scope other) {
            return (table.isEmpty() || table.equals(other.table)) && (!tablesOnly || other.tablesOnly);
        }

        public boolean includes(String name) {
            return table.map(name::equals).orElse(true);
        }
    }

    public Manifest {
        BackupRepository.checkDirectory(directory);
        checkArgument(BackupRepository.numberOf(directory) == number, "%s belongs to another backup", directory);
        tables = List.copyOf(tables);
        bases = Set.copyOf(bases);
    }

    /**
     * Whether the writer of the log has made this backup of one table after a {@link TableSwitch}. It supplements the
     * full backup before it, and is deleted with that backup.
     */
    @JsonIgnore
    public boolean isTableCopy() {
        return copyFor.isPresent();
    }

    @Override
    public long bytes() {
        return tables.stream().mapToLong(TableBackup::bytes).sum();
    }

    @Override
    public long events() {
        return tables.stream().mapToLong(TableBackup::events).sum();
    }

    @Override
    public boolean holdsAllData() {
        return tables.stream().flatMap(table -> table.files().stream()).allMatch(PartitionFile::holdsAllData);
    }

    /**
     * The earliest time that can be restored from this backup, in Unix milliseconds. The backup contains no write from
     * after this time. A write that is dated far beyond the end of the backup had a wrong clock, and is disregarded.
     */
    public long restorableFromMillis() {
        long end = Math.max(
                completedMillis, log.map(span -> span.end().readMillis()).orElse(0L));
        return tables.stream()
                .flatMap(table -> table.files().stream())
                .mapToLong(PartitionFile::timestampMillis)
                .filter(millis -> millis <= end + ClockPeriod.TOLERANCE_MILLIS)
                .reduce(end, Math::max);
    }

    /**
     * Returns the table with this name that was created in this topology epoch; empty if the backup does not have it.
     */
    public Optional<TableBackup> table(String name, long epoch) {
        return tables.stream()
                .filter(table -> table.name().equals(name) && table.epoch() == epoch)
                .findFirst();
    }

    /**
     * A table in a backup.
     *
     * @param epoch the topology epoch in which the table was created
     * @param learners the number of learners of each partition, by zone
     * @param options the table's options. Every field is set, so that applying them replaces all options of an existing
     *     table
     * @param files one file for each partition, sorted by partition number. Each slot is in exactly one file
     */
    public record TableBackup(
            String name,
            long epoch,
            boolean sharded,
            int replicas,
            Map<String, Integer> learners,
            TableOptions options,
            List<PartitionFile> files,
            List<List<String>> indexes) {
        public TableBackup {
            if (!Names.isTable(name)) {
                throw new IllegalArgumentException(Names.notATable(name));
            }
            files = List.copyOf(files);
            // Release 0.2.0 has no search indexes.
            indexes = indexes == null ? List.of() : List.copyOf(indexes);
            // A restore runs these commands.
            checkArgument(
                    indexes.stream().allMatch(IndexDefinitions::isDefinition),
                    "table '%s' has a command that defines neither an index nor an alias",
                    name);
        }

        /** @param commands the table's search indexes: see {@link io.aitta.tools.transfer.IndexDefinitions} */
        TableBackup withIndexes(List<List<String>> commands) {
            return new TableBackup(name, epoch, sharded, replicas, learners, options, files, commands);
        }

        static TableBackup of(Table table, List<PartitionFile> files) {
            return new TableBackup(
                    table.getName(),
                    table.getCreatedEpoch(),
                    table.getSharded(),
                    table.getReplicas(),
                    new TreeMap<>(table.getLearnersMap()),
                    withDefaults(table.getOptions()),
                    files,
                    List.of());
        }

        /**
         * Sets every option explicitly. An option that was never set gets its default: zero, empty, or the first enum
         * constant after UNSPECIFIED. The exception is the pipeline order, which stays unset, as in the backups of release 0.4.0.
         */
        private static TableOptions withDefaults(TableOptions options) {
            var all = TableOptions.newBuilder();
            for (var field : TableOptions.getDescriptor().getFields()) {
                boolean isEnum = field.getType() == FieldDescriptor.Type.ENUM;
                all.setField(field, isEnum ? field.getEnumType().findValueByNumber(1) : all.getField(field));
            }
            return all.clearPipelineOrder().mergeFrom(options).build();
        }

        public int partitions() {
            return files.size();
        }

        public boolean hasAllSlots() {
            return new SlotMap(files.stream().collect(Collectors.toMap(PartitionFile::partition, PartitionFile::slots)))
                    .isComplete();
        }

        public long bytes() {
            return files.stream().mapToLong(PartitionFile::bytes).sum();
        }

        public long events() {
            return files.stream().mapToLong(PartitionFile::events).sum();
        }
    }

    /**
     * One stored file of a partition's backup, with the records of one response stream from the cluster.
     *
     * @param number the segment's position among the partition's segments, starting at 0. The first segments may have
     *     been discarded, if the partition's backup had to start again
     * @param changes whether it has changes from the binlog, instead of rows
     * @param events the number of changes, or of keys
     * @param bytes the size of the file, which is compressed
     * @param crc32c the checksum of the file, in hexadecimal
     * @param digest the {@link RowDigest} of its rows, in hexadecimal. Empty if it has changes, or is of release 0.2.0
     * @param origin null unless the manifest was {@linkplain BackupRepository#joined joined}
     */
    public record Segment(
            int number,
            boolean changes,
            long events,
            long bytes,
            String crc32c,
            String digest,
            @JsonInclude(Include.NON_NULL) @Nullable Origin origin) {
        public Segment {
            digest = digest == null ? "" : digest;
        }

        Segment(int number, boolean changes, long events, long bytes, String crc32c, String digest) {
            this(number, changes, events, bytes, crc32c, digest, null);
        }
    }

    /**
     * The backup and the partition under which a segment is stored.
     *
     * @param untilMillis its changes after this time are left out; in Unix milliseconds
     */
    public record Origin(String directory, int partition, long untilMillis) {
        public Origin {
            BackupRepository.checkDirectory(directory);
        }
    }

    /**
     * The backup of one partition. It is one logical file, which is stored in segments. A full backup has segments of
     * rows. If these were read at different log indexes, it also has the changes from the first index to the last.
     *
     * @param slots the slots that the partition owned at the end of the file
     * @param index the log index at which the file ends
     * @param term the Raft term at that log index
     * @param fingerprint the {@link io.aitta.common.Fingerprint} at that log index
     * @param timestampMillis the time of the newest write, on the primary's clock; 0 if there was none
     * @param events the number of keys
     * @param bytes the size of all segments
     * @param crc32c the checksum of the first segment
     * @param segments the segments in the order in which they were read
     */
    public record PartitionFile(
            int partition,
            SlotRange slots,
            long index,
            long term,
            long fingerprint,
            long timestampMillis,
            long events,
            long bytes,
            String crc32c,
            List<Segment> segments) {
        public PartitionFile {
            segments = List.copyOf(segments);
        }

        /** False if the file has only the changes since an earlier backup. */
        public boolean holdsAllData() {
            return segments.isEmpty() || !segments.get(0).changes();
        }

        /** The {@link RowDigest} of all rows as they were read; empty if the file is of release 0.2.0. */
        public OptionalLong digest() {
            var digests = segments.stream()
                    .filter(segment -> !segment.changes())
                    .map(Segment::digest)
                    .toList();
            return digests.isEmpty() || digests.contains("")
                    ? OptionalLong.empty()
                    : OptionalLong.of(digests.stream()
                            .mapToLong(digest -> Long.parseUnsignedLong(digest, 16))
                            .sum());
        }

        /** The position at which the file ends. */
        public Position end() {
            return new Position(index, term, fingerprint);
        }
    }

    /** Returns the name of a segment in the repository. */
    static String fileName(String directory, String table, long epoch, int partition, int segment) {
        String suffix = segment == 0 ? "" : "-" + segment;
        return String.format(Locale.ROOT, "%s/%05d%s.records", directoryOf(directory, table, epoch), partition, suffix);
    }

    /** Returns the name of the directory that has all segments of a table. */
    static String directoryOf(String directory, String table, long epoch) {
        return directory + "/" + table + "." + epoch;
    }
}
