package io.aitta.platform.health;

import com.google.common.collect.Sets;
import io.aitta.common.NodeId;
import io.aitta.platform.health.ClusterHealth.Member;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.health.Fault.Kind;
import io.aitta.topology.membership.BrokenLinks;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;

/**
 * A snapshot of what a node has observed about its peers, and the rules that derive their health from it. Immutable.
 */
final class Evidence {
    /** The last heartbeat of a process whose connection to this node is open. */
    record Peer(long process, Heartbeat heartbeat) {}

    private final NodeId self;
    private final Map<NodeId, Peer> peers;
    /** The preferred member for each node id, since several may share an id. */
    private final Map<NodeId, Member> members = new HashMap<>();

    private final Set<NodeId> reachable;

    Evidence(NodeId self, long process, List<Member> all, Map<NodeId, Peer> peers) {
        this.self = self;
        this.peers = Map.copyOf(peers);
        // A node may have restarted before the loss of its old process was noticed, or may run twice by mistake.
        var preference = Comparator.comparing(
                        (Member member) -> member.node().equals(self) ? member.process() != process : !isSender(member))
                .thenComparing(Member::state)
                .thenComparingInt(Member::rank);
        all.stream().sorted(preference).forEach(member -> members.putIfAbsent(member.node(), member));
        members.computeIfPresent(self, (id, member) -> member.process() == process ? member : null);
        reachable = members.keySet().stream()
                .filter(node -> stateOf(node) == NodeState.UP)
                .collect(Collectors.toUnmodifiableSet());
    }

    /**
     * Whether the heartbeats of the member's node come from this member's process, and not from another one with its
     * id.
     */
    private boolean isSender(Member member) {
        var peer = peers.get(member.node());
        return peer != null && peer.process() == member.process();
    }

    /** The nodes about which anything is known. */
    Set<NodeId> nodes() {
        var nodes = new HashSet<>(members.keySet());
        nodes.addAll(peers.keySet());
        nodes.add(self);
        return nodes;
    }

    Optional<Member> member(NodeId node) {
        return Optional.ofNullable(members.get(node));
    }

    Optional<Peer> peer(NodeId node) {
        return Optional.ofNullable(peers.get(node));
    }

    /** The nodes in state UP. */
    Set<NodeId> reachable() {
        return reachable;
    }

    /** Whether the replication connections to and from another node both work. */
    boolean isLinked(NodeId node) {
        var peer = peers.get(node);
        return peer != null && peer.heartbeat().hearsYou();
    }

    /**
     * Whether another node is {@linkplain #isLinked linked}, and has joined the cluster so that its replicas can run.
     */
    boolean isRunning(NodeId node) {
        var peer = peers.get(node);
        return peer != null && isLinked(node) && peer.heartbeat().hasJoined();
    }

    NodeState stateOf(NodeId node) {
        var member = members.get(node);
        if (member == null) {
            return NodeState.DOWN;
        }
        if (member.state() != NodeState.UP || node.equals(self)) {
            return member.state();
        }
        var peer = peers.get(node);
        if (peer != null
                && peer.heartbeat().has(Kind.STOPPING)
                && !peer.heartbeat().hasJoined()) {
            return NodeState.DOWN;
        }
        boolean responds = peer != null
                && isSender(member)
                && isRunning(node)
                && !peer.heartbeat().excludesYou();
        return responds ? NodeState.UP : NodeState.UNREACHABLE;
    }

    /** Whether this node is a full member of a Pekko cluster. */
    boolean isFullMember() {
        return member(self)
                .filter(member -> member.joined() && member.state() == NodeState.UP)
                .isPresent();
    }

    /** See {@link Heartbeat#excludesYou}. */
    boolean excludes(NodeId node) {
        return isFullMember()
                && peer(node).filter(peer -> peer.heartbeat().hasJoined()).isPresent()
                && member(node)
                        .filter(member -> isSender(member) && member.state() != NodeState.DOWN)
                        .isEmpty();
    }

