package io.aitta.orchestrator;

import io.aitta.core.NodeId;
import java.util.Collection;
import java.util.Comparator;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Shows which nodes can be reached. This is not part of the topology: every node judges by its own view of the Pekko
 * cluster. Thread-safe, never blocks.
 */
public interface NodeStates {
    enum NodeState {
        UP,
        /** A member that does not answer, and has not been removed from the cluster yet. */
        UNREACHABLE,
        /** The node is not a member of the cluster, or has left it or was removed. */
        DOWN
    }

    /**
     * A process that belongs to the Pekko cluster.
     *
     * @param address the address of its actor system
     * @param rank the position among all members by age: the oldest member has rank 0
     * @param joined whether the member has completed joining
     */
    record Seen(NodeId node, String address, NodeState state, int rank, boolean joined) {
        /** HOST:PORT of its cluster port. */
        public String endpoint() {
            return address.substring(address.indexOf('@') + 1);
        }
    }

    /** All members with a node id. For a while, several may have the same id. */
    Collection<Seen> members();

    /**
     * Runs {@code listener} after each change, one call at a time, on a thread of the Pekko cluster. It must not block.
     * Closing the result ends the calls.
     */
    AutoCloseable subscribe(Runnable listener);

    default NodeState of(NodeId node) {
        return members().stream()
                .filter(member -> member.node().equals(node))
                .map(Seen::state)
                .min(Comparator.naturalOrder())
                .orElse(NodeState.DOWN);
    }

    /** Nodes in state UP. */
    default Set<NodeId> up() {
        return members().stream()
                .filter(member -> member.state() == NodeState.UP)
                .map(Seen::node)
                .collect(Collectors.toSet());
    }

    /** The nodes that are up and whose disks do not hang. The replicas of the others count as away. */
    default Set<NodeId> working() {
        return up();
    }

    /** The node on which the orchestrator runs or will run: the oldest member. */
    default Optional<NodeId> oldest() {
        return members().stream()
                .filter(member -> member.joined() && member.state() != NodeState.DOWN)
                .min(Comparator.comparingInt(Seen::rank))
                .map(Seen::node);
    }
}
