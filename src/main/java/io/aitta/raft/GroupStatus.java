package io.aitta.raft;

import io.aitta.common.NodeId;
import java.util.Map;

/**
 * The state of a group as its primary sees it, between two steps.
 *
 * @param settled whether another membership change may start: the last one is committed, and so is an entry of the
 *     primary's term
 * @param peers all other members
 */
public record GroupStatus(boolean settled, Map<NodeId, Peer> peers) {
    /**
     * @param match the index up to which its log agrees with the primary's
     * @param reachable whether the primary's failure detector considers it reachable
     * @param needsSnapshot whether it needs a snapshot of the store
     * @param caughtUp whether it has responded and is close enough to be promoted
     */
    public record Peer(LogIndex match, boolean reachable, boolean needsSnapshot, boolean caughtUp) {}

    public GroupStatus {
        peers = Map.copyOf(peers);
    }
}
