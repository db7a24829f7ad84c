package io.aitta.backup.restore;

import com.google.common.collect.Lists;
import io.aitta.backup.BackupChain;
import io.aitta.backup.BackupChain.Link;
import io.aitta.backup.BackupException;
import io.aitta.backup.BackupLog.Head;
import io.aitta.backup.BackupRepository;
import io.aitta.backup.BackupRepository.Catalog;
import io.aitta.backup.ClockPeriod;
import io.aitta.backup.ClusterData;
import io.aitta.backup.Manifest;
import io.aitta.backup.Manifest.Scope;
import io.aitta.backup.Manifest.TableBackup;
import io.aitta.backup.RestorableRanges;
import io.aitta.backup.restore.ChangeReplay.Part;
import io.aitta.proto.v1.Event;
import java.io.Closeable;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Finds the files and changes from which a restore gets the wanted state. If the repository does not have exactly that
 * state, the planner fails, and names the options that restore the nearest states. It needs no cluster. For one use by
 * one thread; closing it deletes the staged changes.
 */
final class RestorePlanner implements Closeable {
    /** @param partitions the number of partitions that the table had when it was backed up */
    record TablePlan(TableBackup table, int partitions, List<Part> parts) {}

    /**
     * @param logUntilMillis see {@link Restore.Result#logUntilMillis}
     * @param clusterData users and scripts from the log; empty if those of the backup are the newest
     */
    record Plan(Manifest backup, long logUntilMillis, List<TablePlan> tables, Optional<ClusterData> clusterData) {}

    private final BackupRepository repository;
    private final Catalog catalog;
    private final BackupChain chain;
    private final Restore.Options options;
    private final StagedLog.Progress progress;
    private final Consumer<String> warnings;

    /** Null unless the log is being used. */
    private @Nullable StagedLog staged;

    RestorePlanner(
            BackupRepository repository,
            Restore.Options options,
            StagedLog.Progress progress,
            Consumer<String> warnings)
            throws IOException {
        this.repository = repository;
        this.catalog = repository.catalog();
        this.chain = new BackupChain(catalog.manifests());
        this.options = options;
        this.progress = progress;
        this.warnings = warnings;
    }

    /**
     * @param checkEarly is called with the tables that are certain to be restored, before the log is read, which may
     *     take long
     * @throws BackupException if the repository does not have the wanted state
     */
    Plan plan(Consumer<TableBackup> checkEarly) throws IOException {
        if (options.number().isPresent()) {
            return fromBackups();
        }
        var log = repository.log();
        var head = log.head(log.list());
        if (head.isEmpty()) {
            return withoutLog();
        }
        if (options.untilMillis().isPresent()) {
            return toTime(head.get(), options.untilMillis().getAsLong(), checkEarly);
        }
        return options.batch().isPresent()
                ? toBatch(head.get(), options.batch().getAsLong(), checkEarly)
                : toNewest(head.get(), checkEarly);
    }

    private Plan withoutLog() throws IOException {
        if (options.batch().isPresent()) {
            throw new BackupException("'" + repository.location() + "' has no log of a continuous backup, and so no"
                    + " batch; choose a backup from 'aitta backup list' with --until NUMBER");
        }
        Plan plan = fromBackups();
        if (plan.backup().log().isPresent()) {
            warnings.accept("the log of the continuous backup is missing, and with it all changes after backup "
                    + plan.backup().number());
        }
        return plan;
    }

    private Plan toNewest(Head head, Consumer<TableBackup> checkEarly) throws IOException {
        long last = head.listing().last();
        var bases = RestorableRanges.basesOf(head, catalog);
        // A backup with another scope than the log's cannot be rolled forward, so it wins only if it is newer.
        boolean isOvertaken = catalog.manifests().stream()
                .filter(backup -> backup.scope().covers(options.scope()) && !bases.contains(backup))
                .anyMatch(backup -> backup.log()
                        .map(span -> span.start().batch() >= last)
                        .orElseGet(() -> backup.startedMillis() >= head.newest().readMillis()));
        if (bases.isEmpty() || isOvertaken) {
            return fromBackups();
        }
        Manifest newest = bases.get(bases.size() - 1);
        if (newest.log().filter(span -> span.end().batch() > last).isPresent()) {
            throw new BackupException.Corrupt("the log has lost its batches after " + last + ", which backup "
                    + newest.number() + " has seen; --until " + newest.number() + " restores that backup alone");
        }
        catalog.unreadable()
                .tailMap(newest.number())
                .values()
                .forEach(corrupt -> warnings.accept(corrupt.getMessage() + "; an earlier backup is used"));
        return withLog(head, new LogEnd.AtBatch(last), backup -> true, checkEarly);
    }

