package io.aitta.multijvm;

import io.aitta.tools.cli.Aitta;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/** Runs {@code aitta} as users do: as a process with arguments, standard input, two outputs and an exit status. */
final class Program implements AutoCloseable {
    private static final Duration END_LIMIT = Duration.ofSeconds(120);

    /** The exit status and the output of a process that has exited. */
    record Result(int status, byte[] outBytes, String err) {
        String out() {
            return new String(outBytes, StandardCharsets.UTF_8);
        }

        String lastLine() {
            return out().lines().reduce("", (before, line) -> line);
        }
    }

    private final Process process;
    private final Path out;
    private final Path err;

    private Program(List<String> command, Path dir, Map<String, String> environment) {
        try {
            out = Files.createTempFile(dir, "out", "");
            err = Files.createTempFile(dir, "err", "");
            var builder =
                    new ProcessBuilder(command).redirectOutput(out.toFile()).redirectError(err.toFile());
            builder.environment().keySet().removeIf(name -> name.startsWith("AITTA_") || name.startsWith("AWS_"));
            builder.environment().putAll(environment);
            process = builder.start();
        } catch (IOException e) {
            throw new UncheckedIOException(command.get(0) + " cannot be started", e);
        }
    }

    /** The command that runs {@code aitta} from the class path, without its arguments. */
    static List<String> command() {
        var command = command(NodeClasses.classPath());
        command.addAll(1, NodeClasses.options());
        return command;
    }

    /** The command that runs the {@code aitta} of any build. The caller may add the arguments to the list. */
    static List<String> command(String classPath) {
        return new ArrayList<>(List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "--enable-native-access=ALL-UNNAMED",
                "--sun-misc-unsafe-memory-access=allow",
                "-Xmx256m",
                "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1",
                "-Xshare:auto",
                "-Djava.util.concurrent.ForkJoinPool.common.parallelism=4",
                "-cp",
                classPath,
                Aitta.class.getName()));
    }

    /** Starts {@code aitta} with these arguments. */
    static Program aitta(Path dir, List<String> words) {
        var command = command();
        command.addAll(words);
        return new Program(command, dir, Map.of());
    }

    /**
     * Starts any command.
     *
     * @param environment added to that of this process, without its {@code AITTA_} and {@code AWS_} variables
     */
    static Program of(Path dir, List<String> command, Map<String, String> environment) {
        return new Program(command, dir, environment);
    }

    /** Runs {@code aitta} with empty standard input, and waits until it exits. */
    static Result run(Path dir, String... words) {
        try (var program = aitta(dir, List.of(words))) {
            return program.feed("").result();
        }
    }

    /** Writes the whole standard input of the process, and closes it. */
    Program feed(String input) {
        return feed(input.getBytes(StandardCharsets.UTF_8));
    }

    Program feed(byte[] input) {
        try (OutputStream in = process.getOutputStream()) {
            in.write(input);
        } catch (IOException e) {
            // The process exited without reading its input. Its output shows why.
        }
        return this;
    }

    /** Writes a line to the standard input of the process, which stays open. */
    void type(String line) {
        try {
            process.getOutputStream().write((line + "\n").getBytes(StandardCharsets.UTF_8));
            process.getOutputStream().flush();
        } catch (IOException e) {
            throw new UncheckedIOException("the process has exited: " + errors(), e);
        }
    }

    long pid() {
        return process.pid();
    }

    /** SIGTERM. */
    void terminate() {
        process.destroy();
    }

    boolean isAlive() {
        return process.isAlive();
    }

    /** All running processes that it has started, directly or indirectly. */
    List<ProcessHandle> descendants() {
        return process.descendants().collect(Collectors.toList());
    }

    String errors() {
        return read(err);
    }

    String output() {
        return read(out);
    }

    /** Waits until the process has exited. */
    Result result() {
        return result(END_LIMIT);
    }

    Result result(Duration limit) {
        try {
            if (!process.waitFor(limit.toSeconds(), TimeUnit.SECONDS)) {
                throw new AssertionError("still running after " + limit + "; it said: " + output() + errors());
            }
            return new Result(process.exitValue(), Files.readAllBytes(out), errors());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new AssertionError("interrupted", e);
        }
    }

    /** Kills the process, if it is still running, and all processes that it has started. */
    @Override
    public void close() {
        var all = descendants();
        process.destroyForcibly();
        all.forEach(ProcessHandle::destroyForcibly);
        try {
            process.waitFor();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static String read(Path file) {
        try {
            return Files.readString(file);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
