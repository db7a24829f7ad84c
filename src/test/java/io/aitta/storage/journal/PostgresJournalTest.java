package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import java.sql.DriverManager;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Runs the journal's tests with a real PostgreSQL, which needs only other settings. */
@Tag("slow")
class PostgresJournalTest extends JournalContract {
    private static PostgresServer server;

    @BeforeAll
    static void startServer() throws Exception {
        server = PostgresServer.create();
    }

    @AfterAll
    static void stopServer() throws Exception {
        if (server != null) {
            server.close();
        }
    }

    @Override
    void removeAll() throws Exception {
        try (var connection = DriverManager.getConnection(server.url() + "?socketTimeout=20", "aitta", "");
                var statement = connection.createStatement()) {
            statement.execute("DROP TABLE aitta_journal, event_journal, snapshot");
        }
    }

    @Override
    Config config() {
        return ConfigFactory.parseMap(
                        Map.of("aitta.journal.postgres.url", server.url(), "aitta.journal.reopen-delay", "20ms"))
                .withFallback(ConfigFactory.parseResources("aitta-journal-postgres.conf"))
                .withFallback(Rig.with(Map.of()));
    }

    @Test
    void twoNodesMayShareADatabase() {
        try (Journal first = Rig.open(config());
                Journal second = Rig.open(config())) {
            for (int i = 1; i <= 50; i++) {
                var one = Rig.write(first, "node-1", i, new byte[10]);
                var two = Rig.write(second, "node-2", i, new byte[10]);
                Rig.await(one);
                Rig.await(two);
            }
            assertThat(Rig.rows(first, "node-1")).hasSize(50);
            assertThat(Rig.rows(second, "node-2")).hasSize(50);
        }
    }

    @Test
    void acknowledgedRowsSurviveADatabaseCrashAndTheJournalReconnects() throws Exception {
        try (Journal journal = Rig.open(config())) {
            for (int i = 1; i <= 20; i++) {
                Rig.await(Rig.write(journal, "a", i, new byte[10]));
            }
            server.crash();
            assertThatThrownBy(() -> Rig.await(Rig.write(journal, "a", 21, new byte[10])))
                    .isInstanceOf(JournalException.class);
            server.start();
            writeUntilItWorks(journal);
            assertThat(Rig.rows(journal, "a")).hasSizeGreaterThanOrEqualTo(21);
        }
    }

    private static void writeUntilItWorks(Journal journal) throws Exception {
        long until = System.nanoTime() + TimeUnit.SECONDS.toNanos(30);
        for (long n = 100; ; n++) {
            try {
                Rig.write(journal, "a", n, new byte[10]).toCompletableFuture().get(30, TimeUnit.SECONDS);
                return;
            } catch (ExecutionException e) {
                assertThat(System.nanoTime())
                        .as("still failing: %s", e.getMessage())
                        .isLessThan(until);
            }
        }
    }

    @Test
    void anUnreachableDatabaseIsNamed() {
        Config wrong = ConfigFactory.parseMap(Map.of("aitta.journal.postgres.url", "jdbc:postgresql://127.0.0.1:1/x"))
                .withFallback(config());
        assertThatThrownBy(() -> Rig.open(wrong))
                .isInstanceOf(JournalException.class)
                .hasMessageContaining("jdbc:postgresql://127.0.0.1:1/x")
                .hasMessageContaining("aitta.journal.postgres.url");
    }
}
