package io.aitta.integrations.compare;

import static io.aitta.tools.cli.node.NodePlan.HOST;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.JsonNode;
import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.client.AittaClient;
import io.aitta.proto.v1.CheckClusterRequest;
import io.aitta.proto.v1.ListMigrationsRequest;
import io.aitta.proto.v1.Migration;
import io.aitta.tools.cli.node.LocalCluster;
import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.Proxy;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.Protocol;

/**
 * The nodes of a {@link RecoveryTrial}, a {@link RestartsTrial} or a {@link RoutineTrial}: three, and a fourth that replaces
 * one. Methods throw unchecked exceptions that say what has failed.
 */
final class RecoveryCluster implements AutoCloseable {
    static final int INITIAL_NODES = 3;

    /** Each check reads one in this many keys from each replica, which is seven keys of each megabyte. */
    private static final int KEYS_PER_CHECKED_KEY = 100;

    private static final int BATCH_KEYS = 500;

    private final Servers servers;
    private final Path launcher;
    private final String javaOptions;
    private final Path config;
    private final Duration timeout;
    private final Map<Integer, Process> processes = new TreeMap<>();
    private AittaClient client;

    /**
     * @param config the nodes' configuration file; null for none
     * @param timeout for each command and each wait
     */
    RecoveryCluster(Path dataParent, Path log, Path config, Duration timeout) throws IOException {
        this(
                new Servers(INITIAL_NODES + 1, dataParent, log),
                Compare.HOME.resolve("aitta"),
                TableCluster.javaOptions(Deployment.JAVA_OPTIONS),
                config,
                timeout);
    }

    /** @param servers for four nodes. They are closed with this cluster */
    RecoveryCluster(Servers servers, Path launcher, String javaOptions, Path config, Duration timeout) {
        this.servers = servers;
        this.launcher = launcher;
        this.javaOptions = javaOptions;
        this.config = config;
        this.timeout = timeout;
    }

    void bootstrap() throws IOException {
        for (int node = 0; node < INITIAL_NODES; node++) {
            launch(node);
        }
        running().forEach(servers::awaitAitta);
        awaitHealthy();
        client = AittaClient.builder()
                .endpoints(endpoints())
                .deadline(Trial.TIMEOUT)
                .build();
    }

    /** Returns when the node is ready. */
    void start(int node) throws IOException {
        launch(node);
        servers.awaitAitta(node);
    }

    private void launch(int node) throws IOException {
        Path jdk = Path.of(System.getProperty("java.home"));
        var command = servers.aittaCommand(node, INITIAL_NODES, launcher, jdk, javaOptions);
        // Otherwise the fourth node could get a replica as soon as it joins, before it replaces a node.
        command.command().add("-Daitta.orchestrator.auto-balance=off");
        if (config != null) {
            command.command().add("--config=" + config.toAbsolutePath());
        }
        processes.put(node, servers.start(command));
    }

    void stop(int node) {
        servers.terminate(processes.remove(node));
    }

    void kill(int node) {
        servers.kill(processes.remove(node));
    }

    Usage usage() {
        return servers.usage();
    }

    AittaClient client() {
        return client;
    }

    /** Stops a node, and deletes its data. */
    void discard(int node) {
        stop(node);
        LocalCluster.remove(servers.directory(node));
    }

    List<Integer> running() {
        return List.copyOf(processes.keySet());
    }

    /** Also of the nodes that do not run now. */
    List<Integer> redisPorts() {
        return IntStream.range(0, servers.nodes())
                .mapToObj(node -> servers.port(node, "redis"))
                .toList();
    }

    int primaryRedisPort() {
        return servers.aittaPrimaryRedisPort();
    }

    String scratch(String name) {
        return servers.scratch(name).toString();
    }

    private String endpoints() {
        return running().stream()
                .map(node -> HOST + ":" + servers.port(node, "grpc"))
                .collect(Collectors.joining(","));
    }

    void awaitHealthy() {
        // The command accepts at most ten minutes.
        aitta("wait-healthy", "--timeout=" + Math.min(timeout.toSeconds(), 600) + "s");
    }

    /** Whether {@code wait-healthy} would succeed now. Unlike that command, this starts no JVM. */
    boolean isHealthy() {
        try {
            var request = CheckClusterRequest.newBuilder().setBeforeRestart(true);
            return client.admin().checkCluster(request.build()).getFindingsCount() == 0;
        } catch (StatusRuntimeException unavailable) {
            return false;
        }
    }

    /** Runs a command of {@code aitta}, and returns its result. */
    JsonNode aitta(String... arguments) {
        return aitta(List.of(), arguments);
    }

    /** For a command that would run on another machine in production, and so must not take CPU time from the nodes. */
    JsonNode aittaAtLowPriority(String... arguments) {
        return aitta(List.of("chrt", "--idle", "0"), arguments);
    }

