package io.aitta.integrations.compare;

import io.aitta.Await;
import io.aitta.cli.QuickstartPorts;
import io.aitta.cli.node.LocalCluster;
import io.aitta.cli.node.NodePlan;
import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.Protocol;
import redis.clients.jedis.exceptions.JedisConnectionException;

/** Runs the three nodes of one system on free ports. Stops them and deletes their data when closed, or when the JVM exits. */
final class Servers implements AutoCloseable {
    static final int NODES = 3;
    private static final String HOST = NodePlan.HOST;
    private static final Duration START_TIMEOUT = Duration.ofMinutes(2);
    private static final int STOP_TIMEOUT_SECONDS = 70;

    private final int basePort = QuickstartPorts.free(NODES);
    private final List<Process> processes = new ArrayList<>();
    private final List<ProcessHandle> nodesOfQuickstart = new ArrayList<>();
    private final Thread hook = new Thread(this::stop);
    private final Path data;
    private final Path log;

    /** @param log receives the output of the processes, and is kept */
    Servers(Path dataParent, Path log) throws IOException {
        this.log = Files.writeString(log, "");
        this.data = Files.createTempDirectory(dataParent, "data-").toAbsolutePath();
        Runtime.getRuntime().addShutdownHook(hook);
    }

    /** Returns the port of the leader, because Aitta's client also sends its requests to the primary. */
    int startEtcd() throws IOException {
        IntFunction<String> peerUrl = node -> "http://" + HOST + ":" + (port(node) + 1);
        String members = IntStream.range(0, NODES)
                .mapToObj(node -> "n" + node + "=" + peerUrl.apply(node))
                .collect(Collectors.joining(","));
        for (int node = 0; node < NODES; node++) {
            String clientUrl = "http://" + HOST + ":" + port(node);
            start(
                    "etcd",
                    "--name=n" + node,
                    "--initial-cluster=" + members,
                    "--listen-client-urls=" + clientUrl,
                    "--advertise-client-urls=" + clientUrl,
                    "--listen-peer-urls=" + peerUrl.apply(node),
                    "--initial-advertise-peer-urls=" + peerUrl.apply(node),
                    "--quota-backend-bytes=" + (8L << 30),
                    "--logger=zap",
                    "--log-level=error");
        }
        var leader = new AtomicInteger();
        await("etcd has a leader", () -> {
            try (var member = new EtcdStore(port(leader.updateAndGet(node -> (node + 1) % NODES)))) {
                var status = member.status();
                return status.getLeader() == status.getHeader().getMemberId();
            } catch (StatusRuntimeException notListeningYet) {
                return false;
            }
        });
        return port(leader.get());
    }

    /** Returns the port of the primary. */
    int startRedis() throws IOException {
        for (int node = 0; node < NODES; node++) {
            Files.createDirectory(data.resolve("n" + node));
            String settings =
                    """
                    bind %s
                    port %d
                    dir n%d
                    save ""
                    appendonly yes
                    appendfsync always
                    repl-diskless-sync-delay 0
                    %s
                    """;
            String role = node == 0 ? "" : "replicaof " + HOST + " " + port(0);
            Path file = data.resolve("n" + node + ".conf");
            Files.writeString(file, String.format(Locale.ROOT, settings, HOST, port(node), node, role));
            start("redis-server", file.toString());
        }
        await("Redis has two replicas", () -> {
            try (var primary = new Jedis(HOST, port(0))) {
                return primary.info("replication")
                                .lines()
                                .filter(line -> line.contains("state=online"))
                                .count()
                        == NODES - 1;
            } catch (JedisConnectionException notListeningYet) {
                return false;
            }
        });
        return port(0);
    }

    /** Starts a quickstart, and returns its first node's gRPC port. */
    int startAitta(Path launcher) throws IOException {
        start(launcher.toString(), "quickstart", "--base-port=" + basePort, "--data-dir=" + data);
        await("Aitta is ready", () -> output().contains(" ready in "));
        processes
                .get(0)
                .children()
                .filter(child -> arguments(child).contains("serve"))
                .forEach(nodesOfQuickstart::add);
        return basePort;
    }

    /** Returns the Redis port of the Aitta node that is the primary of the table's first partition. */
    int aittaRedisPort(String table) {
        try (var node = new Jedis(HOST, basePort + 3, (int) START_TIMEOUT.toMillis())) {
            node.sendCommand(Protocol.Command.SELECT, table);
            var ranges = (List<?>) node.sendCommand(Protocol.Command.CLUSTER, "SLOTS");
            var primary = (List<?>) ((List<?>) ranges.get(0)).get(2);
            return ((Long) primary.get(1)).intValue();
        }
    }

    /** Returns the options for heap, collector and compiler with which Aitta's nodes run. */
    String aittaJvmOptions() {
        return arguments(nodesOfQuickstart.get(0)).stream()
                .filter(argument -> argument.matches("-Xm.*|-XX:.*(GC|Tiered.*)"))
                .collect(Collectors.joining(" "));
    }

    private static List<String> arguments(ProcessHandle process) {
        return process.info().arguments().map(List::of).orElse(List.of());
    }

    private int port(int node) {
        return NodePlan.of(NODES, basePort, data).get(node).grpcPort();
    }

    /** Fails after {@link #stop}, which deletes the working directory. */
    private synchronized void start(String... command) throws IOException {
        processes.add(new ProcessBuilder(command)
                .directory(data.toFile())
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()))
                .start());
    }

    private void await(String what, BooleanSupplier condition) {
        Await.until(what + "; see " + log, START_TIMEOUT, () -> {
            requireAlive();
            return condition.getAsBoolean();
        });
    }

    /** Two nodes would keep serving, and faster than three. */
    synchronized void requireAlive() {
        if (!processes.stream().allMatch(Process::isAlive)
                || !nodesOfQuickstart.stream().allMatch(ProcessHandle::isAlive)) {
            throw new IllegalStateException("a server has exited; see " + log);
        }
    }

    private String output() {
        try {
            return Files.readString(log);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Throws if the JVM is exiting, so that an interrupted run does not continue. */
    @Override
    public void close() {
        stop();
        Runtime.getRuntime().removeShutdownHook(hook);
    }

    private synchronized void stop() {
        for (Process process : processes) {
            process.destroy();
            process.onExit()
                    .completeOnTimeout(process, STOP_TIMEOUT_SECONDS, TimeUnit.SECONDS)
                    .join();
            process.destroyForcibly().onExit().join();
        }
        if (Files.exists(data)) {
            LocalCluster.remove(data);
        }
    }
}
