package io.aitta.storage.journal;

import java.sql.SQLException;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * A binlog backend: the operations that {@link Journal} and {@link Binlogs} need beyond Pekko's plugins. Thread-safe.
 */
sealed interface JournalEngine extends AutoCloseable permits SegmentJournal, SqlJournal {
    /** See the corresponding methods of {@link Journal}. */
    record Status(int queueDepth, long queuedBytes, long busyNanos, Optional<String> failure) {}

    Binlogs.Plugins plugins();

    BinlogReader reader();

    CompletableFuture<Void> purge(String persistenceId, long toSequence);

    CompletableFuture<Void> drop(String persistenceId);

    /** The size of this backend's files or database, in bytes. May block. */
    long sizeBytes() throws SQLException;

    /** Never blocks. */
    Status status();

    @Override
    void close();
}
