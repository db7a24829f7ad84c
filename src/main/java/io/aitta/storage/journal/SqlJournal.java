package io.aitta.storage.journal;

import com.google.common.collect.ConcurrentHashMultiset;
import com.google.common.collect.Multiset;
import com.google.common.util.concurrent.Uninterruptibles;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.platform.metrics.JournalMetrics;
import io.aitta.storage.rocksdb.Corruption;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import scala.Option;
import scala.concurrent.ExecutionContext;
import scala.concurrent.Future;
import slick.jdbc.JdbcBackend;
import slick.jdbc.JdbcBackend$;
import slick.jdbc.JdbcDataSource;
import slick.jdbc.JdbcProfile;
import slick.util.AsyncExecutor$;

/**
 * Binlogs in H2 or PostgreSQL. Pekko Persistence JDBC writes and replays them, through a Slick database on this data
 * source. This class adds a thread that deletes old rows in chunks, limits the database's size, and opens it again
 * after a failure. Thread-safe.
 */
final class SqlJournal implements JournalEngine, BinlogReader, JdbcDataSource {
    private static final Logger LOG = LoggerFactory.getLogger(SqlJournal.class);
    private static final Binlogs.Plugins PLUGINS = new Binlogs.Plugins("jdbc-journal", "jdbc-snapshot-store");
    private static final long TIDY_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
    private static final long IDLE_NANOS = TimeUnit.SECONDS.toNanos(1);
    /**
     * The capacity of Slick's queue. It is meant never to be reached: each replica has only a few actions in progress,
     * and would treat a rejection as a failure of the journal.
     */
    private static final int MAX_QUEUED_ACTIONS = 10_000;

    private record Write(String persistenceId, long bytes, CompletableFuture<Void> ended) {}

    private record Removal(String persistenceId, long toSequence, boolean isDrop, CompletableFuture<Void> done) {}

    private final SqlDatabase database;
    private final SqlSource source;
    private final Set<String> persistenceIds = ConcurrentHashMap.newKeySet();
    private final Set<Write> writes = ConcurrentHashMap.newKeySet();
    private final Queue<Removal> removals = new ConcurrentLinkedQueue<>();
    /** The persistence id of each queued removal, with one occurrence for each removal. */
    private final Multiset<String> removing = ConcurrentHashMultiset.create();

    private final Thread thread = new Thread(this::run, "aitta-journal-sql");
    private volatile boolean closing;
    private volatile boolean isUntidy;
    /** Why the last write has failed; empty if it has succeeded. */
    private volatile Optional<String> lastWriteFailure = Optional.empty();
    /** The Slick database; null until a plugin needs it, because Slick takes long to load. */
    @GuardedBy("this")
    private JdbcBackend.@Nullable JdbcDatabaseDef slick;

    SqlJournal(SqlDatabase database, JournalSettings settings, JournalMetrics metrics, Corruption corruption)
            throws SQLException {
        this.database = database;
        source = new SqlSource(database, settings.reopenDelay(), metrics, corruption);
        try (var connection = source.borrow()) {
            persistenceIds.addAll(SqlTables.persistenceIds(connection));
        } catch (SQLException | RuntimeException e) {
            source.close();
            throw e;
        }
        thread.start();
    }

    /** Whether {@link #close} has been called. */
    boolean isClosing() {
        return closing;
    }

    boolean isRemote() {
        return database instanceof PostgresDatabase;
    }

    // ---- for the plugins ----------------------------------------------------------------------------------------

    @Override
    public Binlogs.Plugins plugins() {
        return PLUGINS;
    }

    synchronized JdbcBackend.JdbcDatabaseDef slick() {
        if (slick == null) {
            var executor = AsyncExecutor$.MODULE$.apply("aitta-journal-slick", 1, 1, MAX_QUEUED_ACTIONS, 1);
            slick = JdbcBackend$.MODULE$.Database().forSource(this, executor);
        }
        return slick;
    }

    JdbcProfile profile() {
        return database.profile();
    }

    @Override
    public Connection createConnection() {
        return source.borrow();
    }

    @Override
    public Option<Object> maxConnections() {
        return Option.apply(1);
    }

    /**
     * Tracks a plugin's write as in flight until it completes. The returned future has the write's result, and
     * completes after the tracking has ended.
     */
    <T> Future<T> track(String persistenceId, long bytes, Future<T> write) {
        persistenceIds.add(persistenceId);
        var counted = new Write(persistenceId, bytes, new CompletableFuture<>());
        writes.add(counted);
        return write.transform(
                result -> {
                    lastWriteFailure = result.isSuccess()
                            ? Optional.empty()
                            : Optional.of(
                                    JournalException.rootMessage(result.failed().get()));
                    writes.remove(counted);
                    isUntidy = true;
                    counted.ended().complete(null);
                    return result;
                },
                ExecutionContext.fromExecutor(Runnable::run));
    }

