package io.aitta.tools.backup;

import static java.util.Objects.requireNonNull;

import com.google.common.base.Throwables;
import com.google.common.util.concurrent.Uninterruptibles;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.client.AittaException;
import io.aitta.common.Backoff;
import io.aitta.common.Exceptions;
import io.aitta.proto.v1.BackupProblem;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.tools.backup.BackupRepository.Catalog;
import io.aitta.tools.backup.LogBatch.Gap;
import io.aitta.tools.backup.LogBatch.Header;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.transfer.Failures;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Backs up a cluster until it is stopped: a log of all changes, and a full backup now and then. A restore takes the
 * newest backup before the wanted time, and the log from there on. The log does not depend on the full backups, so it
 * continues during the hours that one of them may take. A table that a load has replaced is copied alone: see {@link TableSwitch}.
 *
 * <p>Four tasks run in threads of their own, and each is retried for as long as it fails: {@link #ship},
 * {@link #merge}, {@link #backUpIfDue}, {@link #report} and {@link #followUsers}. All state is in the repository. While another process
 * writes the log, this one runs none of the last three. Only {@link #stop} may be called from other threads.
 */
public final class ContinuousBackup implements AutoCloseable {
    /** The shortest time between two full backups, unless the log has a gap. It limits their number to 8,760 a year. */
    public static final Duration MIN_FULL_INTERVAL = Duration.ofHours(1);

    /**
     * The longest time between two full backups. With it, a restore reads at most about 1,000 log files of a quiet
     * cluster.
     */
    private static final Duration MAX_FULL_INTERVAL = Duration.ofDays(7);

    /** A log of this size is replayed within seconds, so a full backup would not shorten a restore noticeably. */
    private static final long SMALL_LOG_BYTES = 64 << 20;

    private static final Duration REPORT_INTERVAL = Duration.ofSeconds(30);

    /** A backup's age counts from the last batch before its end, so it may be this much younger. */
    private static final Duration AGE_MARGIN = Duration.ofMinutes(1);

    private static final Duration MAX_RETRY_PAUSE = Duration.ofMinutes(1);

    /**
     * The options of a continuous backup.
     *
     * @param interval the time from one batch of changes to the next
     * @param retention for how long each point in time stays restorable; empty to delete nothing
     */
    public record Options(Scope scope, Duration interval, Optional<Duration> retention) {}

    /**
     * Sizes that only tests change.
     *
     * @param batchBytes the approximate limit on the size of the changes in one batch
     * @param groupAge the age of a group at which the next batch starts a new group. A new group also starts when the
     *     group's size reaches {@code groupBytes}
     * @param idleInterval the time between batches while nothing changes
     * @param maxAlwaysRead up to this many partitions, all are read in each pass. With more partitions, those without
     *     new log entries are skipped
     */
    record Tuning(long batchBytes, Duration groupAge, long groupBytes, Duration idleInterval, int maxAlwaysRead) {
        static final Tuning NORMAL = new Tuning(32 << 20, Duration.ofMinutes(10), 1 << 30, Duration.ofSeconds(10), 64);
    }

    /** Receives what happens. It is called from any thread. */
    public interface Listener {
        /** A full backup or a table copy is complete. */
        void backedUp(Manifest backup);

        /** Reports the progress of the backup to the cluster. Not called for a backup of tables only. */
        void record(RecordBackupRequest request);

        /** A sentence about a decision, or about a problem that does not stop the backup. */
        void note(String sentence);
    }

    @FunctionalInterface
    private interface Task {
        /** Returns whether the task should run again at once. */
        boolean run() throws IOException;
    }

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
    private final BackupLog log;
    private final BackupSource source;
    private final Options options;
    private final Listener listener;
    private final ChangeShipper shipper;
    private final FullBackups fullBackups;
    private final CountDownLatch stopped = new CountDownLatch(1);
    private final AtomicReference<@Nullable Throwable> fatal = new AtomicReference<>();

    /** The newest full backup; null if there is none, or if it has not been looked up yet. */
    private volatile @Nullable Base base;

    /** The full backup in progress, or the last one; null before the first. */
    private volatile @Nullable BackupCreator creator;

    /**
     * The users and scripts that were last offered to the shipper; null if they must be offered again even if they are
     * unchanged.
     */
    private volatile @Nullable ClusterData offered;

    private final Object offerLock = new Object();

    private long mergedBefore;

    /** When the catalog was last read, by the log's steady clock; empty if it must be read again. */
    private OptionalLong catalogMillis = OptionalLong.empty();

    private boolean mayResume = true;

    public ContinuousBackup(BackupRepository repository, BackupSource source, Options options, Listener listener) {
        this(repository, source, options, listener, Tuning.NORMAL);
    }

    ContinuousBackup(
            BackupRepository repository, BackupSource source, Options options, Listener listener, Tuning tuning) {
        this.repository = repository;
        this.log = repository.log();
        this.source = source;
        this.options = options;
        this.listener = listener;
        this.fullBackups = new FullBackups(repository, source, options.scope());
        this.shipper = new ChangeShipper(repository, source, options.scope(), tuning, new Throttle(listener::note));
    }

    /** Makes {@link #run} return. */
    public void stop() {
        stopped.countDown();
        var running = creator;
        if (running != null) {
            running.stop();
        }
    }

    /**
     * Runs until {@link #stop} is called, or the thread is interrupted. Any failure before the first batch is thrown,
     * so that a wrong configuration shows at once. Later failures are retried, and only thrown if waiting cannot cure
     * them.
     *
     * @throws BackupException if the backup was rejected, or the location cannot be used
     * @throws AittaException if the cluster cannot be read at first, or denies a request later
     */
    @SuppressWarnings("try")
    public void run() throws IOException {
        check();
        try (var lock = repository.storage().lock(BackupLog.LOCK).orElse(null)) {
            repository.storage().abortUploads(BackupLog.DIRECTORY);
            ship();
            var threads = new ArrayList<Thread>();
            var second = Duration.ofSeconds(1);
            try {
                threads.add(start("shipping changes", options.interval(), options.interval(), this::ship));
                threads.add(start("merging the log", second, MAX_RETRY_PAUSE, this::merge));
                threads.add(start("the full backup or the retention", second, MAX_RETRY_PAUSE, this::backUpIfDue));
                threads.add(start("reporting to the cluster", REPORT_INTERVAL, REPORT_INTERVAL, this::report));
                threads.add(start("reading the users", second, MAX_RETRY_PAUSE, this::followUsers));
                pause(Long.MAX_VALUE);
            } finally {
                stop();
                threads.forEach(Thread::interrupt);
                threads.forEach(thread -> Uninterruptibles.joinUninterruptibly(thread, 10, TimeUnit.SECONDS));
            }
        }
        if (fatal.get() != null) {
            Throwables.throwIfUnchecked(fatal.get());
            throw new IllegalStateException(fatal.get());
        }
    }

    /** Rejects a backup that could never succeed, for example because the location belongs to another cluster. */
    void check() throws IOException {
        fullBackups.checkPossible(repository.catalog());
    }

    private Thread start(String name, Duration interval, Duration maxRetryPause, Task task) {
        var thread = new Thread(() -> repeat(name, interval, maxRetryPause, task), "aitta-backup-follow");
        thread.setDaemon(true);
        thread.setUncaughtExceptionHandler((failed, failure) -> {
            fatal.compareAndSet(null, failure);
            stop();
        });
        thread.start();
        return thread;
    }

    private void repeat(String name, Duration interval, Duration maxRetryPause, Task task) {
        var backoff = new Backoff(interval.toNanos(), maxRetryPause.toNanos());
        var warnings = new Throttle(listener::note);
        int failures = 0;
        long pauseNanos;
        do {
            long startNanos = System.nanoTime();
            try {
                pauseNanos = task.run() ? 0 : interval.toNanos() - (System.nanoTime() - startNanos);
                if (failures > 0) {
                    listener.note(name + " works again");
                }
                failures = 0;
            } catch (IOException | RuntimeException e) {
                if (stopped.getCount() == 0) {
                    // Stopping interrupts this thread, and each library reports that with an exception of its own.
                    return;
                }
                if (!isTransient(e)) {
                    Throwables.throwIfUnchecked(e);
                    throw new BackupException(describe(e), e);
                }
                warnings.accept(name + " failed, and is retried: " + describe(e));
                pauseNanos = backoff.delay(failures++);
            }
        } while (pause(pauseNanos));
    }

    /** Whether retrying may help. Each pass begins with a new topology, so it may even cure a rejection. */
    private static boolean isTransient(Exception failure) {
        if (Failures.isDenial(failure)
                || failure instanceof BackupException.Mismatch
                || failure instanceof BackupException.Denied) {
            return false;
        }
        return failure instanceof AittaException
                || failure instanceof IOException
                || failure instanceof BackupException;
    }

    private static String describe(Exception failure) {
        if (failure instanceof AittaException ofCluster) {
            return ofCluster.messageWithReason();
        }
        return failure instanceof BackupException ? Exceptions.messageOf(failure) : failure.toString();
    }

    /** Returns false if the backup was stopped. */
    private boolean pause(long nanos) {
        try {
            return !stopped.await(nanos, TimeUnit.NANOSECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    // ---- the tasks

    /** Ships one batch. It must have succeeded once before any other task runs. */
    boolean ship() throws IOException {
        boolean hasMore = shipper.ship();
        // If another process has written the log's first batch meanwhile, the shipper does not know the end of the log
        // yet, which the other tasks need.
        while (!shipper.log().hasProgress()) {
            hasMore = shipper.ship();
        }
        return hasMore;
    }

    /** Whether this process writes the log, rather than standing by for another one. */
    boolean isWriting() {
        return shipper.log().isWriting();
    }

    /** Merges the groups of the log that are complete. */
    boolean merge() throws IOException {
        Header newest = shipper.log().progress().newest();
        if (isWriting() && mergedBefore != newest.group()) {
            log.merge(newest, (corrupt, gap) -> {
                if (shipper.offer(gap)) {
                    listener.note(corrupt.getMessage() + "; later times need a later full backup");
                }
            });
            mergedBefore = newest.group();
        }
        return false;
    }

    /** Makes a full backup or a table copy if one is due. After that, and once an hour, it applies the retention. */
    boolean backUpIfDue() throws IOException {
        if (!isWriting()) {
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
        offered = null;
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
        if (stopped.getCount() == 0) {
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
        var oldest = options.retention().flatMap(retention -> backups.stream()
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
     * Reports the progress of the backup to the cluster, and passes the users and scripts to the shipper if they have
     * changed.
     */
    boolean report() {
        if (!isWriting()) {
            offered = null;
            return false;
        }
        record();
        if (!options.scope().tablesOnly()) {
            offerClusterData();
        }
        return false;
    }

    /** A change of the users does not wait for the next report: a restore of the time in between would bring back a revoked user. */
    boolean followUsers() {
        var last = offered;
        if (isWriting()
                && !options.scope().tablesOnly()
                && (last == null || !last.users().equals(source.users()))) {
            offerClusterData();
        }
        return false;
    }

    private void offerClusterData() {
        // Two threads call this method, and an older reading must not replace a newer one.
        synchronized (offerLock) {
            ClusterData data = source.clusterData();
            if (!data.equals(offered)) {
                offered = data;
                shipper.offer(data);
            }
        }
    }

    /**
     * Reports to the cluster up to which time the backup can be restored. While a gap in the log awaits a new full
     * backup, the report says so, and has the time of the last full backup, so that the lag grows.
     */
    private void record() {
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

    @Override
    public void close() {
        shipper.close();
    }

    /** Passes on a few warnings a minute, because an outage would repeat them in each pass and for each partition. */
    static final class Throttle implements Consumer<String> {
        private static final int PER_MINUTE = 5;

        private final Consumer<String> warnings;

        @GuardedBy("this")
        private final Set<String> recent = new HashSet<>();

        @GuardedBy("this")
        private long minuteStartNanos = System.nanoTime();

        Throttle(Consumer<String> warnings) {
            this.warnings = warnings;
        }

        @Override
        public synchronized void accept(String sentence) {
            if (System.nanoTime() - minuteStartNanos >= TimeUnit.MINUTES.toNanos(1)) {
                minuteStartNanos = System.nanoTime();
                recent.clear();
            }
            if (recent.size() < PER_MINUTE && recent.add(sentence)) {
                warnings.accept(sentence);
            }
        }
    }
}
