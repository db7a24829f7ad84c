package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import com.google.common.collect.Range;
import io.aitta.Await;
import io.aitta.tools.cli.Shell;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * A process of {@code aitta backup create --follow} for a whole cluster. The backup's log is expected to have no gap,
 * except at the loads that {@link #allowGapDuring} runs. Closing kills the process. Not thread-safe.
 */
final class BackupProcess implements AutoCloseable {
    private final String location;
    private final Duration timeout;
    private final Shell shell;
    private final Program process;
    private final List<Range<Long>> loadMillis = new ArrayList<>();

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

    /** A shell with access to the cluster and the location. */
    Shell shell() {
        return shell;
    }

    /** What the process has printed so far. */
    String printed() {
        return process.output() + process.errors();
    }

    /** Runs a restore or a merge. From its switch until its table is copied anew, the whole cluster cannot be restored. */
    void allowGapDuring(Runnable load) {
        long begin = System.currentTimeMillis();
        try {
            load.run();
        } finally {
            loadMillis.add(Range.closed(begin, System.currentTimeMillis()));
        }
    }

    /** Waits until every time from the first full backup to the given time can be restored, apart from the allowed gaps. */
    void awaitRestorable(Instant time) {
        Await.pollingSlowly(() -> "the backup reaches " + time + "; it has printed: " + printed(), timeout, () -> {
            assertThat(process.isAlive())
                    .as(() -> "the backup still runs; it has printed: " + printed())
                    .isTrue();
            var shown = shell.run("-o", "json", "backup", "show", location);
            return shown.status() == 0 && restorableUntilMillis(shown.json().path("ranges")) >= time.toEpochMilli();
        });
    }

    private long restorableUntilMillis(JsonNode ranges) {
        long end = ranges.at("/0/to_millis").asLong();
        for (int i = 1; i < ranges.size(); i++) {
            var gap = Range.closed(end, ranges.get(i).get("from_millis").asLong());
            if (loadMillis.stream().noneMatch(gap::isConnected)) {
                break;
            }
            end = ranges.get(i).get("to_millis").asLong();
        }
        return end;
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
