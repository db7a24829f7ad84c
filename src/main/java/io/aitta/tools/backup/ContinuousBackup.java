package io.aitta.tools.backup;

import com.google.common.util.concurrent.Uninterruptibles;
import io.aitta.client.AittaException;
import io.aitta.proto.v1.AnnounceBackupRequest;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.tools.backup.LogBatch.Header;
import io.aitta.tools.backup.Manifest.Scope;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Backs up a cluster until it is stopped: a log of all changes, and a full backup now and then. A restore takes the
 * newest backup before the wanted time, and the log from there on. The log does not depend on the full backups, so it
 * continues during the hours that one of them may take. A table that a load has replaced is copied alone: see {@link TableSwitch}.
 *
 * <p>These tasks run in threads of their own, and each is retried for as long as it fails: {@link #ship},
 * {@link #merge}, {@link #backUpIfDue}, {@link #report}, {@link #followUsers} and {@link #announce}. All state is in the repository. While another process
 * writes the log, this one runs only the first. Only {@link #stop} may be called from other threads.
 */
public final class ContinuousBackup implements AutoCloseable {
    /** The shortest time between two full backups, unless the log has a gap. It limits their number to 8,760 a year. */
    public static final Duration MIN_FULL_INTERVAL = Duration.ofHours(1);

    private static final Duration REPORT_INTERVAL = Duration.ofSeconds(30);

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

    private final BackupRepository repository;
    private final BackupLog log;
    private final BackupSource source;
    private final Options options;
    private final Listener listener;
    private final ChangeShipper shipper;
    private final TaskThreads tasks;
    private final FullBackupSchedule schedule;

    /**
     * The users and scripts that were last offered to the shipper; null if they must be offered again even if they are
     * unchanged.
     */
    private volatile @Nullable ClusterData offered;

    private final Object offerLock = new Object();

    private long mergedBefore;

    /** Whether the cluster has said that a drop is waiting for this backup. */
    private volatile boolean isAwaited;

    private long ticksUntilPass;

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
        this.shipper = new ChangeShipper(repository, source, options.scope(), tuning, new Throttle(listener::note));
        this.tasks = new TaskThreads(listener::note, this::stop);
        this.schedule =
                new FullBackupSchedule(repository, source, options, listener, shipper, tasks, () -> offered = null);
    }

    /** Makes {@link #run} return. */
    public void stop() {
        tasks.stop();
        repository.storage().stopRetrying();
        schedule.stop();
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
                long ticks = Math.ceilDiv(options.interval().toNanos(), second.toNanos());
                threads.add(tasks.start(
                        "shipping changes",
                        options.interval().dividedBy(ticks),
                        options.interval(),
                        () -> shipIfDue(ticks)));
                threads.add(tasks.start("announcing the backup to the cluster", second, second, () -> announce(false)));
                threads.add(tasks.start("merging the log", second, MAX_RETRY_PAUSE, this::merge));
                threads.add(
                        tasks.start("the full backup or the retention", second, MAX_RETRY_PAUSE, this::backUpIfDue));
                threads.add(tasks.start("reporting to the cluster", REPORT_INTERVAL, REPORT_INTERVAL, this::report));
                threads.add(tasks.start("reading the users", second, MAX_RETRY_PAUSE, this::followUsers));
                tasks.pause(Long.MAX_VALUE);
            } finally {
                stop();
                threads.forEach(Thread::interrupt);
                threads.forEach(thread -> Uninterruptibles.joinUninterruptibly(thread, 10, TimeUnit.SECONDS));
                announceStop();
            }
        }
        tasks.throwIfFailed();
    }

    /** Rejects a backup that could never succeed, for example because the location belongs to another cluster. */
    void check() throws IOException {
        new FullBackups(repository, source, options.scope()).checkPossible(repository.catalog());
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

    /** Ships once in so many ticks, or at each tick while a drop is waiting. */
    private boolean shipIfDue(long ticks) throws IOException {
        if (--ticksUntilPass > 0 && !isAwaited) {
            return false;
        }
        boolean hasMore = ship();
        ticksUntilPass = hasMore ? 0 : ticks;
        return hasMore;
    }

    /** Makes drops wait for this backup, also while {@link #ship} is blocked by an outage of the location. */
    private boolean announce(boolean isStopping) {
        if (!shipper.log().isStandingBy()) {
            var restorable = schedule.restorable();
            isAwaited = source.announce(AnnounceBackupRequest.newBuilder()
                    .setLocation(repository.location())
                    .setTable(options.scope().table().orElse(""))
                    .setShippedEpoch(restorable.epoch())
                    .addAllBehind(restorable.behind())
                    .setStopping(isStopping)
                    .build());
        }
        return false;
    }

    private void announceStop() {
        try {
            announce(true);
        } catch (AittaException failure) {
            listener.note("the cluster was not told that this backup stops, so drops wait for it for up to 30 s: "
                    + failure.messageWithReason());
        }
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

    boolean backUpIfDue() throws IOException {
        return schedule.backUpIfDue();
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
        schedule.record();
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

    @Override
    public void close() {
        shipper.close();
    }
}
