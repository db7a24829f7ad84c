package io.aitta.platform.health;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import io.aitta.common.NodeId;
import io.aitta.partition.transport.PeerConnections;
import io.aitta.platform.internals.ArteryConnections;
import io.aitta.topology.Topology;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.cluster.typed.Cluster;

/** A real replication port and health monitor, for tests that run parts of a node in a real Pekko cluster. */
public final class LiveHealth implements AutoCloseable {
    public static final PeerConnections.Identity UNREGISTERED =
            new PeerConnections.Identity("127.0.0.1", "incarnation", () -> Topology.EMPTY);

    public final PeerConnections connections;
    private final NodeId self;

    public LiveHealth(NodeId self) {
        this.self = self;
        try {
            connections = new PeerConnections("127.0.0.1", 0, "", Optional.empty());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** The settings by which the actor system announces the node. */
    public Config roles() {
        return ConfigFactory.parseMap(Map.of("pekko.cluster.roles", ClusterMembers.rolesOf(self, connections.port())));
    }

    /** Starts the monitor. The caller starts the {@link #connections}. */
    public HealthMonitor monitor(ActorTestKit kit, Supplier<Optional<Fault>> diskFault) {
        var monitor = new HealthMonitor(
                self,
                Cluster.get(kit.system()).selfMember().uniqueAddress().longUid(),
                new HealthMonitor.Disks(diskFault, () -> 0, () -> Duration.ofMillis(100)),
                ArteryConnections.start(kit.system())::reopen,
                System::nanoTime);
        kit.spawn(ClusterEventListener.create(monitor));
        return monitor;
    }

    /** Starts the monitor and the connections of a node without replicas. */
    public HealthMonitor start(ActorTestKit kit, Supplier<Optional<Fault>> diskFault) {
        var monitor = monitor(kit, diskFault);
        connections.start(UNREGISTERED, monitor, batch -> {});
        return monitor;
    }

    @Override
    public void close() {
        connections.close();
    }
}