    private JsonNode aitta(List<String> prefix, String... arguments) {
        var command = new ArrayList<>(prefix);
        command.addAll(List.of(launcher.toString(), "--output=json", "--endpoints=" + endpoints()));
        command.addAll(List.of(arguments));
        try {
            return Measurement.JSON.readTree(run(command));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private String run(List<String> command) {
        return servers.run(command, timeout);
    }

    /** The moves of the table {@code default} to a node, finished ones too. None while the cluster cannot tell. */
    List<Migration> movesTo(int node) {
        try {
            var request = ListMigrationsRequest.newBuilder().setTable("default").setEnded(true);
            return client.admin().listMigrations(request.build()).getMigrationsList().stream()
                    .filter(move -> move.getTo().equals("n" + node))
                    .toList();
        } catch (StatusRuntimeException e) {
            System.err.println("the moves cannot be listed now: " + e.getMessage());
            return List.of();
        }
    }

    /** Resets the TCP connections between a node and the other nodes that carry data, and returns their number. */
    int resetPeerConnectionsOf(int node) {
        Set<String> peerPorts = running().stream()
                .map(peer -> Integer.toString(servers.port(peer, "replication")))
                .collect(Collectors.toSet());
        var filters = new ArrayList<String>();
        for (String line : run(List.of("ss", "-Htnp", "state", "established")).split("\n")) {
            if (line.contains("pid=" + processes.get(node).pid() + ",")) {
                // The columns are the two queues, the local address, the remote address and the process.
                String[] columns = line.strip().split("\\s+");
                String local = columns[2].replaceAll(".*:", "");
                String remote = columns[3].replaceAll(".*:", "");
                if (peerPorts.contains(local) || peerPorts.contains(remote)) {
                    filters.add("( sport = :" + local + " and dport = :" + remote + " )");
                }
            }
        }
        // Without a filter, ss would reset every connection of the machine. It lists those that it has reset.
        long reset = filters.isEmpty()
                ? 0
                : run(List.of("ss", "-HKtn", String.join(" or ", filters)))
                        .lines()
                        .count();
        if (reset == 0) {
            throw new IllegalStateException("'ss -K' has reset no connection; it needs root");
        }
        return (int) reset;
    }

    long sumOf(String counter) {
        return running().stream().mapToLong(node -> metric(node, counter)).sum();
    }

    /** The sum of a metric over all its labels. */
    long metric(int node, String name) {
        var address = URI.create("http://" + HOST + ":" + servers.port(node, "http") + "/metrics");
        try (var page = address.toURL().openConnection(Proxy.NO_PROXY).getInputStream()) {
            return new String(page.readAllBytes(), UTF_8)
                    .lines()
                    .filter(line -> line.startsWith(name + " ") || line.startsWith(name + "{"))
                    .map(line -> (long) Double.parseDouble(line.substring(line.lastIndexOf(' '))))
                    .reduce(Long::sum)
                    .orElseThrow(() -> new IllegalStateException("n" + node + " has no metric " + name));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Checks the newest of the first {@code keys} keys, and a random sample of the others, in each node's own replica. */
    void checkReplicas(Dataset dataset, String table, long keys) {
        for (int node : running()) {
            try (var redis = Servers.jedis(servers.port(node, "redis"), Trial.TIMEOUT)) {
                redis.sendCommand(Protocol.Command.SELECT, table);
                redis.readonly();
                byte[] newest = dataset.key(keys - 1).toByteArray();
                Await.until("n" + node + " has the newest key of " + table, timeout, () -> redis.exists(newest));
                check(dataset, redis, node, LongStream.range(Math.max(0, keys - BATCH_KEYS), keys));
                for (long checked = 0; checked < keys / KEYS_PER_CHECKED_KEY; checked += BATCH_KEYS) {
                    check(dataset, redis, node, ThreadLocalRandom.current().longs(BATCH_KEYS, 0, keys));
                }
            }
        }
    }

    private static void check(Dataset dataset, Jedis redis, int node, LongStream sample) {
        long[] numbers = sample.toArray();
        List<byte[]> values = redis.mget(LongStream.of(numbers)
                .mapToObj(number -> dataset.key(number).toByteArray())
                .toArray(byte[][]::new));
        for (int i = 0; i < numbers.length; i++) {
            if (values.get(i) == null || !Dataset.value(numbers[i]).equals(ByteString.copyFrom(values.get(i)))) {
                throw new IllegalStateException(Report.format(
                        "n%d has %s value for %s",
                        node,
                        values.get(i) == null ? "no" : "a wrong",
                        dataset.key(numbers[i]).toStringUtf8()));
            }
        }
    }

    @Override
    public void close() {
        try (servers) {
            if (client != null) {
                client.close();
            }
        }
    }
}
