package io.aitta.tools.backup;

import io.aitta.client.AittaException;
import io.aitta.tools.backup.BackupException.Corrupt;
import io.aitta.tools.backup.BackupRepository.Catalog;
import io.aitta.tools.backup.ContinuousBackup.Tuning;
import io.aitta.tools.backup.LogBatch.Gap;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.transfer.Failures;
import java.io.Closeable;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/**
 * One run of {@code backup create}. It runs the {@link ChangeShipper} until the log has every write that was
 * acknowledged before the start. If the log continues a full backup, an {@link Increment} then names the log's end.
 * Otherwise, or if the options ask for it, the run makes a full backup, which the next run's changes continue. Before
 * the increment, it copies each table that a load has replaced: see {@link TableSwitch}.
 *
 * <p>A location has one log. If that log belongs to another process or scope, the run only makes a full backup.
 *
 * <p>For one use. Only {@link #stop} may be called from other threads.
 */
public final class ScheduledBackup {
    /**
     * The options of a backup.
     *
     * @param full whether to make a full backup, even if the log continues an earlier one
     * @param resume whether to resume an interrupted full backup. An interrupted shipment always continues
     * @param longestChain the maximum number of backups from one full backup to the next
     * @param verifiesBase whether to verify the full backup and the earlier log that an incremental backup needs. If
     *     they are corrupt, a full backup is made
     */
    public record Options(Scope scope, boolean full, boolean resume, int longestChain, boolean verifiesBase) {
        public static Options of(Scope scope) {
            return new Options(scope, false, false, Integer.MAX_VALUE, true);
        }
    }

    @FunctionalInterface
    private interface Step {
        boolean run() throws IOException;
    }

    /** What this run has added to the log. */
    private record Shipped(long bytes, List<Increment.Table> tables) {}

    /** The pause after a pass without progress, as a multiple of the first pause of a full backup. */
    private static final int PAUSE_FACTOR = 5;

    private final BackupRepository repository;
    private final BackupLog log;
    private final BackupSource source;
    private final Options options;
    private final FullBackups fullBackups;
    private final BackupProgress progress;
    private final PartitionBackup.Timeout timeout;
    private final Tuning tuning;
    private final long segmentBytes;
    private volatile boolean isStopped;

    /** Makes the next full backup or table copy, or the one in progress. A creator can be used only once. */
    private volatile BackupCreator creator;

    /**
     * @param listener receives the progress, from any thread but never concurrently
     * @param warnings receives a message for each non-fatal problem; called in the same way
     */
    public ScheduledBackup(
            BackupRepository repository,
            BackupSource source,
            Options options,
            Consumer<BackupProgress.State> listener,
            Consumer<String> warnings) {
        this(
                repository,
                source,
                options,
                new BackupProgress(listener, warnings),
                PartitionBackup.Timeout.NORMAL,
                PartitionBackup.SEGMENT_BYTES,
                Tuning.NORMAL);
    }

    ScheduledBackup(
            BackupRepository repository,
            BackupSource source,
            Options options,
            BackupProgress progress,
            PartitionBackup.Timeout timeout,
            long segmentBytes,
            Tuning tuning) {
        this.repository = repository;
        this.log = repository.log();
        this.source = source;
        this.options = options;
        this.fullBackups = new FullBackups(repository, source, options.scope());
        this.progress = progress;
        this.timeout = timeout;
        this.tuning = tuning;
        this.segmentBytes = segmentBytes;
        this.creator = new BackupCreator(repository, source, options.scope(), progress, timeout, segmentBytes);
    }

    /** Asks the backup to stop. {@link #run} then throws, and the backup can be resumed. */
    public void stop() {
        isStopped = true;
        repository.storage().stopRetrying();
        creator.stop();
    }

    private void renewCreator(Scope scope) {
        creator = new BackupCreator(repository, source, scope, progress, timeout, segmentBytes);
        if (isStopped) {
            creator.stop();
        }
    }

    /**
     * Creates the backup.
     *
     * @throws BackupException if the backup was rejected or stopped
     * @throws AittaException if the cluster cannot be read
     */
    @SuppressWarnings("try")
    public Backup run() throws IOException {
        fullBackups.checkPossible(repository.catalog());
        BackupCreator.tablesIn(source.topology(), options.scope());
        try (var lock = repository.storage().lock(BackupRepository.LOCK).orElse(null)) {
            var catalog = repository.catalog();
            Optional<Closeable> logLock;
            try {
                logLock = repository.storage().lock(BackupLog.LOCK);
            } catch (BackupException followed) {
                return withoutLog("another process writes the log", lock != null);
            }
            var warnings = new Throttle(progress::warn);
            try (var ofLog = logLock.orElse(null);
                    var shipper = new ChangeShipper(repository, source, options.scope(), tuning, warnings)) {
                return withLog(shipper, catalog, lock != null);
            }
        }
    }

