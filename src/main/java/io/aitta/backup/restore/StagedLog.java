package io.aitta.backup.restore;

import static java.util.Objects.requireNonNull;

import io.aitta.backup.BackupException;
import io.aitta.backup.BackupException.Corrupt;
import io.aitta.backup.BackupLog;
import io.aitta.backup.BackupLog.Head;
import io.aitta.backup.ClusterData;
import io.aitta.backup.LogBatch;
import io.aitta.backup.LogBatch.Header;
import io.aitta.backup.LogBatch.LoggedTable;
import io.aitta.backup.LogBatch.Stream;
import io.aitta.backup.Manifest;
import io.aitta.backup.Manifest.PartitionFile;
import io.aitta.backup.Manifest.Scope;
import io.aitta.backup.Manifest.TableBackup;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.Event;
import io.aitta.raft.Term;
import io.aitta.transfer.BinlogCursor.Position;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The part of a {@link BackupLog} that a restore applies on top of a backup. The log is ordered by time, and a restore
 * works by partition. So the log is read once, and its changes are sorted into a temporary file for each file of the
 * backup. Not thread-safe.
 *
 * <p>A child's binlog continues the log indexes of its parent, so the indexes of a slot's changes increase across all
 * splits. The changes that a file of the backup lacks are therefore the changes in the file's slots with a higher index
 * than the file's last index. Whether the log has all of them is decided by indexes too, and not by any clock.
 */
final class StagedLog implements Closeable {
    /** Receives the number of batches that were read so far, and the number that may have to be read in total. */
    @FunctionalInterface
    interface Progress {
        void update(long done, long total);
    }

    /**
     * One file of the backup, and the changes from the log that follow it.
     *
     * @param file empty for a table that was created after the backup
     */
    record Part(Optional<PartitionFile> file, ChangeSpool changes) {}

    private record Id(String name, long epoch) {
        static Id of(TableBackup table) {
            return new Id(table.name(), table.epoch());
        }
    }

    /** One table with its staged changes. A table that was dropped and created again counts as two tables. */
    final class StagedTable {
        private final Optional<TableBackup> inBackup;

        /** The table's parts, by their first slot. */
        private final NavigableMap<Integer, Part> parts = new TreeMap<>();

        private TableBackup definition;
        private int partitions;

        /**
         * The {@code attachedIn} of the logged table when its positions were last compared with the backup. A different
         * value means that the table was attached again after a gap, and must be compared again.
         */
        private long attachedIn = NOT_COMPARED;

        /** Whether the log, up to the batch being read, has every change of the table that the backup lacks. */
        private boolean continuesBackup = true;

        private long completeUntil = backup.startedMillis();

        private StagedTable(TableBackup table) {
            this.inBackup = backup.table(table.name(), table.epoch());
            this.definition = table;
            if (inBackup.isEmpty()) {
                parts.put(0, new Part(Optional.empty(), new ChangeSpool(SlotRange.ALL, StagedLog.this::newFile)));
            } else {
                for (var file : inBackup.get().files()) {
                    var spool = new ChangeSpool(file.slots(), StagedLog.this::newFile);
                    parts.put(file.slots().first(), new Part(Optional.of(file), spool));
                }
                partitions = parts.size();
            }
        }

        /** The table's name and options at the restored time. */
        TableBackup definition() {
            return definition;
        }

        int partitions() {
            return Math.max(1, partitions);
        }

        /** The table as it is in the backup; empty if the table was created after the backup. */
        Optional<TableBackup> inBackup() {
            return inBackup;
        }

        List<Part> parts() {
            return List.copyOf(parts.values());
        }

        private boolean hasChanges() {
            return parts.values().stream().anyMatch(part -> part.changes().events() > 0);
        }

        private void compareWith(LoggedTable logged) {
            if (attachedIn != logged.attachedIn()) {
                attachedIn = logged.attachedIn();
                continuesBackup = !logged.positions().isEmpty() && startsWithinBackup(logged.positions());
            }
        }

        /**
         * Whether the log starts to follow each partition at or before the position at which the backup ends. A
         * partition that only the backup has is accepted, because the log will show its split later. A partition that
         * only the log has needs no check: its parent's position is then past the backup.
         */
        private boolean startsWithinBackup(Map<Integer, Position> positions) {
            if (inBackup.isEmpty()) {
                return positions.values().stream().allMatch(position -> position.index() == 0);
            }
            return inBackup.get().files().stream().allMatch(file -> {
                Position start = positions.get(file.partition());
                return start == null || start.index() <= file.index() && !isOfEarlierHistory(file.term(), start.term());
            });
        }

