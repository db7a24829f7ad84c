package io.aitta.partition.peer;

import io.aitta.core.NodeId;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.BinaryOperator;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.apache.pekko.actor.Address;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorRefResolver;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.cluster.Member;

/**
 * Maps node ids to cluster addresses, and tells which nodes are reachable. A node is reachable if the cluster's failure detector
 * reports so and {@link PeerConnections} is connected to it. {@code NodeWatch} writes this directory, and any thread may read it.
 */
public class NodeDirectory {
    private static final String ROLE_PREFIX = "node-";
    private static final String PORT_ROLE_PREFIX = "replication-port-";

    private record Place(Member member, boolean reachable) {}

    /** Decides between members with the same name: reachable ones come first, then the oldest. */
    private static final BinaryOperator<Place> PREFERRED =
            BinaryOperator.minBy(Comparator.comparing((Place place) -> !place.reachable())
                    .thenComparing(Place::member, Member.ageOrdering()));

    /**
     * The process that uses each node id. If there are several, it is the preferred one: a node may have restarted before the
     * loss of its old process was noticed, or somebody may have started a second process by mistake.
     */
    private volatile Map<NodeId, Place> places = Map.of();

    private volatile Predicate<NodeId> connected = node -> true;
    private volatile Predicate<NodeId> stalled = node -> false;
    private volatile Consumer<NodeId> listener = node -> {};

    /**
     * The cluster roles by which a node announces its id and its replication port.
     *
     * @param port see {@link PeerConnections}
     */
    public static List<String> rolesOf(NodeId node, int port) {
        return List.of(ROLE_PREFIX + node, PORT_ROLE_PREFIX + port);
    }

    /** @return empty if the member is not a node of Aitta */
    public static Optional<NodeId> nodeOf(Member member) {
        return told(member, ROLE_PREFIX).map(NodeId::new);
    }

    private static Optional<String> told(Member member, String prefix) {
        return member.getRoles().stream()
                .filter(role -> role.startsWith(prefix))
                .findFirst()
                .map(role -> role.substring(prefix.length()));
    }

    /** The nodes that are members of the cluster. */
    public Set<NodeId> nodes() {
        return places.keySet();
    }

    public Optional<Address> addressOf(NodeId node) {
        return Optional.ofNullable(places.get(node)).map(place -> place.member().address());
    }

    /**
     * The address at which the replicas of a node can be reached.
     *
     * @param process identifies the node's process; it changes with each start
     */
    record PeerAddress(String host, int port, long process) {}

    /** @return empty if the node is not a member of the cluster */
    Optional<PeerAddress> peerAddressOf(NodeId node) {
        return Optional.ofNullable(places.get(node)).map(Place::member).flatMap(member -> told(member, PORT_ROLE_PREFIX)
                .map(port -> new PeerAddress(
                        member.address().getHost().get(),
                        Integer.parseInt(port),
                        member.uniqueAddress().longUid())));
    }

    /**
     * A reference to an actor of another node. The actor is directly under the user guardian, and lives as long as its node.
     *
     * @param name the same on all nodes
     * @return empty if the node is not a member of the cluster
     */
    public <T> Optional<ActorRef<T>> residentOn(NodeId node, String name, ActorSystem<?> system) {
        return addressOf(node).map(address -> ActorRefResolver.get(system).resolveActorRef(address + "/user/" + name));
    }

    /** Whether the node can be reached. False if it is not a member of the cluster. */
    public boolean isReachable(NodeId node) {
        var place = places.get(node);
        return place != null && place.reachable() && connected.test(node);
    }

    /** Whether the node answers, but says that its disk hangs. It then counts as unreachable. */
    public boolean isStalled(NodeId node) {
        return stalled.test(node);
    }

    /**
     * @param isConnected from now on, only nodes for which this is true count as reachable
     * @param isStalled from now on, answers {@link #isStalled}
     * @param onChange called with every node that has joined, left or was started again, and may be called with others
     */
    void connectedBy(Predicate<NodeId> isConnected, Predicate<NodeId> isStalled, Consumer<NodeId> onChange) {
        stalled = isStalled;
        connected = isConnected;
        listener = onChange;
    }

    /**
     * Replaces the members of the cluster.
     *
     * @param isReachable whether the cluster's failure detector considers a member reachable
     * @return the nodes that have joined, left or were started again, and those that became reachable or unreachable
     */
    public Set<NodeId> update(Collection<Member> members, Predicate<Member> isReachable) {
        var before = places;
        var now = new HashMap<NodeId, Place>();
        for (var member : members) {
            nodeOf(member).ifPresent(node -> now.merge(node, new Place(member, isReachable.test(member)), PREFERRED));
        }
        places = Map.copyOf(now);
        var changed = new HashSet<>(before.keySet());
        changed.addAll(now.keySet());
        changed.removeIf(node -> Objects.equals(before.get(node), now.get(node)));
        changed.forEach(listener);
        return changed;
    }
}
