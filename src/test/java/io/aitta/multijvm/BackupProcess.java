package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.cli.Shell;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;

/**
 * A process of {@code aitta backup create --follow} for a whole cluster. The backup's log is expected to have no gap.
 * Closing kills the process. Not thread-safe.
 */
final class BackupProcess implements AutoCloseable {
    private final String location;
    private final Duration timeout;
    private final Shell shell;
    private final Program process;

    /**
     * Starts the backup.
     *
     * @param environment the variables that give access to the location
     * @param logs the directory for the output of the process
     * @param timeout the limit of each wait and of each request
     */
    BackupProcess(Cluster cluster, String location, Map<String, String> environment, Path logs, Duration timeout) {
        this.location = location;
        this.timeout = timeout;
        shell = new Shell(cluster.endpoints()).withEnvironment(environment);
        var command = Program.command();
        command.addAll(
                List.of("--endpoints", cluster.endpoints(), "--timeout=30s", "backup", "create", location, "--follow"));
        process = Program.of(logs, command, environment);
    }

    String location() {
        return location;
    }

    /** What the process has printed so far. */
    String printed() {
        return process.output() + process.errors();
    }

    /** Waits until every time from the first full backup to the given time can be restored. */
    void awaitRestorable(Instant time) {
        Await.pollingSlowly(() -> "the backup reaches " + time + "; it has printed: " + printed(), timeout, () -> {
            assertThat(process.isAlive())
                    .as(() -> "the backup still runs; it has printed: " + printed())
                    .isTrue();
            var shown = shell.run("-o", "json", "backup", "show", location);
            return shown.status() == 0 && shown.json().at("/ranges/0/to_millis").asLong() >= time.toEpochMilli();
        });
    }

    /** Makes a full backup, and checks that the previous one and the log lead to the same rows in all tables. */
    void drill() {
        run("backup create " + location + " --full");
        awaitRestorable(Instant.now());
        run("backup verify " + location + " --deep");
    }

    private void run(String line) {
        var result = shell.runLine("--timeout " + timeout.toSeconds() + "s " + line);
        assertThat(result.status())
                .as("the exit code of '%s', which has printed: %s%s", line, result.out(), result.err())
                .isZero();
    }

    @Override
    public void close() {
        process.close();
    }
}
