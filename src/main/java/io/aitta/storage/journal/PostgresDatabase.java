package io.aitta.storage.journal;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Properties;
import java.util.function.Supplier;
import slick.jdbc.JdbcProfile;
import slick.jdbc.PostgresProfile$;

/**
 * A PostgreSQL database, which several nodes may share. It syncs with each commit, because this class turns
 * {@code synchronous_commit} on, and reclaims space on its own.
 */
final class PostgresDatabase implements SqlDatabase {
    /** The id of the lock that serializes table creation when nodes start concurrently. */
    private static final long DDL_LOCK = 0x6169747461L;

    private final JournalSettings settings;

    PostgresDatabase(JournalSettings settings) {
        this.settings = settings;
    }

    @Override
    public JdbcProfile profile() {
        return PostgresProfile$.MODULE$;
    }

    @Override
    public Connection open() throws SQLException {
        var connection = connect();
        try {
            SqlTables.update(connection, "SET SESSION synchronous_commit TO on");
            connection.setAutoCommit(false);
            SqlTables.update(connection, "SELECT pg_advisory_xact_lock(" + DDL_LOCK + ")");
            SqlTables.prepare(connection, "postgres.sql");
            connection.commit();
            connection.setAutoCommit(true);
            return connection;
        } catch (SQLException | RuntimeException e) {
            connection.close();
            throw e;
        }
    }

    private Connection connect() throws SQLException {
        Properties properties = new Properties();
        properties.setProperty("user", settings.postgresUser());
        properties.setProperty("password", settings.postgresPassword());
        properties.setProperty("ApplicationName", "aitta");
        // A server that no longer responds must not block the writer forever.
        properties.setProperty("connectTimeout", "10");
        properties.setProperty("socketTimeout", "15");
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
