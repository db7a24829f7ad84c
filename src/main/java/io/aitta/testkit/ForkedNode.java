package io.aitta.testkit;

import static java.util.Objects.requireNonNull;

import io.aitta.client.Endpoint;
import io.aitta.common.SizeLimits;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthCheckResponse.ServingStatus;
import io.grpc.health.v1.HealthGrpc;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.HttpURLConnection;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * A node in a separate JVM, which a test can kill, pause and restart. It runs {@code aitta serve} from the test's class
 * path, always with the same data directory and ports, and exits when the test's JVM does, unless it is paused then.
 *
 * <p>Methods that wait throw {@link IllegalStateException} after a timeout or an interrupt. Thread-safe, but only one
 * thread at a time should start or stop a node.
 */
public class ForkedNode {
    /** The JVM options for a small node that starts quickly, at the cost of peak throughput. */
    public static final List<String> DEFAULT_JVM_OPTIONS =
            List.of("-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1");

    /** How long to wait for a node to become ready. It is generous, because build machines are often overloaded. */
    static final Duration READY_TIMEOUT = Duration.ofMinutes(2);

    private static final int DIAGNOSIS_TIMEOUT_MILLIS = 2_000;

    private static final Duration EXIT_TIMEOUT = Duration.ofSeconds(25);
    private static final long POLL_MILLIS = 50;
    private static final int LOG_TAIL_LINES = 60;
    /**
     * The exit status of a JVM that gets SIGTERM during its start, before the node has installed its signal handler.
     */
    private static final int EXIT_AFTER_EARLY_SIGTERM = 128 + 15;

    private final String id;
    private final String host;
    private final Path dataDir;
    private final Path logFile;
    private volatile NodePorts ports;

    @SuppressWarnings("NullAway.Init") // set by the first start
    private volatile List<String> command;

    private volatile @Nullable Process process;
    private volatile boolean isPaused;
    private @Nullable ManagedChannel channel;

    /** Chooses free ports, but starts nothing. Tests get their nodes from {@link AittaExtension#nodes()}. */
    protected ForkedNode(String id, String host, Path dataDir, Path logFile) {
        this.id = id;
        this.host = host;
        this.dataDir = dataDir;
        this.logFile = logFile;
        ports = NodePorts.free(host);
    }

    // ---- addresses ----------------------------------------------------------------------------------------------

    /** The node's name in the topology: n1, n2, and so on. */
    public String id() {
        return id;
    }

    public Path dataDir() {
        return dataDir;
    }

    public NodePorts ports() {
        return ports;
    }

    /** The address of the gRPC port. */
    public Endpoint endpoint() {
        return new Endpoint(host, ports.grpc());
    }

    public InetSocketAddress redisAddress() {
        return new InetSocketAddress(host, ports.redis());
    }

    public InetSocketAddress sentinelAddress() {
        return new InetSocketAddress(host, ports.sentinel());
    }

    public InetSocketAddress httpAddress() {
        return new InetSocketAddress(host, ports.http());
    }

    /** The cluster port's {@code HOST:PORT}, as listed in other nodes' seeds. */
    public String clusterAddress() {
        return host + ":" + ports.cluster();
    }

    /** A plaintext gRPC channel to this node alone, without the client's routing and retries. Do not close it. */
    public synchronized ManagedChannel channel() {
        if (channel == null) {
            channel = newChannel();
        }
        return channel;
    }

    /** Opens another {@link #channel()}, which the caller must close. */
    public ManagedChannel newChannel() {
        return NettyChannelBuilder.forAddress(host, ports.grpc())
                .usePlaintext()
                .maxInboundMessageSize(SizeLimits.ENTRY)
                .build();
    }

    private synchronized void closeChannel() {
        if (channel != null) {
            channel.shutdownNow();
            channel = null;
        }
    }

    /** Chooses other ports for the next {@link #start(List, List, List)}. */
    protected void changePorts() {
        closeChannel();
        ports = NodePorts.free(host);
    }

    // ---- starting -----------------------------------------------------------------------------------------------

