package io.aitta.tools.backup;

import static io.aitta.tools.backup.ContinuousBackup.MIN_FULL_INTERVAL;
import static java.util.Objects.requireNonNull;

import io.aitta.proto.v1.BackupProblem;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.tools.backup.BackupRepository.Catalog;
import io.aitta.tools.backup.ChangeShipper.Shipped;
import io.aitta.tools.backup.ContinuousBackup.Listener;
import io.aitta.tools.backup.ContinuousBackup.Options;
import io.aitta.tools.backup.LogBatch.Gap;
import io.aitta.tools.backup.LogBatch.Header;
import io.aitta.tools.backup.Manifest.Scope;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * The full backups and table copies of a {@link ContinuousBackup}: when they are due, when they are deleted, and up to
 * which time they can be rolled forward. Only {@link #stop}, {@link #record} and {@link #restorable} may run beside {@link #backUpIfDue}.
 */
final class FullBackupSchedule {
    /**
     * The longest time between two full backups. With it, a restore reads at most about 1,000 log files of a quiet
     * cluster.
     */
    private static final Duration MAX_FULL_INTERVAL = Duration.ofDays(7);

    /** A log of this size is replayed within seconds, so a full backup would not shorten a restore noticeably. */
    private static final long SMALL_LOG_BYTES = 64 << 20;

    /** A backup's age counts from the last batch before its end, so it may be this much younger. */
    private static final Duration AGE_MARGIN = Duration.ofMinutes(1);

    @FunctionalInterface
    private interface Creation {
        Manifest run(BackupCreator creator, boolean isLocked) throws IOException;
    }

    /** Whether a full backup is of the same history as the log. */
    private enum History {
        UNCHECKED,
        SAME,
        FORKED
    }

    /** The newest full backup, and the table copies since. */
    private record Base(Manifest manifest, List<Manifest> copies, History history) {}

    private final BackupRepository repository;
    private final BackupSource source;
    private final Options options;
    private final Listener listener;
    private final ChangeShipper shipper;
    private final TaskThreads tasks;
    private final Runnable offerAgain;
    private final FullBackups fullBackups;

    /** The newest full backup; null if there is none, or if it has not been looked up yet. */
    private volatile @Nullable Base base;

    /** The full backup in progress, or the last one; null before the first. */
    private volatile @Nullable BackupCreator creator;

    /** When the catalog was last read, by the log's steady clock; empty if it must be read again. */
    private OptionalLong catalogMillis = OptionalLong.empty();

    private boolean mayResume = true;

    /** @param offerAgain has the users and scripts offered to the shipper again, even if they are unchanged */
    FullBackupSchedule(
            BackupRepository repository,
            BackupSource source,
            Options options,
            Listener listener,
            ChangeShipper shipper,
            TaskThreads tasks,
            Runnable offerAgain) {
        this.repository = repository;
        this.source = source;
        this.options = options;
        this.listener = listener;
        this.shipper = shipper;
        this.tasks = tasks;
        this.offerAgain = offerAgain;
        this.fullBackups = new FullBackups(repository, source, options.scope());
    }

    /** Stops the backup in progress. */
    void stop() {
        var running = creator;
        if (running != null) {
            running.stop();
        }
    }

    /** Makes a full backup or a table copy if one is due. After that, and once an hour, it applies the retention. */
    boolean backUpIfDue() throws IOException {
        if (!shipper.log().isWriting()) {
            catalogMillis = OptionalLong.empty();
            return false;
        }
        Header newest = shipper.log().progress().newest();
        if (catalogMillis.isEmpty()
                || newest.steadyMillis() - catalogMillis.getAsLong() >= MIN_FULL_INTERVAL.toMillis()) {
            new Claims(repository.storage()).claimAll(options.scope());
            var catalog = repository.catalog();
            findBase(catalog);
            // Set this first, so that a deletion that keeps failing does not keep the full backup from being made.
            catalogMillis = OptionalLong.of(newest.steadyMillis());
            applyRetention(catalog, newest);
        }
        var reason = reasonForFullBackup(newest);
        if (reason.isEmpty()) {
            return copySwitchedTable(requireNonNull(base)) || checkHistoryOfBase(newest);
        }
        listener.note("making a full backup, because " + reason.get());
        Manifest made = backUp();
        base = new Base(made, List.of(), History.UNCHECKED);
        // Ship the users and scripts again: a restore takes them from the new backup, unless the log has later ones.
        offerAgain.run();
        catalogMillis = OptionalLong.empty();
        listener.backedUp(made);
        record();
        return true;
    }

    private void findBase(Catalog catalog) {
        var full = fullBackups.newest(catalog);
        if (full.isEmpty()) {
            base = null;
            return;
        }
        var copies = catalog.tableCopies().stream()
                .filter(copy -> copy.number() > full.get().number())
                .toList();
        Base last = base;
        if (last == null
                || !last.manifest().directory().equals(full.get().directory())
                || !last.copies().equals(copies)) {
            base = new Base(full.get(), copies, History.UNCHECKED);
        }
    }

    private BaseBackups basesOf(Base last) {
        return BaseBackups.of(
                last.manifest(), last.copies(), shipper.log().progress().checkpoint());
    }

    /** Returns whether a table was copied. */
    private boolean copySwitchedTable(Base last) throws IOException {
        TableSwitch switched = fullBackups.nextToCopy(basesOf(last)).orElse(null);
        if (switched == null) {
            return false;
        }
        listener.note(switched.describe() + ", so it is copied anew");
        boolean resumes = mayResume && fullBackups.canResumeCopy(switched, gaps(), listener::note);
        // A copy that seems to fail may be complete all the same.
        catalogMillis = OptionalLong.empty();
        Manifest made = create(
                Scope.of(switched.table()),
                (copier, isLocked) -> copier.createCopyFor(options.scope(), resumes, isLocked));
        if (!switched.precedes(made)) {
            throw new BackupException("the log has lost batch " + switched.attachedIn()
                    + ", so it does not continue backup " + made.number());
        }
        findBase(repository.catalog());
        listener.backedUp(made);
        record();
        return true;
    }

    /** Once the log has caught up with the newest full backup, returns whether they are of different histories. */
    private boolean checkHistoryOfBase(Header newest) throws IOException {
        Base last = base;
        // The batch that follows the backup's end may have been read before that end.
        if (last == null
                || last.history() != History.UNCHECKED
                || !newest.behind().isEmpty()
                || basesOf(last).all().stream()
                        .anyMatch(backup -> newest.sequence()
                                <= backup.log().orElseThrow().end().batch() + 1)) {
            return false;
        }
        boolean hasForked = fullBackups.hasForked(basesOf(last));
        base = new Base(last.manifest(), last.copies(), hasForked ? History.FORKED : History.SAME);
        return hasForked;
    }

    private List<Gap> gaps() {
        return shipper.log().progress().checkpoint().gaps();
    }

    /** Whether a backup can be rolled forward to the end of the log. */
    private boolean reachesEndOfLog(Base backup) {
        return backup.history() != History.FORKED && gaps().stream().allMatch(gap -> gap.precedes(backup.manifest()));
    }

    /** What a restore can reach: the log is of no use for a table until a full backup or a copy precedes it. */
    Shipped restorable() {
        Shipped logged = shipper.shipped();
        Base last = base;
        if (last == null || !reachesEndOfLog(last)) {
            return new Shipped(0, Set.of());
        }
        var behind = new TreeSet<>(logged.behind());
        basesOf(last).awaited().forEach(switched -> behind.add(switched.table()));
        return new Shipped(logged.epoch(), behind);
    }

    /** The reason why a full backup is due, for a message; empty if none is due. */
    private Optional<String> reasonForFullBackup(Header newest) {
        Base last = base;
        if (last == null) {
            return Optional.of("there is none yet");
        }
        Manifest backup = last.manifest();
        if (!reachesEndOfLog(last)) {
            return Optional.of("the log lacks changes since backup " + backup.number());
        }
        if (backup.log().isEmpty()) {
            return Optional.of("backup " + backup.number() + " does not say where in the log it began");
        }
        return reasonToReplace(
                ageOf(backup, newest),
                backup.bytes(),
                newest.bytesBefore() - backup.log().get().start().bytesBefore(),
                options.retention());
    }

    /** The age by the log's steady clock, so that a wrong clock neither causes full backups nor deletes any. */
    private static Duration ageOf(Manifest backup, Header newest) {
        long end = backup.log().map(span -> span.end().steadyMillis()).orElseGet(backup::restorableFromMillis);
        return Duration.ofMillis(newest.steadyMillis() - end);
    }

    /**
     * Decides whether to make a new full backup, although the log has all changes since the last one. When those
     * changes have become as large as the backup, a new backup about halves what a restore reads. All full backups
     * together then take no more than twice the space of the log, even if every change adds a key.
     *
     * @return the reason for a new full backup, for a message; empty if none is needed
     */
    static Optional<String> reasonToReplace(
            Duration age, long backupBytes, long logBytes, Optional<Duration> retention) {
        if (age.compareTo(MIN_FULL_INTERVAL) < 0) {
            return Optional.empty();
        }
        if (logBytes > Math.max(backupBytes, SMALL_LOG_BYTES)) {
            return Optional.of("the changes since the last one are larger than it is");
        }
        boolean isOld = age.compareTo(MAX_FULL_INTERVAL) >= 0
                || retention.filter(limit -> age.compareTo(limit) >= 0).isPresent();
        return isOld ? Optional.of("the last one is " + age.toHours() + " hours old") : Optional.empty();
    }

    private Manifest backUp() throws IOException {
        boolean resumes = mayResume && fullBackups.canResume(gaps(), listener::note);
        return create(options.scope(), (full, isLocked) -> full.create(resumes, isLocked, OptionalLong.empty()));
    }

    private Manifest create(Scope scope, Creation creation) throws IOException {
        creator = new BackupCreator(repository, source, scope, state -> {}, listener::note);
        if (tasks.isStopped()) {
            creator.stop();
        }
        mayResume = true;
        try (var lock = repository.storage().lock(BackupRepository.LOCK).orElse(null)) {
            return creation.run(creator, lock != null);
        } catch (BackupException.Corrupt corrupt) {
            mayResume = false;
            throw corrupt;
        }
    }

    /** Keeps the newest backup from before the retention period, all later ones, and the log since its start. */
    private void applyRetention(Catalog catalog, Header newest) throws IOException {
        var backups = catalog.fullBackups(options.scope());
        if (backups.isEmpty()) {
            return;
        }
        var oldest = options.retention()
                .flatMap(retention -> backups.stream()
                        .filter(backup -> ageOf(backup, newest).compareTo(retention.plus(AGE_MARGIN)) >= 0)
                        .reduce((older, newer) -> newer));
        Retention.deleteBefore(
                repository,
                catalog,
                backups.get(backups.size() - 1),
                oldest.map(Manifest::number),
                Optional.empty(),
                listener::note);
    }

    /**
     * Reports to the cluster up to which time the backup can be restored. While a gap in the log awaits a new full
     * backup, the report says so, and has the time of the last full backup, so that the lag grows.
     */
    void record() {
        Base last = base;
        Header newest = shipper.log().progress().newest();
        long until = newest.completeUntil(options.scope());
        if (last != null) {
            // A switched table counts as behind until its copy is complete.
            until = basesOf(last).awaited().stream()
                    .mapToLong(TableSwitch::fromMillis)
                    .reduce(until, Math::min);
        }
        // The time is 0 if a table could not be read yet.
        if (options.scope().tablesOnly() || last == null || until == 0 && reachesEndOfLog(last)) {
            return;
        }
        var report = RecordBackupRequest.newBuilder()
                .setLocation(repository.location())
                .setNumber(last.manifest().number())
                .setStartedMillis(until)
                .setContinuous(true);
        if (!reachesEndOfLog(last)) {
            // A wrong clock may have dated the full backup into the future, and the cluster rejects such a time.
            report.setProblem(BackupProblem.BACKUP_PROBLEM_GAP)
                    .setStartedMillis(Math.min(last.manifest().startedMillis(), newest.readMillis()));
        }
        listener.record(report.build());
    }
}
