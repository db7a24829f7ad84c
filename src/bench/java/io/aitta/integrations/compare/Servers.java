package io.aitta.integrations.compare;

import com.google.common.collect.Iterables;
import io.aitta.Await;
import io.aitta.tools.cli.QuickstartPorts;
import io.aitta.tools.cli.node.LocalCluster;
import io.aitta.tools.cli.node.NodePlan;
import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.Protocol;
import redis.clients.jedis.exceptions.JedisException;

/** Runs the nodes of one system on free ports. Kills them and deletes their data when closed, or when the JVM exits. */
final class Servers implements AutoCloseable {
    /**
     * All but the first are in Kvrocks's favor: only writes of different workers share an fsync, a script otherwise
     * locks the whole server, and a replica otherwise syncs each write by itself.
     */
    static final List<String> KVROCKS_SETTINGS = List.of(
            "rocksdb.write_options.sync yes",
            "workers 32",
            "lua-strict-key-accessing yes",
            "replication-group-sync yes");

    private static final String HOST = NodePlan.HOST;
    private static final Duration START_TIMEOUT = Duration.ofSeconds(90);

    /** Aitta's ports, in the order of {@link NodePlan}. */
    private static final List<String> PORTS = List.of("grpc", "cluster", "http", "redis", "replication");

    private final int nodes;
    private final int basePort;
    private final List<Process> processes = new ArrayList<>();
    private final Thread hook = new Thread(this::stop);
    private final Path data;
    private final Path log;

    /** Off by default, because a warm-up in the background would count as the CPU time of the measured requests. */
    private final List<String> settings = new ArrayList<>();

    private boolean nodesWarmUp;

    private List<String> commandPrefix = List.of();

    /** @param log receives the output of the processes, and is kept */
    Servers(int nodes, Path dataParent, Path log) throws IOException {
        this.nodes = nodes;
        this.basePort = QuickstartPorts.free(nodes);
        this.log = Files.writeString(log, "");
        this.data = Files.createTempDirectory(dataParent, "data-").toAbsolutePath();
        Runtime.getRuntime().addShutdownHook(hook);
    }

    int nodes() {
        return nodes;
    }

    /** Servers that start from now on run as the arguments of this command. */
    void prefixCommandsWith(List<String> words) {
        commandPrefix = words;
    }

    /** The data directory of a node of Aitta, Redis or Kvrocks. */
    Path directory(int node) {
        return data.resolve("n" + node);
    }

    /** A path that is deleted with the servers' data. */
    Path scratch(String name) {
        return data.resolve(name);
    }

    /** Of the servers that run now. */
    synchronized Usage usage() {
        requireAlive();
        return new Usage(List.copyOf(processes));
    }

    synchronized Process onlyProcess() {
        return Iterables.getOnlyElement(processes);
    }

