package io.aitta.storage.journal;

import static java.util.Objects.requireNonNull;

import com.google.common.reflect.Reflection;
import com.google.common.util.concurrent.Uninterruptibles;
import io.aitta.platform.metrics.JournalMetrics;
import io.aitta.storage.rocksdb.Corruption;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A pool of one connection to a {@link SqlDatabase}, which adds what Pekko Persistence JDBC leaves to its database:
 *
 * <ul>
 *   <li>Closing a borrowed connection makes its commits durable, or throws. Slick does that before it reports success.
 *       As there is one connection, readers only see durable data.
 *   <li>After any failure that is not about a single row, the database is abandoned and later opened again, because
 *       after a failed fsync the operating system's return codes cannot be trusted.
 *   <li>Hung calls and corruption are reported to the node.
 * </ul>
 *
 * <p>Thread-safe. Borrowers are served in FIFO order.
 */
final class SqlSource implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(SqlSource.class);
    static final int CLOSE_SECONDS = 3;

    interface Work<T> {
        T on(Connection connection) throws SQLException;
    }

    private final SqlDatabase database;
    private final Duration reopenDelay;
    private final JournalMetrics metrics;
    private final Corruption corruption;
    private final Semaphore permit = new Semaphore(1, true);
    /** The {@link System#nanoTime} at which the call in progress started; null if there is none. */
    private volatile @Nullable Long busySinceNanos;
    /** The error because of which the database is not open; null while it is open. */
    private volatile @Nullable Throwable failure;

    /** Null while the database is not open. */
    private volatile @Nullable Connection connection;

    private volatile boolean isClosed;
    /** The {@link System#nanoTime} from which a failed database may be opened again. Guarded by {@link #permit}. */
    private long reopenAtNanos;

    /** Opens the database on the calling thread, so that the caller gets its errors. */
    SqlSource(SqlDatabase database, Duration reopenDelay, JournalMetrics metrics, Corruption corruption)
            throws SQLException {
        this.database = database;
        this.reopenDelay = reopenDelay;
        this.metrics = metrics;
        this.corruption = corruption;
        connection = database.open();
    }

    /**
     * Waits for the connection. Close it to return it to the pool.
     *
     * @throws JournalException if the database is not open
     */
    Connection borrow() {
        permit.acquireUninterruptibly();
        if (connection == null && !isClosed && System.nanoTime() - reopenAtNanos >= 0) {
            reopen();
        }
        var open = connection;
        if (open == null) {
            var reason = isClosed
                    ? new JournalException("the journal is closed")
                    : new JournalException(
                            "the journal is not open: " + JournalException.rootMessage(lastFailure()), failure);
            permit.release();
            throw reason;
        }
        return new Loan().watched(Connection.class, open);
    }

    /**
     * Borrows the connection and runs {@code work} on the driver's own connection object instead of the proxy, with the
     * usual failure handling.
     */
    <T> T withDriverConnection(Work<T> work) throws SQLException {
        var borrowed = borrow();
        try (borrowed) {
            return watch(() -> work.on(openConnection()));
        }
    }

    private Connection openConnection() {
        return requireNonNull(connection, "the database is not open");
    }

    private Throwable lastFailure() {
        return requireNonNull(failure, "the database has not failed");
    }

    private <T> T watch(Callable<T> call) throws SQLException {
        busySinceNanos = System.nanoTime();
        try {
            return call.call();
        } catch (Exception | Error e) {
            Throwable cause = e instanceof InvocationTargetException wrapper ? wrapper.getTargetException() : e;
            if (cause instanceof SQLException rejected && isRowError(rejected)) {
                throw rejected;
            }
            var failed = connection;
            if (failed != null) {
                metrics.failed();
                LOG.error("The journal's database has failed; nothing is acknowledged until it is open again", cause);
                abandon(failed, cause);
            }
            throw JournalException.writeFailed(failure == null ? cause : failure);
        } finally {
            busySinceNanos = null;
        }
    }

    /** SQLSTATE class 22 is a data exception, and class 23 is a constraint violation such as a duplicate key. */
    private static boolean isRowError(SQLException e) {
        return e.getSQLState() != null && e.getSQLState().matches("2[23].*");
    }

    private void abandon(Connection failed, Throwable cause) {
        failedToOpen(cause);
        connection = null;
        try {
            database.abandon(failed);
        } catch (SQLException | RuntimeException e) {
            LOG.warn("Closing the journal's failed database failed too", e);
        }
    }

    private void reopen() {
        busySinceNanos = System.nanoTime();
        try {
            connection = database.open();
            failure = null;
            LOG.info("The journal's database is open again");
        } catch (SQLException | RuntimeException | Error e) {
            LOG.error("The journal's database cannot be opened again: {}", e.getMessage());
            failedToOpen(e);
        } finally {
            busySinceNanos = null;
        }
    }

    private void failedToOpen(Throwable cause) {
        failure = cause;
        reopenAtNanos = System.nanoTime() + reopenDelay.toNanos();
        corruption.check("the journal", cause);
        H2Database.reportIfCorrupt(cause, corruption);
    }

    long busyNanos() {
        Long busySince = busySinceNanos;
        return busySince == null ? 0 : Math.max(0, System.nanoTime() - busySince);
    }

    Optional<String> failure() {
        return Optional.ofNullable(failure).map(JournalException::rootMessage);
    }

    /** One use of the connection. All its calls, and those of its statements, pass through {@link #watch}. */
    private final class Loan {
        private final long begunNanos = System.nanoTime();
        private boolean isReturned;
        private boolean hasWritten;
        private int writtenRows;

        <T> T watched(Class<T> type, Object target) {
            return Reflection.newProxy(type, (self, method, arguments) -> invoke(target, method, arguments));
        }

        private @Nullable Object invoke(Object target, Method method, Object[] arguments) throws SQLException {
            boolean isClose = method.getName().equals("close");
            if (isReturned) {
                if (isClose) {
                    return null;
                }
                throw new SQLException("the journal's connection was given back");
            }
            if (isClose && target instanceof Connection) {
                returnToPool();
                return null;
            }
            if (connection == null) {
                // The database has failed during this loan.
                if (isClose) {
                    return null;
                }
                throw JournalException.writeFailed(lastFailure());
            }
            Object result = watch(() -> method.invoke(target, arguments));
            // Slick runs its queries with execute(), which then returns true.
            boolean isQuery = result instanceof ResultSet || Boolean.TRUE.equals(result);
            hasWritten |= method.getName().startsWith("execute") && !isQuery;
            if (method.getName().equals("executeUpdate")) {
                writtenRows += (Integer) result;
            } else if (method.getName().equals("executeBatch")) {
                writtenRows += ((int[]) result).length;
            }
            return result instanceof Statement ? watched(method.getReturnType(), result) : result;
        }

        private void returnToPool() throws SQLException {
            isReturned = true;
            try {
                if (connection == null) {
                    throw JournalException.writeFailed(lastFailure());
                }
                long written = System.nanoTime();
                watch(() -> {
                    var open = openConnection();
                    if (!open.getAutoCommit()) {
                        open.rollback();
                        open.setAutoCommit(true);
                    }
                    database.sync(open, hasWritten);
                    return null;
                });
                if (writtenRows > 0) {
                    metrics.wrote(writtenRows, written - begunNanos, System.nanoTime() - written);
                }
            } finally {
                permit.release();
            }
        }
    }

    /** Waits up to {@link #CLOSE_SECONDS} for the connection to be returned, and closes the database. */
    @Override
    public void close() {
        boolean isFree = Uninterruptibles.tryAcquireUninterruptibly(permit, CLOSE_SECONDS, TimeUnit.SECONDS);
        try {
            isClosed = true;
            var open = connection;
            if (open != null && isFree) {
                database.close(open);
            } else if (open != null) {
                // A replay that was cut short by ActorSystem termination never returns the connection.
                abandon(open, new JournalException("the journal is closed"));
            }
        } catch (SQLException e) {
            throw new JournalException("closing the journal failed: " + e.getMessage(), e);
        } finally {
            connection = null;
            permit.release();
        }
    }
}