    private Plan toBatch(Head head, long batch, Consumer<TableBackup> checkEarly) throws IOException {
        var listing = head.listing();
        if (batch < listing.first() || batch > listing.last()) {
            throw new BackupException(
                    "the log has the batches " + listing.first() + " to " + listing.last() + ", and not " + batch);
        }
        var header = repository.log().header(listing, batch);
        return withLog(head, new LogEnd.AtBatch(batch), header::isAfter, checkEarly);
    }

    private Plan toTime(Head head, long millis, Consumer<TableBackup> checkEarly) throws IOException {
        boolean isLogged = options.scope()
                .table()
                .map(head.checkpoint().scope()::includes)
                .orElse(true);
        if (!isLogged) {
            return fromBackups();
        }
        var ranges = RestorableRanges.of(head, catalog, options.scope()).ranges();
        if (LogEnd.find(head, ranges, millis, options.batch()).orElse(null) instanceof LogEnd.AtTime end) {
            return withLog(head, end, backup -> end.period().firstMillisAfter(backup) <= millis, checkEarly);
        }
        var times = ranges.stream().map(RestorableRanges.Range::toString).toList();
        String problem = Instant.ofEpochMilli(millis) + " cannot be restored. The continuous backup has "
                + (times.isEmpty() ? "no time yet" : String.join(", and ", times));
        // Numbered backups know less than the log about gaps and wrong clocks, so they only serve for other times.
        var periods = ClockPeriod.of(head);
        if (periods.size() > 1 || periods.get(0).hasTime(millis)) {
            throw new BackupException(problem);
        }
        try {
            return fromBackups();
        } catch (BackupException e) {
            throw e instanceof BackupException.Corrupt
                    ? e
                    : new BackupException(problem + ". Of the numbered backups, " + e.getMessage(), e);
        }
    }

    /** Rolls the newest backup forward that was complete before {@code end}, and is of the log's history. */
    private Plan withLog(Head head, LogEnd end, Predicate<Manifest> isBeforeEnd, Consumer<TableBackup> checkEarly)
            throws IOException {
        var bases = RestorableRanges.basesOf(head, catalog).stream()
                .filter(isBeforeEnd)
                .toList();
        var forks = new ArrayList<String>();
        for (Manifest base : Lists.reverse(bases)) {
            try {
                Plan plan = rollForward(head, base, end, checkEarly);
                forks.forEach(fork -> warnings.accept(fork + "; backup " + base.number() + " is used instead"));
                return plan;
            } catch (BackupException.Forked fork) {
                forks.add(fork.getMessage());
                close();
            }
        }
        throw new BackupException(
                forks.isEmpty()
                        ? "no backup was complete before batch " + end.lastBatch()
                                + "; choose a backup from 'aitta backup list' with --until NUMBER"
                        : forks.get(0) + "; --until "
                                + bases.get(bases.size() - 1).number() + " restores that backup alone");
    }

    private Plan rollForward(Head head, Manifest base, LogEnd end, Consumer<TableBackup> checkEarly)
            throws IOException {
        rejectIfPartial(base);
        var inBase = tablesOf(base);
        for (var logged : head.ofGroup().tables().orElseThrow()) {
            base.table(logged.name(), logged.definition().epoch())
                    .filter(inBase::contains)
                    .ifPresent(checkEarly);
        }
        var log = new StagedLog(base, options.scope(), end, options.temporary());
        staged = log;
        log.read(repository.log(), head, progress, header -> false);
        log.checkComplete(warnings);
        var tables = log.tables().stream()
                .map(table -> new TablePlan(table.definition(), table.partitions(), table.parts(chain)))
                .toList();
        if (tables.isEmpty()) {
            throw new BackupException("the continuous backup has " + noTable() + " at "
                    + (end instanceof LogEnd.AtTime time
                            ? Instant.ofEpochMilli(time.millis())
                            : "batch " + end.lastBatch())
                    + "; 'aitta backup search' finds when a table was dropped");
        }
        return new Plan(base, log.completeUntil(), tables, log.clusterData());
    }

