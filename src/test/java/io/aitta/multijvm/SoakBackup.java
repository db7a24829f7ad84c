package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.Await;
import io.aitta.cli.Shell;
import io.aitta.client.AittaClient;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.stream.Collectors;

/**
 * The continuous backup of a {@link SoakCluster}: one process of {@code aitta backup create --follow} for the whole run.
 * No fault of the soak destroys data, so the backup's log must never have a gap. Not thread-safe.
 */
final class SoakBackup implements AutoCloseable {
    /** The table that {@link #verifyBankAt} creates or overwrites. */
    static final String RESTORED_TABLE = "restored";

    private final String location;
    private final Duration timeout;
    private final Shell shell;
    private final Program process;

    /**
     * Starts the backup.
     *
     * @param logs the directory for the output of the process
     * @param timeout the limit of each wait and of each request
     */
    SoakBackup(Cluster cluster, Path location, Path logs, Duration timeout) {
        this.location = location.toString();
        this.timeout = timeout;
        String endpoints =
                cluster.nodes().stream().map(node -> node.endpoint().toString()).collect(Collectors.joining(","));
        shell = new Shell(endpoints);
        process = Program.aitta(
                logs,
                List.of("--endpoints", endpoints, "--timeout=30s", "backup", "create", this.location, "--follow"));
    }

    /** Waits until every time from the first full backup to the present can be restored. */
    void awaitPresent() {
        long now = System.currentTimeMillis();
        Await.pollingSlowly(
                () -> "the backup reaches the present; it has printed: " + process.errors(), timeout, () -> {
                    assertThat(process.isAlive())
                            .as(() -> "the backup still runs; it has printed: " + process.errors())
                            .isTrue();
                    var shown = shell.run("-o", "json", "backup", "show", location);
                    return shown.status() == 0
                            && parse(shown.out()).at("/ranges/0/to_millis").asLong() >= now;
                });
    }

    /** Restores a table to a time that the backup has reached, and checks the total of the table's {@link Bank}. */
    void verifyBankAt(String table, Instant time, AittaClient client) {
        var result = run("restore %s --table %s --as %s --partitions 1 --overwrite --until %s"
                .formatted(location, table, RESTORED_TABLE, time));
        assertThat(result.err()).doesNotContain("parts of transactions");
        var balances = Bank.read(client.table(RESTORED_TABLE), Bank.ACCOUNTS);
        assertThat(balances).as("the accounts at %s", time).isNotEmpty();
        assertThat(Bank.total(balances)).as("the total at %s", time).isZero();
    }

    /** Makes a full backup, and checks that the previous one and the log lead to the same rows in all tables. */
    void drill() {
        run("backup create " + location + " --full");
        awaitPresent();
        run("backup verify " + location + " --deep");
    }

    private Shell.Result run(String line) {
        var result = shell.runLine("--timeout " + timeout.toSeconds() + "s " + line);
        assertThat(result.status())
                .as("the exit code of '%s', which has printed: %s%s", line, result.out(), result.err())
                .isZero();
        return result;
    }

    private static JsonNode parse(String json) {
        try {
            return new ObjectMapper().readTree(json);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void close() {
        process.close();
    }
}
