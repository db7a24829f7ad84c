package io.aitta.tools.cli.node;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.client.Endpoint;
import io.aitta.platform.config.ChildJvmOptions;
import io.aitta.platform.config.Directories;
import io.aitta.platform.config.OwnerOnly;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ValueFiles;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthCheckResponse.ServingStatus;
import io.grpc.health.v1.HealthGrpc;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.Collectors;

/**
 * Runs nodes as processes on this machine, and makes sure that they stop when this process exits. Normally
 * {@link #close()} stops them. After a signal, a shutdown hook does. If this process is killed, the nodes notice and
 * stop themselves.
 */
public final class LocalCluster implements AutoCloseable {
    private static final Duration STOP_LIMIT = Duration.ofSeconds(20);
    /**
     * The exit codes after SIGTERM (0), SIGKILL (137), and SIGTERM while the JVM starts (143). They do not count as
     * crashes, because users send these signals to try out a failover.
     */
    private static final Set<Integer> STOPPED_BY_USER = Set.of(0, 128 + 9, 128 + 15);

    private static final int LOG_TAIL_LINES = 20;
    /**
     * A command prefix that makes a node ignore Ctrl-C, which a terminal sends to all of its foreground processes. A
     * JVM keeps ignoring a signal that was ignored when it started.
     */
    private static final List<String> WITHOUT_CTRL_C =
            List.of("/bin/sh", "-c", "trap '' INT; exec \"$@\"", "aitta-node");

    private final List<NodePlan> plans;

    @GuardedBy("this")
    private final Map<NodePlan, Process> processes = new LinkedHashMap<>();

    private final Thread hook = new Thread(this::stop, "aitta-quickstart-stop");
    private final Runnable afterwards;

    @GuardedBy("this")
    private boolean stopped;

    /** @param afterwards runs once, after all nodes have stopped */
    public LocalCluster(List<NodePlan> plans, Runnable afterwards) {
        this.plans = plans;
        this.afterwards = afterwards;
        Runtime.getRuntime().addShutdownHook(hook);
    }

    /** Fails if a port is in use. */
    @SuppressWarnings("AddressSelection") // the host is an IP address, not a name
    public static void checkPorts(List<NodePlan> plans) {
        for (NodePlan node : plans) {
            for (NodePlan.Port port : NodePlan.Port.values()) {
                try {
                    new ServerSocket(node.port(port), 1, InetAddress.getByName(NodePlan.HOST)).close();
                } catch (IOException e) {
                    throw CommandException.rejected(
                            "port " + node.port(port) + " (the " + port.use + " port of " + node.id()
                                    + ") cannot be used: " + e.getMessage()
                                    + "; stop the program that uses it, or choose other ports with --base-port");
                }
            }
        }
    }

    /**
     * Starts the nodes.
     *
     * @param command returns the command that launches a node's JVM. The arguments of {@code serve} are appended to it
     */
    public synchronized void start(Function<NodePlan, List<String>> command) {
        for (NodePlan node : plans) {
            if (!stopped) {
                start(node, command.apply(node));
            }
        }
    }

    @GuardedBy("this")
    private void start(NodePlan node, List<String> command) {
        var words = new ArrayList<>(WITHOUT_CTRL_C);
        words.addAll(command);
        words.addAll(node.serveArguments(plans));
        try {
            OwnerOnly.createDirectories(requireNonNull(node.log().getParent()));
            Process process = new ProcessBuilder(ChildJvmOptions.withOneCollector(words, System.getenv()))
                    .redirectErrorStream(true)
                    .redirectOutput(Redirect.appendTo(node.log().toFile()))
                    .redirectInput(Redirect.from(new File("/dev/null")))
                    .start();
            processes.put(node, process);
        } catch (IOException e) {
            throw CommandException.rejected("node " + node.id() + " cannot be started: " + e.getMessage());
        }
    }

