package io.aitta.integrations.compare;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.common.io.Closer;
import io.aitta.Await;
import io.aitta.client.AittaClient;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.Role;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.Proxy;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.DoubleStream;
import java.util.stream.IntStream;

/** Nodes of Aitta in the sites of a {@link Wan}, on the default ports. The first three bootstrap the cluster. */
final class WanCluster implements AutoCloseable {
    static final Duration TIMEOUT = Duration.ofMinutes(3);

    private static final int INITIAL_NODES = 3;

    /** Where a node runs. */
    record Place(int site, String zone) {}

    private final Wan wan;
    private final List<Place> places;
    private final Path launcher;
    private final Servers servers;
    private final Map<Integer, Process> processes = new TreeMap<>();
    private final Closer clients = Closer.create();

    /** @param servers is closed with the cluster */
    WanCluster(Wan wan, List<Place> places, Path launcher, Servers servers) {
        this.wan = wan;
        this.places = places;
        this.launcher = launcher.toAbsolutePath();
        this.servers = servers;
    }

    /** Returns when the nodes are ready. */
    void start(List<Integer> nodes) throws IOException {
        String seeds = IntStream.range(0, INITIAL_NODES)
                .mapToObj(seed -> address(seed) + ":7401")
                .collect(Collectors.joining(","));
        String javaOptions = System.getenv().getOrDefault("AITTA_JAVA_OPTS", Deployment.JAVA_OPTIONS);
        for (int node : nodes) {
            var command = wan.command(
                    places.get(node).site,
                    launcher.toString(),
                    "serve",
                    "--insecure",
                    "--node-id=n" + node,
                    "--zone=" + places.get(node).zone,
                    "--data-dir=" + servers.directory(node),
                    "--host=" + address(node),
                    "--seeds=" + seeds,
                    "-Daitta.node.warm-up=0s",
                    "-Daitta.metrics.sample=1s");
            command.environment().put("AITTA_JAVA_OPTS", javaOptions);
            processes.put(node, servers.start(command));
        }
        for (int node : nodes) {
            Await.until("n" + node + " is ready", TIMEOUT, () -> {
                if (!processes.get(node).isAlive()) {
                    throw new IllegalStateException("n" + node + " has exited");
                }
                return page(node, "/ready").isPresent();
            });
        }
    }

    void stop(int node) {
        servers.terminate(processes.remove(node));
    }

    void kill(int node) {
        processes.remove(node).destroyForcibly();
    }

    private String address(int node) {
        return wan.address(places.get(node).site, node);
    }

    private String endpoints() {
        return processes.keySet().stream().map(node -> address(node) + ":7400").collect(Collectors.joining(","));
    }

    /** A client of the running nodes, which is closed with the cluster. */
    AittaClient client(Duration deadline) {
        var client =
                AittaClient.builder().endpoints(endpoints()).deadline(deadline).build();
        clients.register(client::close);
        return client;
    }

    /** Sends all requests for the table {@code default} to one node. It is closed with the cluster. */
    NodeStore through(int node, ReadConsistency consistency) {
        return clients.register(new NodeStore(address(node), 7400, consistency));
    }

    /** The node with the primary of the table {@code default}. */
    int primary() {
        var topology = client(TIMEOUT).admin().getTopology(GetTopologyRequest.getDefaultInstance());
        return topology.getPartitionsList().stream()
                .filter(partition -> partition.getTable().equals("default"))
                .flatMap(partition -> partition.getReplicasList().stream())
                .filter(replica -> replica.getRole() == Role.ROLE_PRIMARY)
                .mapToInt(replica -> Integer.parseInt(replica.getNode().substring(1)))
                .findFirst()
                .orElseThrow(() -> new IllegalStateException("the table has no primary"));
    }

    /** Runs a command of {@code aitta}, and throws {@link IllegalStateException} if it fails. */
    void aitta(String... arguments) {
        failureOf(arguments).ifPresent(output -> {
            throw new IllegalStateException("aitta " + String.join(" ", arguments) + " has failed: " + output);
        });
    }

    /** Runs a command of {@code aitta}. Returns its output if it fails. */
    Optional<String> failureOf(String... arguments) {
        var command = new ArrayList<>(List.of(launcher.toString(), "--endpoints=" + endpoints()));
        command.addAll(List.of(arguments));
        Path output = servers.scratch("command.out");
        try {
            var process = new ProcessBuilder(command)
                    .redirectErrorStream(true)
                    .redirectOutput(output.toFile())
                    .start();
            return process.onExit().join().exitValue() == 0 ? Optional.empty() : Optional.of(Files.readString(output));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** The values of a metric, for all its labels and all running nodes. */
    DoubleStream metric(String name) {
        return processes.keySet().stream()
                .flatMap(node -> page(node, "/metrics")
                        .orElseThrow(() -> new IllegalStateException("n" + node + " does not respond"))
                        .lines())
                .filter(line -> line.startsWith(name + " ") || line.startsWith(name + "{"))
                .mapToDouble(line -> Double.parseDouble(line.substring(line.lastIndexOf(' '))));
    }

    /** Empty if the node does not listen, or responds with an error. */
    private Optional<String> page(int node, String path) {
        var address = URI.create("http://" + address(node) + ":7402" + path);
        try (var page = address.toURL().openConnection(Proxy.NO_PROXY).getInputStream()) {
            return Optional.of(new String(page.readAllBytes(), UTF_8));
        } catch (IOException unavailable) {
            return Optional.empty();
        }
    }

    @Override
    public void close() throws IOException {
        try (servers) {
            clients.close();
        }
    }
}
