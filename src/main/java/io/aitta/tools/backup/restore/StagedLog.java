package io.aitta.tools.backup.restore;

import io.aitta.common.Exceptions;
import io.aitta.proto.v1.Event;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupException.Corrupt;
import io.aitta.tools.backup.BackupLog;
import io.aitta.tools.backup.BackupLog.Head;
import io.aitta.tools.backup.ClockPeriod;
import io.aitta.tools.backup.ClusterData;
import io.aitta.tools.backup.LogBatch;
import io.aitta.tools.backup.LogBatch.Header;
import io.aitta.tools.backup.LogBatch.LoggedTable;
import io.aitta.tools.backup.LogBatch.Stream;
import io.aitta.tools.backup.LogChain;
import io.aitta.tools.backup.Manifest;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.backup.Manifest.TableBackup;
import io.aitta.tools.backup.TableSwitch;
import io.aitta.tools.backup.restore.TimeCut.Window;
import io.aitta.tools.transfer.scratch.ScratchDirectory;
import io.aitta.tools.transfer.scratch.ScratchDirectory.Unusable;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The part of a {@link BackupLog} that a restore applies on top of a backup. The log is ordered by batch, and a restore
 * works by partition. So the log is read once, and its changes are sorted into a temporary file for each file of the
 * backup. Not thread-safe.
 *
 * <p>A child's binlog continues the log indexes of its parent, so the indexes of a slot's changes increase across all
 * splits. The changes that a file of the backup lacks are therefore the changes in the file's slots with a higher index
 * than the file's last index. Whether the log has all of them is decided by indexes and batch numbers, and not by
 * any clock. A clock only matters near the end of a restore to a point in time: see {@link TimeCut}. The
 * changes end where no transaction across partitions is divided: see {@link TransactionCut}.
 *
 * <p>A table that was loaded after the backup starts from its own copy instead: see {@link TableSwitch}.
 */
final class StagedLog implements Closeable {
    /** Receives the number of batches that were read so far, and the number that may have to be read in total. */
    @FunctionalInterface
    interface Progress {
        void update(long done, long total);
    }

    private record Id(String name, long epoch) {
        static Id of(TableBackup table) {
            return new Id(table.name(), table.epoch());
        }
    }

    private final Manifest backup;
    private final List<Manifest> copies;
    private final Scope scope;
    private final LogEnd end;
    private final Path temporary;
    private final Map<Id, StagedTable> all = new HashMap<>();

    /** The switches after the backup that the reading has not reached yet, the oldest first. */
    private final Queue<TableSwitch> laterSwitches = new ArrayDeque<>();

    /** The switches after the backup that the reading has reached. */
    private final Map<Id, TableSwitch> switches = new HashMap<>();

    /** The tables that existed at the restored time, by name. */
    private final Map<String, StagedTable> selected = new TreeMap<>();

    /** For each table of the backup that was dropped in the log, the option that restores the state before. */
    private final Map<String, String> dropped = new TreeMap<>();

    /** The tables of the last batch that was taken, by name. */
    private Map<String, LoggedTable> current = Map.of();

    /** The header of the batch before the one that is being read; null at first. */
    private @Nullable Header previous;

    private long firstBatchOfLog;

    /** Whether the reading has passed the batch after which the backup began. */
    private boolean hasBegun;

    /** The newest batch after the backup's end up to which no table lacks changes; 0 if there is none. */
    private long intactBatch;

    /** Whether the state of {@link #intactBatch}, or else the backup, has any of the wanted tables. */
    private boolean hasIntactTables;

    private Optional<ClusterData> clusterData = Optional.empty();

    /** The error of the last log file that could not be read; null if there is none. */
    private @Nullable Corrupt corrupt;

    /** The directory for the temporary files; null until a file is needed. */
    private @Nullable ScratchDirectory scratch;

    private int files;

    /**
     * @param backup must have all slots of its tables, and no write after {@code end}
     * @param copies the table copies that have no write after {@code end}
     * @param scope the tables to restore
     */
    StagedLog(Manifest backup, List<Manifest> copies, Scope scope, LogEnd end, Path temporary) {
        this.copies = copies;
        this.backup = backup;
        this.scope = scope;
        this.end = end;
        this.temporary = temporary;
        for (TableBackup table : backup.tables()) {
            if (scope.includes(table.name())) {
                selected.put(table.name(), staged(table));
            }
        }
        hasIntactTables = !selected.isEmpty();
    }

