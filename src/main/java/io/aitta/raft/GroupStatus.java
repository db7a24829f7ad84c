package io.aitta.raft;

import io.aitta.common.NodeId;
import java.util.Map;

/**
 * The state of a group as its primary sees it, between two steps.
 *
 * @param settled whether another membership change may start: the previous change is committed, and so is an entry of
 *     the primary's own term
 * @param peers all members except the primary
 */
public record GroupStatus(boolean settled, Map<NodeId, Peer> peers) {
    /**
     * @param match the index up to which the peer's log agrees with the primary's
     * @param reachable whether the primary's failure detector considers the peer reachable
     * @param needsSnapshot whether the peer needs a snapshot of the store
     * @param caughtUp whether the peer is reachable, has the newest membership, and lags little enough to be promoted
     * @param reconnected whether the peer has reconnected and has acknowledged nothing since, so that {@code match} may
     *     be out of date
     */
    public record Peer(
            LogIndex match, boolean reachable, boolean needsSnapshot, boolean caughtUp, boolean reconnected) {
        /** Whether the peer has acknowledged entries in this term, and has done so since it last reconnected. */
        public boolean hasAcknowledged() {
            return match.isAfter(LogIndex.ZERO) && !reconnected;
        }
    }

    public GroupStatus {
        peers = Map.copyOf(peers);
    }
}