    /**
     * Waits until every node is serving. Fails if a node stops, or after the time limit. The error shows the end of the
     * node's log.
     */
    public void awaitReady(Duration limit) throws InterruptedException {
        long deadline = System.nanoTime() + limit.toNanos();
        for (NodePlan node : plans) {
            var channel = NettyChannelBuilder.forAddress(NodePlan.HOST, node.grpcPort())
                    .usePlaintext()
                    .build();
            try {
                while (!isServing(channel)) {
                    checkAlive();
                    if (System.nanoTime() > deadline) {
                        throw CommandException.rejectedWithLines(
                                withLog(node, "is not ready after " + limit.toSeconds() + " s"));
                    }
                    Thread.sleep(100);
                }
            } finally {
                channel.shutdownNow();
            }
        }
    }

    /** Asks a node's standard gRPC health service. Returns false if it does not respond within a second. */
    private static boolean isServing(ManagedChannel channel) {
        try {
            channel.resetConnectBackoff();
            var response = HealthGrpc.newBlockingStub(channel)
                    .withDeadlineAfter(1, TimeUnit.SECONDS)
                    .check(HealthCheckRequest.getDefaultInstance());
            return response.getStatus() == ServingStatus.SERVING;
        } catch (StatusRuntimeException e) {
            return false; // not serving yet; the caller has a time limit
        }
    }

    public List<Endpoint> endpoints() {
        return plans.stream().map(NodePlan::endpoint).toList();
    }

    private synchronized void checkAlive() {
        processes.forEach((node, process) -> {
            if (!process.isAlive()) {
                throw CommandException.rejectedWithLines(exited(node, process));
            }
        });
    }

    /** Describes each node that has exited by itself, with the end of its log. */
    public synchronized List<String> crashes() {
        return processes.entrySet().stream()
                .filter(node -> !node.getValue().isAlive()
                        && !STOPPED_BY_USER.contains(node.getValue().exitValue()))
                .map(node -> exited(node.getKey(), node.getValue()))
                .toList();
    }

    private static String exited(NodePlan node, Process process) {
        return withLog(node, "stopped with exit code " + process.exitValue());
    }

    /**
     * Appends the end of a node's log to a message. The log file is not named, because it is usually deleted by the
     * time the user reads the message.
     */
    private static String withLog(NodePlan node, String what) {
        return "node " + node.id() + " " + what + "; its log ends with:\n" + tail(node.log());
    }

    private static String tail(Path log) {
        try {
            List<String> lines = new String(Files.readAllBytes(log), StandardCharsets.UTF_8)
                    .lines()
                    .toList();
            if (lines.isEmpty()) {
                return "  (nothing yet; this machine may be very busy)";
            }
            return lines.subList(Math.max(0, lines.size() - LOG_TAIL_LINES), lines.size()).stream()
                    .map(line -> "  " + line)
                    .collect(Collectors.joining("\n"));
        } catch (IOException e) {
            return "  (the log cannot be read: " + e.getMessage() + ")";
        }
    }

    /** Stops every node that was started: SIGTERM, and after twenty seconds SIGKILL. Idempotent. */
    @Override
    public void close() {
        stop();
        try {
            Runtime.getRuntime().removeShutdownHook(hook);
        } catch (IllegalStateException e) {
            return; // the process is exiting; the hook will find nothing left to do
        }
    }

    private synchronized void stop() {
        if (stopped) {
            return;
        }
        stopped = true;
        // Stop the nodes one at a time, so that each can transfer its primaries. Nodes that stop together wait for one
        // another.
        for (Process process : processes.values()) {
            process.destroy();
            if (!awaitExit(process)) {
                process.destroyForcibly();
                awaitExit(process);
            }
        }
        afterwards.run();
    }

    private static boolean awaitExit(Process process) {
        try {
            return process.waitFor(STOP_LIMIT.toSeconds(), TimeUnit.SECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    /** Deletes a directory recursively. */
    @SuppressWarnings("NullAway") // an UncheckedIOException always has a cause
    public static void remove(Path directory) {
        try {
            Directories.delete(directory);
        } catch (UncheckedIOException e) {
            throw CommandException.rejected("the temporary directory " + directory + " cannot be removed: "
                    + ValueFiles.describe(e.getCause()) + "; remove it by hand");
        }
    }
}
