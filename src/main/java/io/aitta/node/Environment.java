package io.aitta.node;

import io.aitta.common.NodeId;
import io.aitta.partition.replica.NodeResources;
import io.aitta.partition.replica.host.ReplicaHost;
import io.aitta.partition.transport.PeerNetwork;
import io.aitta.platform.health.HealthMonitor;
import io.aitta.raft.Jitter;
import org.apache.pekko.actor.typed.ActorSystem;

/**
 * Everything outside the program on which a {@link DataPlane} runs. A {@link Node} passes the machine's clock, threads, sockets
 * and files. The simulator passes virtual ones, and so runs the same wiring from a seed.
 *
 * @param system has the executors and the timers
 * @param resources has the clock, the heap budget and the I/O threads
 * @param health gets its heartbeats from the network, and its members from Pekko Cluster or a model of it
 * @param entities Cluster Sharding or a model of it
 */
public record Environment(
        ActorSystem<Void> system,
        NodeResources resources,
        Jitter random,
        PeerNetwork network,
        HealthMonitor health,
        ReplicaHost.Entities entities,
        Disk disk) {

    NodeId self() {
        return health.self();
    }
}