    /**
     * The fault {@code REMOVED} if the other nodes have removed this node, which must then rejoin; otherwise empty.
     *
     * <p>A peer's claim that this node is not a member is not enough, because the peer may be the one that was removed.
     * In addition, either the peer reaches more nodes than this node, or wins a tie, or this node is in a minority that
     * has not removed the peer. A node that can reach a majority therefore never has to rejoin.
     *
     * @param distant the nodes that do not count for a majority; see {@link HealthMonitor#setDistant}
     */
    Optional<Fault> removal(Set<NodeId> distant) {
        return peers.entrySet().stream()
                .filter(peer -> peer.getValue().heartbeat().excludesYou())
                .filter(peer -> outranksThisSide(peer.getKey(), peer.getValue().heartbeat(), distant))
                .findAny()
                .map(peer -> new Fault(
                        Kind.REMOVED,
                        "node " + self
                                + " was removed from the cluster while it was unreachable; it restarts and rejoins"
                                + " as soon as its partitions can do without it"));
    }

    private boolean outranksThisSide(NodeId node, Heartbeat heartbeat, Set<NodeId> distant) {
        if (!excludes(node)
                && 2 * Sets.difference(reachable, distant).size()
                        <= Sets.difference(members.keySet(), distant).size()) {
            // This node is in a minority, which cannot remove the peer. The peer would never be told to rejoin, so this
            // node must.
            return true;
        }
        var other = heartbeat.reachable();
        if (other.size() != reachable.size() || other.isEmpty()) {
            return other.size() > reachable.size();
        }
        return !excludes(node) || Collections.min(other).compareTo(Collections.min(reachable)) < 0;
    }

    /**
     * Attributes broken links to as few nodes as possible, so that the remaining nodes are fully connected, and returns
     * the fault {@code ISOLATED} for each blamed node. Nodes that no peer hears from are ignored: they may be dead, in
     * which case their links say nothing about the network.
     *
     * @param justLost nodes whose heartbeats stopped so recently that Pekko would still report them as up if they had died
     * @param starved nodes that lack CPU time, which explains their broken links. If this node is one, it blames no node
     */
    Map<NodeId, Fault> isolated(Set<NodeId> justLost, Set<NodeId> starved) {
        if (starved.contains(self)) {
            return Map.of();
        }
        var reports = new HashMap<NodeId, Set<NodeId>>();
        var running = new HashSet<NodeId>();
        peers.forEach((node, peer) -> {
            if (isRunning(node) && !peer.heartbeat().has(Kind.REMOVED)) {
                reports.put(node, peer.heartbeat().reachable());
                running.addAll(peer.heartbeat().reachable());
            }
        });
        reports.put(self, reachable);
        members.values().stream()
                .filter(member -> member.joined() && member.state() == NodeState.UP)
                .filter(member -> !justLost.contains(member.node()))
                .forEach(member -> running.add(member.node()));
        int candidates = running.size();
        // Nodes that are starting or stopping are not expected to have links.
        running.removeIf(node -> member(node)
                        .filter(member -> member.state() == NodeState.DOWN)
                        .isPresent()
                || peer(node).filter(peer -> !peer.heartbeat().hasJoined()).isPresent());
        running.removeAll(starved);
        var builder = new BrokenLinks.Builder<NodeId>();
        reports.forEach((node, reached) -> {
            // An optimization: a peer's reachable nodes are all among the candidates, so a peer that reports as many
            // nodes as there are candidates has no broken link.
            if (running.contains(node) && (node.equals(self) || reached.size() < candidates)) {
                running.stream()
                        .filter(other -> !reached.contains(other))
                        .forEach(other -> builder.add(node, other).add(other, node));
            }
        });
        var links = builder.build();
        var oldestFirst = Comparator.comparing(
                        (NodeId node) -> member(node).map(Member::rank).orElse(Integer.MAX_VALUE))
                .thenComparing(Comparator.naturalOrder());
        return links.nodesToRemove(running, oldestFirst).stream()
                .collect(Collectors.toMap(
                        node -> node, node -> isolation(node, links.observers().getOrDefault(node, Set.of()))));
    }

    private Fault isolation(NodeId node, Set<NodeId> others) {
        var seenFromHere = node.equals(self) ? others : Set.of(node);
        String advice = seenFromHere.stream().allMatch(this::isLinked)
                ? "check the firewall for the cluster port"
                : "check the firewall for the replication port, and whether the network loses large packets (MTU)";
        return new Fault(
                Kind.ISOLATED,
                "node " + node + " is cut off from " + new TreeSet<>(others) + ", although all are running; " + advice);
    }
}
