package io.aitta.tools.backup.restore;

import io.aitta.common.Fingerprint;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.Event;
import io.aitta.raft.Term;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupFile;
import io.aitta.tools.backup.ForkCheck;
import io.aitta.tools.backup.LogBatch.Header;
import io.aitta.tools.backup.LogBatch.LoggedTable;
import io.aitta.tools.backup.LogBatch.Stream;
import io.aitta.tools.backup.Manifest;
import io.aitta.tools.backup.Manifest.PartitionFile;
import io.aitta.tools.backup.Manifest.TableBackup;
import io.aitta.tools.backup.TableSwitch;
import io.aitta.tools.transfer.BinlogCursor.Position;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.function.Supplier;

/** One table with the changes that {@link StagedLog} has staged. A table that was dropped and created again counts as two tables. */
final class StagedTable {
    /**
     * One file of the backup, and the changes from the log that follow it.
     *
     * @param file empty for a table that was created after the backup
     */
    private record Part(Optional<PartitionFile> file, StagedChanges changes) {}

    private static final long NOT_COMPARED = -1;

    /** Empty unless the table was loaded after the full backup. */
    private final Optional<TableSwitch> switched;

    /** The table's copy if it was switched and has one; otherwise the full backup. */
    private final Manifest base;

    /** The table as it is in the backup; empty if the table was created after the backup. */
    private final Optional<TableBackup> inBackup;

    /** The table's parts, by their first slot. */
    private final NavigableMap<Integer, Part> parts = new TreeMap<>();

    private TableBackup definition;
    private int partitions;

    /**
     * The {@code attachedIn} of the logged table when its positions were compared with the backup. A different
     * value means that the table was attached again after a gap.
     */
    private long attachedIn = NOT_COMPARED;

    /** Whether the log, up to the batch being read, has every change of the table that the backup lacks. */
    private boolean continuesBackup;

    /** By partition, the position up to which the log has continued the backup. */
    private Map<Integer, Position> positions = Map.of();

    /** Empty until the table's positions in the log were compared with the backup. */
    private Optional<ForkCheck> forkCheck = Optional.empty();

    /** Present if the log is of another history. That matters only if the table still exists at the restored time. */
    private Optional<BackupException.Forked> fork = Optional.empty();

    private final Map<Integer, TimeCut> cuts = new HashMap<>();
    private final TransactionCut transactions = new TransactionCut();

    /** The time before which the staged changes are complete, by the clock of the batch that has them. */
    private long completeUntil;

    /** Whether the changes are complete up to the wanted time. */
    private boolean hasReachedTime;

