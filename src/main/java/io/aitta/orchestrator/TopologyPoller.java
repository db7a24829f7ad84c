package io.aitta.orchestrator;

import io.aitta.common.NodeId;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.platform.health.Fault;
import io.aitta.topology.Epoch;
import io.aitta.topology.Topology;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/**
 * Reads the topology from {@code _meta} while Pekko's messages do not pass between this node and the orchestrator's.
 * Otherwise an orchestrator that is cut off just after it has written an epoch would be the only node to know that
 * epoch, until it is replaced. If the epoch begins a split, the other nodes could not find the keys of the child.
 * Thread-safe.
 */
final class TopologyPoller {
    /** A poll reads 8 bytes, and the whole topology only if it is newer. */
    static final Duration INTERVAL = Duration.ofSeconds(1);

    private final NodeId self;
    private final ClusterHealth health;
    private final TopologyView view;
    private final MetaStore meta;
    private final Consumer<Topology> onNewer;
    private final AtomicBoolean isReading = new AtomicBoolean();

    TopologyPoller(NodeId self, ClusterHealth health, TopologyView view, MetaStore meta, Consumer<Topology> onNewer) {
        this.self = self;
        this.health = health;
        this.view = view;
        this.meta = meta;
        this.onNewer = onNewer;
    }

    /** Call once per {@link #INTERVAL}. Never blocks. */
    void poll() {
        var known = view.current().epoch();
        if (known.isNewerThan(Epoch.ZERO) && mayMissGossip() && isReading.compareAndSet(false, true)) {
            meta.loadIfNewerThan(known).thenAccept(newer -> {
                isReading.set(false);
                newer.ifPresent(onNewer);
            });
        }
    }

    /** In a large cluster, this node may not watch the orchestrator's. Only its own fault then shows that it is cut off. */
    private boolean mayMissGossip() {
        return health.oldest()
                        .filter(node -> !health.isReachableOnBothPorts(node))
                        .isPresent()
                || health.faultOf(self).filter(Fault::isOfNetwork).isPresent();
    }
}
