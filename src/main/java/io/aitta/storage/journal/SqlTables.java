package io.aitta.storage.journal;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * SQL for the operations that Pekko Persistence JDBC lacks: table creation, size-limited reads and chunked deletes.
 * Identifiers are quoted, because the plugin uses lower-case names in H2 too.
 */
final class SqlTables {
    /** The version of the tables and rows that this code reads and writes. */
    private static final int VERSION = 2;
    /**
     * The maximum size of the events that one statement deletes, because H2 needs many times the size of a commit in
     * memory, in one array.
     */
    private static final long BYTES_DELETED_AT_ONCE = 1 << 20;

    private static final int ROWS_AT_ONCE = 256;
    /** H2 sorts by an index only if ORDER BY starts with the index's first column. */
    private static final String RANGE = """
             FROM "event_journal" WHERE "persistence_id" = ? AND "sequence_number" BETWEEN ? AND ? AND NOT "deleted"
            ORDER BY "persistence_id", "sequence_number"
            """;

    private record Size(long sequenceNumber, long bytes) {}

    interface RowReader<T> {
        T read(ResultSet row) throws SQLException;
    }

    private SqlTables() {}

    /** Creates missing tables, and rejects tables of another version. */
    static void prepare(Connection connection, String ddlResource) throws SQLException {
        update(
                connection,
                "CREATE TABLE IF NOT EXISTS aitta_journal (schema_version INT NOT NULL, opened BIGINT NOT NULL)");
        update(
                connection,
                "INSERT INTO aitta_journal SELECT " + VERSION + ", 0 WHERE NOT EXISTS (SELECT 1 FROM aitta_journal)");
        checkVersion(connection);
        for (String sql : read(ddlResource).split(";")) {
            if (!sql.isBlank()) {
                update(connection, sql);
            }
        }
        // This doubles as a test write, which fails if the database is read-only.
        update(connection, "UPDATE aitta_journal SET opened = opened + 1");
    }

    /** @throws JournalException if the tables have a different version */
    static void checkVersion(Connection connection) throws SQLException {
        var versions = query(connection, "SELECT schema_version FROM aitta_journal", row -> row.getInt(1));
        int version = versions.isEmpty() ? 0 : versions.get(0);
        if (version != VERSION) {
            throw JournalException.otherVersion("tables", version, VERSION);
        }
    }

    private static String read(String resource) {
        try (var in = SqlTables.class.getResourceAsStream(resource)) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8).replaceAll("(?m)^\\s*--.*$", "");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    static List<String> persistenceIds(Connection connection) throws SQLException {
        return query(connection, """
                SELECT DISTINCT "persistence_id" FROM "event_journal" UNION SELECT "persistence_id" FROM "snapshot"
                """, row -> row.getString(1));
    }

    /** See {@link Binlogs#read}. */
    static List<EventRow> events(Connection connection, String id, long from, long to, long maxBytes)
            throws SQLException {
        return query(connection, """
                SELECT "sequence_number", "writer", "write_timestamp", "adapter_manifest", "event_ser_id",
                    "event_ser_manifest", "event_payload"
                """ + RANGE, SqlTables::row, id, from, lastWithin(connection, id, from, to, maxBytes));
    }

    static Optional<EventRow> newestSnapshot(Connection connection, String id) throws SQLException {
        String sql = """
                SELECT "sequence_number", '', "created", '', "snapshot_ser_id", "snapshot_ser_manifest", "snapshot_payload"
                FROM "snapshot" WHERE "persistence_id" = ? ORDER BY "sequence_number" DESC LIMIT 1
                """;
        return query(connection, sql, SqlTables::row, id).stream().findFirst();
    }

    private static EventRow row(ResultSet row) throws SQLException {
        return new EventRow(
                row.getLong(1),
                row.getString(2),
                row.getLong(3),
                row.getString(4),
                row.getInt(5),
                row.getString(6),
                row.getBytes(7));
    }

    /**
     * The sequence number of the last event that fits in {@code maxBytes}, or -1 if the range is empty. The first event
     * always fits. Both databases buffer the whole result set, so its size must be known in advance.
     */
    private static long lastWithin(Connection connection, String id, long from, long to, long maxBytes)
            throws SQLException {
        String sql = "SELECT \"sequence_number\", OCTET_LENGTH(\"event_payload\")" + RANGE + "LIMIT ?";
        long last = -1;
        long bytes = 0;
        // H2 loads every row that it counts, so start with a small limit.
        for (int limit = 16; ; limit = Math.min(2 * limit, ROWS_AT_ONCE)) {
            var sizes = query(
                    connection,
                    sql,
                    row -> new Size(row.getLong(1), row.getLong(2)),
                    id,
                    Math.max(from, last + 1),
                    to,
                    limit);
            for (var size : sizes) {
                bytes += size.bytes();
                if (bytes > maxBytes && last >= 0) {
                    return last;
                }
                last = size.sequenceNumber();
            }
            if (sizes.size() < limit) {
                return last;
            }
        }
    }

    /** The sequence number of the newest event; 0 if there is none. */
    static long highest(Connection connection, String id) throws SQLException {
        String sql = "SELECT MAX(\"sequence_number\") FROM \"event_journal\" WHERE \"persistence_id\" = ?";
        return query(connection, sql, row -> row.getLong(1), id).get(0);
    }

    /**
     * Deletes some of the oldest events up to a sequence number.
     *
     * @return whether there may be more
     */
    static boolean deleteOldest(Connection connection, String id, long to) throws SQLException {
        long last = lastWithin(connection, id, 0, to, BYTES_DELETED_AT_ONCE);
        String sql = "DELETE FROM \"event_journal\" WHERE \"persistence_id\" = ? AND \"sequence_number\" <= ?";
        update(connection, sql, id, last < 0 ? to : last);
        return last >= 0 && last < to;
    }

    static void deleteSnapshots(Connection connection, String id, boolean keepsNewest) throws SQLException {
        String sql = "DELETE FROM \"snapshot\" WHERE \"persistence_id\" = ?";
        if (keepsNewest) {
            String newest = "SELECT MAX(\"sequence_number\") FROM \"snapshot\" WHERE \"persistence_id\" = ?";
            update(connection, sql + " AND \"sequence_number\" < (" + newest + ")", id, id);
        } else {
            update(connection, sql, id);
        }
    }

    static void update(Connection connection, String sql, Object... values) throws SQLException {
        try (var statement = connection.prepareStatement(sql)) {
            bind(statement, values).execute();
        }
    }

    static <T> List<T> query(Connection connection, String sql, RowReader<T> reader, Object... values)
            throws SQLException {
        try (var statement = connection.prepareStatement(sql);
                var rows = bind(statement, values).executeQuery()) {
            var found = new ArrayList<T>();
            while (rows.next()) {
                found.add(reader.read(rows));
            }
            return found;
        }
    }

    private static PreparedStatement bind(PreparedStatement statement, Object... values) throws SQLException {
        for (int i = 0; i < values.length; i++) {
            statement.setObject(i + 1, values[i]);
        }
        return statement;
    }
}
