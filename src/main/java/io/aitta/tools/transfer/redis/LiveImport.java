package io.aitta.tools.transfer.redis;

import static java.util.Objects.requireNonNull;

import com.google.common.base.Throwables;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.kv.rows.LiveImportState;
import io.aitta.kv.space.TimeLimit;
import io.aitta.tools.transfer.ImportResult;
import io.aitta.tools.transfer.Row;
import io.aitta.tools.transfer.load.LoadTarget;
import io.aitta.tools.transfer.load.TableLoader;
import io.aitta.tools.transfer.redis.ImportState.Progress;
import io.aitta.tools.transfer.redis.Shards.Shard;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CancellationException;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Makes tables replicas of the databases of a Redis server, or of all primaries of a Redis Cluster. It loads the
 * primaries' {@link Snapshots}, and then runs an {@link ImportLoop}. An instance runs once. Only {@link #stop} may be
 * called from other threads.
 */
public final class LiveImport {
    /**
     * The default timeout of a request to a table. It must be well above the time for which an operation may run. A change
     * that is too large is only rejected after that time, and the import would repeat it for ever if it never saw the
     * rejection.
     */
    public static final Duration TIMEOUT =
            Duration.ofNanos(TimeLimit.DEFAULT_NANOS).multipliedBy(6);

    private static final long SMALL_BACKLOG_BYTES = 16 << 20;

    static final String START_AGAIN = "flush the tables and start again without --resume";

    /**
     * What the first copy needs to replace whole tables.
     *
     * @param directory where the keys are sorted
     */
    public record Loads(LoadTarget target, Path directory, TableLoader.Listener listener) {}

    /** The destination of the keys, and of the reports about them. */
    public interface Target {
        String tableOf(int database);

        /** Creates the table if it is missing. */
        AittaTable open(String table);

        /** Empty if the first copy must write each key. */
        Optional<Loads> loads();

        /** Reports a key that is missing from the table, or incomplete. */
        void failed(int database, ByteString key, String problem);

        /** Sees each row of a snapshot that is copied. */
        default void copied(int database, Row row) {}

        void progressed(long keys, long bytes, long totalKeys);

        /** @param lag says how far the tables are behind Redis */
        void followed(long changes, String lag);

        void warn(String sentence);

        /**
         * Compares the tables of these databases with Redis, before {@link LiveImport#finish} releases them, and
         * throws if they differ.
         */
        void verify(Set<Integer> databases) throws IOException;
    }

    private final RedisAddress address;
    private final Target target;
    private final ImportHost host;
    private final boolean skipsFailures;
    private volatile boolean stopped;

    /**
     * @param skipsFailures whether to report and skip the keys and changes that the tables cannot apply, instead of
     *     stopping at the first
     */
    public LiveImport(RedisAddress address, Target target, Path progressFile, boolean skipsFailures) {
        this(address, target, new LocalImportHost(progressFile, target::open), skipsFailures);
    }

    LiveImport(RedisAddress address, Target target, ImportHost host, boolean skipsFailures) {
        this.address = address;
        this.target = target;
        this.host = host;
        this.skipsFailures = skipsFailures;
    }

    /** Stops after the current pass. */
    public void stop() {
        stopped = true;
    }

    /**
     * Follows until it is stopped.
     *
     * @throws IOException if Redis or a local file fails
     * @throws AittaException if the cluster fails
     * @throws TransferFailure if the import cannot continue for any other reason
     */
    public ImportResult run(boolean resume) throws IOException {
        try (host) {
            return run(host.takeProgress().filter(progress -> resume).orElse(null), false);
        }
    }

    /**
     * Resumes the import, follows Redis until its writers have stopped, and then makes the tables ordinary tables
     * again. Throws as {@link #run} does.
     */
    public ImportResult finish() throws IOException {
        try (host) {
            return run(
                    host.takeProgress()
                            .orElseThrow(() -> new TransferFailure("there is no '" + host.progressFile()
                                    + "'; run --finish where --follow has loaded its snapshot, or give its"
                                    + " --progress-file")),
                    true);
        }
    }

    /**
     * Makes tables ordinary tables again, with the data that they have, and without contacting Redis. This applies to
     * the tables in the progress file, and to the table of the database in the URL. Returns their names, and throws as
     * {@link #run} does.
     */
    public List<String> detach() throws IOException {
        try (host) {
            var saved = host.takeProgress().map(this::requireSameImport);
            var progress = saved.orElseGet(() -> ImportState.start(what(), false));
            var databases = new TreeSet<>(progress.partitions().keySet());
            databases.add(mainDatabase());
            var state = new ImportState(host, address, target, skipsFailures, progress.withTables(databases));
            state.tables().forEach(FollowedTable::releaseFromAnyRun);
            if (saved.isPresent()) {
                warnOfGaps(state);
            }
            host.deleteProgress();
            return state.tables().stream().map(FollowedTable::name).toList();
        }
    }

    private void warnOfGaps(ImportState state) {
        var slots = Coverage.without(Coverage.allSlots(), state.coveredSlots());
        if (!slots.isEmpty()) {
            target.warn("the keys of the slots " + Coverage.format(slots) + " are missing or outdated");
        }
        for (var primary : state.primaries) {
            primary.coverage.outdated().forEach(key -> target.failed(key.database(), key.name(), "it is outdated"));
        }
    }

