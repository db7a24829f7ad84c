package io.aitta.storage.journal;

import com.google.common.io.Closer;
import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import com.typesafe.config.ConfigValueFactory;
import io.aitta.common.PartitionId;
import io.aitta.platform.config.DurableFile;
import io.aitta.platform.config.FileLocks;
import io.aitta.platform.config.OwnerOnly;
import io.aitta.platform.metrics.JournalMetrics;
import io.aitta.storage.journal.JournalSettings.Backend;
import io.aitta.storage.rocksdb.Corruption;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.apache.pekko.actor.ActorSystem;
import org.jspecify.annotations.Nullable;

/**
 * A node's journal: the binlogs of all its replicas. It is opened before the ActorSystem starts, and closed after the
 * ActorSystem has terminated.
 *
 * <pre>{@code
 * Journal journal = Journal.open(config, metrics, corruption);     // JournalException: the node cannot start, and why
 * ActorSystem<?> system = ActorSystem.create(guardian, "aitta", journal.overrides().withFallback(config));
 * system.getWhenTerminated().thenRun(journal::close);              // or after awaiting it
 * }</pre>
 *
 * <p>The binlogs of tables are in segment files, and that of the topology is in H2, where SQL can read its history.
 * Alternatively, all of them are in H2 or PostgreSQL. A write succeeds only when it is durable. Killing the process at
 * any time is safe. Thread-safe.
 */
public final class Journal implements AutoCloseable {
    private static final String INSTANCE = "aitta.journal.instance";
    private static final String META = "|" + PartitionId.META.encoded();
    // Pekko creates the plugins from a Config, so the Config must name the journal. In tests, several nodes may share a
    // process.
    private static final Map<String, Journal> OPEN = new ConcurrentHashMap<>();

    private final String instance = UUID.randomUUID().toString();
    private final Binlogs binlogs = new Binlogs(this);
    private final Closer opened;
    /** Null if all binlogs are in SQL. */
    private final @Nullable SegmentJournal segments;

    private final SqlJournal sql;
    private final List<Path> sqlFiles;
    private final JournalReaders readers;

    private Journal(
            Closer opened,
            @Nullable SegmentJournal segments,
            SqlJournal sql,
            JournalReaders readers,
            List<Path> sqlFiles) {
        this.sqlFiles = sqlFiles;
        this.opened = opened;
        this.segments = segments;
        this.sql = sql;
        this.readers = readers;
    }

    /**
     * Opens the journal that {@code aitta.journal} describes, and creates it if there is none. Blocks while it reads
     * the newest segments, and a summary of each older one.
     *
     * @param corruption notified if a later read or write detects corruption
     * @throws JournalException if it is corrupt, in use, of another version, not reachable or not writable
     */
    public static Journal open(Config config, JournalMetrics metrics, Corruption corruption) {
        return open(JournalSettings.from(config), metrics, corruption, Segment.Disk.REAL, UnaryOperator.identity());
    }

    /**
     * Like {@link #open}, for a journal that is never opened again. Its segments are not fsynced, so that they do not delay the
     * fsyncs of a real journal on the same disk.
     */
    public static Journal openScratch(Config config, JournalMetrics metrics, Corruption corruption) {
        return open(JournalSettings.from(config), metrics, corruption, Segment.Disk.SCRATCH, UnaryOperator.identity());
    }

    /** Tests inject faults through the last two arguments. */
    static Journal open(
            JournalSettings settings,
            JournalMetrics metrics,
            Corruption corruption,
            Segment.Disk disk,
            UnaryOperator<SqlDatabase> faults) {
        var opened = Closer.create();
        try {
            lock(settings.directory(), opened);
            // A new journal creates its segments before its H2 file. So an H2 file without segments means that all
            // binlogs are in H2.
            var segments = usesSegments(settings) ? new SegmentJournal(disk, settings, metrics, corruption) : null;
            opened.register(segments == null ? null : segments::close);
            var database =
                    settings.backend() == Backend.POSTGRES ? new PostgresDatabase(settings) : new H2Database(settings);
            var sql = new SqlJournal(faults.apply(database), settings, metrics, corruption);
            opened.register(sql);
            var readers = new JournalReaders(corruption);
            opened.register(readers::close);
            List<Path> sqlFiles = database instanceof H2Database
                    ? H2Database.filesIn(settings.directory())
                    : List.of(CommitCounter.fileIn(settings.directory()));
            var journal = new Journal(opened, segments, sql, readers, sqlFiles);
            OPEN.put(journal.instance, journal);
            return journal;
        } catch (IOException | SQLException | RuntimeException e) {
            var failure = e instanceof JournalException explained
                    ? explained
                    : new JournalException(
                            "the journal cannot be opened: " + (e instanceof SQLException ? e.getMessage() : e), e);
            try {
                opened.close();
            } catch (IOException | RuntimeException also) {
                failure.addSuppressed(also);
            }
            throw failure;
        }
    }