    /**
     * Starts the process, and returns at once.
     *
     * @param jvmOptions may replace the class path with {@code -cp}
     * @param seeds the {@link #clusterAddress()} of each seed node
     * @param settings configuration overrides, each as {@code key=value}
     */
    protected void start(List<String> jvmOptions, List<String> seeds, List<String> settings) {
        var words = new ArrayList<String>();
        words.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        // As in the launcher: a small common pool would start a thread for every stage of a CompletableFuture.
        words.add("-Djava.util.concurrent.ForkJoinPool.common.parallelism=4");
        words.addAll(List.of("-cp", System.getProperty("java.class.path")));
        words.addAll(jvmOptions);
        words.addAll(List.of("io.aitta.cli.Aitta", "serve"));
        words.addAll(List.of("--node-id", id, "--data-dir", dataDir.toString(), "--host", host));
        words.addAll(portOptions());
        words.addAll(List.of("--seeds", String.join(",", seeds)));
        settings.forEach(setting -> words.addAll(List.of("-D", setting)));
        words.addAll(
                List.of("--stop-with", Long.toString(ProcessHandle.current().pid())));
        command = words;
        start();
    }

    /** The options of {@code aitta serve} that set the node's ports, each as {@code --name-port=NUMBER}. */
    private List<String> portOptions() {
        return ports.asOptions();
    }

    /**
     * Starts the node again with its data, and returns at once. To bring back a majority, start its nodes first and then
     * wait for each.
     *
     * @throws IllegalStateException if it is running
     */
    public void start() {
        if (isAlive()) {
            throw new IllegalStateException("node " + id + " is running; kill() or stop() it first");
        }
        try {
            Files.createDirectories(logFile.getParent());
            process = new ProcessBuilder(command)
                    .redirectErrorStream(true)
                    .redirectOutput(Redirect.appendTo(logFile.toFile()))
                    .start();
            process.getOutputStream().close();
            isPaused = false;
        } catch (IOException e) {
            throw new UncheckedIOException("node " + id + " cannot be started", e);
        }
    }

    /** Kills the node if it is running, starts it with its data, and waits until it is ready. */
    public void restart() {
        kill();
        start();
        awaitReady();
    }

    /** Whether the node can serve all requests, which needs a majority of the cluster. Takes up to a second. */
    public boolean isReady() {
        try {
            channel().resetConnectBackoff();
            return HealthGrpc.newBlockingStub(channel())
                            .withDeadlineAfter(1, TimeUnit.SECONDS)
                            .check(HealthCheckRequest.getDefaultInstance())
                            .getStatus()
                    == ServingStatus.SERVING;
        } catch (StatusRuntimeException unreachable) {
            return false;
        }
    }

    /** Waits until {@link #isReady()}, for up to two minutes. If the node exits, the error has the end of its log. */
    public void awaitReady() {
        awaitReady(List.of(this));
    }

    /**
     * Waits until all given nodes are ready. Fails as soon as any of them exits, because the others may be waiting for
     * it.
     */
    static void awaitReady(List<? extends ForkedNode> nodes) {
        long deadline = System.nanoTime() + READY_TIMEOUT.toNanos();
        for (ForkedNode node : nodes) {
            while (!node.isReady()) {
                nodes.forEach(ForkedNode::requireAlive);
                if (System.nanoTime() - deadline >= 0) {
                    // Show the state of all nodes, because the cause may be on another node.
                    throw new IllegalStateException(
                            "node " + node.id + " is not ready after " + READY_TIMEOUT.toSeconds() + " s\n"
                                    + nodes.stream().map(ForkedNode::diagnosis).collect(Collectors.joining("\n")));
                }
                try {
                    TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
                } catch (InterruptedException e) {
                    throw node.interrupted(e);
                }
            }
        }
    }

    /** The response of {@code /ready}, and the tail of the log. */
    private String diagnosis() {
        String readiness;
        try {
            var connection = (HttpURLConnection) URI.create("http://" + host + ":" + ports.http() + "/ready")
                    .toURL()
                    .openConnection();
            connection.setConnectTimeout(DIAGNOSIS_TIMEOUT_MILLIS);
            connection.setReadTimeout(DIAGNOSIS_TIMEOUT_MILLIS);
            try (var body =
                    connection.getResponseCode() == 200 ? connection.getInputStream() : connection.getErrorStream()) {
                readiness = body == null
                        ? connection.getResponseMessage()
                        : new String(body.readAllBytes(), StandardCharsets.UTF_8).strip();
            }
        } catch (IOException e) {
            readiness = "no response: " + e;
        }
        return "---- /ready of " + id + ": " + readiness + "\n" + logTail();
    }

