package io.aitta.testkit;

import static java.util.Objects.requireNonNull;

import com.google.common.util.concurrent.Uninterruptibles;
import com.google.errorprone.annotations.concurrent.GuardedBy;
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
import java.net.HttpURLConnection;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * A node of a test cluster, which a test can kill, stop and restart, always with the same data directory and ports. It
 * runs in the test's JVM, or is <em>forked</em>: it runs in a JVM of its own, and can then be paused too.
 *
 * <p>Methods that wait throw {@link IllegalStateException} after a timeout or an interrupt. Thread-safe, but only one
 * thread at a time should start or stop a node.
 */
public class TestNode {
    /** The JVM options for a small node that starts quickly, at the cost of peak throughput. */
    public static final List<String> DEFAULT_JVM_OPTIONS =
            List.of("-Xms256m", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1");

    /** How long to wait for a node to become ready. It is generous, because build machines are often overloaded. */
    static final Duration READY_TIMEOUT = Duration.ofMinutes(2);

    private static final int DIAGNOSIS_TIMEOUT_MILLIS = 2_000;

    private static final Duration EXIT_TIMEOUT = Duration.ofMinutes(1);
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

    /** Repeats the last start; null before the first. */
    private volatile @Nullable Supplier<NodeRun> launcher;

    /** The current or last run; null before the first start. */
    private volatile @Nullable NodeRun run;

    @GuardedBy("this")
    private @Nullable ManagedChannel channel;

    /** Chooses free ports, but starts nothing. Tests get their nodes from {@link AittaExtension#nodes()}. */
    protected TestNode(String id, String host, Path dataDir, Path logFile) {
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

    /** The IP address at which clients and other nodes reach this node. */
    public String host() {
        return host;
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

    /** Chooses other ports for the next {@link #start(Optional, List, Map)}. */
    protected void changePorts() {
        closeChannel();
        ports = NodePorts.free(host);
    }

    // ---- starting -----------------------------------------------------------------------------------------------

    /**
     * Starts the node, and returns at once.
     *
     * @param jvmOptions those of a forked node, which may replace the class path with {@code -cp}; empty to run the node
     *     in this JVM
     * @param seeds the {@link #clusterAddress()} of each seed node
     * @param settings configuration overrides
     */
    protected void start(Optional<List<String>> jvmOptions, List<String> seeds, Map<String, String> settings) {
        var all = new HashMap<>(settings);
        all.putAll(ports.asSettings());
        all.put("aitta.node.id", id);
        all.put("aitta.node.data-dir", dataDir.toString());
        all.put("aitta.node.host", host);
        all.put("aitta.node.seeds", String.join(",", seeds));
        launcher = () -> {
            var used = new HashMap<>(defaultSettings());
            used.putAll(all);
            return jvmOptions.isPresent()
                    ? new ForkedRun(jvmOptions.get(), used, logFile)
                    : new InProcessRun(used, logFile);
        };
        start();
    }

    /** The settings of each start, unless a test overrides them. A warm-up would take the CPU time from the tests. */
    protected Map<String, String> defaultSettings() {
        return Map.of("aitta.node.warm-up", "0s");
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
            run = requireNonNull(launcher, "the node has never been started").get();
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
    static void awaitReady(List<? extends TestNode> nodes) {
        long deadline = System.nanoTime() + READY_TIMEOUT.toNanos();
        for (TestNode node : nodes) {
            while (!node.isReady()) {
                nodes.forEach(TestNode::requireAlive);
                if (System.nanoTime() - deadline >= 0) {
                    // Show the state of all nodes, because the cause may be on another node.
                    throw new IllegalStateException(
                            "node " + node.id + " is not ready after " + READY_TIMEOUT.toSeconds() + " s\n"
                                    + nodes.stream().map(TestNode::diagnosis).collect(Collectors.joining("\n")));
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
            throw failure("has exited with status " + awaitExit());
        }
    }

    // ---- faults -------------------------------------------------------------------------------------------------

    /** Whether the node is running or paused. */
    public boolean isAlive() {
        var last = run;
        return last != null && !last.exit().isDone();
    }

    /** Whether the node runs, or has last run, in a JVM of its own. */
    public boolean isForked() {
        return run instanceof ForkedRun;
    }

    /**
     * The id of the node's current or last process.
     *
     * @throws IllegalStateException unless the node {@link #isForked()}
     */
    public long pid() {
        return forkedRun().pid();
    }

    private NodeRun lastRun() {
        return requireNonNull(run, "the node has never been started");
    }

    private ForkedRun forkedRun() {
        if (lastRun() instanceof ForkedRun forked) {
            return forked;
        }
        throw new IllegalStateException("node " + id
                + " runs in the test's JVM, but this needs a process of its own: use AittaExtension.cluster(n)");
    }

    /**
     * Crashes the node, and returns when it is gone. Does nothing if it is not running. A forked node gets SIGKILL; for any
     * other, see {@link io.aitta.node.AittaNode#abort()}.
     */
    public void kill() {
        kill(List.of(this));
    }

    /** Crashes several nodes at the same time, as {@link #kill()} does. */
    public static void kill(List<? extends TestNode> nodes) {
        List<TestNode> running = nodes.stream().filter(TestNode::isAlive).collect(Collectors.toList());
        running.forEach(node -> node.lastRun().kill());
        running.forEach(TestNode::awaitExit);
    }

    /** Begins to {@link #stop()} the node, and returns at once. */
    public void requestStop() {
        lastRun().requestStop();
    }

    /** Stops the node gracefully, as SIGTERM does, so that it transfers its primaries first. Waits until it has exited. */
    public void stop() {
        requestStop();
        int status = awaitExit();
        if (status != 0 && status != EXIT_AFTER_EARLY_SIGTERM) {
            throw failure("has exited with status " + status + " instead of stopping gracefully");
        }
    }

    /** Waits up to a minute until the node has exited, and returns the exit status that {@code aitta serve} documents. */
    public int awaitExit() {
        try {
            // Not interruptible, because this also cleans up after a test that has timed out.
            return requireNonNull(Uninterruptibles.getUninterruptibly(lastRun().exit(), EXIT_TIMEOUT));
        } catch (TimeoutException e) {
            throw failure("has not exited after " + EXIT_TIMEOUT.toSeconds() + " s");
        } catch (ExecutionException e) {
            throw new IllegalStateException("node " + id + " has failed", e.getCause());
        }
    }

    /**
     * Freezes the node with SIGSTOP, like a long garbage collection or a silent network failure.
     *
     * @throws IllegalStateException unless the node is running and {@link #isForked()}
     */
    public void pause() {
        requireAlive();
        forkedRun().pause();
    }

    /** Ends a {@link #pause()}. Does nothing if the node is not paused. */
    public void resume() {
        if (run instanceof ForkedRun forked) {
            forked.resume();
        }
    }

    /** Kills the node and releases what the test's JVM holds for it. Its files stay. */
    protected void close() {
        kill();
        closeChannel();
    }

    // ---- its log ------------------------------------------------------------------------------------------------

    /**
     * Everything that the node has printed since its first start. A node in the test's JVM logs through the test's SLF4J, and
     * prints only why it has exited by itself.
     */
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