    private ImportResult run(@Nullable Progress progress, boolean finishes) throws IOException {
        var start = progress != null ? requireSameImport(progress) : ImportState.start(what(), isCluster());
        try (var state = new ImportState(host, address, target, skipsFailures, start)) {
            try {
                if (progress == null) {
                    loadSnapshots(state);
                }
                if (progress == null || !progress.finished()) {
                    state.takeOver();
                    var loop = new ImportLoop(host, address, target, state, finishes, this::isStopped);
                    loop.run();
                    // After a skipped failure, the tables are known to differ, and the result says so.
                    if (state.result(true).failed() == 0) {
                        target.verify(state.databases());
                        // Apply what a late writer has written during the comparison.
                        loop.run();
                    }
                    state.save(true);
                }
                state.tables().forEach(FollowedTable::release);
                host.deleteProgress();
                return state.result(true);
            } catch (CancellationException stop) {
                return state.result(false);
            } catch (UncheckedIOException e) {
                throw new TransferFailure("'" + host.progressFile() + "' cannot be written ("
                        + Throwables.getRootCause(e) + "); correct that, and continue with --resume");
            }
        }
    }

    private boolean isStopped() {
        return stopped || Thread.currentThread().isInterrupted();
    }

    private boolean isCluster() throws IOException {
        return RedisInfo.of(host, address).isClusterNode();
    }

    private int mainDatabase() {
        return address.database().orElse(0);
    }

    private String what() {
        return "following " + address.database().map(String::valueOf).orElse("all") + " into "
                + target.tableOf(mainDatabase());
    }

    private Progress requireSameImport(Progress progress) {
        if (progress.primaries() == null || progress.partitions() == null || progress.plan() == null) {
            throw new TransferFailure("'" + host.progressFile() + "' is from an import without --follow, or from"
                    + " a release before 0.3.0; continue that import as it was started, or delete the file");
        }
        if (!what().equals(progress.what())) {
            throw new TransferFailure(
                    "'" + host.progressFile() + "' is from another import; give the same database and table");
        }
        return progress;
    }

    private void loadSnapshots(ImportState state) throws IOException {
        var shards = new Shards(host, host::nanos, address, state.isCluster);
        shards.survey();
        if (shards.failure().isPresent()) {
            throw new TransferFailure(shards.failure().get() + "; start again when all primaries can be reached");
        }
        if (shards.all().isEmpty() || shards.all().size() >= LiveImportState.MAX_SOURCES) {
            throw new TransferFailure("the Redis Cluster has " + shards.all().size()
                    + " primaries with slots; --follow needs 1 to " + (LiveImportState.MAX_SOURCES - 1)
                    + (shards.all().isEmpty() ? "" : ". Import each primary without --follow"));
        }
        var loads = target.loads();
        if (loads.isEmpty()) {
            readSnapshots(state, shards.all(), state::table, state::addRow);
            return;
        }
        var importing = Thread.currentThread();
        try (var load = new FirstLoad(loads.get(), state, () -> stopped || importing.isInterrupted())) {
            readSnapshots(state, shards.all(), load::include, load::add);
            try {
                load.replaceTables();
            } catch (IOException e) {
                throw notLoaded(e);
            }
        } catch (UncheckedIOException e) {
            throw notLoaded(requireNonNull(e.getCause()));
        }
    }

    /** @param prepareTable gets each database that has keys, before Redis is asked for a snapshot */
    private void readSnapshots(ImportState state, List<Shard> shards, IntConsumer prepareTable, Snapshots.Sink sink)
            throws IOException {
        long totalKeys = prepare(state, shards, prepareTable);
        host.deleteProgress();
        var snapshots = new Snapshots(host, address, state, sink, bytes -> {
            target.progressed(state.appliedChanges(), bytes, totalKeys);
            if (isStopped()) {
                throw new CancellationException();
            }
        });
        try {
            snapshots.loadAll(shards);
        } catch (IOException e) {
            throw notLoaded(e);
        }
    }

    private static TransferFailure notLoaded(IOException cause) {
        return new TransferFailure(
                "the snapshot is not loaded: " + cause.getMessage() + "; remove the cause and start again");
    }

    /** Prepares the tables for the databases that have keys, and returns the number of these keys. */
    private long prepare(ImportState state, List<Shard> shards, IntConsumer prepareTable) throws IOException {
        long totalKeys = 0;
        for (var shard : shards) {
            var info = RedisInfo.of(host, shard.address());
            for (var database : info.databases().entrySet()) {
                if (address.includes(database.getKey())) {
                    prepareTable.accept(database.getKey());
                    totalKeys += database.getValue();
                }
            }
            long backlog = info.number("repl_backlog_size");
            if (backlog < SMALL_BACKLOG_BYTES) {
                target.warn((state.isCluster ? shard.address() : "Redis") + " keeps only " + backlog + " bytes of"
                        + " changes, so an interrupted import may not be resumable; consider 'CONFIG SET"
                        + " repl-backlog-size 256mb'");
            }
        }
        if (totalKeys == 0) {
            // Otherwise an import from an empty Redis would succeed with whatever the table has.
            prepareTable.accept(mainDatabase());
        }
        return totalKeys;
    }
}
