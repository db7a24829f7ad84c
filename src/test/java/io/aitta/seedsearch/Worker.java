package io.aitta.seedsearch;

import com.google.common.collect.EvictingQueue;
import io.aitta.platform.config.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;

/**
 * A JVM that runs one batch after another, and so stays warm. Simulators get their seeds and set log levels through static state, so they
 * cannot share a JVM at the same time. A JVM that has failed a batch is replaced. Any thread may call {@link #close}.
 */
public final class Worker implements AutoCloseable {
    private static final int OUTPUT_LINES = 150;

    private final Path directory;
    private final boolean usesC2;
    private @Nullable Process process;
    private boolean isClosed;

    /** @param directory for the files of the simulators; the worker creates and deletes it */
    public Worker(Path directory, boolean usesC2) {
        this.directory = directory.toAbsolutePath();
        this.usesC2 = usesC2;
    }

    /** Returns nothing if the worker was closed before the batch had ended. */
    Optional<Batch.Result> run(Batch batch) throws IOException {
        var jvm = startUnlessClosed();
        if (jvm.isEmpty()) {
            return Optional.empty();
        }
        var result = exchange(jvm.get(), batch);
        synchronized (this) {
            if (!result.hasPassed()) {
                stop();
            }
            return isClosed ? Optional.empty() : Optional.of(result);
        }
    }

    private static Batch.Result exchange(Process jvm, Batch batch) {
        var output = EvictingQueue.<String>create(OUTPUT_LINES);
        try {
            jvm.outputWriter().append(WorkerMain.request(batch)).append('\n').flush();
            for (String line; (line = jvm.inputReader().readLine()) != null; ) {
                if (line.startsWith(WorkerMain.RESPONSE)) {
                    return WorkerMain.parseResponse(
                            line, String.join("\n", output).strip());
                }
                output.add(line);
            }
            output.add("The JVM has exited with code " + jvm.onExit().join().exitValue() + ".");
        } catch (IOException broken) {
            output.add("The JVM cannot be reached: " + broken);
        }
        return new Batch.Result(false, OptionalLong.empty(), Duration.ZERO, String.join("\n", output));
    }

    private synchronized Optional<Process> startUnlessClosed() throws IOException {
        if (process == null && !isClosed) {
            process = new ProcessBuilder(
                            Path.of(System.getProperty("java.home"), "bin", "java")
                                    .toString(),
                            "-ea",
                            "-Xms1g",
                            "-Xmx1g",
                            "-XX:+UseSerialGC",
                            "-XX:MetaspaceSize=256m",
                            "-XX:TieredStopAtLevel=" + (usesC2 ? 4 : 1),
                            "-XX:ReservedCodeCacheSize=240m",
                            "-XX:-OmitStackTraceInFastThrow",
                            "-XX:+ExitOnOutOfMemoryError",
                            // A killed JVM would leave its file of performance counters behind.
                            "-XX:-UsePerfData",
                            "-XX:+IgnoreUnrecognizedVMOptions",
                            "-XX:+UseTransparentHugePages",
                            "-Djava.util.concurrent.ForkJoinPool.common.parallelism=4",
                            "-Djava.io.tmpdir=" + Files.createDirectories(directory),
                            "-Djunit.jupiter.execution.timeout.mode=disabled",
                            "-Djqwik.database=",
                            "-cp",
                            System.getProperty("java.class.path"),
                            WorkerMain.class.getName())
                    .directory(directory.toFile())
                    .redirectErrorStream(true)
                    .start();
        }
        return Optional.ofNullable(process);
    }

    private void stop() {
        if (process != null) {
            process.destroyForcibly().onExit().join();
            process = null;
        }
        Directories.delete(directory);
    }

    /** Aborts the batch that is running. */
    @Override
    public synchronized void close() {
        isClosed = true;
        stop();
    }
}