    @Override
    public Status status() {
        // A database can be open again and still fail each write, for example while another session locks a row.
        var failure = source.failure().or(() -> writes.isEmpty() ? Optional.empty() : lastWriteFailure);
        return new Status(writes.size(), writes.stream().mapToLong(Write::bytes).sum(), source.busyNanos(), failure);
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    @Override
    public BinlogReader reader() {
        return this;
    }

    @Override
    public Set<String> persistenceIds() {
        return Set.copyOf(persistenceIds);
    }

    @Override
    public List<EventRow> events(String persistenceId, long from, long to, long maxBytes) throws SQLException {
        try (var connection = source.borrow()) {
            return SqlTables.events(connection, persistenceId, from, to, maxBytes);
        }
    }

    @Override
    public Optional<EventRow> newestSnapshot(String persistenceId) throws SQLException {
        try (var connection = source.borrow()) {
            return SqlTables.newestSnapshot(connection, persistenceId);
        }
    }

    @Override
    public long sizeBytes() throws SQLException {
        return database.sizeBytes(source::borrow);
    }

    // ---- maintenance --------------------------------------------------------------------------------------------

    @Override
    public CompletableFuture<Void> purge(String persistenceId, long toSequence) {
        return submit(new Removal(persistenceId, toSequence, false, new CompletableFuture<>()));
    }

    @Override
    public CompletableFuture<Void> drop(String persistenceId) {
        // The stopped actor's last write may still be queued in the plugin. Wait for it, so that it is dropped too.
        var earlier = writes.stream()
                .filter(write -> write.persistenceId().equals(persistenceId))
                .map(Write::ended);
        return CompletableFuture.allOf(earlier.toArray(CompletableFuture[]::new))
                .thenCompose(
                        ended -> submit(new Removal(persistenceId, Long.MAX_VALUE, true, new CompletableFuture<>())));
    }

    private CompletableFuture<Void> submit(Removal removal) {
        removing.add(removal.persistenceId());
        removals.add(removal);
        if (closing) {
            removal.done().completeExceptionally(new JournalException("the journal is closed"));
        }
        LockSupport.unpark(thread);
        return removal.done();
    }

    private void run() {
        long tidyAt = System.nanoTime();
        while (!closing || !removals.isEmpty()) {
            if (removals.isEmpty()) {
                LockSupport.parkNanos(isMaintenanceDue() ? TIDY_PAUSE_NANOS : IDLE_NANOS);
            } else {
                removeSome();
            }
            if (!closing && isMaintenanceDue() && System.nanoTime() - tidyAt >= 0) {
                tidy();
                tidyAt = System.nanoTime() + TIDY_PAUSE_NANOS;
            }
        }
    }

    /**
     * Whether maintenance is due: after a write, or after a failure, because maintenance reopens a failed database even
     * if there are no requests.
     */
    private boolean isMaintenanceDue() {
        return isUntidy || source.failure().isPresent();
    }

    private void tidy() {
        isUntidy = false;
        try {
            if (source.withDriverConnection(database::tidy)) {
                isUntidy = true;
            }
        } catch (SQLException | JournalException e) {
            LOG.debug("The journal's database cannot be tidied now; its failure was reported already", e);
        }
    }

    /**
     * Deletes one chunk, then yields to writes. If a binlog has more than one purge queued, it keeps going instead, so
     * that purging keeps up with the writes.
     */
    private void removeSome() {
        var taken = new ArrayList<Removal>();
        try (var connection = source.borrow()) {
            do {
                if (removeChunk(connection, removals.element())) {
                    taken.add(takeRemoval());
                }
            } while (!removals.isEmpty()
                    && removing.size() > removing.elementSet().size());
        } catch (SQLException | RuntimeException | Error e) {
            if (taken.isEmpty()) {
                taken.add(takeRemoval());
            }
            taken.forEach(removal -> removal.done().completeExceptionally(JournalException.writeFailed(e)));
            return;
        }
        isUntidy = true;
        for (var removal : taken) {
            if (removal.isDrop()) {
                persistenceIds.remove(removal.persistenceId());
            }
            removal.done().complete(null);
        }
    }

    private Removal takeRemoval() {
        var removal = removals.remove();
        removing.remove(removal.persistenceId());
        return removal;
    }

    /** @return whether the removal is complete */
    private static boolean removeChunk(Connection connection, Removal removal) throws SQLException {
        String id = removal.persistenceId();
        // A purge keeps the newest row, because the plugin takes the next sequence number from it.
        long last = SqlTables.highest(connection, id) - (removal.isDrop() ? 0 : 1);
        if (SqlTables.deleteOldest(connection, id, Math.min(removal.toSequence(), last))) {
            return false;
        }
        SqlTables.deleteSnapshots(connection, id, !removal.isDrop());
        return true;
    }

    /** Waits up to {@link SqlSource#CLOSE_SECONDS} for the queued removals, then closes the database. Idempotent. */
    @Override
    public synchronized void close() {
        if (closing) {
            return;
        }
        closing = true;
        LockSupport.unpark(thread);
        try {
            Uninterruptibles.joinUninterruptibly(thread, SqlSource.CLOSE_SECONDS, TimeUnit.SECONDS);
            source.close();
        } finally {
            // Close Slick's executor after the database, because closing it interrupts Slick's thread, which would
            // close H2's file.
            if (slick != null) {
                slick.executor().close();
            }
        }
    }
}