    private void requireAlive() {
        if (!isAlive()) {
            throw failure("has exited with status " + startedProcess().exitValue());
        }
    }

    // ---- faults -------------------------------------------------------------------------------------------------

    /** Whether the node's process exists, paused or not. */
    public boolean isAlive() {
        return process != null && process.isAlive();
    }

    /** The id of the node's current or last process. */
    public long pid() {
        return startedProcess().pid();
    }

    private Process startedProcess() {
        return requireNonNull(process, "the node has never been started");
    }

    /** Crashes the node with SIGKILL, and returns when the process is gone. Does nothing if it is not running. */
    public void kill() {
        if (process != null) {
            // Not interruptible, because this also cleans up after a test that has timed out.
            process.destroyForcibly().onExit().join();
        }
    }

    /** Stops the node gracefully with SIGTERM, so that it transfers its primaries first, and waits until it has exited. */
    public void stop() {
        resume();
        startedProcess().destroy();
        int status = awaitExit();
        if (status != 0 && status != EXIT_AFTER_EARLY_SIGTERM) {
            throw failure("has exited with status " + status + " instead of stopping gracefully");
        }
    }

    /** Waits up to 25 s until the process has exited, and returns its exit status. */
    public int awaitExit() {
        try {
            if (!startedProcess().waitFor(EXIT_TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
                throw failure("has not exited after " + EXIT_TIMEOUT.toSeconds() + " s");
            }
            return startedProcess().exitValue();
        } catch (InterruptedException e) {
            throw interrupted(e);
        }
    }

    /** Freezes the node with SIGSTOP, like a long garbage collection or a silent network failure. */
    public void pause() {
        signal("STOP");
        isPaused = true;
    }

    /** Ends a {@link #pause()}. Does nothing if the node is not paused. */
    public void resume() {
        if (isPaused && isAlive()) {
            signal("CONT");
        }
        isPaused = false;
    }

    private void signal(String name) {
        // Never signal a process that has exited, because its pid may have been reused.
        requireAlive();
        try {
            // Use the shell builtin, because minimal images have no kill executable.
            var kill = new ProcessBuilder("sh", "-c", "kill -" + name + " " + pid())
                    .redirectErrorStream(true)
                    .start();
            if (kill.waitFor() != 0) {
                throw new IllegalStateException("SIG" + name + " cannot be sent to node " + id + ": "
                        + new String(kill.getInputStream().readAllBytes(), StandardCharsets.UTF_8));
            }
        } catch (IOException e) {
            throw new UncheckedIOException("SIG" + name + " cannot be sent to node " + id, e);
        } catch (InterruptedException e) {
            throw interrupted(e);
        }
    }

    /** Kills the node and releases what the test's JVM holds for it. Its files stay. */
    protected void close() {
        kill();
        closeChannel();
    }

    // ---- its log ------------------------------------------------------------------------------------------------

    /** Everything that the node has printed since its first start. */
    public String log() {
        try {
            return Files.exists(logFile) ? new String(Files.readAllBytes(logFile), StandardCharsets.UTF_8) : "";
        } catch (IOException e) {
            throw new UncheckedIOException("the log of node " + id + " cannot be read", e);
        }
    }

    /** The last lines of {@link #log()} under a heading, for error messages. */
    public String logTail() {
        var lines = log().lines().toList();
        return "---- the log of " + id + " ends with:\n"
                + String.join("\n", lines.subList(Math.max(0, lines.size() - LOG_TAIL_LINES), lines.size()));
    }

    private IllegalStateException failure(String what) {
        return new IllegalStateException("node " + id + " " + what + "\n" + logTail());
    }

    private IllegalStateException interrupted(InterruptedException cause) {
        Thread.currentThread().interrupt();
        return new IllegalStateException("interrupted while waiting for node " + id, cause);
    }

    @Override
    public String toString() {
        return id;
    }
}
