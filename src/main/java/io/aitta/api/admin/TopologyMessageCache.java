package io.aitta.api.admin;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.api.TopologySource;
import io.aitta.common.NodeId;
import io.aitta.orchestrator.TopologyView;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeState;
import io.aitta.redis.port.push.Subscription;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.LockPauses;
import io.aitta.topology.Topology;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Caches the topology as an API message, and rebuilds it when the topology or a node's state changes. Thread-safe. */
public final class TopologyMessageCache implements TopologySource, AutoCloseable {
    private final TopologyView view;
    private final ClusterHealth health;
    private final Set<String> forgottenAddresses;
    private final List<AutoCloseable> subscriptions = new ArrayList<>();
    private final CopyOnWriteArrayList<Consumer<io.aitta.proto.v1.Topology>> listeners = new CopyOnWriteArrayList<>();

    private volatile io.aitta.proto.v1.Topology current = io.aitta.proto.v1.Topology.getDefaultInstance();

    /** Set after {@link #current}; null until then. */
    private volatile @Nullable Topology sourceOfCurrent;

    // The last topology that was converted, and its message without node states. Caching them means that the partitions
    // are converted once per topology epoch, not whenever a node fails.
    @GuardedBy("this")
    private @Nullable Topology converted;

    @GuardedBy("this")
    private io.aitta.proto.v1.@Nullable Topology withoutStates;

    /** Creates the cache for a node that was never relocated, and so has no old addresses to hide. */
    public TopologyMessageCache(TopologyView view, ClusterHealth health) {
        this(view, health, Set.of());
    }

    /** @param forgottenAddresses see {@link io.aitta.orchestrator.RememberedAddresses#forgotten} */
    public TopologyMessageCache(TopologyView view, ClusterHealth health, Set<String> forgottenAddresses) {
        this.forgottenAddresses = Set.copyOf(forgottenAddresses);
        this.view = view;
        this.health = health;
        subscriptions.add(view.subscribe(topology -> renew(topology)));
        subscriptions.add(health.subscribe(() -> renew(view.current())));
    }

    @Override
    public io.aitta.proto.v1.Topology current() {
        return current;
    }

    @Override
    public boolean mayBeGone(String node) {
        var id = new NodeId(node);
        return health.isConnectionClosed(id) || health.isStopping(id);
    }

    @Override
    public LockPauses lockPauses() {
        return view.current().lockPauses();
    }

    @Override
    public Optional<LoadInfo> loadOf(String table) {
        var topology = sourceOfCurrent;
        return topology == null ? Optional.empty() : topology.load(table);
    }

    @Override
    public Subscription subscribe(Consumer<io.aitta.proto.v1.Topology> listener) {
        listeners.add(listener);
        return () -> listeners.remove(listener);
    }

    private synchronized void renew(Topology topology) {
        if (topology.epoch().value() < current.getEpoch()) {
            return;
        }
        var orchestrator = health.oldest().map(node -> node.value()).orElse("");
        if (withoutStates == null || topology != converted) {
            converted = topology;
            withoutStates = PublicTopology.of(topology).build();
        }
        var message = withoutStates.toBuilder().setOrchestratorNode(orchestrator);
        var nodes = new ArrayList<>(joining(topology));
        for (Node node : message.getNodesList()) {
            nodes.add(withFault(
                    withoutOldEndpoints(node.toBuilder().setState(state(node)).build())));
        }
        nodes.sort(Comparator.comparing(Node::getId));
        var renewed = message.clearNodes().addAllNodes(nodes).build();
        if (!renewed.equals(current)) {
            current = renewed;
            sourceOfCurrent = topology;
            listeners.forEach(listener -> listener.accept(renewed));
        }
    }

    private NodeState state(Node node) {
        return switch (health.of(new NodeId(node.getId()))) {
            case UP -> node.getDraining() ? NodeState.NODE_STATE_DRAINING : NodeState.NODE_STATE_UP;
            case UNREACHABLE -> NodeState.NODE_STATE_UNREACHABLE;
            case DOWN -> NodeState.NODE_STATE_DOWN;
        };
    }

    private Node withFault(Node node) {
        return health.faultOf(new NodeId(node.getId()))
                .map(fault -> node.toBuilder()
                        .setFault(fault.kind().name().toLowerCase(Locale.ROOT))
                        .setFaultMessage(fault.message())
                        .build())
                .orElse(node);
    }

    /**
     * Removes a node's endpoints if they date from before this node was relocated. In a cluster that was started from
     * copied disks, they would lead clients to the original cluster.
     */
    private Node withoutOldEndpoints(Node node) {
        String address = node.getClusterEndpoint();
        boolean isOld = forgottenAddresses.contains(address)
                && health.members().stream()
                        .noneMatch(member -> member.endpoint().equals(address));
        return isOld
                ? node.toBuilder()
                        .clearGrpcEndpoint()
                        .clearClusterEndpoint()
                        .clearHttpEndpoint()
                        .clearRedisEndpoint()
                        .clearSentinelEndpoint()
                        .clearExternal()
                        .build()
                : node;
    }

    /** Members of the cluster that are not in the topology yet and were never removed from it. */
    private List<Node> joining(Topology topology) {
        if (topology.clusterId().isEmpty()) {
            return List.of();
        }
        var removed = new HashSet<>();
        topology.removed().forEach(node -> removed.add(new NodeId(node.getNode())));
        var joining = new LinkedHashMap<String, Node>();
        for (var member : health.members()) {
            boolean isNew = topology.node(member.node()).isEmpty() && !removed.contains(member.node());
            if (isNew && member.state() == ClusterHealth.NodeState.UP) {
                joining.put(
                        member.node().value(),
                        Node.newBuilder()
                                .setId(member.node().value())
                                .setClusterEndpoint(member.endpoint())
                                .setState(NodeState.NODE_STATE_JOINING)
                                .build());
            }
        }
        return List.copyOf(joining.values());
    }

    @Override
    public void close() {
        for (var subscription : subscriptions) {
            try {
                subscription.close();
            } catch (Exception e) {
                throw new IllegalStateException("unsubscribing only removes a listener", e);
            }
        }
    }
}
