package io.aitta.storage.journal;

import static java.util.Objects.requireNonNull;

import com.google.common.base.Throwables;
import io.aitta.common.CorruptDataException;
import io.aitta.platform.config.DurableFile;
import io.aitta.platform.config.OwnerOnly;
import io.aitta.platform.internals.H2Engine;
import io.aitta.platform.internals.H2File;
import io.aitta.storage.rocksdb.Corruption;
import java.io.EOFException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import org.h2.api.ErrorCode;
import org.jspecify.annotations.Nullable;
import slick.jdbc.H2Profile$;
import slick.jdbc.JdbcProfile;

/**
 * An H2 database in this process, in one file on top of {@code ChecksummedFile}. An existing file that cannot be
 * read is neither overwritten nor replaced, and data that was synced survives a power failure.
 *
 * <p>Every commit writes to the file once, at the time of the commit ({@code WRITE_DELAY=0}), whatever its size
 * ({@link H2Engine#writeOnlyAtCommits}), and H2 has no thread that writes to the file.
 * Unused space is reused immediately ({@code RETENTION_TIME=0}), because the retention time only
 * helps if nobody calls fsync.
 */
final class H2Database implements SqlDatabase {
    private static final String NAME = "journal";
    private static final String MARKER = "JOURNAL";
    private static final int TIDY_BYTES = 256 * 1024;
    private static final int POOR_FILL_PERCENT = 50;

    /** Makes the H2 database name unique, so that a reopened database is not confused with a failed instance. */
    private static final AtomicLong OPENINGS = new AtomicLong();

    private final JournalSettings settings;
    private final String fileSystem;

    /**
     * The database's engine, which {@link #abandon} shuts down; null until the first {@link #open}. It is kept
     * here because a failed connection no longer exposes its database.
     */
    private @Nullable H2Engine engine;

    /** The steps of compaction since H2 last had nothing more to compact. */
    private long tidySteps;

    H2Database(JournalSettings settings) {
        this(settings, "");
    }

    /**
     * @param fileSystem the URL prefix of the H2 file system below {@code ChecksummedFile}; tests use one that tears
     *     writes
     */
    H2Database(JournalSettings settings, String fileSystem) {
        this.settings = settings;
        this.fileSystem = fileSystem;
        H2File.registerFileSystem();
    }

    @Override
    public JdbcProfile profile() {
        return H2Profile$.MODULE$;
    }

    @Override
    public Connection open() throws SQLException {
        try {
            H2File file = filePath(NAME);
            if (!file.exists()) {
                create();
            } else if (file.size() < H2File.HEADER_BYTES) {
                // H2 would treat a file without a complete header as a new, empty database.
                throw corrupt("it is only " + file.size() + " bytes long", null);
            }
            // H2 creates its file with the permissions of the umask, and the directory may be open to all.
            OwnerOnly.restrictOrWarn(fileIn(settings.directory()));
            var connection = connect(NAME);
            engine = new H2Engine(connection);
            try {
                engine.writeOnlyAtCommits();
                SqlTables.prepare(connection, "h2.sql");
                sync(connection, true);
                return connection;
            } catch (SQLException | RuntimeException e) {
                abandon(connection);
                throw e;
            }
        } catch (SQLException e) {
            throw explain(e);
        }
    }

    /** Connects to the file in a journal's directory without ever writing to it. */
    static Connection openReadOnly(Path directory) throws SQLException {
        H2File.registerFileSystem();
        String url = H2File.jdbcUrl(
                OPENINGS.incrementAndGet(),
                directory.resolve(NAME).toAbsolutePath().toString());
        return DriverManager.getConnection(
                url + ";ACCESS_MODE_DATA=r;IFEXISTS=TRUE;DB_CLOSE_ON_EXIT=FALSE;TRACE_LEVEL_FILE=0", "sa", "");
    }

    static Path fileIn(Path directory) {
        return directory.resolve(NAME + ".mv.db");
    }

    /**
     * The marker file, which shows that the directory has had an H2 journal. If the marker exists but the database file
     * is missing, opening fails instead of creating an empty journal.
     */
    private static Path markerIn(Path directory) {
        return directory.resolve(MARKER);
    }

    /** The files of an open database. A crash just after the database's creation may have left it without a marker. */
    static List<Path> filesIn(Path directory) {
        return wasIn(directory) ? List.of(fileIn(directory), markerIn(directory)) : List.of(fileIn(directory));
    }

    static boolean isOwnFile(Path file) {
        return file.endsWith(MARKER) || file.endsWith(NAME + ".mv.db");
    }

    /** Whether the directory has, or once had, an H2 journal. */
    static boolean wasIn(Path directory) {
        return Files.exists(markerIn(directory));
    }

