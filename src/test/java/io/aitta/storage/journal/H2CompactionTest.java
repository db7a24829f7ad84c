package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The compaction of an H2 file whose older rows are deleted, so that its last chunk follows a long gap. */
@Tag("slow")
class H2CompactionTest {
    private static final int OLD_ROWS = 200;
    private static final int OLD_ROW_BYTES = 50_000;

    @TempDir
    Path directory;

    @Test
    void aChunkThatIsLargerThanOneRewriteIsMoved() throws SQLException, IOException {
        assertThat(compactedBytes(400_000)).isLessThan(OLD_ROWS * OLD_ROW_BYTES / 4);
    }

    @Test
    void aChunkThatIsTooLargeToMoveEndsTheCompaction() throws SQLException, IOException {
        assertThat(compactedBytes(3_000_000)).isGreaterThan(OLD_ROWS * OLD_ROW_BYTES);
    }

    /** Fails unless the compaction ends, and keeps the last row. */
    private long compactedBytes(int lastRowBytes) throws SQLException, IOException {
        var database = new H2Database(Rig.settings(directory, "compact-above = 1 MiB"));
        Connection connection = database.open();
        try {
            SqlTables.update(connection, "CREATE TABLE payloads (id INT PRIMARY KEY, payload VARBINARY)");
            for (int id = 0; id <= OLD_ROWS; id++) {
                byte[] payload = new byte[id < OLD_ROWS ? OLD_ROW_BYTES : lastRowBytes];
                SqlTables.update(connection, "INSERT INTO payloads VALUES (?, ?)", id, payload);
            }
            SqlTables.update(connection, "DELETE FROM payloads WHERE id < ?", OLD_ROWS);

            for (int steps = 0; database.tidy(connection); steps++) {
                database.sync(connection, false);
                assertThat(steps).as("steps of the compaction").isLessThan(500);
            }

            try (var query = connection.createStatement();
                    var rows = query.executeQuery("SELECT payload FROM payloads")) {
                assertThat(rows.next()).isTrue();
                assertThat(rows.getBytes(1)).hasSize(lastRowBytes);
            }
            return Files.size(H2Database.fileIn(directory));
        } finally {
            database.close(connection);
        }
    }
}
