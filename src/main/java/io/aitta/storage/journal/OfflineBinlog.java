package io.aitta.storage.journal;

import io.aitta.platform.internals.H2Engine;
import io.aitta.platform.internals.H2File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Reads the binlogs of a node that is not running, to look for corruption. It writes nothing. For binlogs in
 * PostgreSQL, use PostgreSQL's own tools. Not thread-safe. The caller ensures that no node uses the directory.
 */
public final class OfflineBinlog implements AutoCloseable {
    private static final long BYTES_AT_ONCE = 4 << 20;

    /**
     * One replica's binlog.
     *
     * @param persistenceId names the node and the partition
     */
    public record Replica(String persistenceId) {}

    private record H2Reader(Connection connection, Set<String> persistenceIds) implements BinlogReader {
        @Override
        public List<EventRow> events(String persistenceId, long from, long to, long maxBytes) throws SQLException {
            return SqlTables.events(connection, persistenceId, from, to, maxBytes);
        }

        @Override
        public Optional<EventRow> newestSnapshot(String persistenceId) throws SQLException {
            return SqlTables.newestSnapshot(connection, persistenceId);
        }

        @Override
        public void close() throws SQLException {
            connection.close();
        }
    }

    private final Path directory;
    private final List<BinlogReader> readers = new ArrayList<>();

    private OfflineBinlog(Path directory) {
        this.directory = directory;
    }

    /** Whether there is a binlog in a directory that this class can read. */
    public static boolean isIn(Path directory) {
        return SegmentDirectory.isIn(directory) || Files.exists(H2Database.fileIn(directory));
    }

    /**
     * Opens the binlogs in a directory. This reads all files completely, and checks their checksums.
     *
     * @param directory the directory of the journal
     * @throws JournalException if a file is corrupt, or of another version
     */
    public static OfflineBinlog open(Path directory) {
        var binlog = new OfflineBinlog(directory);
        try {
            if (SegmentDirectory.isIn(directory)) {
                binlog.readers.add(SegmentLog.openReadOnly(directory));
            }
            if (Files.exists(H2Database.fileIn(directory))) {
                binlog.readers.add(openH2(directory));
            }
            return binlog;
        } catch (RuntimeException e) {
            binlog.close();
            throw e;
        }
    }

    private static BinlogReader openH2(Path directory) {
        Path file = H2Database.fileIn(directory);
        try {
            long newest = H2File.newestVersion(file);
            var connection = H2Database.openReadOnly(directory);
            try {
                long opened = new H2Engine(connection).currentVersion();
                if (opened < newest) {
                    throw new JournalException("the journal file " + file + " is corrupt: version " + newest
                            + " was written to it, and only version " + opened + " can be read");
                }
                SqlTables.checkVersion(connection);
                return new H2Reader(connection, Set.copyOf(SqlTables.persistenceIds(connection)));
            } catch (SQLException | RuntimeException e) {
                connection.close();
                throw e;
            }
        } catch (IOException | SQLException e) {
            throw new JournalException(
                    "the journal file " + file + " cannot be read: " + JournalException.rootMessage(e), e);
        }
    }

    /** Returns all replicas in the order of their persistence ids. */
    public List<Replica> replicas() {
        return readers.stream()
                .flatMap(reader -> reader.persistenceIds().stream())
                .sorted()
                .map(Replica::new)
                .toList();
    }

    /**
     * Returns a page of rows starting at a sequence number, or an empty list at the end.
     *
     * @throws JournalException if the rows cannot be read
     */
    public List<EventRow> rows(Replica replica, long from) {
        try {
            return readerOf(replica).events(replica.persistenceId(), from, Long.MAX_VALUE, BYTES_AT_ONCE);
        } catch (IOException | SQLException e) {
            throw unreadable("rows of " + replica.persistenceId() + " from " + from, e);
        }
    }

    /**
     * Returns the newest checkpoint.
     *
     * @throws JournalException if it cannot be read
     */
    public Optional<EventRow> checkpoint(Replica replica) {
        try {
            return readerOf(replica).newestSnapshot(replica.persistenceId());
        } catch (IOException | SQLException e) {
            throw unreadable("the checkpoint of " + replica.persistenceId(), e);
        }
    }

    private BinlogReader readerOf(Replica replica) {
        return readers.stream()
                .filter(reader -> reader.persistenceIds().contains(replica.persistenceId()))
                .findFirst()
                .orElseThrow();
    }

    private JournalException unreadable(String what, Exception e) {
        return new JournalException(
                "the journal in " + directory + " is corrupt: " + what + " cannot be read: "
                        + JournalException.rootMessage(e),
                e);
    }

    @Override
    public void close() {
        for (var reader : readers) {
            try {
                reader.close();
            } catch (IOException | SQLException e) {
                throw new JournalException("closing the journal in " + directory + " failed: " + e.getMessage(), e);
            }
        }
    }
}