    /** Creates the file under another name first, so that a file named journal.mv.db is always complete. */
    private void create() throws SQLException {
        Path marker = markerIn(settings.directory());
        if (Files.exists(marker)) {
            throw JournalException.missing(fileIn(settings.directory()));
        }
        H2File unfinished = filePath(NAME + "-unfinished");
        if (unfinished.exists()) {
            unfinished.delete();
        }
        try (Connection connection = connect(NAME + "-unfinished")) {
            SqlTables.prepare(connection, "h2.sql");
            close(connection);
        }
        unfinished.moveTo(filePath(NAME));
        writeMarker(marker);
    }

    /** Creates the marker file. It is on disk when this returns. */
    private static void writeMarker(Path marker) {
        try {
            Files.writeString(
                    marker,
                    "This directory holds the binlogs of an Aitta node. Without them the node must not start under its old id.\n");
            DurableFile.syncParent(marker);
        } catch (IOException e) {
            throw new JournalException(
                    "the journal directory " + marker.getParent() + " cannot be written: " + e.getMessage(), e);
        }
    }

    private Connection connect(String name) throws SQLException {
        boolean create = !name.equals(NAME);
        String path = fileSystem + settings.directory().resolve(name);
        String url = H2File.jdbcUrl(OPENINGS.incrementAndGet(), path)
                + ";WRITE_DELAY=0;RETENTION_TIME=0;PAGE_SIZE=4096;DB_CLOSE_ON_EXIT=FALSE;TRACE_LEVEL_FILE=0;MAX_COMPACT_TIME=0;CACHE_SIZE="
                + settings.cacheKib() + (create ? "" : ";IFEXISTS=TRUE");
        return DriverManager.getConnection(url, "sa", "");
    }

    @Override
    public long sizeBytes(Supplier<Connection> source) {
        return filePath(NAME).size();
    }

    private H2File filePath(String name) {
        return new H2File(fileSystem + settings.directory().resolve(name + ".mv.db"));
    }

    @Override
    public void sync(Connection connection, boolean hasWritten) throws SQLException {
        SqlTables.update(connection, "CHECKPOINT SYNC");
    }

    @Override
    public boolean tidy(Connection connection) throws SQLException {
        var current = new H2Engine(connection);
        boolean mayHelp =
                current.fileBytes() > settings.compactAboveBytes() && current.compact(POOR_FILL_PERCENT, TIDY_BYTES);
        tidySteps = mayHelp ? tidySteps + 1 : 0;
        // A large chunk at the end of the file cannot be moved. So give up after enough steps for the whole file.
        return mayHelp && tidySteps <= current.fileBytes() / TIDY_BYTES;
    }

    @Override
    public void abandon(Connection connection) {
        requireNonNull(engine, "the database was never opened").shutDownImmediately();
    }

    @Override
    public void close(Connection connection) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            statement.execute("SHUTDOWN");
        }
    }

    private JournalException explain(SQLException e) {
        for (Throwable cause = e; cause != null; cause = cause.getCause()) {
            if (cause instanceof CorruptDataException) {
                return corrupt(cause.getMessage(), e);
            }
        }
        if (isOfOperatingSystem(e)) {
            return cannotBeOpened(e);
        }
        return switch (e.getErrorCode()) {
            case ErrorCode.DATABASE_ALREADY_OPEN_1 ->
                new JournalException("the journal file " + filePath(NAME) + " is in use by another process", e);
            case ErrorCode.FILE_CORRUPTED_1, ErrorCode.FILE_VERSION_ERROR_1, ErrorCode.GENERAL_ERROR_1 ->
                corrupt(e.getMessage(), e);
            default -> cannotBeOpened(e);
        };
    }

    /**
     * Whether the root cause is an error of the operating system, such as a full disk. H2 would report such an error as
     * corruption.
     */
    private static boolean isOfOperatingSystem(Throwable failure) {
        var root = Throwables.getRootCause(failure);
        return root instanceof IOException && !(root instanceof EOFException);
    }

    /** Reports a failure if H2 has found its file corrupt. */
    static void reportIfCorrupt(Throwable failure, Corruption corruption) {
        for (Throwable cause : Throwables.getCausalChain(failure)) {
            if (H2Engine.reportsCorruptFile(cause) && !isOfOperatingSystem(failure)) {
                corruption.report("the journal", cause.getMessage());
            }
        }
    }

    private JournalException cannotBeOpened(SQLException e) {
        return new JournalException(
                "the journal file " + filePath(NAME) + " cannot be opened: " + JournalException.rootMessage(e), e);
    }

    private JournalException corrupt(@Nullable String how, @Nullable SQLException cause) {
        var evidence = new CorruptDataException(filePath(NAME) + ": " + how);
        evidence.initCause(cause);
        return JournalException.corrupt("the journal file " + filePath(NAME), how, evidence);
    }
}
