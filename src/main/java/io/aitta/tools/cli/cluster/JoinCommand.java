package io.aitta.tools.cli.cluster;

import com.fasterxml.jackson.databind.node.ObjectNode;
import io.aitta.client.Endpoint;
import io.aitta.proto.v1.ListNodesRequest;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeState;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ShellWords;
import io.aitta.tools.cli.text.Json;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Prints the command that starts another node. */
@Command(
        name = "join",
        description = {
            "Prints the command that starts another node of this cluster.",
            "A node joins when it is started with the addresses of nodes in the cluster. It is "
                    + "registered within seconds and gets replicas automatically. This command itself changes "
                    + "nothing.",
            "Afterwards, the seeds of every node should name other nodes, also those of the node that began the cluster."
        },
        footerHeading = "JSON: {\"node_id\",\"seeds\":[\"host:port\"],\"command\"}",
        footer = {"  aitta join", "  aitta join --host 10.0.0.4 --data-dir /var/lib/aitta --zone west"})
final class JoinCommand extends CliCommand {
    private static final int MAX_SEEDS = 3;
    private static final int USUAL_SENTINEL_PORT = 7405;
    private static final Set<String> LOOPBACK = Set.of("127.0.0.1", "localhost", "::1");

    @Option(
            names = "--node-id",
            paramLabel = "ID",
            description = "The name of the new node (default: the next free one).")
    private @Nullable String nodeId;

    @Option(
            names = "--host",
            paramLabel = "H",
            description = "The address of the new machine (default: a placeholder).")
    private @Nullable String host;

    @Option(
            names = "--data-dir",
            paramLabel = "D",
            description = "The directory for its data (default: a placeholder).")
    private @Nullable String dataDir;

    @Option(names = "--zone", paramLabel = "Z", description = "The zone of the new node.")
    private @Nullable String zone;

    @Override
    public Integer call() {
        List<Node> nodes =
                admin().listNodes(ListNodesRequest.getDefaultInstance()).getNodesList();
        List<Node> seeds = nodes.stream()
                .filter(node -> node.getState() == NodeState.NODE_STATE_UP)
                .filter(node -> !node.getClusterEndpoint().isEmpty())
                .limit(MAX_SEEDS)
                .toList();
        if (seeds.isEmpty()) {
            throw CommandException.rejected("no node of the cluster is up; see 'aitta node list'");
        }
        String id = nodeId == null ? nextId(nodes) : nodeId;
        List<Node> members = nodes.stream()
                .filter(node -> !node.getClusterEndpoint().isEmpty())
                .toList();
        String command = command(id, members, seeds);
        ObjectNode json = Json.object().put("node_id", id);
        seeds.forEach(seed -> json.withArray("seeds").add(seed.getClusterEndpoint()));
        return print(
                () -> "On the new machine, start a node:\n\n  " + command
                        + "\n\nIt appears in 'aitta node list' within seconds and gets replicas automatically;"
                        + " 'aitta migrations --follow' shows the progress.\n"
                        + adviceOnSeeds(members),
                () -> json.put("command", command));
    }

    /**
     * Returns the advice to add the new node to the seeds of the existing nodes. The first node of a cluster that began
     * as a single node has no seeds, so it could not find the cluster after losing its disk.
     */
    private static String adviceOnSeeds(List<Node> members) {
        String existing = members.size() == 1 ? "node " + members.get(0).getId() : "each existing node";
        return "\nThen add the new node's cluster address, which 'aitta node describe' shows, to --seeds of " + existing
                + ". This needs no restart now. A node that loses its disk finds the cluster through its seeds, and 'aitta"
                + " check' reports a node whose seeds name no other node.\n";
    }

    private String command(String id, List<Node> members, List<Node> seeds) {
        boolean here = host == null
                && members.stream()
                        .allMatch(node -> LOOPBACK.contains(endpoint(node).host()));
        String address = here ? endpoint(seeds.get(0)).host() : "ADDRESS";
        var words = new ArrayList<>(List.of("aitta serve --node-id " + ShellWords.quote(id)));
        words.add("--data-dir " + (dataDir == null ? "DIRECTORY" : ShellWords.quote(dataDir)));
        words.add("--host " + (host == null ? address : ShellWords.quote(host)));
        boolean hasSentinel =
                members.stream().anyMatch(node -> !node.getSentinelEndpoint().isEmpty());
        if (here) {
            // All nodes are on one machine, so the default ports are taken.
            int port = members.stream()
                            .mapToInt(node -> endpoint(node).port())
                            .max()
                            .orElseThrow()
                    + 9;
            words.add("--grpc-port " + port + " --cluster-port " + (port + 1) + " --replication-port " + (port + 4)
                    + " --http-port " + (port + 2) + " --redis-port " + (port + 3)
                    + (hasSentinel ? " --sentinel-port " + (port + 5) : ""));
        } else if (hasSentinel) {
            words.add("--sentinel-port " + USUAL_SENTINEL_PORT);
        }
        if (zone != null) {
            words.add("--zone " + ShellWords.quote(zone));
        }
        words.add("--seeds "
                + ShellWords.quote(seeds.stream().map(Node::getClusterEndpoint).collect(Collectors.joining(","))));
        return String.join(" \\\n      ", words);
    }

    private static Endpoint endpoint(Node node) {
        return Endpoint.parse(node.getClusterEndpoint());
    }

    /**
     * Returns an unused node id. Counting starts above the number of nodes instead of filling a gap, because the data
     * directory of a removed node may still exist.
     */
    private static String nextId(List<Node> nodes) {
        Set<String> taken = nodes.stream().map(Node::getId).collect(Collectors.toSet());
        int number = nodes.size() + 1;
        while (taken.contains("n" + number)) {
            number++;
        }
        return "n" + number;
    }
}
