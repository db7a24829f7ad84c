package io.aitta.platform.health;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import java.util.Collection;
import java.util.Comparator;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * The health of all nodes, including this one, as this node sees it. It is not part of the topology: every node has its
 * own view. Thread-safe, never blocks.
 */
public interface ClusterHealth {
    enum NodeState {
        /** A member of the Pekko cluster that responds. It may still have a {@link Fault}. */
        UP,
        /** A member that does not respond, or is still joining. */
        UNREACHABLE,
        /** Not a member: it is leaving, has left, or was removed. */
        DOWN
    }

    /**
     * A process that belongs to the Pekko cluster.
     *
     * @param process the id of the process (Pekko's uid), which changes with each start of the node
     * @param address the address of its actor system
     * @param state according to Pekko's failure detector alone
     * @param rank the position among all members by age: the oldest member has rank 0
     * @param joined whether the member has completed joining
     */
    record Member(
            NodeId node, long process, String address, int replicationPort, NodeState state, int rank, boolean joined) {
        /** HOST:PORT of its cluster port. */
        public String endpoint() {
            return address.substring(address.indexOf('@') + 1);
        }

        public String host() {
            return address.substring(address.indexOf('@') + 1, address.lastIndexOf(':'));
        }
    }

    /** All members of the Pekko cluster. For a while, several may have the same node id. */
    Collection<Member> members();

    NodeState of(NodeId node);

    /** Why a node is unhealthy; empty if it is healthy, and usually if it does not respond at all. */
    Optional<Fault> faultOf(NodeId node);

    /**
     * Whether the node's replicas can vote and acknowledge: its replication connections work in both directions, and
     * its disk does not hang. This does not depend on Pekko Cluster, so a node that was unreachable or removed counts
     * as soon as it is back.
     */
    boolean isConnected(NodeId node);

    /** Whether the node's replica of one partition can vote and acknowledge. */
    default boolean isConnected(NodeId node, PartitionId partition) {
        return isConnected(node) && !isStuck(node, partition);
    }

    /**
     * Whether the node's replication connection was closed, and the node has not reconnected. This is the first sign
     * of a killed process. The node still counts as connected for a grace period, so that a reset connection causes no
     * election. Listeners are not told of a change.
     */
    default boolean isConnectionClosed(NodeId node) {
        return false;
    }

    /**
     * Whether the node is starved of CPU time ({@link io.aitta.topology.membership.Starvation}); for another node,
     * according to its last heartbeat. This is no {@link Fault}: the node is slow, but works.
     */
    default boolean isStarved(NodeId node) {
        return false;
    }

    /** Whether the node is in another region than the voters, and so does not count for a majority of the nodes. */
    default boolean isDistant(NodeId node) {
        return false;
    }

    /** Whether a member is starved, and so may report working members as unreachable. */
    default boolean isAnyStarved() {
        return members().stream().anyMatch(member -> isStarved(member.node()));
    }

    /** The address of the node's actor system; empty if it is not a member. */
    Optional<String> addressOf(NodeId node);

    /**
     * Runs {@code listener} after each change, one call at a time. It must not block. Closing the result unsubscribes.
     */
    AutoCloseable subscribe(Runnable listener);

    /**
     * Whether requests can be sent to the node's replicas.
     *
     * <p>Pekko's failure detector is ignored, because requests use the same port as Raft's messages. While a primary is
     * connected on that port, no other primary is elected, so it must get the requests even if Pekko finds its node
     * unreachable.
     *
     * <p>False for all nodes until this node has joined a cluster, because this node's view of the users and tables may
     * be outdated until then.
     */
    default boolean isReachable(NodeId node) {
        return isConnected(node);
    }

    /** Whether the node is connected, and also gets Pekko's messages: calls to its actors, and the topology. */
    default boolean isReachableOnBothPorts(NodeId node) {
        return of(node) == NodeState.UP && isConnected(node);
    }

    /** Whether the node may be given primaries. */
    default boolean isHealthy(NodeId node) {
        return isReachable(node) && faultOf(node).isEmpty();
    }

    default boolean hasSlowDisk(NodeId node) {
        return faultOf(node)
                .filter(fault -> fault.kind() == Fault.Kind.DISK_SLOW)
                .isPresent();
    }

    default boolean hasHungDisk(NodeId node) {
        return faultOf(node)
                .filter(fault -> fault.kind() == Fault.Kind.DISK_HUNG)
                .isPresent();
    }

    /** Whether the node's replica of a partition makes no progress: see {@link Fault.Kind#REPLICA_STUCK}. */
    default boolean isStuck(NodeId node, PartitionId partition) {
        var fault = faultOf(node);
        return fault.isPresent()
                && fault.get().stuck().stream()
                        .map(Fault.StuckReplica::partition)
                        .anyMatch(partition::equals);
    }

    default boolean isStopping(NodeId node) {
        return faultOf(node)
                .filter(fault -> fault.kind() == Fault.Kind.STOPPING)
                .isPresent();
    }

    /** The nodes in state UP. */
    default Set<NodeId> up() {
        return members().stream()
                .map(Member::node)
                .filter(node -> of(node) == NodeState.UP)
                .collect(Collectors.toSet());
    }

    /** The node on which the orchestrator runs or will run: the oldest member. */
    default Optional<NodeId> oldest() {
        return members().stream()
                .filter(member -> member.joined() && member.state() != NodeState.DOWN)
                .min(Comparator.comparingInt(Member::rank))
                .map(Member::node);
    }
}