    private static void lock(Path directory, Closer opened) throws IOException {
        if (!Files.isDirectory(directory)) {
            OwnerOnly.createDirectories(directory);
            DurableFile.syncParent(directory);
        }
        opened.register(FileLocks.lock(
                directory.resolve("lock"),
                byThisProcess -> new JournalException("the journal in " + directory
                        + " is in use by another process; two nodes cannot share a data directory")));
    }

    /** Existing files take precedence over the setting: a node keeps the local backend that it was created with. */
    private static boolean usesSegments(JournalSettings settings) {
        return settings.backend() != Backend.POSTGRES
                && (SegmentDirectory.isIn(settings.directory())
                        || settings.backend() == Backend.SEGMENTS && !H2Database.wasIn(settings.directory()));
    }

    /** Whether a file or directory in {@code aitta.journal.dir} is part of a journal. */
    public static boolean isOwnFile(Path file) {
        return SegmentDirectory.isOwnFile(file) || H2Database.isOwnFile(file) || CommitCounter.isOwnFile(file);
    }

    static Journal of(ActorSystem system) {
        Config config = system.settings().config();
        Journal journal = config.hasPath(INSTANCE) ? OPEN.get(config.getString(INSTANCE)) : null;
        if (journal == null) {
            throw new JournalException(
                    "the ActorSystem was started without an open journal: merge Journal.overrides() into its"
                            + " configuration, and close the journal only after the ActorSystem has terminated");
        }
        return journal;
    }

    /** Configuration for the ActorSystem that connects its journal and snapshot plugins to this journal. */
    public Config overrides() {
        return ConfigFactory.empty().withValue(INSTANCE, ConfigValueFactory.fromAnyRef(instance));
    }

    /** Direct access to the binlogs, bypassing the actors that own them. */
    public Binlogs binlogs() {
        return binlogs;
    }

    /** The size of the queued writes in bytes. */
    public long queuedBytes() {
        return statuses().mapToLong(JournalEngine.Status::queuedBytes).sum();
    }

    /** The number of writes waiting for a group commit. */
    public int queueDepth() {
        return statuses().mapToInt(JournalEngine.Status::queueDepth).sum();
    }

    /**
     * How long the current group commit has been running, in nanoseconds, or 0 if the journal is idle. Excludes
     * queueing time. Never blocks.
     */
    public long busyNanos() {
        return statuses().mapToLong(JournalEngine.Status::busyNanos).max().orElse(0);
    }

    /**
     * The error that makes writes fail at the moment; empty if writes succeed. Never blocks. The journal recovers by
     * itself.
     */
    public Optional<String> whyClosed() {
        return statuses().flatMap(status -> status.failure().stream()).findFirst();
    }

    private Stream<JournalEngine.Status> statuses() {
        return engines().stream().map(JournalEngine::status);
    }

    /** The size of the segment files on disk; 0 if all binlogs are in SQL. Never blocks. */
    public long segmentBytes() {
        return segments == null ? 0 : segments.sizeBytes();
    }

    /**
     * The maximum size of the live records that the segment files should hold, in bytes; empty if all binlogs are in
     * SQL. Never blocks.
     */
    public OptionalLong maxSegmentBytes() {
        return segments == null
                ? OptionalLong.empty()
                : OptionalLong.of(segments.reader().maxLiveBytes());
    }

    /** Starts reclaiming the space of deleted rows more aggressively than usual. Does not block. */
    public void compact() {
        if (segments != null) {
            segments.writer().onLowSpace();
        }
    }

    /**
     * The files that the next start needs. A file is listed only after it was created, and leaves the list before it is
     * deleted.
     */
    public List<Path> liveFiles() {
        return segments == null
                ? sqlFiles
                : Stream.concat(sqlFiles.stream(), segments.reader().segments().files())
                        .toList();
    }

    /** Like {@link #liveFiles}, for the files that this process needs, but that the next start can write again. */
    public List<Path> indexFiles() {
        return segments == null
                ? List.of()
                : segments.reader().segments().indexFiles().toList();
    }

    List<JournalEngine> engines() {
        return segments == null ? List.of(sql) : List.of(segments, sql);
    }

    /** The engine that keeps the binlog of a persistence id. */
    JournalEngine of(String persistenceId) {
        return segments == null || persistenceId.endsWith(META) ? sql : segments;
    }

    SegmentJournal segments() {
        if (segments == null) {
            throw new JournalException("this journal has no segment files; use the plugins of Binlogs.pluginsOf");
        }
        return segments;
    }

    SqlJournal sql() {
        return sql;
    }

    JournalReaders readers() {
        return readers;
    }

    /**
     * Finishes the queued work and closes the files. Blocks. Idempotent. Call it after the ActorSystem has terminated.
     */
    @Override
    public synchronized void close() {
        OPEN.remove(instance);
        try {
            opened.close();
        } catch (IOException e) {
            throw new JournalException("closing the journal failed: " + e.getMessage(), e);
        }
    }
}
