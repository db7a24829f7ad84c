package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.io.Resources;
import io.aitta.Await;
import java.net.URISyntaxException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;

/**
 * A process with the Java client of the previous release, for an {@link UpgradeTrial}. Its program, {@code OldApplication.java}
 * among the resources, holds {@link #LOCK} and uses {@link #TABLE}. Closing kills the process.
 */
final class OldClient implements AutoCloseable {
    static final String TABLE = "old-client";
    static final String LOCK = "held-lock";

    private final Program process;
    private final Duration timeout;

    OldClient(String classPath, Cluster cluster, String token, Path logs, Duration timeout) {
        this.timeout = timeout;
        var command = Program.command(classPath);
        // The source file takes the place of the main class.
        command.set(command.size() - 1, source());
        process = Program.of(
                logs,
                command,
                Map.of("AITTA_ENDPOINTS", cluster.endpoints(), "TOKEN", token, "TABLE", TABLE, "LOCK", LOCK));
    }

    private static String source() {
        try {
            return Path.of(Resources.getResource("upgrade-trial/OldApplication.java")
                            .toURI())
                    .toString();
        } catch (URISyntaxException e) {
            throw new IllegalStateException(e);
        }
    }

    long passes() {
        return process.output().lines().filter(line -> line.startsWith("pass ")).count();
    }

    /** Returns when the program has written again with its lock. Fails if any of its requests has ever failed. */
    void awaitProgress() {
        long before = passes();
        Await.until("the client of the previous release continues", timeout, () -> {
            assertThat(process.isAlive())
                    .as(() -> "the client of the previous release still runs: " + process.errors())
                    .isTrue();
            return passes() > before + 1;
        });
    }

    long fencingToken() {
        return Long.parseLong(printed("token "));
    }

    /** The tables in the topology that the program got at its start, as in {@code [a, b]}. */
    String visibleTables() {
        return printed("sees ");
    }

    private String printed(String prefix) {
        return process.output()
                .lines()
                .filter(line -> line.startsWith(prefix))
                .findFirst()
                .orElseThrow()
                .substring(prefix.length());
    }

    /** Lets the program release its lock and exit. */
    void stop() {
        process.type("stop");
        var result = process.result(timeout);
        assertThat(result.status()).as(result.err()).isZero();
    }

    @Override
    public void close() {
        process.close();
    }
}
