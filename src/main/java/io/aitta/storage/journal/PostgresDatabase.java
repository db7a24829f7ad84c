package io.aitta.storage.journal;

import io.aitta.common.CorruptDataException;
import io.aitta.common.Exceptions;
import io.aitta.platform.config.DataDirectory;
import java.io.IOException;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Objects;
import java.util.Properties;
import java.util.function.Supplier;
import slick.jdbc.JdbcProfile;
import slick.jdbc.PostgresProfile$;

/**
 * A PostgreSQL database, which several nodes may share. It reclaims space on its own. Unlike a local disk, it can fail
 * in two more ways:
 *
 * <ul>
 *   <li><b>A connection is lost without the server's knowledge.</b> The session then keeps its locks, and could still commit. So a
 *       node's session holds an advisory lock, and each new session first terminates the holder of that lock.
 *   <li><b>The server returns without its last commits,</b> after a failover to an asynchronous standby or a restore. So
 *       {@link #sync} counts in the node's row of {@code aitta_commits}, and then in the {@link CommitCounter}. A
 *       database with a lower count is corrupt: this node neither reads nor writes it.
 * </ul>
 *
 * <p>Only the commit of the count waits for the server's fsync and its synchronous standbys. PostgreSQL writes and ships
 * its WAL in order, so a server that has the count has all earlier commits.
 */
final class PostgresDatabase implements SqlDatabase {
    /** The id of the lock that serializes table creation when nodes start concurrently. */
    private static final long DDL_LOCK = 0x6169747461L;

    /** A server that does not respond for this long is abandoned. */
    private static final int TIMEOUT_SECONDS = 15;

    /**
     * The timeouts end a session's waits when its node has stopped waiting for the response, and release the locks of a
     * node that never returns.
     */
    private static final String SESSION_SETTINGS = "SET synchronous_commit TO off"
            + "; SET lock_timeout TO '" + TIMEOUT_SECONDS + "s'"
            + "; SET idle_in_transaction_session_timeout TO '" + TIMEOUT_SECONDS + "s'";

    /** PostgreSQL shows the two halves of an advisory lock's key in {@code classid} and {@code objid}. */
    private static final String TERMINATE_HOLDERS = """
            SELECT pg_terminate_backend(pid) FROM pg_locks
            WHERE locktype = 'advisory' AND objsubid = 1 AND ((classid::bigint << 32) | objid::bigint) = ?
              AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
            """;

    private static final String COUNT_DURABLY = """
            UPDATE aitta_commits SET commits = ? + 1 WHERE writer = ? AND commits >= ?
            RETURNING set_config('synchronous_commit', 'on', true)
            """;

    private final JournalSettings settings;
    private final CommitCounter counter;
    private boolean wasOpen;

    PostgresDatabase(JournalSettings settings) throws IOException {
        this.settings = settings;
        counter = CommitCounter.open(settings.directory());
    }

    @Override
    public JdbcProfile profile() {
        return PostgresProfile$.MODULE$;
    }

    @Override
    public Connection open() throws SQLException {
        var connection = connect();
        try {
            SqlTables.update(connection, SESSION_SETTINGS);
            terminateEarlierSessions(connection);
            connection.setAutoCommit(false);
            SqlTables.update(connection, "SELECT pg_advisory_xact_lock(" + DDL_LOCK + ")");
            SqlTables.prepare(connection, "postgres.sql");
            connection.commit();
            connection.setAutoCommit(true);
            // Counting checks the database, and makes an earlier session's unconfirmed commits durable before
            // they are read. A new counter waits for its first write, so that a start with a wrong URL does not
            // bind it to that database.
            sync(connection, counter.commits() > 0 || wasOpen);
            wasOpen = true;
            return connection;
        } catch (SQLException | RuntimeException e) {
            connection.close();
            throw e;
        }
    }

    /** Returns when this node has no other session. */
    private void terminateEarlierSessions(Connection connection) throws SQLException {
        // The clone of a node has the same writer id, and may use another schema of the same database.
        long key = counter.writer() ^ Objects.hashCode(connection.getSchema());
        SqlTables.update(connection, TERMINATE_HOLDERS, key);
        SqlTables.update(connection, "SELECT pg_advisory_lock(?)", key);
    }

    @Override
    public void sync(Connection connection, boolean hasWritten) throws SQLException {
        if (!hasWritten) {
            return;
        }
        long commits = counter.commits();
        if (commits == 0) {
            SqlTables.update(
                    connection, "INSERT INTO aitta_commits VALUES (?, 0) ON CONFLICT DO NOTHING", counter.writer());
        }
        if (SqlTables.query(connection, COUNT_DURABLY, row -> true, commits, counter.writer(), commits)
                .isEmpty()) {
            throw lostCommits(connection);
        }
        try {
            counter.increment();
        } catch (IOException e) {
            throw new JournalException("cannot write " + counter.file() + ": " + Exceptions.messageOf(e), e);
        }
    }

    private JournalException lostCommits(Connection connection) throws SQLException {
        var counts = SqlTables.query(
                connection,
                "SELECT commits FROM aitta_commits WHERE writer = ?",
                row -> row.getLong(1),
                counter.writer());
        if (counts.isEmpty()) {
            return new JournalException("the binlogs of this node are missing: the database has none of its commits."
                    + " Correct aitta.journal.postgres.url if that is the cause. " + DataDirectory.RECOVERY_ADVICE);
        }
        String loss =
                "the database has lost commits of this node, as after a failover to an asynchronous standby: it has "
                        + counts.get(0) + " of " + counter.commits();
        return new JournalException(
                loss + ". Return to a server that has them all. Or, to continue without them, delete " + counter.file()
                        + " and start the node with --force-new-cluster (docs/operating/recovery.md#postgresql-has-lost-commits)",
                new CorruptDataException(loss + "; see docs/operating/recovery.md#postgresql-has-lost-commits"));
    }

    private Connection connect() throws SQLException {
        Properties properties = new Properties();
        properties.setProperty("user", settings.postgresUser());
        properties.setProperty("password", settings.postgresPassword());
        properties.setProperty("ApplicationName", "aitta");
        properties.setProperty("connectTimeout", "10");
        properties.setProperty("socketTimeout", Integer.toString(TIMEOUT_SECONDS));
        properties.setProperty("socketFactory", WriteTimeoutSockets.class.getName());
        properties.setProperty("tcpKeepAlive", "true");
        properties.setProperty("reWriteBatchedInserts", "true");
        properties.setProperty("options", "-c client_min_messages=warning");
        try {
            return new org.postgresql.Driver().connect(settings.postgresUrl(), properties);
        } catch (SQLException e) {
            throw new SQLException(
                    "the journal's database " + settings.postgresUrl()
                            + " (aitta.journal.postgres.url) cannot be reached as user '" + settings.postgresUser()
                            + "': " + e.getMessage(),
                    e.getSQLState(),
                    e);
        }
    }

    @Override
    public long sizeBytes(Supplier<Connection> source) throws SQLException {
        try (var connection = source.get();
                Statement statement = connection.createStatement();
                ResultSet rows = statement.executeQuery("SELECT pg_database_size(current_database())")) {
            rows.next();
            return rows.getLong(1);
        }
    }
}
