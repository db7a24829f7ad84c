package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.platform.internals.H2Engine;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Transactions above the 19 MB of unsaved changes at which H2 would write to its file by itself. */
class H2LargeCommitTest {
    @TempDir
    Path directory;

    @ParameterizedTest
    @CsvSource({"32, 1000000", "1, 32000000"})
    void aLargeTransactionIsWrittenAsOneChunkAtItsCommit(int rows, int rowBytes) throws SQLException {
        var database = new H2Database(Rig.settings(directory, ""));
        Connection connection = database.open();
        try {
            SqlTables.update(connection, "CREATE TABLE payloads (id INT PRIMARY KEY, n INT UNIQUE, payload VARBINARY)");
            var engine = new H2Engine(connection);
            long before = engine.currentVersion();
            connection.setAutoCommit(false);

            for (int id = 0; id < rows; id++) {
                SqlTables.update(connection, "INSERT INTO payloads VALUES (?, ?, ?)", id, id, new byte[rowBytes]);
            }
            connection.commit();
            assertThat(engine.currentVersion()).isEqualTo(before + 1);

            SqlTables.update(connection, "DELETE FROM payloads");
            connection.commit();
            assertThat(engine.currentVersion()).isEqualTo(before + 2);
        } finally {
            database.close(connection);
        }
    }
}