    private StagedTable staged(TableBackup table) {
        return all.computeIfAbsent(
                Id.of(table),
                id -> new StagedTable(table, backup, copies, Optional.ofNullable(switches.get(id)), this::newFile));
    }

    /**
     * Reads and verifies the log from the start of the backup to the end, or until it is broken.
     *
     * @param isEnough is asked after each batch whether to stop early
     * @throws BackupException.Forked if the log is of a later history than the backup
     * @throws BackupException if the clocks do not tell where the wanted time is
     */
    void read(BackupLog log, Head head, Progress progress, Predicate<Header> isEnough) throws IOException {
        stage(log, head, progress, isEnough);
        for (StagedTable table : selected.values()) {
            if (table.fork().isPresent()) {
                throw table.fork().get();
            }
        }
    }

    private void stage(BackupLog log, Head head, Progress progress, Predicate<Header> isEnough) throws IOException {
        long first = head.startOf(backup);
        firstBatchOfLog = head.listing().first();
        head.checkpoint().switches().stream()
                .filter(switched -> !switched.precedes(backup))
                .forEach(laterSwitches::add);
        if (end.lastBatch() <= startBatch()) {
            return;
        }
        try (var reader = log.read(head.listing(), first)) {
            for (var batch = next(reader); batch != null; batch = next(reader)) {
                Header header = batch.header();
                if (header.sequence() > end.lastBatch() || !take(batch, reader.chain())) {
                    return;
                }
                previous = header;
                progress.update(header.sequence() - first, end.lastBatch() - first);
                if (header.sequence() == end.lastBatch() || isFarBeyondTime(header) || isEnough.test(header)) {
                    return;
                }
            }
        }
    }

    /** The last batch whose changes the backup is known to have; 0 for a backup of release 0.2.0. */
    private long startBatch() {
        return backup.log().map(span -> span.start().batch()).orElse(0L);
    }

    /** A later batch may still have a change from before the wanted time, if another node's clock has dated it. */
    private boolean isFarBeyondTime(Header header) {
        return end instanceof LogEnd.AtTime time
                && time.period().hasBatch(header.sequence())
                && header.completeUntil(scope) - ClockPeriod.TOLERANCE_MILLIS >= time.millis();
    }

    /**
     * Returns the next batch; null at the end of the log, or where it is broken. A corrupt file from before the backup
     * is skipped, because a later batch may still connect the log to the backup.
     */
    private @Nullable LogBatch next(BackupLog.Reader reader) throws IOException {
        while (true) {
            try {
                return reader.next();
            } catch (Corrupt found) {
                corrupt = found;
                disconnect();
                if (hasBegun) {
                    return null;
                }
            }
        }
    }

    private void disconnect() {
        all.values().forEach(StagedTable::disconnect);
    }

    /** Returns false, and takes nothing, if the batch follows a gap of all tables. */
    private boolean take(LogBatch batch, LogChain chain) throws IOException {
        Header header = batch.header();
        if (header.sequence() <= startBatch()) {
            if (header.sequence() == startBatch()) {
                follow(chain.tables().values());
                hasBegun = true;
            }
            return true;
        }
        hasBegun |= isAfterBackup(header) || backup.log().isPresent();
        if (hasBegun && header.endsGapOfAllTables()) {
            disconnect();
            return false;
        }
        checkClock(header);
        reachSwitches(header);
        header.tables().ifPresent(this::follow);
        current = new HashMap<>(chain.tables());
        current.keySet().removeIf(name -> !scope.includes(name));
        batch.forEach(scope, (stream, changes) -> {
            LoggedTable logged = current.get(stream.table());
            if (logged != null && staged(logged.definition()).continuesBackup()) {
                var table = staged(logged.definition());
                table.add(stream, changes, change -> isBeforeEnd(table, header, stream, change));
            }
        });
        for (LoggedTable logged : current.values()) {
            StagedTable table = staged(logged.definition());
            if (table.continuesBackup()) {
                table.advance(header, logged, end);
            }
        }
        // After a corrupt file, the tables are unknown until a batch lists them.
        if (isAfterBackup(header) && chain.knowsTables()) {
            select(header);
        }
        if (header.isAfter(backup)
                && selected.values().stream()
                        .allMatch(table -> table.continuesBackup() && header.isAfter(table.base()))) {
            intactBatch = header.sequence();
            hasIntactTables = !selected.isEmpty();
        }
        return true;
    }

