package io.aitta.platform.internals;

import java.sql.Connection;
import java.sql.SQLException;
import org.h2.engine.Database;
import org.h2.engine.SessionLocal;
import org.h2.jdbc.JdbcConnection;
import org.h2.mvstore.DataUtils;
import org.h2.mvstore.FileStore;
import org.h2.mvstore.MVStore;
import org.h2.mvstore.MVStoreException;
import org.h2.mvstore.RandomAccessStore;

/** The engine behind a JDBC connection to an embedded H2 database. It stays usable after the connection has failed. */
public final class H2Engine {
    private final Database database;

    public H2Engine(Connection connection) throws SQLException {
        database = ((SessionLocal) connection.unwrap(JdbcConnection.class).getSession()).getDatabase();
    }

    /**
     * Makes H2 write to its file only when a transaction ends. By itself, it also writes whenever the unsaved changes exceed
     * 19 MB, or less on a small heap. If that happens during a commit, and the process then crashes, H2 2.6.260 recovers only a part
     * of the transaction (https://github.com/h2database/h2database/issues/4673).
     */
    public void writeOnlyAtCommits() {
        try {
            // MVStore has a setting for this, but a database does not pass it on.
            var limit = MVStore.class.getDeclaredField("autoCommitMemory");
            limit.setAccessible(true);
            limit.setInt(store(), 0);
        } catch (ReflectiveOperationException e) {
            throw new LinkageError("this release of H2 has other internals than Aitta was built for", e);
        }
    }

    /** The version of the database's current state. Each chunk that H2 writes has a higher version than the last. */
    public long currentVersion() {
        return store().getCurrentVersion();
    }

    /** The size of the database's file, in bytes. */
    public long fileBytes() {
        return store().getFileStore().size();
    }

    /**
     * Runs one step of compaction if the file, or its chunks, are filled to less than {@code fillPercent}.
     *
     * @param stepBytes about how many bytes the step may rewrite. It may move four times as many
     * @return whether another step may be useful
     */
    public boolean compact(int fillPercent, int stepBytes) {
        MVStore store = store();
        FileStore<?> file = store.getFileStore();
        boolean more = false;
        if (file.getFillRate() < fillPercent) {
            // H2 never moves a chunk that exceeds this limit, and the chunk of a rewrite exceeds stepBytes.
            ((RandomAccessStore) file).compactMoveChunks(fillPercent, 4L * stepBytes, store);
            more = true;
        }
        if (file.getChunksFillRate() < fillPercent) {
            more |= file.compact(fillPercent, stepBytes);
        }
        return more;
    }

    /** Closes the database without writing to its file. */
    public void shutDownImmediately() {
        database.shutdownImmediately();
    }

    /** Whether this exception itself, not one of its causes, says that H2 has found its file corrupt. */
    public static boolean reportsCorruptFile(Throwable failure) {
        return failure instanceof MVStoreException h2 && h2.getErrorCode() == DataUtils.ERROR_FILE_CORRUPT;
    }

    private MVStore store() {
        return database.getStore().getMvStore();
    }
}
