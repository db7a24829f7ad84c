package io.aitta.platform.health;

import io.aitta.common.NodeId;
import java.util.Optional;
import java.util.Set;

/**
 * The status that a node sends to each peer over the replication connection, several times a second.
 *
 * @param hearsYou whether the receiver's connection to the sender works
 * @param hasJoined whether the sender is a full member of the Pekko cluster in its own view, and is not about to leave
 *     it. Its replicas run only then
 * @param excludesYou whether the receiver has joined a Pekko cluster, but is not a member of the sender's
 * @param reachable the nodes that the sender reaches on both the replication port and the cluster port, including
 *     itself. After its first heartbeat, a connection carries only the changes of this set
 * @param fsyncMillis see {@link FsyncProbe#millis()}
 * @param isStarved see {@link ClusterHealth#isStarved}
 */
public record Heartbeat(
        boolean hearsYou,
        boolean hasJoined,
        boolean excludesYou,
        Set<NodeId> reachable,
        Optional<Fault> fault,
        int fsyncMillis,
        boolean isStarved) {
    public Heartbeat {
        reachable = Set.copyOf(reachable);
    }

    /** A copy with {@code hasJoined} false, so that the sender does not count as connected. Used for fenced nodes. */
    public Heartbeat withoutReplicas() {
        return new Heartbeat(hearsYou, false, excludesYou, reachable, fault, fsyncMillis, isStarved);
    }

    /**
     * Whether two heartbeats say the same about the sender and its link to the receiver. Their {@code reachable} and
     * {@code fsyncMillis} may differ.
     */
    boolean hasSameStateAs(Heartbeat other) {
        return hearsYou == other.hearsYou
                && hasJoined == other.hasJoined
                && excludesYou == other.excludesYou
                && isStarved == other.isStarved
                && fault.equals(other.fault);
    }

    boolean has(Fault.Kind kind) {
        return fault.isPresent() && fault.get().kind() == kind;
    }
}