    private Backup withLog(ChangeShipper shipper, Catalog catalog, boolean isLocked) throws IOException {
        long started = source.now().toEpochMilli();
        if (!options.scope().tablesOnly()) {
            shipper.offer(BackupCreator.clusterData(source));
        }
        if (shipper.findsLogOfAnotherScope()) {
            return withoutLog("the log has another --table or --tables-only", isLocked);
        }
        if (isLocked && !options.resume()) {
            creator.discard(catalog.unfinished());
        }
        repository.storage().abortUploads(BackupLog.DIRECTORY);
        if (!catchUp(shipper) || mergeFindsAGap(shipper) && !catchUp(shipper)) {
            return withoutLog("another process writes the log", isLocked);
        }
        var checkpoint = shipper.log().progress().checkpoint();
        var base = usableBase(catalog, checkpoint, shipper.log().firstBatch());
        boolean resumes = options.resume() && fullBackups.canResume(checkpoint.gaps(), progress::warn);
        if (base.isPresent() && !resumes) {
            catalog.unreadable().values().forEach(corrupt -> progress.warn(corrupt.getMessage() + "; it is ignored"));
            return increment(shipper, base.get(), catalog.newest() + 1, started, isLocked);
        }
        // The restore of a full backup needs the new batches too.
        readBack(shipper);
        // The nodes retain their binlogs from the backup's start, and the next run needs them from the log's end.
        Manifest full = creator.create(
                resumes,
                isLocked,
                OptionalLong.of(shipper.log().progress().newest().readMillis()));
        renewCreator(options.scope());
        // A resumed backup may have begun before a switch.
        var bases = BaseBackups.of(full, List.of(), checkpoint);
        return bases.awaited().isEmpty() ? full : increment(shipper, bases, full.number() + 1, started, isLocked);
    }

    /** Copies the tables that were switched, and completes an incremental backup. They are numbered from {@code firstNumber}. */
    private Increment increment(
            ChangeShipper shipper, BaseBackups found, int firstNumber, long started, boolean isLocked)
            throws IOException {
        var copies = new ArrayList<>(found.copies());
        var bases = found;
        int number = firstNumber;
        for (int attempts = 0; !bases.awaited().isEmpty(); attempts++) {
            if (attempts == found.awaited().size() + BackupRun.MAX_SWITCHES) {
                throw new BackupException.TableReplaced(bases.awaited().get(0).table());
            }
            var next = fullBackups.nextToCopy(bases);
            if (next.isPresent()) {
                repository.checkNotOvertaken(number++);
                copies.add(
                        copy(next.get(), shipper.log().progress().checkpoint().gaps(), isLocked));
            } else {
                shipAgain(shipper, found.full());
            }
            bases = BaseBackups.of(
                    found.full(), copies, shipper.log().progress().checkpoint());
        }
        var shipped = readBack(shipper);
        var increment = new Increment(
                number,
                started,
                options.scope(),
                bases.full().number(),
                shipper.log().progress().newest().sequence(),
                shipper.log().newestId(),
                shipped.bytes(),
                shipped.tables(),
                bases.copies().stream().map(Manifest::number).toList());
        repository.complete(increment);
        return increment;
    }

    private Manifest copy(TableSwitch switched, List<Gap> gaps, boolean isLocked) throws IOException {
        progress.warn(switched.describe() + ", so it is copied anew");
        boolean resumes = options.resume() && fullBackups.canResumeCopy(switched, gaps, progress::warn);
        renewCreator(Scope.of(switched.table()));
        Manifest copy = creator.createCopyFor(options.scope(), resumes, isLocked);
        renewCreator(options.scope());
        return copy;
    }

    /** Lets the log learn that a switched table was dropped or switched again before it was copied. */
    private void shipAgain(ChangeShipper shipper, Manifest full) throws IOException {
        pause();
        if (!catchUp(shipper)
                || !shipper.log().progress().checkpoint().gaps().stream().allMatch(gap -> gap.precedes(full))) {
            throw new BackupException("the log in '" + repository.location()
                    + "' has got a gap or another writer while a table was copied; start the backup again");
        }
    }

    private Manifest withoutLog(String reason, boolean isLocked) throws IOException {
        if (!options.full()) {
            progress.warn("this backup is a full one, because " + reason + " in '" + repository.location()
                    + "'. Incremental backups need a location of their own");
        }
        return creator.create(options.resume(), isLocked, OptionalLong.empty());
    }

    /**
     * Ships at least one pass, and until every partition has been read to where its binlog ended at first.
     *
     * @return false if another process writes the log
     */
    private boolean catchUp(ChangeShipper shipper) throws IOException {
        long progressNanos = source.nanoTime();
        while (true) {
            creator.canStopped();
            long bytesBefore = shipper.log().bytesOfChanges();
            long behindBefore = shipper.entriesBehind();
            boolean hasMore = retrying(shipper::ship);
            long shipped = shipper.log().bytesOfChanges() - bytesBefore;
            // The changes are written now, and read back later.
            progress.willVerify(2 * shipped);
            progress.verified(shipped);
            if (shipper.log().isStandingBy() || shipper.hasCaughtUp()) {
                return !shipper.log().isStandingBy();
            }
            if (shipper.entriesBehind() != behindBefore) {
                progressNanos = source.nanoTime();
            } else if (isOverdue(progressNanos)) {
                throw new BackupException("the changes of some tables could not be read for "
                        + timeout.retry().toSeconds() + " s; 'aitta check' tells why. The next backup continues here");
            }
            if (!hasMore) {
                pause();
            }
        }
    }