    private Plan fromBackups() throws IOException {
        Manifest manifest = manifest();
        rejectIfPartial(manifest);
        var tables = new ArrayList<TablePlan>();
        for (TableBackup table : tablesOf(manifest)) {
            var parts = new ArrayList<Part>();
            for (var file : table.files()) {
                var links =
                        chain.until(manifest, table, file, options.untilMillis().orElse(Long.MAX_VALUE));
                parts.add(new Part(file.slots(), links, Optional.empty(), lastIndex(links)));
            }
            tables.add(new TablePlan(table, table.partitions(), parts));
        }
        if (tables.isEmpty()) {
            throw new BackupException("backup " + manifest.number() + " holds " + noTable());
        }
        return new Plan(manifest, 0, tables, Optional.empty());
    }

    /** The log index of the last change before the wanted time, in a full backup and its incremental ones. */
    private long lastIndex(List<Link> links) throws IOException {
        if (options.untilMillis().isEmpty()) {
            return Part.ALL_CHANGES;
        }
        long millis = options.untilMillis().getAsLong();
        var cut = new TimeCut(millis);
        long lastIndex = Part.ALL_CHANGES;
        Manifest before = chain.backupOf(links.get(0));
        for (int i = 1; i < links.size(); i++) {
            Manifest backup = chain.backupOf(links.get(i));
            Manifest base = chain.backupOf(links.get(i - 1));
            // The first file of a child is based on a file of the same backup.
            before = base.number() < backup.number() ? base : before;
            var window = new TimeCut.Window(
                    before.startedMillis(),
                    backup.completedMillis(),
                    before.startedMillis() <= backup.completedMillis() + ClockPeriod.TOLERANCE_MILLIS);
            if (window.toMillis() + ClockPeriod.TOLERANCE_MILLIS <= millis && lastIndex == Part.ALL_CHANGES) {
                continue;
            }
            // The parent's changes after a split are not those of the child.
            long end = i + 1 < links.size() ? links.get(i + 1).file().afterIndex() : Long.MAX_VALUE;
            try (var changes = new SegmentEvents(repository.storage(), links.get(i), true, bytes -> {})) {
                for (Event change = changes.next(); change != null && change.getIndex() <= end; change = changes.next()) {
                    var side = cut.next(change, window);
                    if (side == TimeCut.Side.UNKNOWN) {
                        throw new BackupException("a wrong clock has dated changes in backup " + backup.number()
                                + ", so it is unknown which of them came before " + Instant.ofEpochMilli(millis)
                                + ". Give --until " + before.number() + ", or --until " + backup.number());
                    }
                    lastIndex = side == TimeCut.Side.AFTER ? Math.min(lastIndex, change.getIndex() - 1) : lastIndex;
                }
            }
        }
        return lastIndex;
    }

    private Manifest manifest() {
        if (options.untilMillis().isPresent() && !catalog.manifests().isEmpty()) {
            return chain.until(options.untilMillis().getAsLong());
        }
        int number = options.number().orElse(catalog.newest());
        return catalog.manifest(number)
                .orElseThrow(() -> new BackupException(
                        "there is no " + (catalog.newest() == 0 ? "complete backup" : "backup " + number) + " in '"
                                + repository.location() + "'"));
    }

    /**
     * Rejects a backup that was chosen automatically, covers less than was asked for, and is mixed with backups of
     * other scopes. For example, the backup of one table must not be taken for a backup of the cluster only because it
     * is the newest.
     */
    private void rejectIfPartial(Manifest manifest) {
        Scope scope = manifest.scope();
        if (options.number().isEmpty()
                && !scope.covers(options.scope())
                && catalog.manifests().stream().anyMatch(other -> !other.scope().equals(scope))) {
            throw new BackupException("backup " + manifest.number() + " has "
                    + scope.table().map(name -> "only the table '" + name + "'").orElse("no users and scripts")
                    + ", unlike others in '" + repository.location()
                    + "'; choose one from 'aitta backup list' with --until NUMBER");
        }
    }

    /** The wanted tables of a backup. */
    private List<TableBackup> tablesOf(Manifest backup) {
        var tables = backup.tables().stream()
                .filter(table -> options.scope().includes(table.name()))
                .toList();
        for (TableBackup table : tables) {
            if (!table.hasAllSlots()) {
                throw new BackupException.Corrupt("the backup lacks some partitions of table '" + table.name() + "'");
            }
        }
        return tables;
    }

    private String noTable() {
        return options.scope().table().map(name -> "no table '" + name + "'").orElse("no table");
    }

    @Override
    public void close() throws IOException {
        if (staged != null) {
            staged.close();
            staged = null;
        }
    }
}
