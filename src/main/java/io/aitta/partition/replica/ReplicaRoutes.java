package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.platform.health.ClusterHealth;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** Finds the replicas to which a replica of this node can pass a request, by the topology. Thread-safe. */
public final class ReplicaRoutes implements ReplicaRefs {
    private final NodeId self;
    private final Placements placements;
    private final ClusterHealth health;
    private final ReplicaRefs refs;

    ReplicaRoutes(NodeId self, Placements placements, ClusterHealth health, ReplicaRefs refs) {
        this.self = self;
        this.placements = placements;
        this.health = health;
        this.refs = refs;
    }

    @Override
    public Ref of(PartitionId partition, NodeId node) {
        return refs.of(partition, node);
    }

    /** Selects the other nodes to which requests for a partition can be sent. */
    Predicate<NodeId> reachesReplicaOf(PartitionId partition) {
        return node -> !node.equals(self) && health.isReachable(node) && !health.isStuck(node, partition);
    }

    /** The primary, if it is on another node that can be reached. */
    public Optional<NodeId> otherPrimary(PartitionId partition) {
        return placements.primaryOf(partition).filter(reachesReplicaOf(partition));
    }

    /** Another reachable node with a replica, preferably the primary. */
    public Optional<NodeId> otherHolder(PartitionId partition) {
        return placements.nodesFor(partition, reachesReplicaOf(partition)).findFirst();
    }

    /** All reachable replicas, including the one on this node. */
    Stream<Ref> all(PartitionId partition) {
        return placements
                .nodesFor(partition, reachesReplicaOf(partition).or(self::equals))
                .map(holder -> of(partition, holder));
    }
}