    /** @param newFile names a temporary file for changes */
    StagedTable(
            TableBackup table,
            Manifest backup,
            List<Manifest> copies,
            Optional<TableSwitch> switched,
            Supplier<Path> newFile) {
        this.switched = switched;
        this.completeUntil = backup.startedMillis();
        this.base = switched.flatMap(found -> found.copyAmong(copies)).orElse(backup);
        this.continuesBackup = switched.isEmpty();
        this.inBackup = base.table(table.name(), table.epoch());
        this.definition = table;
        if (inBackup.isEmpty()) {
            parts.put(0, new Part(Optional.empty(), new StagedChanges(SlotRange.ALL, newFile)));
        } else {
            for (var file : inBackup.get().files()) {
                var changes = new StagedChanges(file.slots(), newFile);
                parts.put(file.slots().first(), new Part(Optional.of(file), changes));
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

    /** The files and changes from which the table's rows follow. */
    List<ChangeReplay.Part> parts() {
        var replays = new ArrayList<ChangeReplay.Part>();
        var cut = transactions.end();
        for (Part part : parts.values()) {
            part.changes().keepOnly(cut::includes);
            var full = part.file().map(file -> new BackupFile(base.directory(), inBackup.orElseThrow(), file));
            for (SlotRange slots : part.changes().parts()) {
                replays.add(
                        new ChangeReplay.Part(slots, full, Optional.of(part.changes()), ChangeReplay.Part.ALL_CHANGES));
            }
        }
        return replays;
    }

    /** The backup that has the table's files, if it has any. */
    Manifest base() {
        return base;
    }

    Optional<TableSwitch> switched() {
        return switched;
    }

    Optional<BackupException.Forked> fork() {
        return fork;
    }

    TransactionCut transactions() {
        return transactions;
    }

    boolean continuesBackup() {
        return continuesBackup;
    }

    boolean hasReachedTime() {
        return hasReachedTime;
    }

    long completeUntil() {
        return completeUntil;
    }

    boolean lacksCopy() {
        return switched.isPresent() && !base.isTableCopy();
    }

    boolean hasChanges() {
        return parts.values().stream().anyMatch(part -> part.changes().events() > 0);
    }

    /** Whether the staged changes lead to the end of each file of a later backup of this table. */
    boolean reaches(TableBackup later) {
        return fork.isEmpty() && later.files().stream().allMatch(file -> hasReached(file.partition(), file.index()));
    }

    private boolean hasReached(int partition, long index) {
        Position position = positions.get(partition);
        return position != null && position.index() >= index;
    }

    void redefine(TableBackup newer) {
        definition = newer;
    }

    void growTo(int loggedPartitions) {
        partitions = Math.max(partitions, loggedPartitions);
    }

    /** Notes a gap in the log. */
    void disconnect() {
        attachedIn = NOT_COMPARED;
        continuesBackup = false;
    }

    TimeCut cutOf(int partition, long wantedMillis) {
        return cuts.computeIfAbsent(partition, first -> new TimeCut(wantedMillis));
    }

    /** @param hasBegun whether the reading has passed the batch after which the backup began */
    void compareWith(LoggedTable logged, boolean hasBegun) {
        if (attachedIn == logged.attachedIn()) {
            return;
        }
        boolean isAfterGap = switched.map(found -> found.attachedIn() != logged.attachedIn())
                .orElse(attachedIn != NOT_COMPARED && hasBegun);
        attachedIn = logged.attachedIn();
        continuesBackup =
                !isAfterGap && !lacksCopy() && !logged.positions().isEmpty() && startsWithinBackup(logged.positions());
        forkCheck = Optional.of(new ForkCheck(base, logged));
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
            return start == null
                    || !isOfEarlierHistory(file.term(), start.term())
                            && (start.index() < file.index()
                                    || start.index() == file.index()
                                            && !Fingerprint.conflict(start.fingerprint(), file.fingerprint()));
        });
    }

    /** Stages the changes that the backup lacks and that precede the end of the restore. */
    void add(Stream stream, List<Event> changes, Predicate<Event> isBeforeEnd) {
        forkCheck.ifPresent(check -> check.see(stream, changes));
        var byPart = new LinkedHashMap<StagedChanges, List<Event>>();
        for (Event change : changes) {
            var slots = change.getKind() == Event.Kind.KIND_RANGE_DELETED
                    ? new SlotRange(change.getFirstSlot(), change.getLastSlot())
                    : SlotRange.ofKey(change.getKey().toByteArray());
            for (Part part : parts.subMap(parts.floorKey(slots.first()), true, slots.last(), true)
                    .values()) {
                if (!part.file().map(file -> lacks(file, change, stream)).orElse(true)) {
                    continue;
                }
                if (isBeforeEnd.test(change)) {
                    transactions.include(change);
                    byPart.computeIfAbsent(part.changes(), first -> new ArrayList<>())
                            .add(change);
                } else {
                    transactions.exclude(change);
                }
            }
        }
        byPart.forEach(StagedChanges::append);
    }

    /** Notes how far the batch that was just staged has brought this table. */
    void advance(Header header, LoggedTable logged, LogEnd end) {
        positions = logged.positions();
        completeUntil = header.completeUntil(logged.name());
        hasReachedTime |= end instanceof LogEnd.AtTime time
                && time.period().hasBatch(header.sequence())
                && completeUntil >= time.millis();
        try {
            forkCheck.ifPresent(check -> check.advance(header, logged));
        } catch (BackupException.Forked found) {
            fork = Optional.of(found);
            continuesBackup = false;
        }
        for (Stream stream : header.streams()) {
            if (stream.table().equals(logged.name())) {
                stream.splits().forEach((child, index) -> transactions.split(stream.partition(), child, index));
            }
        }
        transactions.endBatch(!header.behind().containsKey(logged.name()));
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
}
