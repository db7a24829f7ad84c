package io.aitta.redis.port;

import io.aitta.Await;
import io.aitta.FreePorts;
import io.aitta.Prerequisites;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** A {@code redis-server} to compare with, and a connection to it. */
public final class RealRedis implements AutoCloseable {
    /** The newest releases on conda-forge. .ci/run installs them, and names each program in a variable. */
    public enum Current {
        REDIS_8("AITTA_TEST_REDIS_8"),
        VALKEY("AITTA_TEST_VALKEY");

        private final String variable;

        Current(String variable) {
            this.variable = variable;
        }

        /** @param options further arguments of the server */
        public RealRedis start(Path directory, String... options) throws IOException {
            return new RealRedis(directory, List.of(program()), options);
        }

        /** @param config the lines of its configuration file */
        public RealRedis startSentinel(Path directory, String... config) throws IOException {
            var file = Files.write(directory.resolve("sentinel.conf"), List.of(config));
            return new RealRedis(directory, List.of(program(), file.toString()), "--sentinel");
        }

        private String program() {
            return namedBy(variable);
        }
    }

    /** Kvrocks has the JSON commands, which conda-forge's Redis lacks. */
    public static RealRedis startKvrocks(Path directory) throws IOException {
        return new RealRedis(directory, List.of(namedBy("AITTA_TEST_KVROCKS")), "--dir", "kvrocks", "--workers", "1");
    }

    private static String namedBy(String variable) {
        String program = System.getenv(variable);
        Prerequisites.require(
                program != null && Files.isExecutable(Path.of(program)), "the server that " + variable + " names");
        return program;
    }

    private final Process server;
    private final int port;
    private RespClient client;

    public RealRedis(Path directory) throws IOException {
        this(directory, List.of(onPath()));
    }

    private static String onPath() {
        Prerequisites.require(
                Stream.of(System.getenv("PATH").split(File.pathSeparator))
                        .anyMatch(bin -> Files.isExecutable(Path.of(bin, "redis-server"))),
                "redis-server");
        return "redis-server";
    }

    private RealRedis(Path directory, List<String> program, String... options) throws IOException {
        port = FreePorts.next();
        var command = new ProcessBuilder(new ArrayList<>(program));
        command.command().addAll(List.of("--bind", "127.0.0.1", "--port", "" + port));
        if (!program.get(0).endsWith("kvrocks")) {
            command.command().addAll(List.of("--save", ""));
        }
        command.command().addAll(List.of(options));
        command.environment().put("LC_ALL", "C");
        server = command.directory(directory.toFile())
                .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                .start();
        try {
            Await.until("Redis listens", () -> connect(port));
        } catch (RuntimeException | Error notStarted) {
            server.destroyForcibly();
            throw notStarted;
        }
    }

    private boolean connect(int port) {
        try {
            client = new RespClient(new InetSocketAddress("127.0.0.1", port));
            return true;
        } catch (UncheckedIOException notYet) {
            return false;
        }
    }

    public InetSocketAddress address() {
        return new InetSocketAddress("127.0.0.1", port);
    }

    public RespClient client() {
        return client;
    }

    @Override
    public void close() {
        server.destroyForcibly();
        client.close();
    }
}
