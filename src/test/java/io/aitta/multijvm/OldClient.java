package io.aitta.multijvm;

import static java.nio.file.StandardCopyOption.REPLACE_EXISTING;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.io.Resources;
import io.aitta.Await;
import java.io.IOException;
import java.net.URISyntaxException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/**
 * A process with a client of the previous release, for an {@link UpgradeTrial}. Its program, from the resource folder
 * {@code upgrade-trial}, holds its language's lock and uses {@link #TABLE}. Closing kills the process.
 */
final class OldClient implements AutoCloseable {
    static final String TABLE = "old-client";

    enum Language {
        JAVA,
        PYTHON,
        NODE;

        String lock() {
            return "lock-of-" + this;
        }
    }

    /**
     * Where the clients of the previous release are.
     *
     * @param packages has the folders {@code python} and {@code node_modules}
     * @param python the interpreter, which has the Python client's dependencies
     */
    record Installation(Path jar, Path packages, String python) {
        private List<String> command(Language language) throws IOException, URISyntaxException {
            return switch (language) {
                case JAVA -> {
                    var command = Program.command(jar.toString());
                    // The source file takes the place of the main class.
                    command.set(
                            command.size() - 1, source("OldApplication.java").toString());
                    yield command;
                }
                case PYTHON -> List.of(python, source("old_application.py").toString());
                case NODE -> {
                    // A module finds its packages only beside itself.
                    Path source = source("old-application.mjs");
                    Path copy = Files.copy(source, packages.resolve(source.getFileName()), REPLACE_EXISTING);
                    yield List.of("node", copy.toString());
                }
            };
        }

        private static Path source(String name) throws URISyntaxException {
            return Path.of(Resources.getResource("upgrade-trial/" + name).toURI());
        }
    }

    private final String name;
    private final Program process;
    private final Duration timeout;

    OldClient(Language language, Installation installed, Cluster cluster, String token, Path logs, Duration timeout) {
        name = "the " + language + " client of the previous release";
        this.timeout = timeout;
        var environment = Map.of(
                "AITTA_ENDPOINTS", cluster.endpoints(),
                "TOKEN", token,
                "TABLE", TABLE,
                "LOCK", language.lock(),
                "PYTHONPATH", installed.packages().resolve("python").toString());
        try {
            process = Program.of(logs, installed.command(language), environment);
        } catch (IOException | URISyntaxException e) {
            throw new IllegalStateException(name + " cannot be started", e);
        }
    }

    long passes() {
        return process.output().lines().filter(line -> line.startsWith("pass ")).count();
    }

    /** Returns when the program has written again with its lock. Fails if any of its requests has ever failed. */
    void awaitProgress() {
        long before = passes();
        Await.until(name + " continues", timeout, () -> {
            assertThat(process.isAlive())
                    .as(() -> name + " still runs: " + process.errors())
                    .isTrue();
            return passes() > before + 1;
        });
    }

    long fencingToken() {
        return Long.parseLong(printed("token "));
    }

    /** The tables in the topology that the Java program got at its start, as in {@code [a, b]}. */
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
