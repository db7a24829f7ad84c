package io.aitta.partition;

import io.aitta.partition.peer.ClusterMembers;
import io.aitta.partition.peer.NodeDirectory;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.cluster.ClusterEvent.ClusterDomainEvent;
import org.apache.pekko.cluster.Member;
import org.apache.pekko.cluster.MemberStatus;
import org.apache.pekko.cluster.typed.Cluster;
import org.apache.pekko.cluster.typed.Subscribe;

/**
 * Watches the members of the cluster. Updates the {@link NodeDirectory}, and tells this node's replicas which nodes can be
 * reached.
 */
public final class NodeWatch {
    /** The actor's name under the user guardian. */
    public static final String NAME = "node-watch";

    private NodeWatch() {}

    public static Behavior<ClusterDomainEvent> create(LocalReplicas replicas, NodeDirectory directory) {
        return Behaviors.setup(context -> {
            var members = new ClusterMembers(context.getSystem());
            Cluster.get(context.getSystem())
                    .subscriptions()
                    .tell(new Subscribe<>(context.getSelf(), ClusterDomainEvent.class));
            return Behaviors.receiveMessage(event -> {
                if (members.take(event)) {
                    for (var node : directory.update(members.all(), member -> isReachable(member, members))) {
                        if (!directory.nodes().contains(node)) {
                            replicas.clock().retain(directory.nodes());
                        }
                        replicas.tellReachability(node, directory.isReachable(node));
                    }
                }
                return Behaviors.same();
            });
        });
    }

    private static boolean isReachable(Member member, ClusterMembers members) {
        return member.status() != MemberStatus.down()
                && member.status() != MemberStatus.removed()
                && !members.isCutOffFrom(member);
    }
}
