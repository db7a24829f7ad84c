package io.aitta.topology.membership;

import io.aitta.topology.Regions;
import io.aitta.topology.membership.SeedElection.Announcement;
import java.util.HashSet;
import java.util.Set;

/**
 * Decides which part gives way when two parts of one cluster run separately. Running clusters cannot be merged, so the
 * members of one part restart and join the other part. A part that has most of the topology's nodes never gives way.
 */
final class MergeRule {
    private MergeRule() {}

    /**
     * Whether a member must restart, in order to join the sender of {@code other}.
     *
     * @param cluster the id of the member's cluster; empty if it is not bootstrapped yet
     */
    static boolean mustJoin(Announcement other, String cluster, JoinerView view) {
        var members = view.members();
        return isElsewhere(other, cluster, members)
                && !view.hasMajority()
                && !isRemovedByThisSide(other, view)
                && SeedElection.isBetter(other, cluster, members.count(), members.oldest());
    }

    private static boolean isElsewhere(Announcement other, String cluster, Members members) {
        var here = addressesHere(cluster, members);
        return other.members() > 0 && !here.contains(other.address()) && !here.contains(other.oldest());
    }

    /**
     * The members that count as this part of the cluster, and so need not be looked for elsewhere.
     *
     * <p>A node that knows no cluster id does not count unreachable members. They may have restarted elsewhere, or have removed
     * this node. They would neither join this node nor send it heartbeats, so they would stay in its member list for ever.
     */
    static Set<String> addressesHere(String cluster, Members members) {
        var here = new HashSet<>(members.addresses());
        if (cluster.isEmpty()) {
            here.removeAll(members.unreachable());
        }
        return here;
    }

    /**
     * Whether this side of a network partition has removed the other side, which must then be the one to rejoin even if
     * it has more members. That is so if this side has the quorum, the other side still lists members of this side, and
     * the cluster has distant nodes ({@link Regions#distantNodes}), which do not count for a quorum.
     */
    private static boolean isRemovedByThisSide(Announcement other, JoinerView view) {
        var topology = view.topology();
        var here = view.members().nodes();
        return !new Regions(topology).distantNodes().isEmpty()
                && other.members() + here.size() > topology.nodes().size()
                && DowningRule.hasQuorum(here, JoinerView.nodesOf(topology), topology);
    }
}
