package io.aitta.testkit;

import io.aitta.platform.config.ChildJvmOptions;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Runs {@code aitta serve} in a JVM of its own, which exits when the test's JVM does, unless it is paused then. */
final class ForkedRun implements NodeRun {
    private final Process process;
    private final CompletableFuture<Integer> exit;
    private volatile boolean isPaused;

    /** @param jvmOptions may replace the {@link NodeClassPath} with {@code -cp} */
    ForkedRun(List<String> jvmOptions, Map<String, String> settings, Path logFile) {
        var words = new ArrayList<String>();
        words.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        // As in the launcher: a small common pool would start a thread for every stage of a CompletableFuture.
        words.add("-Djava.util.concurrent.ForkJoinPool.common.parallelism=4");
        words.addAll(List.of("--enable-native-access=ALL-UNNAMED", "--sun-misc-unsafe-memory-access=allow"));
        words.addAll(List.of("-cp", NodeClassPath.get()));
        words.addAll(jvmOptions);
        var overrides = new ArrayList<String>();
        // The command takes only Aitta's own settings. Those of Pekko are system properties.
        settings.forEach((key, value) -> {
            if (key.startsWith("pekko.")) {
                words.add("-D" + key + "=" + value);
            } else {
                overrides.addAll(List.of("-D", key + "=" + value));
            }
        });
        words.addAll(List.of("io.aitta.tools.cli.Aitta", "serve"));
        words.addAll(overrides);
        words.addAll(
                List.of("--stop-with", Long.toString(ProcessHandle.current().pid())));
        try {
            process = new ProcessBuilder(ChildJvmOptions.withOneCollector(words, System.getenv()))
                    .redirectErrorStream(true)
                    .redirectOutput(Redirect.appendTo(logFile.toFile()))
                    .start();
            process.getOutputStream().close();
        } catch (IOException e) {
            throw new UncheckedIOException("the JVM of a node cannot be started", e);
        }
        exit = process.onExit().thenApply(Process::exitValue);
    }

    @Override
    public CompletableFuture<Integer> exit() {
        return exit;
    }

    @Override
    public void requestStop() {
        resume();
        process.destroy();
    }

    @Override
    public void kill() {
        process.destroyForcibly();
    }

    long pid() {
        return process.pid();
    }

    void pause() {
        signal("STOP");
        isPaused = true;
    }

    void resume() {
        if (isPaused) {
            signal("CONT");
        }
        isPaused = false;
    }

    private void signal(String name) {
        // Never signal a process that has exited, because its pid may have been reused.
        if (!process.isAlive()) {
            return;
        }
        String problem = "SIG" + name + " cannot be sent to process " + pid();
        try {
            // Use the shell builtin, because minimal images have no kill executable.
            var kill = new ProcessBuilder("sh", "-c", "kill -" + name + " " + pid())
                    .redirectErrorStream(true)
                    .start();
            String output = new String(kill.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            if (kill.onExit().join().exitValue() != 0) {
                throw new IllegalStateException(problem + ": " + output);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(problem, e);
        }
    }
}