    private boolean isBeforeEnd(StagedTable table, Header header, Stream stream, Event change) {
        if (!(end instanceof LogEnd.AtTime time) || !time.period().hasBatch(header.sequence())) {
            return true;
        }
        long from = previous == null || !time.period().hasBatch(previous.sequence())
                ? Long.MIN_VALUE
                : previous.completeUntil(stream.table());
        // The table may have been behind since before the clock jumped.
        boolean hasOneClock = previous != null
                && time.period().hasBatch(previous.sequence())
                && (from >= time.period().fromMillis() || time.period().firstBatch() <= firstBatchOfLog);
        var side = table.cutOf(stream.partition(), time.millis())
                .next(change, new Window(from, header.doneMillis(), hasOneClock));
        if (side == TimeCut.Side.UNKNOWN) {
            throw new BackupException("a wrong clock has dated changes of table '" + stream.table() + "' near "
                    + Instant.ofEpochMilli(time.millis()) + ", so it is unknown which of them came before. Give "
                    + untilOption(intactBatch) + " to leave out batch " + header.sequence() + ", read at "
                    + Instant.ofEpochMilli(header.readMillis()) + ", or --until batch:" + header.sequence()
                    + " to include it");
        }
        return side == TimeCut.Side.BEFORE;
    }

    private void reachSwitches(Header header) {
        while (!laterSwitches.isEmpty() && laterSwitches.element().batch() <= header.sequence()) {
            TableSwitch switched = laterSwitches.remove();
            var id = new Id(switched.table(), switched.epoch());
            switches.put(id, switched);
            // The backup may have this generation too, but from before the log began to follow it.
            all.remove(id);
        }
    }

    /** Whether the table was switched during the backup, which has the new generation, and the batch still has the old one. */
    private boolean isSupersededInBackup(Header header, LoggedTable logged) {
        return backup.log()
                        .filter(span -> header.sequence() <= span.end().batch() + 1)
                        .isPresent()
                && backup.tables().stream()
                        .anyMatch(table -> table.name().equals(logged.name())
                                && table.epoch() > logged.definition().epoch());
    }

    /** Whether a batch's tables, users and scripts are at least as new as those of the backup. */
    private boolean isAfterBackup(Header header) {
        return backup.log()
                .map(span -> header.topologyEpoch() >= span.topologyEpoch()
                        || header.sequence() > span.end().batch() + 1)
                .orElseGet(() -> hasBegun || header.readMillis() > backup.startedMillis() || hasRunBackward(header));
    }

    private boolean hasRunBackward(Header header) {
        return previous != null && header.readMillis() < previous.readMillis() - ClockPeriod.TOLERANCE_MILLIS;
    }

    /** Release 0.2.0 has not recorded the jumps of the clock, so its batches may not fit their period. */
    private void checkClock(Header header) {
        if (end instanceof LogEnd.AtTime time
                && time.period().hasBatch(header.sequence())
                && (header.readMillis() > time.period().toMillis() + ClockPeriod.TOLERANCE_MILLIS
                        || header.sequence() > time.period().firstBatch() && hasRunBackward(header))) {
            throw new BackupException("the cluster's clock has jumped to " + Instant.ofEpochMilli(header.readMillis())
                    + " in batch " + header.sequence() + ", so the log cannot be restored by time from there on. Give "
                    + untilOption(intactBatch) + " for the state before, or no --until for the newest state");
        }
    }

    private void select(Header header) {
        boolean isBeforeEnd = !(end instanceof LogEnd.AtTime time)
                || !time.period().hasBatch(header.sequence())
                || header.readMillis() <= time.millis();
        if (isBeforeEnd) {
            selected.keySet().stream()
                    .filter(name -> !current.containsKey(name)
                            && backup.tables().stream()
                                    .anyMatch(table -> table.name().equals(name)))
                    .forEach(name -> dropped.put(name, untilOption(intactBatch)));
            selected.keySet().retainAll(current.keySet());
            clusterData = header.clusterData().or(() -> clusterData);
        }
        for (LoggedTable logged : current.values()) {
            StagedTable table = staged(logged.definition());
            if (selected.get(logged.name()) != table
                    && selected.containsKey(logged.name())
                    && isSupersededInBackup(header, logged)) {
                continue;
            }
            if (isBeforeEnd) {
                table.redefine(logged.definition());
            }
            // A table that is first seen after the restored time existed then if it has earlier changes.
            if (isBeforeEnd
                    || selected.get(logged.name()) != table && table.switched().isEmpty() && table.hasChanges()) {
                table.growTo(logged.positions().size());
                selected.put(logged.name(), table);
            }
        }
    }

