package io.aitta.tools.cli.node;

import io.aitta.client.Endpoint;
import io.aitta.node.Main;
import io.aitta.platform.config.ServeOptions;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.text.Text;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Runs one node in this process. */
@Command(
        name = "serve",
        description = {
            "Runs one node.",
            "SIGTERM or Ctrl-C stops the node. It first transfers its primaries to other nodes. The exit "
                    + "status is then 0. SIGHUP reloads its files; 'aitta config show' then lists the changes "
                    + "that need a restart.",
            "Options override the configuration file, which overrides the defaults. reference.conf "
                    + "explains all settings. AITTA_JAVA_OPTS sets options for the Java VM, such as -Xmx2g. A -Daitta.KEY=VALUE among them counts as -D.",
            "A new cluster bootstraps when all nodes in --seeds are running: give its first nodes the same "
                    + "list, in any order. A node without other seeds bootstraps a cluster of its own: at once if "
                    + "--host is a loopback address, and otherwise after 'aitta bootstrap'. After a restart a node "
                    + "finds its cluster without seeds, and any majority of the nodes is enough for the cluster to "
                    + "start again.",
            "A node that listens on another address than loopback needs TLS and tokens (aitta.security in the "
                    + "configuration file), or --insecure."
        },
        footer = {
            "  aitta serve --data-dir /var/lib/aitta",
            "  aitta serve --node-id n2 --data-dir /var/lib/aitta --host 10.0.0.2 --seeds 10.0.0.1:7401 --insecure",
            "  aitta serve --config /etc/aitta.conf -D aitta.store.block-cache=1GiB"
        })
public final class ServeCommand implements Callable<Integer> {
    @Option(names = "--config", paramLabel = "F", description = "A configuration file (HOCON).")
    private @Nullable Path config;

    @Option(
            names = "--node-id",
            paramLabel = "N",
            description = "The permanent name of the node (default: the one in the data directory, or a new one).")
    private @Nullable String nodeId;

    @Option(names = "--data-dir", paramLabel = "D", description = "The directory for the node's data.")
    private @Nullable Path dataDir;

    @Option(
            names = "--host",
            paramLabel = "H",
            description = "The name or address by which other nodes and clients reach this one (default: 127.0.0.1).")
    private @Nullable String host;

    @Option(
            names = "--bind",
            paramLabel = "H",
            description = "The address on which all ports listen; 0.0.0.0 for all addresses (default: --host).")
    private @Nullable String bind;

    @Option(names = "--grpc-port", paramLabel = "PORT", description = "The port for clients (default: 7400).")
    private @Nullable Integer grpcPort;

    @Option(names = "--cluster-port", paramLabel = "PORT", description = "The port for other nodes (default: 7401).")
    private @Nullable Integer clusterPort;

    @Option(
            names = "--replication-port",
            paramLabel = "PORT",
            description = "The port for the replicas on other nodes (default: 7404).")
    private @Nullable Integer replicationPort;

    @Option(
            names = "--http-port",
            paramLabel = "PORT",
            description = "The port for HTTP: health, metrics, API and dashboard (default: 7402).")
    private @Nullable Integer httpPort;

    @Option(
            names = "--redis-port",
            paramLabel = "PORT",
            description = "The port for clients of Redis (default: 7403; aitta.redis.enabled=off: none).")
    private @Nullable Integer redisPort;

    @Option(
            names = "--sentinel-port",
            paramLabel = "PORT",
            description = "A port that is only a Redis Sentinel, usually 7405 (default: none).")
    private @Nullable Integer sentinelPort;

    @Option(
            names = "--external-host",
            paramLabel = "H",
            description =
                    "The name or address by which clients outside the nodes' network reach this one, such as through published ports (default: none).")
    private @Nullable String externalHost;

    @Option(
            names = "--external-grpc-port",
            paramLabel = "PORT",
            description = "The gRPC port at --external-host (default: --grpc-port).")
    private @Nullable Integer externalGrpcPort;

    @Option(
            names = "--external-http-port",
            paramLabel = "PORT",
            description = "The HTTP port at --external-host (default: --http-port).")
    private @Nullable Integer externalHttpPort;

    @Option(
            names = "--external-redis-port",
            paramLabel = "PORT",
            description = "The Redis port at --external-host (default: --redis-port).")
    private @Nullable Integer externalRedisPort;

    @Option(
            names = "--external-sentinel-port",
            paramLabel = "PORT",
            description = "The Sentinel port at --external-host (default: --sentinel-port).")
    private @Nullable Integer externalSentinelPort;

    @Option(
            names = "--seeds",
            paramLabel = "H:P,..",
            split = ",",
            hideParamSyntax = true,
            description = "The cluster addresses of the first nodes, including this one; or of nodes to join.")
    private List<String> seeds = List.of();