    /** Returns the port of the leader, because Aitta's client also sends its requests to the primary. */
    int startEtcd() throws IOException {
        IntFunction<String> peerUrl = node -> "http://" + HOST + ":" + (port(node) + 1);
        String members = IntStream.range(0, nodes)
                .mapToObj(node -> "n" + node + "=" + peerUrl.apply(node))
                .collect(Collectors.joining(","));
        for (int node = 0; node < nodes; node++) {
            String clientUrl = "http://" + HOST + ":" + port(node);
            start(new ProcessBuilder(
                    "etcd",
                    "--name=n" + node,
                    "--initial-cluster=" + members,
                    "--listen-client-urls=" + clientUrl,
                    "--advertise-client-urls=" + clientUrl,
                    "--listen-peer-urls=" + peerUrl.apply(node),
                    "--initial-advertise-peer-urls=" + peerUrl.apply(node),
                    "--quota-backend-bytes=" + (8L << 30),
                    "--logger=zap",
                    "--log-level=error"));
        }
        var leader = new AtomicInteger();
        await("etcd has a leader", () -> {
            try (var member = new EtcdStore(port(leader.updateAndGet(node -> (node + 1) % nodes)))) {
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
        return startRedis(List.of("appendonly yes", "appendfsync always"));
    }

    int startRedis(List<String> chosenSettings) throws IOException {
        var settings = new ArrayList<>(chosenSettings);
        settings.addAll(List.of("save \"\"", "repl-diskless-sync-delay 0"));
        return startWithReplicas(settings, "redis-server");
    }

    /** Returns the port of the primary. */
    int startKvrocks() throws IOException {
        return startKvrocks(KVROCKS_SETTINGS);
    }

    int startKvrocks(List<String> chosenSettings) throws IOException {
        var settings = new ArrayList<>(chosenSettings);
        settings.add("log-dir stdout");
        return startWithReplicas(settings, "kvrocks", "-c");
    }

    /** @param command gets the name of a configuration file as a further argument */
    private int startWithReplicas(List<String> settings, String... command) throws IOException {
        for (int node = 0; node < nodes; node++) {
            var lines = new ArrayList<>(settings);
            lines.add("bind " + HOST);
            lines.add("port " + port(node));
            lines.add("dir " + Files.createDirectory(directory(node)).getFileName());
            if (node > 0) {
                lines.add("slaveof " + HOST + " " + port(0));
            }
            var builder = new ProcessBuilder(command);
            builder.command()
                    .add(Files.write(data.resolve("n" + node + ".conf"), lines).toString());
            start(builder);
            String ready = node == 0 ? "role:master" : "master_link_status:up";
            int port = port(node);
            await(command[0] + " reports " + ready, () -> {
                try (var server = jedis(port, Duration.ofSeconds(2))) {
                    return server.info("replication").contains(ready);
                } catch (JedisException notReadyYet) {
                    return false;
                }
            });
        }
        return port(0);
    }

    /** Runs {@code aitta serve} for each node, and returns the first one's gRPC port. */
    int startAitta(Path launcher, Path jdk, String javaOptions) throws IOException {
        for (int node = 0; node < nodes; node++) {
            start(aittaCommand(node, nodes, launcher, jdk, javaOptions));
        }
        IntStream.range(0, nodes).forEach(this::awaitAitta);
        return basePort;
    }

    /** @param initialNodes the number of nodes that bootstrap the cluster; later ones join it */
    ProcessBuilder aittaCommand(int node, int initialNodes, Path launcher, Path jdk, String javaOptions) {
        String seeds = IntStream.range(0, initialNodes)
                .mapToObj(seed -> HOST + ":" + port(seed, "cluster"))
                .collect(Collectors.joining(","));
        var builder = new ProcessBuilder(
                launcher.toAbsolutePath().toString(),
                "serve",
                "--node-id=n" + node,
                "--data-dir=" + directory(node),
                "--host=" + HOST,
                "--seeds=" + seeds);
        for (String use : PORTS) {
            builder.command().add("--" + use + "-port=" + port(node, use));
        }
        if (!nodesWarmUp) {
            builder.command().add("-Daitta.node.warm-up=0s");
        }
        settings.forEach(setting -> builder.command().add("-D" + setting));
        builder.environment().put("JAVA_HOME", jdk.toString());
        builder.environment().put("AITTA_JAVA_OPTS", javaOptions);
        return builder;
    }

    /** Gives a setting, as {@code key=value}, to the nodes of Aitta that start from now on. */
    void addSetting(String setting) {
        settings.add(setting);
    }

    /** Applies to the nodes of Aitta that start from now on. */
    void setNodesWarmUp(boolean nodesWarmUp) {
        this.nodesWarmUp = nodesWarmUp;
    }

    /** Waits until this many nodes have logged the end of their warm-up, which has a time limit of five minutes. */
    void awaitWarmUps(int count) {
        Await.until("the nodes have warmed up; see " + log, Duration.ofMinutes(6), () -> {
            try (var lines = Files.lines(log)) {
                return lines.filter(line -> line.contains("The warm-up has ended"))
                                .count()
                        >= count;
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        });
    }

    void awaitAitta(int node) {
        await("Aitta's node n" + node + " is ready", () -> isAittaReady(node));
    }

    private boolean isAittaReady(int node) {
        try {
            var url = URI.create("http://" + HOST + ":" + port(node, "http") + "/ready")
                    .toURL();
            var connection = (HttpURLConnection) url.openConnection(Proxy.NO_PROXY);
            connection.setReadTimeout((int) Trial.TIMEOUT.toMillis());
            try {
                return connection.getResponseCode() == HttpURLConnection.HTTP_OK;
            } finally {
                connection.disconnect();
            }
        } catch (IOException notListeningYet) {
            return false;
        }
    }

    /** Returns the Redis port of the Aitta node that is the primary of the table's first partition. */
    int aittaRedisPort(String table) {
        try (var node = jedis(port(0, "redis"), Trial.TIMEOUT)) {
            node.sendCommand(Protocol.Command.SELECT, table);
            var ranges = (List<?>) node.sendCommand(Protocol.Command.CLUSTER, "SLOTS");
            var primary = (List<?>) ((List<?>) ranges.get(0)).get(2);
            return ((Long) primary.get(1)).intValue();
        }
    }

    /** Returns the Redis port of the Aitta node that is the primary of the default table. */
    int aittaPrimaryRedisPort() {
        try (var sentinel = jedis(port(0, "redis"), Trial.TIMEOUT)) {
            return Integer.parseInt(
                    sentinel.sentinelGetMasterAddrByName("default").get(1));
        }
    }

    /** @param use one of {@link #PORTS} */
    int port(int node, String use) {
        return port(node) + PORTS.indexOf(use);
    }

    private int port(int node) {
        return NodePlan.of(nodes, basePort, data).get(node).grpcPort();
    }

    /** Fails after {@link #stop}, which deletes the working directory. */
    synchronized Process start(ProcessBuilder process) throws IOException {
        process.command().addAll(0, commandPrefix);
        Process started = process.directory(data.toFile())
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()))
                .start();
        processes.add(started);
        return started;
    }

    /** Runs a command that is no server, and returns its output. Throws if it fails. */
    String run(List<String> command, Duration timeout) {
        Path out = scratch("command.out");
        Path err = scratch("command.err");
        try {
            Process process = new ProcessBuilder(command)
                    .redirectOutput(out.toFile())
                    .redirectError(err.toFile())
                    .start();
            // A command that waits by itself has the same timeout, and should be the one to report it.
            if (!process.waitFor(timeout.plus(Trial.TIMEOUT).toSeconds(), TimeUnit.SECONDS)) {
                process.destroyForcibly().waitFor();
            }
            if (process.exitValue() != 0) {
                throw new IllegalStateException(String.join(" ", command) + " has exited with " + process.exitValue()
                        + ": " + Files.readString(err) + Files.readString(out));
            }
            return Files.readString(out);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted", e);
        }
    }

    /** Sends SIGTERM, and waits until the process has exited. */
    void terminate(Process process) {
        process.destroy();
        awaitExit(process);
    }

    /** Sends SIGKILL, and waits until the process has exited. */
    void kill(Process process) {
        process.destroyForcibly();
        awaitExit(process);
    }

    private void awaitExit(Process process) {
        Await.until("a server exits; see " + log, START_TIMEOUT, () -> !process.isAlive());
        synchronized (this) {
            processes.remove(process);
        }
    }

    private void await(String what, BooleanSupplier condition) {
        Await.until(what + "; see " + log, START_TIMEOUT, () -> {
            requireAlive();
            return condition.getAsBoolean();
        });
    }

    /** Two nodes would keep serving, and faster than three. */
    synchronized void requireAlive() {
        if (!processes.stream().allMatch(Process::isAlive)) {
            throw new IllegalStateException("a server has exited; see " + log);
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
            // Redis forks to rewrite its log.
            List<ProcessHandle> children = process.descendants().toList();
            process.destroyForcibly().onExit().join();
            children.forEach(ProcessHandle::destroyForcibly);
        }
        if (Files.exists(data)) {
            LocalCluster.remove(data);
        }
    }

    static Jedis jedis(int port, Duration timeout) {
        return new Jedis(
                new HostAndPort(HOST, port),
                DefaultJedisClientConfig.builder()
                        .timeoutMillis((int) timeout.toMillis())
                        .autoNegotiateProtocol(false)
                        .build());
    }
}
