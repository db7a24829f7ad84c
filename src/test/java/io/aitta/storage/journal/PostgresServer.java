package io.aitta.storage.journal;

import io.aitta.FreePorts;
import io.aitta.Prerequisites;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * A real PostgreSQL server for a test: an empty database in a temporary directory, on a free port of 127.0.0.1. If the
 * test runs as root, the server runs as the user {@code postgres}, because PostgreSQL does not run as root.
 */
public final class PostgresServer implements AutoCloseable {
    private final Path binaries;
    private final Path data;
    private final int port;
    private final Thread stopAtExit = new Thread(this::stopQuietly);

    private PostgresServer(Path binaries, Path data, int port) {
        this.binaries = binaries;
        this.data = data;
        this.port = port;
    }

    /** Returns the program directory of the newest installed PostgreSQL. */
    private static Optional<Path> installed() {
        Path root = Path.of("/usr/lib/postgresql");
        if (!Files.isDirectory(root)) {
            return Optional.empty();
        }
        try (Stream<Path> versions = Files.list(root)) {
            return versions.filter(version -> Files.isExecutable(version.resolve("bin/initdb"))
                            && Files.isExecutable(version.resolve("bin/pg_ctl")))
                    .max(Comparator.comparingDouble(
                            version -> Double.parseDouble(version.getFileName().toString())))
                    .map(version -> version.resolve("bin"));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    /** Skips the calling test if PostgreSQL is not installed. */
    public static PostgresServer create() throws Exception {
        var installed = installed();
        Prerequisites.require(installed.isPresent(), "PostgreSQL (Debian: postgresql)");
        Path binaries = installed.orElseThrow();
        Path home = Files.createTempDirectory("aitta-postgres");
        if (isRoot()) {
            run(List.of("chown", "postgres", home.toString()));
        }
        Path data = home.resolve("data");
        int port = FreePorts.next();
        PostgresServer server = new PostgresServer(binaries, data, port);
        server.runAsUser(
                "initdb", "-D", data.toString(), "-U", "aitta", "--auth=trust", "--encoding=UTF8", "--no-sync");
        Runtime.getRuntime().addShutdownHook(server.stopAtExit);
        server.start();
        return server;
    }

    void start() throws Exception {
        String options = "-p " + port + " -k " + data.getParent() + " -h 127.0.0.1";
        runAsUser(
                "pg_ctl", "-D", data.toString(), "-w", "-l", data.resolve("log").toString(), "-o", options, "start");
    }

    /** Stops without letting anything finish, as a crash would. */
    void crash() throws IOException {
        runAsUser("pg_ctl", "-D", data.toString(), "-m", "immediate", "-w", "stop");
    }

    /** Makes a standby that has all commits so far, and gets no later one. */
    public void copyToStandby() throws IOException {
        runAsUser(
                "pg_basebackup",
                "--dbname=host=127.0.0.1 user=aitta port=" + port,
                "--pgdata=" + standby(),
                "--checkpoint=fast",
                "--no-manifest",
                "--no-sync");
    }

    /** Crashes the server, and starts its standby on the same port. A second call returns to the former server. */
    public void failOver() throws Exception {
        crash();
        Path former = Files.move(data, data.resolveSibling("former"));
        Files.move(standby(), data);
        Files.move(former, standby());
        start();
    }

    private Path standby() {
        return data.resolveSibling("standby");
    }

    int port() {
        return port;
    }

    public String url() {
        return urlAt(port);
    }

    static String urlAt(int port) {
        return "jdbc:postgresql://127.0.0.1:" + port + "/postgres";
    }

    private void runAsUser(String program, String... arguments) throws IOException {
        List<String> command = new ArrayList<>();
        if (isRoot()) {
            command.addAll(List.of("setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"));
        }
        command.add(binaries.resolve(program).toString());
        command.addAll(List.of(arguments));
        run(command);
    }

    private static boolean isRoot() {
        return "root".equals(System.getProperty("user.name"));
    }

    private static void run(List<String> command) throws IOException {
        Path output = Files.createTempFile("aitta-postgres", ".out");
        try {
            Process process = new ProcessBuilder(command)
                    .directory(Path.of("/tmp").toFile())
                    .redirectErrorStream(true)
                    .redirectOutput(output.toFile())
                    .start();
            if (!process.waitFor(60, TimeUnit.SECONDS) || process.exitValue() != 0) {
                process.destroyForcibly();
                throw new IllegalStateException(command + " failed: " + Files.readString(output));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException(command + " was interrupted", e);
        } finally {
            Files.delete(output);
        }
    }

    private void stopQuietly() {
        try {
            crash();
        } catch (Exception e) {
            System.err.println("stopping PostgreSQL in " + data + " failed: " + e.getMessage());
        }
    }

    @Override
    public void close() throws IOException {
        Runtime.getRuntime().removeShutdownHook(stopAtExit);
        crash();
        try (Stream<Path> files = Files.walk(data.getParent())) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(file);
            }
        }
    }
}