        private void add(Stream stream, List<Event> changes) {
            var byPart = new LinkedHashMap<ChangeSpool, List<Event>>();
            for (Event change : changes) {
                if (change.getTimestampMillis() > untilMillis) {
                    continue;
                }
                var slots = change.getKind() == Event.Kind.KIND_RANGE_DELETED
                        ? new SlotRange(change.getFirstSlot(), change.getLastSlot())
                        : SlotRange.ofKey(change.getKey().toByteArray());
                for (Part part : parts.subMap(parts.floorKey(slots.first()), true, slots.last(), true)
                        .values()) {
                    if (part.file().map(file -> lacks(file, change, stream)).orElse(true)) {
                        byPart.computeIfAbsent(part.changes(), spool -> new ArrayList<>())
                                .add(change);
                    }
                }
            }
            byPart.forEach(ChangeSpool::append);
        }
    }

    private static final long NOT_COMPARED = -1;

    private final Manifest backup;
    private final Scope scope;
    private final long untilMillis;
    private final Path temporary;
    private final Map<Id, StagedTable> all = new HashMap<>();

    /** The tables that existed at the restored time, by name. */
    private final Map<String, StagedTable> selected = new TreeMap<>();

    /** The tables of the batch being read, by name. Null until a batch has listed them, and after a corrupt one. */
    private @Nullable Map<String, LoggedTable> current;

    private Optional<ClusterData> clusterData = Optional.empty();

    /** The error of the first log file that could not be read; null if there is none. */
    private @Nullable Corrupt corrupt;

    /** The directory for the temporary files; null until a file is needed. */
    private @Nullable ScratchDirectory scratch;

    private int files;

    /**
     * @param backup must have all slots of its tables, and no write after {@code untilMillis}
     * @param scope the tables to restore
     * @param untilMillis later changes are left out; {@link Long#MAX_VALUE} to take all that the log has
     */
    StagedLog(Manifest backup, Scope scope, long untilMillis, Path temporary) {
        this.backup = backup;
        this.scope = scope;
        this.untilMillis = untilMillis;
        this.temporary = temporary;
        for (TableBackup table : backup.tables()) {
            if (scope.includes(table.name())) {
                selected.put(table.name(), staged(table));
            }
        }
    }

    private StagedTable staged(TableBackup table) {
        return all.computeIfAbsent(Id.of(table), id -> new StagedTable(table));
    }

    private static boolean lacks(PartitionFile file, Event change, Stream stream) {
        return change.getIndex() > file.index()
                && !isOfEarlierHistory(stream.end().term(), file.term());
    }

    /**
     * Whether {@code term} belongs to an earlier recovery epoch than {@code otherTerm}. Log indexes of different
     * recovery epochs cannot be compared, because a forced recovery discards log entries, and uses their indexes again.
     */
    private static boolean isOfEarlierHistory(long term, long otherTerm) {
        return new Term(term).isOfEarlierRecoveryEpochThan(new Term(otherTerm));
    }

    /**
     * Reads and verifies the log from the start of the backup to the restored time.
     *
     * @param warnings receives a message for each table that cannot be restored up to that time, if this is not an
     *     error
     * @throws BackupException if the log lacks changes that are needed
     */
    void read(BackupLog log, Head head, Progress progress, Consumer<String> warnings) throws IOException {
        long first = head.startOf(backup.startedMillis());
        try (var reader = log.read(head.listing(), first)) {
            for (var batch = next(reader); batch != null; batch = next(reader)) {
                take(batch);
                progress.update(
                        batch.header().sequence() - first, head.listing().last() - first);
                // Read beyond the restored time: an earlier write may have been committed later, or be dated by another
                // node's clock.
                if (batch.header().completeUntil(scope) - BackupLog.CLOCK_SKEW_MILLIS >= untilMillis) {
                    break;
                }
            }
        }
        for (StagedTable table : List.copyOf(selected.values())) {
            check(table, warnings);
        }
    }

