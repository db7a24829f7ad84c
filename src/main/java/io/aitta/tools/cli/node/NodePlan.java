package io.aitta.tools.cli.node;

import io.aitta.client.Endpoint;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * One node of a quickstart cluster. Node i (zero-based) is named n(i+1), and its ports are offset by 10 * i from the
 * first node's.
 *
 * @param grpcPort the first of the node's ports. The others follow in the order of {@link Port}
 */
public record NodePlan(String id, int grpcPort, Path dataDir) {
    public static final String HOST = "127.0.0.1";
    private static final int STEP = 10;

    /** The ports of a node, in order. */
    enum Port {
        GRPC("gRPC"),
        CLUSTER("cluster"),
        HTTP("HTTP"),
        REDIS("Redis"),
        REPLICATION("replication"),
        SENTINEL("Sentinel");

        /** The port's name in messages. */
        final String use;

        Port(String use) {
            this.use = use;
        }
    }

    public static List<NodePlan> of(int nodes, int basePort, Path dataDir) {
        return IntStream.range(0, nodes)
                .mapToObj(i -> new NodePlan("n" + (i + 1), basePort + STEP * i, dataDir.resolve("n" + (i + 1))))
                .toList();
    }

    Endpoint endpoint() {
        return new Endpoint(HOST, grpcPort);
    }

    /** Returns one line with the addresses for clients. */
    public String addresses() {
        return id + ": gRPC " + endpoint() + ", Redis " + HOST + ":" + port(Port.REDIS) + ", Sentinel " + HOST + ":"
                + port(Port.SENTINEL) + ", dashboard http://" + HOST + ":" + port(Port.HTTP);
    }

    int clusterPort() {
        return port(Port.CLUSTER);
    }

    int port(Port port) {
        return grpcPort + port.ordinal();
    }

    Path log() {
        return dataDir.resolve("log").resolve("node.log");
    }

    /** Returns the arguments of {@code serve} for this node. */
    List<String> serveArguments(List<NodePlan> all) {
        String seeds = all.stream().map(node -> HOST + ":" + node.clusterPort()).collect(Collectors.joining(","));
        var arguments = new ArrayList<>(List.of("serve", "--node-id", id, "--data-dir", dataDir.toString()));
        arguments.addAll(List.of("--host", HOST, "--seeds", seeds));
        // A quickstart may be restarted on different ports. This is safe because the seeds list all of its nodes.
        arguments.add("--relocated");
        // Several nodes that warm up would keep a laptop busy for a minute.
        arguments.addAll(List.of("-D", "aitta.node.warm-up=0s"));
        for (Port port : Port.values()) {
            arguments.addAll(List.of("--" + port.use.toLowerCase(Locale.ROOT) + "-port", Integer.toString(port(port))));
        }
        arguments.addAll(
                List.of("--stop-with", Long.toString(ProcessHandle.current().pid())));
        return arguments;
    }
}