    @Option(
            names = "--relocated",
            description =
                    "All nodes have new addresses, or the data directory is a copy: contact only the seeds, never "
                            + "the old addresses. Without it, a node at a new address needs a seed that it remembers.")
    private boolean relocated;

    @Option(
            names = "--force-new-cluster",
            arity = "0..1",
            fallbackValue = "on",
            paramLabel = "NODE",
            description =
                    "After most disks are lost for good: make a new cluster from this node's data. Writes that only"
                            + " the others had are lost. It acts once, and only if no other node runs with its data. With NODE, all"
                            + " other nodes ignore it. See docs/operating/recovery.md.")
    private @Nullable String forceNewCluster;

    @Option(
            names = "--zone",
            paramLabel = "Z",
            description = "The zone of the node. The replicas of a partition are spread over zones. The "
                    + "part before the first '.' is its region.")
    private @Nullable String zone;

    @Option(
            names = "--weight",
            paramLabel = "W",
            description = "The node's share of replicas in relation to other nodes, 0 to 10000 (default: 1); 0: none.")
    private @Nullable Integer weight;

    @Option(
            names = "--insecure",
            description = "Start without TLS or tokens even if other machines can reach this node.")
    private boolean insecure;

    @Option(names = "-D", paramLabel = "aitta.key=value", description = "Set a configuration key. Can be repeated.")
    private Map<String, String> overrides = new LinkedHashMap<>();

    @Option(names = "--stop-with", paramLabel = "PID", hidden = true, description = "Stop when this process exits.")
    private @Nullable Long stopWith;

    @Override
    public Integer call() {
        ServeOptions options = options().withSystemProperties(System.getProperties());
        if (stopWith != null) {
            stopWithProcess(stopWith);
        }
        return Main.run(options);
    }

    /** Validates the options and returns the resulting settings. */
    public ServeOptions options() {
        if (config != null && !Files.isReadable(config)) {
            throw CommandException.badInput("--config: there is no readable file " + Text.quote(config.toString()));
        }
        for (String seed : seeds) {
            checkSeed(seed);
        }
        for (String key : overrides.keySet()) {
            if (!key.startsWith("aitta.")) {
                throw CommandException.badInput("-D sets keys that begin with 'aitta.', not " + Text.quote(key));
            }
        }
        var keys = new LinkedHashMap<>(overrides);
        if (insecure) {
            keys.put("aitta.security.insecure", "on");
        }
        var flags = new HashMap<String, Object>();
        flags.put("--node-id", nodeId);
        flags.put("--data-dir", dataDir == null ? null : dataDir.toString());
        flags.put("--host", host);
        flags.put("--bind", bind);
        flags.put("--grpc-port", port("--grpc-port", grpcPort));
        flags.put("--cluster-port", port("--cluster-port", clusterPort));
        flags.put("--replication-port", port("--replication-port", replicationPort));
        flags.put("--http-port", port("--http-port", httpPort));
        flags.put("--redis-port", port("--redis-port", redisPort));
        flags.put("--sentinel-port", port("--sentinel-port", sentinelPort));
        flags.put("--external-host", externalHost);
        flags.put("--external-grpc-port", externalGrpcPort);
        flags.put("--external-http-port", externalHttpPort);
        flags.put("--external-redis-port", externalRedisPort);
        flags.put("--external-sentinel-port", externalSentinelPort);
        flags.put(
                "--seeds",
                seeds.isEmpty() ? null : seeds.stream().map(String::strip).toList());
        flags.put("--relocated", relocated ? "on" : null);
        flags.put("--force-new-cluster", forceNewCluster);
        flags.put("--zone", zone);
        flags.put("--weight", weight);
        flags.values().removeIf(Objects::isNull);
        return new ServeOptions(Optional.ofNullable(config), flags, keys);
    }

    private static void checkSeed(String seed) {
        try {
            Endpoint.parse(seed);
        } catch (IllegalArgumentException e) {
            throw CommandException.badInput("--seeds: " + e.getMessage());
        }
    }

    private static @Nullable Integer port(String option, @Nullable Integer port) {
        if (port != null && (port < 0 || port > 65_535)) {
            throw CommandException.badInput(option + " must be 0 (any free port) to 65535, not " + port);
        }
        return port;
    }

    /** Stops this node when the quickstart that started it is gone. A killed quickstart cannot stop its nodes. */
    private static void stopWithProcess(long pid) {
        ProcessHandle.of(pid)
                .orElseThrow(() -> CommandException.badInput("--stop-with: there is no process " + pid))
                .onExit()
                .thenRun(() -> System.exit(ExitStatus.REJECTED_OR_UNAVAILABLE));
    }
}
