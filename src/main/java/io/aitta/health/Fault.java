package io.aitta.health;

/**
 * Why a running node is unhealthy. An unhealthy node transfers its primaries to healthy nodes, is given no new ones,
 * and is not ready.
 *
 * @param message for operators; names the node and the cause
 */
public record Fault(Kind kind, String message) {
    public enum Kind {
        /** A disk does not respond. This is the only fault that stops a node's replicas from voting. */
        DISK_HUNG,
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

    /** Whether the fault is one of connectivity, so that requests that the node forwards may never arrive. */
    public boolean isOfNetwork() {
        return kind == Kind.ISOLATED || kind == Kind.REMOVED;
    }
}
