package io.aitta.tools.backup.restore;

import com.google.common.collect.Lists;
import io.aitta.tools.backup.Backup;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupFile;
import io.aitta.tools.backup.BackupLog.Head;
import io.aitta.tools.backup.BackupRepository;
import io.aitta.tools.backup.BackupRepository.Catalog;
import io.aitta.tools.backup.ClockPeriod;
import io.aitta.tools.backup.ClusterData;
import io.aitta.tools.backup.Increment;
import io.aitta.tools.backup.Manifest;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.backup.Manifest.TableBackup;
import io.aitta.tools.backup.RestorableRanges;
import io.aitta.tools.backup.TableSwitch;
import io.aitta.tools.backup.restore.ChangeReplay.Part;
import java.io.Closeable;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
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
     * @param end where the applied part of the log ends; null if no log is used
     * @param clusterData users and scripts from the log; empty if those of the backup are the newest
     */
    record Plan(
            Manifest backup,
            long logUntilMillis,
            @Nullable LogEnd end,
            List<TablePlan> tables,
            Optional<ClusterData> clusterData) {}

    private final BackupRepository repository;

    /** All backups but the table copies, which must never be taken for the newest backup. */
    private final Catalog catalog;

    private final Catalog withCopies;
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
        this.withCopies = repository.catalog();
        this.catalog = withCopies.withoutTableCopies();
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
            return numbered(options.number().getAsInt(), checkEarly);
        }
        var head = head();
        if (head.isEmpty()) {
            return withoutLog(checkEarly);
        }
        if (options.untilMillis().isPresent()) {
            return toTime(head.get(), options.untilMillis().getAsLong(), checkEarly);
        }
        return options.batch().isPresent()
                ? toBatch(head.get(), options.batch().getAsLong(), checkEarly)
                : toNewest(head.get(), checkEarly);
    }

    /** Plans the state that an interrupted restore has chosen, whatever has been backed up since. */
    Plan planAgain(RestoreChoice choice) throws IOException {
        Long lastBatch = choice.lastBatch();
        var head = lastBatch == null ? Optional.<Head>empty() : head();
        if (withCopies.backup(choice.backup()).isEmpty() || (lastBatch != null && head.isEmpty())) {
            throw new BackupException("backup " + choice.backup() + " or its log, which the interrupted restore was"
                    + " reading, has been deleted; start again with --overwrite instead of --resume");
        }
        if (lastBatch == null) {
            return numbered(choice.backup(), table -> {});
        }
        ClockPeriod period = choice.period();
        LogEnd end = period == null
                ? new LogEnd.AtBatch(lastBatch)
                : new LogEnd.AtTime(period, options.untilMillis().orElseThrow());
        return withLog(
                head.orElseThrow(),
                end,
                backup -> backup.isTableCopy() || backup.number() == choice.backup(),
                table -> {});
    }

    /** The end of the log; empty if there is no log. */
    private Optional<Head> head() throws IOException {
        var log = repository.log();
        try {
            return log.head(log.list());
        } catch (BackupException.Corrupt corrupt) {
            throw new BackupException.Corrupt(corrupt.getMessage() + ", so the log cannot be read"
                    + catalog.manifests().stream()
                            .reduce((older, newer) -> newer)
                            .map(full -> "; --until " + full.number() + " restores the newest full backup alone")
                            .orElse(""));
        }
    }

    private Plan numbered(int number, Consumer<TableBackup> checkEarly) throws IOException {
        Backup backup = withCopies
                .backup(number)
                .orElseThrow(() -> new BackupException(
                        "there is no " + (catalog.newest() == 0 ? "complete backup" : "backup " + number) + " in '"
                                + repository.location() + "'"));
        if (!(backup instanceof Increment increment)) {
            return alone((Manifest) backup);
        }
        if (catalog.backup(increment.base()).isEmpty()) {
            throw new BackupException.Corrupt("backup " + number + " needs the data of backup " + increment.base()
                    + ", which is missing" + adviceOfFullBackupBefore(increment));
        }
        var log = repository.log();
        var listing = log.list();
        try {
            log.checkHas(listing, increment);
        } catch (BackupException.Corrupt corrupt) {
            throw new BackupException.Corrupt(corrupt.getMessage() + adviceOfFullBackupBefore(increment));
        }
        var head = head().orElseThrow();
        return withLog(head, new LogEnd.AtBatch(increment.batch()), base -> base.number() < number, checkEarly);
    }

    private String adviceOfFullBackupBefore(Backup backup) {
        return catalog.fullBackups(backup.scope()).stream()
                .filter(full -> full.holdsAllData() && full.number() < backup.number())
                .reduce((older, newer) -> newer)
                .map(full -> "; --until " + full.number() + " restores the full backup before it")
                .orElse("");
    }

    /** What can be restored although a file of the plan's full backup is corrupt. Continues the error's sentence. */
    String adviceForCorrupt(Plan plan) {
        boolean usesCopies = staged != null
                && staged.tables().stream().anyMatch(table -> table.base().isTableCopy());
        int number = plan.backup().number();
        return (usesCopies
                        ? ". If it is not a file of backup " + number + ", --until " + number
                                + " restores that backup, and --table takes another table. Otherwise that backup is corrupt"
                        : "")
                + adviceForCorruptFullBackup(plan);
    }

    private String adviceForCorruptFullBackup(Plan plan) {
        if (!plan.backup().bases().isEmpty()) {
            return "; the name of the file's directory begins with the number of its backup. Replace the file from a"
                    + " copy of the location, or choose an earlier backup than that one with --until NUMBER";
        }
        String earlier = adviceOfFullBackupBefore(plan.backup());
        if (earlier.isEmpty()) {
            return "; there is no earlier full backup. Replace the file from a copy of the location, or restore the"
                    + " intact tables one by one with --table";
        }
        return plan.backup().log().isEmpty()
                ? earlier
                : earlier + ". To reach the newest state from there, if the log has no gap since, move '"
                        + BackupRepository.manifestName(plan.backup().number())
                        + "' out of the location and restore without --until";
    }

    private Plan withoutLog(Consumer<TableBackup> checkEarly) throws IOException {
        var chained = chainedAtTime();
        if (chained.isPresent()) {
            return alone(chained.get());
        }
        if (catalog.newest() > 0
                && (options.batch().isPresent() || options.untilMillis().isPresent())) {
            throw new BackupException("'" + repository.location() + "' has no log of changes, so it has no other states"
                    + " than its backups. Choose one from 'aitta backup list' with --until NUMBER");
        }
        Plan plan = numbered(catalog.newest(), checkEarly);
        if (plan.backup().log().isPresent()) {
            int number = plan.backup().number();
            throw new BackupException.Corrupt("the log is missing, and with it all changes after backup " + number
                    + "; --until " + number + " restores that backup alone");
        }
        return plan;
    }

    private Plan toNewest(Head head, Consumer<TableBackup> checkEarly) throws IOException {
        long last = head.listing().last();
        var bases = RestorableRanges.basesOf(head, catalog);
        // A backup that the log does not continue wins only if it is newer than the log.
        var overtaking = catalog.manifests().stream()
                .filter(backup -> backup.scope().covers(options.scope()) && !bases.contains(backup))
                .filter(backup -> !head.checkpoint().scope().covers(options.scope())
                        || backup.log()
                                .map(span -> span.start().batch() >= last)
                                .orElseGet(() ->
                                        backup.startedMillis() >= head.newest().readMillis()))
                .filter(backup -> bases.stream()
                        .noneMatch(base ->
                                base.number() > backup.number() && base.scope().covers(options.scope())))
                .reduce((older, newer) -> newer);
        if (bases.isEmpty() || overtaking.isPresent()) {
            return numbered(
                    bases.isEmpty() ? catalog.newest() : overtaking.get().number(), checkEarly);
        }
        Manifest newest = bases.get(bases.size() - 1);
        if (withCopies.lastNamedBatch() > last) {
            throw new BackupException.Corrupt("the log has lost its batches after " + last + ", which a backup has"
                    + " seen; --until " + newest.number() + " restores the newest full backup alone");
        }
        if (head.listing().hasLostItsEnd()) {
            throw new BackupException.Corrupt("the log has lost its batches after " + last + "; --until batch:" + last
                    + " restores the state before them");
        }
        catalog.unreadable()
                .tailMap(newest.number())
                .values()
                .forEach(corrupt -> warnings.accept(corrupt.getMessage() + "; an earlier backup and the log are used"));
        for (Increment increment : catalog.increments()) {
            if (increment.batch() == last && increment.base() == newest.number()) {
                return numbered(increment.number(), checkEarly);
            }
        }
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
        boolean isLogged =
                options.scope().table().map(head.checkpoint().scope()::includes).orElse(true);
        var ranges = isLogged
                ? RestorableRanges.of(head, withCopies, options.scope()).ranges()
                : List.<RestorableRanges.Range>of();
        if (LogEnd.find(head, ranges, millis, options.batch()).orElse(null) instanceof LogEnd.AtTime end) {
            return withLog(head, end, backup -> end.period().firstMillisAfter(backup) <= millis, checkEarly);
        }
        var chained = chainedAtTime();
        if (chained.isPresent()) {
            return alone(chained.get());
        }
        var times = ranges.stream().map(RestorableRanges.Range::toString).toList();
        throw new BackupException(Instant.ofEpochMilli(millis) + " cannot be restored. The log has "
                + (times.isEmpty() ? "no time yet" : String.join(", and ", times))
                + ". Choose such a time, or a backup from 'aitta backup list' with --until NUMBER"
                + adviceForSwitch(head, ranges, millis));
    }

    /** The first backup after the wanted time, if it has changes of its own: see {@link BackupRepository#joined}. */
    private Optional<Manifest> chainedAtTime() {
        return catalog.manifests().stream()
                .filter(backup ->
                        options.scope().table().map(backup.scope()::includes).orElse(true))
                .filter(backup ->
                        backup.startedMillis() >= options.untilMillis().orElse(Long.MAX_VALUE))
                .findFirst()
                .filter(backup -> !backup.holdsAllData() && options.batch().isEmpty());
    }

    /** Further sentences, if a time cannot be restored because a table was switched. */
    private String adviceForSwitch(Head head, List<RestorableRanges.Range> ranges, long millis) {
        var copies = withCopies.tableCopies();
        var periods = ClockPeriod.of(head).stream()
                .filter(period -> period.hasTime(millis))
                .toList();
        for (TableSwitch switched : Lists.reverse(head.checkpoint().switches())) {
            if (options.scope().includes(switched.table())
                    && periods.stream()
                            .flatMap(period -> RestorableRanges.holeOf(switched, period, copies).stream())
                            .anyMatch(hole -> hole.contains(millis))) {
                boolean isOfAll = options.scope().table().isEmpty();
                boolean hasStateBefore = (isOfAll || switched.replaces())
                        && ranges.stream().anyMatch(range -> range.contains(switched.fromMillis()));
                return ". The " + switched.describe() + ", and had not been copied anew by the wanted time"
                        + (hasStateBefore
                                ? "; --until " + Instant.ofEpochMilli(switched.fromMillis())
                                        + " restores the state before that switch"
                                : "")
                        + (isOfAll ? "; --table takes another table" : "");
            }
        }
        return "";
    }

    /** Rolls the newest backup forward that was complete before {@code end}, and is of the log's history. */
    private Plan withLog(Head head, LogEnd end, Predicate<Manifest> isBeforeEnd, Consumer<TableBackup> checkEarly)
            throws IOException {
        var bases = RestorableRanges.basesOf(head, catalog).stream()
                .filter(isBeforeEnd)
                .toList();
        var copies = withCopies.tableCopies().stream().filter(isBeforeEnd).toList();
        var forks = new ArrayList<String>();
        for (Manifest base : Lists.reverse(bases)) {
            try {
                Plan plan = rollForward(
                        head, repository.joined(base, options.scope(), OptionalLong.empty()), copies, end, checkEarly);
                forks.forEach(fork -> warnings.accept(fork + "; backup " + base.number() + " is used instead"));
                return plan;
            } catch (BackupException.Forked fork) {
                forks.add(fork.getMessage());
                close();
            }
        }
        throw new BackupException(
                forks.isEmpty()
                        ? "there is no full backup from before batch " + end.lastBatch()
                                + "; choose a backup from 'aitta backup list' with --until NUMBER"
                        : forks.get(0) + "; --until "
                                + bases.get(bases.size() - 1).number() + " restores the full backup alone");
    }

    private Plan rollForward(
            Head head, Manifest base, List<Manifest> copies, LogEnd end, Consumer<TableBackup> checkEarly)
            throws IOException {
        rejectIfPartial(base);
        if (!base.clusterId().equals(head.checkpoint().clusterId())) {
            throw new BackupException.Corrupt("backup " + base.number() + " is of cluster " + base.clusterId()
                    + ", but the log is of cluster " + head.checkpoint().clusterId()
                    + ", so the files of two locations were mixed");
        }
        var inBase = tablesOf(base);
        for (var logged : head.ofGroup().tables().orElseThrow()) {
            base.table(logged.name(), logged.definition().epoch())
                    .filter(inBase::contains)
                    .ifPresent(checkEarly);
        }
        var log = new StagedLog(base, copies, options.scope(), end, options.temporary());
        staged = log;
        log.read(repository.log(), head, progress, header -> false);
        log.checkComplete(warnings);
        var tables = log.tables().stream()
                .map(table -> new TablePlan(table.definition(), table.partitions(), table.parts()))
                .toList();
        if (tables.isEmpty()) {
            throw new BackupException("the log has " + noTable() + " at "
                    + (end instanceof LogEnd.AtTime time
                            ? Instant.ofEpochMilli(time.millis())
                            : "batch " + end.lastBatch())
                    + "; 'aitta backup search' finds when a table was dropped");
        }
        return new Plan(base, log.completeUntil(), end, tables, log.clusterData());
    }

    /** Restores a full backup without the log. */
    private Plan alone(Manifest stored) throws IOException {
        Manifest backup = repository.joined(stored, options.scope(), options.untilMillis());
        rejectIfPartial(backup);
        var tables = new ArrayList<TablePlan>();
        for (TableBackup table : tablesOf(backup)) {
            var parts = table.files().stream()
                    .map(file -> new Part(
                            file.slots(),
                            Optional.of(new BackupFile(backup.directory(), table, file)),
                            Optional.empty(),
                            Part.ALL_CHANGES))
                    .toList();
            tables.add(new TablePlan(table, table.partitions(), parts));
        }
        if (tables.isEmpty()) {
            throw new BackupException("backup " + backup.number() + " holds " + noTable());
        }
        return new Plan(backup, options.untilMillis().orElse(0), null, tables, Optional.empty());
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