    private void follow(Collection<LoggedTable> tables) {
        for (LoggedTable logged : tables) {
            if (scope.includes(logged.name())) {
                staged(logged.definition()).compareWith(logged, hasBegun);
            }
        }
    }

    /** The option that restores the state after a batch, or that of the backup alone if {@code batch} is 0. */
    private String untilOption(long batch) {
        return "--until " + (batch == 0 ? backup.number() : "batch:" + batch);
    }

    /**
     * Checks that the log that was read has all changes up to the end.
     *
     * @param warnings receives a message for each table that was dropped, or whose newest changes the log never had
     * @throws BackupException if the log lacks changes in between
     */
    void checkComplete(Consumer<String> warnings) {
        dropped.forEach((name, until) -> {
            if (!selected.containsKey(name)) {
                warnings.accept("table '" + name + "' is left out, because it was dropped; '--table " + name + " "
                        + until + "' restores it");
            }
        });
        for (StagedTable table : selected.values()) {
            if (!table.hasReachedTime()) {
                checkComplete(table, warnings);
            }
            if (table.transactions().brokenTurns() > 0) {
                warnings.accept("table '" + table.definition().name() + "' may have parts of transactions: the log has "
                        + table.transactions().brokenTurns()
                        + " turns in only some of their partitions. The cluster has"
                        + " lost the rest in a forced recovery, or release 0.2.0 has made backup " + backup.number());
            }
        }
        boolean isCutShort = end instanceof LogEnd.AtBatch
                && end.lastBatch() > startBatch()
                && (previous == null || previous.sequence() < end.lastBatch());
        if (isCutShort) {
            throw incomplete("the log ends early");
        }
    }

    private void checkComplete(StagedTable table, Consumer<String> warnings) {
        String name = table.definition().name();
        String lacking = "the log has the changes of table '" + name + "' only until "
                + Instant.ofEpochMilli(table.completeUntil());
        LoggedTable last = current.get(name);
        if (table.lacksCopy()) {
            throw withoutCopy(table.switched().orElseThrow());
        } else if (!table.continuesBackup()) {
            throw incomplete(lacking);
        } else if (end instanceof LogEnd.AtBatch) {
            if (last != null && previous != null && previous.behind().containsKey(name)) {
                warnings.accept(lacking + ", because the backup could not read the later ones");
            }
        } else if (last == null || staged(last.definition()) != table) {
            warnings.accept(lacking + ", because the table was dropped before the next batch");
        } else {
            throw new BackupException(lacking + "; 'aitta backup show' tells which times can be restored");
        }
    }

    private BackupException withoutCopy(TableSwitch switched) {
        return new BackupException(switched.describe() + ", and the backup had not copied it anew yet, so "
                + (hasIntactTables
                        ? "the restore can only reach the time of that switch; " + untilOption(intactBatch)
                                + " restores the state before"
                        : "it cannot be restored")
                + (scope.table().isEmpty() ? ", and --table takes another table" : "")
                + ". The continuous backup or the next 'aitta backup create' makes the copy");
    }

    private BackupException incomplete(String lacking) {
        String advice = "; " + untilOption(intactBatch) + " restores the state before";
        if (corrupt != null) {
            return new Corrupt(corrupt.getMessage() + ", so " + lacking + advice);
        }
        return new BackupException(lacking + ", because a gap follows that no full backup has closed" + advice
                + ", and --table takes a table that has no gap");
    }

    /** The table with this name and creation epoch; empty if neither the backup nor the log has it. */
    Optional<StagedTable> table(TableBackup like) {
        return Optional.ofNullable(all.get(Id.of(like)));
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

    /** The time before which all writes to the {@link #tables} are restored; 0 if no batch was applied. */
    long completeUntil() {
        if (previous == null || previous.sequence() <= startBatch()) {
            return 0;
        }
        long wanted = end instanceof LogEnd.AtTime time ? time.millis() : Long.MAX_VALUE;
        return selected.values().stream()
                .mapToLong(table -> Math.min(
                        table.hasReachedTime() ? wanted : table.completeUntil(),
                        table.transactions().end().completeUntilMillis()))
                .reduce(wanted, Math::min);
    }

    private Path newFile() {
        try {
            if (scratch == null) {
                scratch = ScratchDirectory.create(temporary);
                Files.createDirectory(scratch.database());
            }
        } catch (Unusable e) {
            throw new BackupException(Exceptions.messageOf(e), e);
        } catch (IOException e) {
            throw new BackupException(Unusable.messageOf(e), e);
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
