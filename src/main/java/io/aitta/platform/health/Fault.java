package io.aitta.platform.health;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import java.util.List;

/**
 * Why a running node is unhealthy. An unhealthy node transfers its primaries to healthy nodes, is given no new ones,
 * and is not ready.
 *
 * @param message for operators; names the node and the cause
 * @param stuck empty unless the kind is {@link Kind#REPLICA_STUCK}
 */
public record Fault(Kind kind, String message, List<StuckReplica> stuck) {
    public enum Kind {
        /** A disk does not respond. This is the only fault that stops all of a node's replicas from voting. */
        DISK_HUNG,
        /** The threads of some replicas make no progress. These replicas neither vote nor get requests. */
        REPLICA_STUCK,
        /** A disk responds, but far more slowly than those of the other nodes. */
        DISK_SLOW,
        /** The store or the journal has returned a checksum error. */
        CORRUPT,
        /** The node cannot reach other nodes that are running. */
        ISOLATED,
        /** The other nodes have removed the node from the Pekko cluster, and it has not rejoined yet. */
        REMOVED,
        /**
         * The node has a new data directory under a known node id, and the cluster has not registered the directory
         * yet.
         */
        REJOINING,
        /** The node is shutting down. It serves requests until its ports close, and votes until its replicas stop. */
        STOPPING
    }

    /** @param request the fingerprint of the request that the replica's thread runs; 0 if it runs none */
    public record StuckReplica(PartitionId partition, long request) {}

    public Fault {
        stuck = List.copyOf(stuck);
    }

    public Fault(Kind kind, String message) {
        this(kind, message, List.of());
    }

    /** @param stuck not empty */
    public static Fault ofStuck(NodeId node, List<StuckReplica> stuck) {
        String message = "the replica of " + stuck.get(0).partition() + " on node " + node
                + " is stuck: its thread makes no progress"
                + (stuck.size() > 1 ? " (" + stuck.size() + " threads of the node are stuck)" : "");
        return new Fault(Kind.REPLICA_STUCK, message, stuck);
    }

    /** Whether the fault is one of connectivity, so that requests that the node forwards may never arrive. */
    public boolean isOfNetwork() {
        return kind == Kind.ISOLATED || kind == Kind.REMOVED;
    }
}
