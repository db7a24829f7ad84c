package io.aitta.platform.health;

import io.aitta.common.NodeId;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.internals.ClusterReachability;
import io.aitta.topology.membership.BrokenLinks;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.cluster.ClusterEvent;
import org.apache.pekko.cluster.Member;
import org.apache.pekko.cluster.MemberStatus;
import org.apache.pekko.cluster.UniqueAddress;
import org.apache.pekko.cluster.typed.Cluster;

/**
 * The members of the cluster, and those that this node cannot reach, according to the events received so far. The state
 * that Pekko's {@code Cluster} itself returns may be newer or older. Not thread-safe.
 */
public final class ClusterMembers {
    private static final String NODE_ROLE = "node-";
    private static final String PORT_ROLE = "replication-port-";

    private final UniqueAddress self;

    /** How many nodes monitor each member with Pekko's failure detector, at most. */
    private final int mostWatchers;

    private final Map<UniqueAddress, Member> members = new HashMap<>();
    private BrokenLinks<UniqueAddress> links = BrokenLinks.none();

    public ClusterMembers(ActorSystem<?> system) {
        self = Cluster.get(system).selfMember().uniqueAddress();
        mostWatchers = system.settings().config().getInt("pekko.cluster.failure-detector.monitored-by-nr-of-members");
    }

    /**
     * Applies a cluster event. Events that are about neither membership nor reachability are ignored.
     *
     * @return whether the members or the links between them may have changed
     */
    public boolean take(ClusterEvent.ClusterDomainEvent event) {
        var broken = ClusterReachability.brokenLinksIn(event);
        if (broken.isPresent()) {
            var now = linksOf(broken.get());
            boolean changed = !now.equals(links);
            links = now;
            return changed;
        }
        if (event instanceof ClusterEvent.MemberRemoved removed) {
            members.remove(removed.member().uniqueAddress());
            return true;
        }
        if (event instanceof ClusterEvent.MemberEvent other && isNode(other.member())) {
            members.put(other.member().uniqueAddress(), other.member());
            return true;
        }
        return false;
    }

    public Collection<Member> all() {
        return members.values();
    }

    /** The members that would have to be removed so that all others reach each other. */
    public List<Member> lost() {
        var present = members.values().stream()
                .filter(member -> !member.status().equals(MemberStatus.down()))
                .map(Member::uniqueAddress)
                .toList();
        return links
                .nodesToRemove(present, (a, b) -> Member.ageOrdering().compare(members.get(a), members.get(b)))
                .stream()
                .map(members::get)
                .toList();
    }

    /** All members, the oldest first. */
    List<ClusterHealth.Member> described() {
        var described = new ArrayList<ClusterHealth.Member>();
        for (var member : members.values().stream().sorted(Member.ageOrdering()).toList()) {
            var status = member.status();
            described.add(new ClusterHealth.Member(
                    nodeOf(member),
                    member.uniqueAddress().longUid(),
                    member.address().toString(),
                    replicationPortOf(member),
                    stateOf(member),
                    described.size(),
                    !status.equals(MemberStatus.joining()) && !status.equals(MemberStatus.weaklyUp())));
        }
        return described;
    }

    private NodeState stateOf(Member member) {
        if (member.status().equals(MemberStatus.down()) || member.status().equals(MemberStatus.exiting())) {
            return NodeState.DOWN;
        }
        return links.areCut(self, member.uniqueAddress(), members.keySet(), mostWatchers)
                ? NodeState.UNREACHABLE
                : NodeState.UP;
    }

    /** The cluster roles by which a node announces its id and its replication port. */
    public static List<String> rolesOf(NodeId node, int replicationPort) {
        return List.of(NODE_ROLE + node, PORT_ROLE + replicationPort);
    }

    /** @param member has the roles of {@link #rolesOf} */
    public static NodeId nodeOf(Member member) {
        return new NodeId(role(member, NODE_ROLE));
    }

    /** @param member has the roles of {@link #rolesOf} */
    public static int replicationPortOf(Member member) {
        return Integer.parseInt(role(member, PORT_ROLE));
    }

    /** Whether a member is a node of Aitta. Any actor system with the same name can join the cluster. */
    public static boolean isNode(Member member) {
        return find(member, NODE_ROLE).isPresent() && find(member, PORT_ROLE).isPresent();
    }

    private static String role(Member member, String prefix) {
        return find(member, prefix).orElseThrow();
    }

    private static Optional<String> find(Member member, String prefix) {
        return member.getRoles().stream()
                .filter(role -> role.startsWith(prefix))
                .findFirst()
                .map(role -> role.substring(prefix.length()));
    }

    private static BrokenLinks<UniqueAddress> linksOf(List<ClusterReachability.BrokenLink> broken) {
        var links = new BrokenLinks.Builder<UniqueAddress>();
        broken.forEach(link -> links.add(link.observer(), link.subject()));
        return links.build();
    }
}
