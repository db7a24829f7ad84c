package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.assertj.core.api.Assertions.fail;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import io.aitta.Await;
import io.aitta.platform.metrics.JournalMetrics;
import io.aitta.storage.rocksdb.Corruption;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the journal's tests with a real PostgreSQL, which needs only other settings. */
@Tag("slow")
class PostgresJournalTest extends JournalContract {
    private static PostgresServer server;

    @TempDir
    Path dir;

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
        try (var connection = connect();
                var statement = connection.createStatement()) {
            statement.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public");
        }
    }

    private static Connection connect() throws SQLException {
        return DriverManager.getConnection(server.url() + "?socketTimeout=20", "aitta", "");
    }

    @Override
    Config config() {
        return config("contract", server.url());
    }

    private Config config(String node) {
        return config(node, server.url());
    }

    private Config config(String node, String url) {
        return ConfigFactory.parseMap(Map.of(
                        "aitta.journal.postgres.url",
                        url,
                        "aitta.journal.dir",
                        dir.resolve(node).toString(),
                        "aitta.journal.reopen-delay",
                        "20ms"))
                .withFallback(ConfigFactory.parseResources("aitta-journal-postgres.conf"))
                .withFallback(Rig.with(Map.of()));
    }

    @Test
    void twoNodesMayShareADatabase() {
        try (Journal first = Rig.open(config("n1"));
                Journal second = Rig.open(config("n2"))) {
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
        try (Journal journal = Rig.open(config("n1"))) {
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

    @Test
    void aLostConnectionLeavesNeitherLocksNorASession() throws Exception {
        try (var relay = new SilentRelay(server.port());
                var journal = Rig.open(config("n1", PostgresServer.urlAt(relay.port()) + "?ApplicationName=n1"));
                var neighbor = Rig.open(config("n2"))) {
            for (int loss = 1; loss <= 2; loss++) {
                var connection = journal.sql().createConnection();
                connection.setAutoCommit(false);
                SqlTables.update(connection, "LOCK TABLE event_journal");
                lose(connection, relay, connection::commit);

                Await.until(
                        "the journal is open again", () -> journal.whyClosed().isEmpty());
                Rig.await(Rig.write(journal, "a", loss, new byte[10]));
                Rig.await(Rig.write(neighbor, "b", loss, new byte[10]));
            }
            Await.until("one session is left", () -> sessionsOf("n1") == 1);
        }
    }

    @Test
    void theJournalIsUnhealthyWhileItRetriesAFailedWrite() throws Exception {
        try (var journal = Rig.open(config("n1", server.url() + "?ApplicationName=n1"));
                var other = connect()) {
            SqlTables.update(
                    other, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'n1'");
            Await.until("the session has ended", () -> sessionsOf("n1") == 0);
            assertThatThrownBy(() -> Rig.await(Rig.write(journal, "a", 1, new byte[10])))
                    .isInstanceOf(JournalException.class);
            Await.until("the journal is open again", () -> journal.whyClosed().isEmpty());

            other.setAutoCommit(false);
            SqlTables.update(other, "LOCK TABLE event_journal");
            var retry = Rig.write(journal, "a", 1, new byte[10]);
            var problem = journal.whyClosed();
            other.commit();
            Rig.await(retry);

            assertThat(problem).isPresent();
            assertThat(journal.whyClosed()).isEmpty();
        }
    }

    /** The request exceeds the buffers of both sockets, so the driver never gets as far as reading the response. */
    @Test
    void aLostConnectionIsNoticedWhileALargeRequestIsSent() throws Exception {
        try (var relay = new SilentRelay(server.port());
                var journal = Rig.open(config("n1", PostgresServer.urlAt(relay.port())))) {
            var connection = journal.sql().createConnection();
            lose(connection, relay, () -> SqlTables.update(connection, "SELECT length(?)", new byte[32 << 20]));
            writeUntilItWorks(journal);
        }
    }

    /** Loses a borrowed connection, and checks that a call on it fails. */
    private static void lose(Connection connection, SilentRelay relay, ThrowingCallable call) throws Exception {
        connection.setNetworkTimeout(Runnable::run, 100);
        relay.loseConnections();
        var failure = CompletableFuture.supplyAsync(() -> catchThrowable(call));
        if (!Await.isSo(Duration.ofSeconds(20), failure::isDone)) {
            // Otherwise closing the journal would hang too.
            relay.close();
            fail("the call hangs");
        }
        assertThat(failure.join()).isInstanceOf(JournalException.class);
        assertThatThrownBy(connection::close).isInstanceOf(JournalException.class);
    }

    private static int sessionsOf(String application) {
        String sql = "SELECT count(*) FROM pg_stat_activity WHERE application_name = '" + application + "'";
        try (var connection = connect();
                var rows = connection.createStatement().executeQuery(sql)) {
            rows.next();
            return rows.getInt(1);
        } catch (SQLException e) {
            throw new AssertionError(e);
        }
    }

    @Test
    void aDatabaseWithoutTheLastCommitIsNotUsedWhileTheNodeRunsOrAtItsNextStart() throws Exception {
        var corruption = new Corruption();
        try (var running = Journal.open(config("running"), JournalMetrics.none(), corruption);
                var idle = Rig.open(config("idle"))) {
            Rig.await(Rig.write(idle, "idle", 1, new byte[10]));
            Rig.await(Rig.write(running, "a", 1, new byte[10]));
            try (var stopped = Rig.open(config("stopped"))) {
                Rig.await(Rig.write(stopped, "purged", 1, new byte[10]));
                server.copyToStandby();
                Rig.await(stopped.binlogs().drop("purged"));
            }
            Rig.await(Rig.write(running, "a", 2, new byte[10]));
            Rig.rows(idle, "idle");
            server.failOver();

            assertThatThrownBy(() -> Rig.rows(running, "a")).isInstanceOf(JournalException.class);
            Await.until("the loss is reported", corruption::isFound);
            assertThatThrownBy(() -> Rig.await(Rig.write(running, "a", 3, new byte[10])))
                    .hasMessageContaining("has lost commits");
            for (int start = 1; start <= 2; start++) {
                assertThatThrownBy(() -> Rig.open(config("stopped")).close())
                        .matches(failure -> Corruption.evidenceIn(failure).isPresent());
            }
            writeUntilItWorks(idle);

            server.failOver();
            writeUntilItWorks(running);
            Rig.open(config("stopped")).close();
        }
    }

    /** Corruption would start a rebuild into that database, although only the URL may be wrong. */
    @Test
    void anotherDatabaseIsRejectedButNotAsCorrupt() throws Exception {
        try (var connection = connect()) {
            SqlTables.update(connection, "CREATE SCHEMA other");
        }
        Config wrong = config("n1", server.url() + "?currentSchema=other");
        // Only a write binds a node to its database.
        Rig.open(wrong).close();
        try (var journal = Rig.open(config("n1"))) {
            Rig.await(Rig.write(journal, "a", 1, new byte[10]));
        }
        assertThatThrownBy(() -> Rig.open(wrong).close())
                .hasMessageContainingAll("the binlogs of this node are missing", "aitta.journal.postgres.url")
                .matches(failure -> Corruption.evidenceIn(failure).isEmpty());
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
        Config wrong = config("n1", "jdbc:postgresql://127.0.0.1:1/x");
        assertThatThrownBy(() -> Rig.open(wrong))
                .isInstanceOf(JournalException.class)
                .hasMessageContaining("jdbc:postgresql://127.0.0.1:1/x")
                .hasMessageContaining("aitta.journal.postgres.url");
    }
}
