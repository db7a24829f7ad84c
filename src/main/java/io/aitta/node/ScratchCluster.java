package io.aitta.node;

import com.google.common.io.Closer;
import io.aitta.api.http.HealthChecks;
import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.platform.config.Settings;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.platform.security.PortSecurity;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.rules.Decision;
import io.aitta.topology.rules.TopologyState;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;

/**
 * Three {@link ScratchNode}s with one partition, to which the {@link WarmUp} sends its requests. The cluster has a fixed
 * topology, and needs neither Pekko Cluster nor an orchestrator. Not thread-safe.
 */
final class ScratchCluster implements Closeable {
    /** With this name, an operator can tell a warning about this table from one about a real table. */
    static final String TABLE = "warm-up";

    private static final int NODES = 3;

    /** None of the operator's settings apply: they may name files, ports or a database of the real node. */
    private static final Map<String, String> SMALL = Map.of(
            "aitta.store.block-cache", "1 MiB",
            "aitta.store.write-buffer", "4 MiB",
            "aitta.store.row-cache", "1 MiB",
            "aitta.journal.cache", "1 MiB",
            "aitta.replica-dispatcher.threads.max", "2",
            "aitta.client-system.pekko.actor.default-dispatcher.threads.max", "2",
            "pekko.loglevel", "ERROR",
            "aitta.grpc.port", "0",
            "aitta.redis.port", "0");

    record Endpoints(Servers.DataPorts primary, Servers.DataPorts secondary) {}

    private final Path directory;
    private final Settings settings;
    private final HealthChecks health;
    private final Closer opened = Closer.create();
    private final List<ScratchNode> nodes = new ArrayList<>();

    /** Empty until all nodes exist. */
    private Topology topology = Topology.EMPTY;

    /** How many of the nodes have started their replicas. */
    private int started;

    ScratchCluster(Path directory, boolean hasRedis, HealthChecks health) {
        this.health = health;
        this.directory = directory;
        var overrides = new HashMap<>(SMALL);
        overrides.put("aitta.redis.enabled", Boolean.toString(hasRedis));
        this.settings = Settings.of(overrides);
    }

    /**
     * Takes the next step of the start. The steps are short, so that the caller can pause or cancel between them.
     *
     * @return whether the start is complete, and the partitions have primaries
     */
    boolean advanceStart() throws IOException {
        if (nodes.size() < NODES) {
            var id = new NodeId("warm-up-" + (nodes.size() + 1));
            nodes.add(new ScratchNode(id, settings, directory.resolve(id.value()), opened));
        } else if (topology.nodes().isEmpty()) {
            topology = bootstrap();
        } else if (started < NODES) {
            List<ClusterHealth.Member> members = new ArrayList<>();
            nodes.forEach(node -> members.add(node.member(members.size())));
            nodes.get(started++).start(topology, members, health);
        }
        return started == NODES
                && primaryOf(PartitionId.META).isPresent()
                && primaryOf(partition()).isPresent();
    }

    private Topology bootstrap() {
        var infos = nodes.stream().map(ScratchNode::info).toList();
        var table = CreateTableRequest.newBuilder()
                .setName(TABLE)
                .setPartitions(1)
                .setSinglePartition(true)
                .build();
        var command = new TopologyCommand.BootstrapCluster(
                UUID.randomUUID().toString(),
                infos,
                infos.stream().map(info -> info.id()).toList(),
                NODES,
                table,
                NODES);
        var decision = TopologyState.decide(Topology.EMPTY, command);
        if (decision instanceof Decision.Changed changed) {
            return changed.next();
        }
        throw Invariant.broken("the scratch cluster cannot be bootstrapped: %s", decision);
    }

    private PartitionId partition() {
        return topology.partitionsOf(TABLE).get(0).id();
    }

    private Optional<ScratchNode> primaryOf(PartitionId partition) {
        return nodes.stream().filter(node -> node.isPrimaryOf(partition)).findAny();
    }

    /** Opens the client ports of the primary and of one secondary. Call it once, after the start. */
    Endpoints openPorts(PortSecurity protection) {
        // If an election has just begun, any node will do: it forwards its requests.
        int primary = primaryOf(partition()).map(nodes::indexOf).orElse(0);
        return new Endpoints(
                nodes.get(primary).openPorts(protection),
                nodes.get((primary + 1) % NODES).openPorts(protection));
    }

    @Override
    public void close() throws IOException {
        opened.close();
    }
}