    /**
     * Returns the next batch that can be read; null at the end. A corrupt file is skipped, and reported later only if
     * its changes are needed: the backup may have them, or they may be after the restored time.
     */
    private @Nullable LogBatch next(BackupLog.Reader reader) throws IOException {
        while (true) {
            try {
                return reader.next();
            } catch (Corrupt found) {
                corrupt = corrupt == null ? found : corrupt;
                current = null;
                for (StagedTable table : all.values()) {
                    table.attachedIn = NOT_COMPARED;
                    table.continuesBackup = false;
                }
            }
        }
    }

    private void take(LogBatch batch) throws IOException {
        Header header = batch.header();
        header.tables().ifPresent(this::follow);
        if (current == null) {
            return;
        }
        Map<String, LoggedTable> followed = current;
        batch.forEach(scope, (stream, changes) -> {
            LoggedTable logged = requireNonNull(followed.get(stream.table()));
            StagedTable table = staged(logged.definition());
            if (table.continuesBackup) {
                table.add(stream, changes);
            }
        });
        boolean isAfterBackup = header.readMillis() > backup.startedMillis();
        boolean isBeforeEnd = header.readMillis() <= untilMillis;
        if (isAfterBackup && isBeforeEnd) {
            selected.keySet().retainAll(current.keySet());
            clusterData = header.clusterData().or(() -> clusterData);
        }
        for (LoggedTable logged : current.values()) {
            StagedTable table = staged(logged.definition());
            if (table.continuesBackup) {
                table.completeUntil = Math.max(table.completeUntil, header.completeUntil(logged.name()));
            }
            if (isAfterBackup && isBeforeEnd) {
                table.definition = logged.definition();
            }
            // A table that is first seen after the restored time existed then if it has earlier changes.
            if (isAfterBackup && (isBeforeEnd || selected.get(logged.name()) != table && table.hasChanges())) {
                table.partitions = Math.max(table.partitions, logged.positions().size());
                selected.put(logged.name(), table);
            }
        }
    }

    private void follow(List<LoggedTable> tables) {
        current = new HashMap<>();
        for (LoggedTable logged : tables) {
            if (scope.includes(logged.name())) {
                current.put(logged.name(), logged);
                staged(logged.definition()).compareWith(logged);
            }
        }
    }

    private void check(StagedTable table, Consumer<String> warnings) {
        String name = table.definition.name();
        boolean takesAll = untilMillis == Long.MAX_VALUE;
        if (takesAll ? table.continuesBackup : table.completeUntil >= untilMillis) {
            return;
        }
        Instant end = Instant.ofEpochMilli(table.completeUntil);
        String lacking = "the log has the changes of table '" + name + "' only until " + end;
        if (corrupt != null && !table.continuesBackup) {
            throw new Corrupt(corrupt.getMessage() + ", so " + lacking + "; --until with that time, or with the number"
                    + " of a backup, restores an earlier state");
        }
        LoggedTable last = current == null ? null : current.get(name);
        if (table.continuesBackup && (last == null || staged(last.definition()) != table)) {
            warnings.accept(lacking + ", because the table was dropped before the next batch");
        } else if (!takesAll) {
            throw new BackupException(lacking + "; 'aitta backup show' tells which times can be restored");
        } else if (table.inBackup.isEmpty() && !table.hasChanges()) {
            selected.remove(name);
            warnings.accept("table '" + name + "' is not restored: no backup has it, and the log lacks its changes");
        } else {
            warnings.accept(lacking + ", because a gap follows and the next full backup is not complete");
        }
    }

    /** The tables to restore, by name. */
    List<StagedTable> tables() {
        return List.copyOf(selected.values());
    }

    /**
     * The users and scripts at the restored time; empty if the log has none that are newer than those in the backup.
     */
    Optional<ClusterData> clusterData() {
        return clusterData;
    }

    /** The time before which all writes to the {@link #tables} are restored. */
    long completeUntil() {
        return selected.values().stream()
                .mapToLong(table -> table.completeUntil)
                .reduce(untilMillis, Math::min);
    }

    private Path newFile() {
        try {
            if (scratch == null) {
                scratch = ScratchDirectory.create(temporary);
                Files.createDirectory(scratch.database());
            }
        } catch (IOException e) {
            throw ScratchDirectory.unusable(e.toString(), e);
        }
        return scratch.database().resolve("changes-" + files++);
    }

    /** Deletes the temporary files. */
    @Override
    public void close() throws IOException {
        if (scratch != null) {
            scratch.close();
        }
    }
}