    /** Repeats a step that reads from the cluster, because a node may be lost or a primary may change. */
    private boolean retrying(Step step) throws IOException {
        long startNanos = source.nanoTime();
        for (int retries = 0; ; retries++) {
            try {
                return step.run();
            } catch (AittaException failure) {
                if (!Failures.isTemporary(failure) || isOverdue(startNanos)) {
                    throw failure;
                } else if (retries == 0) {
                    progress.warn("a request failed, and is retried: " + failure.messageWithReason());
                }
                pause();
            }
        }
    }

    private void pause() {
        creator.pause(PAUSE_FACTOR * timeout.firstPause().toMillis());
    }

    private boolean isOverdue(long sinceNanos) {
        return source.nanoTime() - sinceNanos >= timeout.retry().toNanos();
    }

    /** Merges the batches of earlier runs. Returns whether one is corrupt, which the next batch must record. */
    private boolean mergeFindsAGap(ChangeShipper shipper) throws IOException {
        var found = new AtomicBoolean();
        log.merge(shipper.log().progress().newest(), (corrupt, gap) -> {
            if (shipper.offer(gap)) {
                progress.warn(corrupt.getMessage() + "; later times need a later full backup");
                found.set(true);
            }
        });
        return found.get();
    }

    /** The backups that the log continues; empty if a new full backup is needed or wanted. */
    private Optional<BaseBackups> usableBase(Catalog catalog, LogBatch.Checkpoint checkpoint, long firstBatch)
            throws IOException {
        Manifest base = fullBackups.newest(catalog).orElse(null);
        if (base == null || options.full()) {
            return Optional.empty();
        }
        long chain = catalog.withoutTableCopies().backups().stream()
                .filter(backup -> backup.scope().equals(base.scope()) && backup.number() >= base.number())
                .count();
        if (chain >= options.longestChain()) {
            return Optional.empty();
        }
        var bases = BaseBackups.of(base, catalog.tableCopies(), checkpoint);
        try {
            if (base.log().isEmpty()
                    || !checkpoint.gaps().stream().allMatch(gap -> gap.precedes(base))
                    || retrying(() -> fullBackups.hasForked(bases))) {
                progress.warn("this backup is a full one, because the log lacks changes since backup " + base.number());
                return Optional.empty();
            }
            if (options.verifiesBase()) {
                verify(bases, firstBatch);
            }
            return Optional.of(bases);
        } catch (Corrupt corrupt) {
            progress.warn(corrupt.getMessage() + "; this backup is a full one");
            return Optional.empty();
        }
    }

    /** Reads a full backup, its table copies, and the log from there up to the first batch of this run. */
    private void verify(BaseBackups bases, long firstBatch) throws IOException {
        Manifest base = bases.full();
        ClusterData.of(repository, base);
        progress.willVerify(bases.all().stream().mapToLong(Manifest::bytes).sum());
        for (Manifest backup : bases.all()) {
            for (var table : backup.tables()) {
                for (var file : table.files()) {
                    ChunkReader.verify(
                            repository.storage(), new BackupFile(backup.directory(), table, file), this::verified);
                }
            }
        }
        try (var reader = log.read(log.list(), base.log().orElseThrow().start().group())) {
            var batch = reader.next();
            for (; batch != null && batch.header().sequence() < firstBatch; batch = reader.next()) {
                progress.willVerify(batch.bytes());
                verified(batch.bytes());
            }
        }
    }

    private void verified(long bytes) {
        creator.canStopped();
        progress.verified(bytes);
    }

    /** Reads the batches of this run back, and describes them. */
    private Shipped readBack(ChangeShipper shipper) throws IOException {
        long firstBatch = shipper.log().firstBatch();
        long last = shipper.log().progress().newest().sequence();
        var events = new HashMap<String, Long>();
        long bytes = 0;
        try (var reader = log.read(log.list(), firstBatch)) {
            for (long sequence = firstBatch; sequence <= last; sequence++) {
                var batch = reader.next();
                if (batch == null
                        || sequence == last && batch.id() != shipper.log().newestId()) {
                    throw new Corrupt("batch " + sequence + " in '" + repository.location() + "' was deleted or"
                            + " replaced by another process; start the backup again");
                }
                batch.forEach(
                        options.scope(),
                        (stream, changes) -> events.merge(stream.table(), (long) changes.size(), Long::sum));
                bytes += batch.bytes();
                verified(batch.bytesOfChanges());
            }
        }
        var tables = new ArrayList<Increment.Table>();
        shipper.log()
                .partitions()
                .forEach((name, partitions) ->
                        tables.add(new Increment.Table(name, partitions, events.getOrDefault(name, 0L))));
        return new Shipped(bytes, tables);
    }
}
