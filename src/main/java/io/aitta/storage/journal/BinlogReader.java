package io.aitta.storage.journal;

import java.io.IOException;
import java.sql.SQLException;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** Reads the durable rows of binlogs, for a running node and for {@link OfflineBinlog}. */
interface BinlogReader extends AutoCloseable {
    /** The persistence ids of all binlogs in this backend. Does not block. */
    Set<String> persistenceIds();

    /** See {@link Binlogs#read}. Blocks. */
    List<EventRow> events(String persistenceId, long from, long to, long maxBytes) throws IOException, SQLException;

    /** The newest checkpoint of a binlog, which Pekko Persistence calls a snapshot; empty if there is none. Blocks. */
    Optional<EventRow> newestSnapshot(String persistenceId) throws IOException, SQLException;

    @Override
    void close() throws IOException, SQLException;
}
