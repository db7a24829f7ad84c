package io.aitta.storage.journal;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.function.Supplier;
import slick.jdbc.JdbcProfile;

/** The database-specific part of a SQL journal. {@link SqlSource} serializes access to it. */
interface SqlDatabase {
    JdbcProfile profile();

    /**
     * Creates or checks the database, and connects to it in auto-commit mode. After {@link #abandon}, this opens it
     * again.
     *
     * @throws JournalException if the database is corrupt, in use, or of another version
     */
    Connection open() throws SQLException;

    /**
     * Makes all earlier commits durable before it returns.
     *
     * @param hasWritten whether a statement other than a query has run since the last call, outside of {@link #tidy}
     */
    void sync(Connection connection, boolean hasWritten) throws SQLException;

    /**
     * Does a small step of maintenance that limits the database's size.
     *
     * @return whether there is more to do
     */
    default boolean tidy(Connection connection) throws SQLException {
        return false;
    }

    /**
     * The size of the database in bytes. Any thread may call this method, which borrows the connection from
     * {@code source} only if it needs one.
     */
    long sizeBytes(Supplier<Connection> source) throws SQLException;

    /** Releases the database after a failure, and leaves it in the state in which a crash would leave it. */
    default void abandon(Connection connection) throws SQLException {
        connection.close();
    }

    default void close(Connection connection) throws SQLException {
        connection.close();
    }
}
