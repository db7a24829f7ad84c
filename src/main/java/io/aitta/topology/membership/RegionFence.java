package io.aitta.topology.membership;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Regions;
import io.aitta.topology.Topology;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedSet;
import java.util.stream.Collectors;

/**
 * Keeps the second promise of {@link Regions}: a node that has restarted after it was replaced acknowledges no write.
 *
 * <p>A starting node cannot see on its disk whether a failover has replaced its cluster. So it is <em>fenced</em>: its
 * replicas neither vote nor acknowledge, until it has one of two kinds of evidence.
 *
 * <ul>
 *   <li><b>Nobody has taken over.</b> Each of the {@link Regions#possibleSuccessors} says that its data directory still
 *       belongs to the cluster. One node for each region is not enough, because that node may have missed the failover.
 *   <li><b>The cluster has not stopped.</b> A majority of the voters of {@code _meta} vouch for it: they are running, and
 *       are not fenced themselves. Without this rule, no node could restart while another region is down. Fewer nodes
 *       cannot vouch, so a replaced cluster that has once lost this majority does not regain it.
 * </ul>
 *
 * The fence does not depend on whom the node joins, and does not keep it from joining. So fenced nodes can serve
 * {@code EVENTUAL} reads, and can take over by a failover themselves. Once lifted, the fence stays lifted until the
 * process exits. Not thread-safe.
 */
final class RegionFence {
    private static final int MAX_NAMED = 5;

    /** What the latest greeting of another node of this cluster has reported, and when it arrived. */
    private record Witness(boolean vouches, long atNanos) {}

    private final NodeId self;
    private final Map<NodeId, Witness> witnesses = new HashMap<>();
    private boolean isLifted;

    /** @param isOverridden whether an operator has declared that there was no failover */
    RegionFence(NodeId self, boolean isOverridden) {
        this.self = self;
        isLifted = isOverridden;
    }

    /** @param cluster the id of this node's cluster */
    void receive(JoinerGreeting greeting, String cluster, long now) {
        var other = greeting.announcement();
        // A node without data is no witness: it may have taken part in a failover, and lost its disk since.
        if (greeting.hasData() && other.cluster().equals(cluster)) {
            witnesses.put(other.node(), new Witness(other.members() > 0 && !greeting.abstains(), now));
        } else {
            witnesses.remove(other.node());
        }
    }

    /** Lifts the fence if the evidence suffices. Returns a message for operators while the node is fenced. */
    Optional<String> review(Topology topology, long now) {
        witnesses.values().removeIf(witness -> now - witness.atNanos() > SeedElection.VOTE_TIMEOUT);
        if (isLifted) {
            return Optional.empty();
        }
        SortedSet<NodeId> silent = new Regions(topology).possibleSuccessors(self);
        silent.removeAll(witnesses.keySet());
        List<NodeId> voters = metaVoters(topology);
        long vouching = witnesses.entrySet().stream()
                .filter(witness -> witness.getValue().vouches() && voters.contains(witness.getKey()))
                .count();
        isLifted = silent.isEmpty() || 2 * vouching > voters.size();
        return isLifted ? Optional.empty() : Optional.of(message(silent));
    }

    boolean isLifted() {
        return isLifted;
    }

    /** Whether this node vouches for its cluster. It judges by its own topology, because the asker's may be stale. */
    boolean vouches(Topology topology) {
        return isLifted && metaVoters(topology).contains(self);
    }

    private static List<NodeId> metaVoters(Topology topology) {
        return topology.partition(PartitionId.META).map(PartitionInfo::voters).orElse(List.of());
    }

    private static String message(SortedSet<NodeId> silent) {
        return "the node accepts no writes, because a failover may have replaced its cluster: it has not heard from "
                + silent.stream().limit(MAX_NAMED).map(NodeId::value).collect(Collectors.joining(", "))
                + (silent.size() > MAX_NAMED ? " and " + (silent.size() - MAX_NAMED) + " more" : "")
                + ". Start those nodes with their data, or restore the connection to them. If they are lost, see 'aitta"
                + " region failover --help'. If you are sure that there was no failover, restart the nodes once with"
                + " -D aitta.node.wait-for-other-regions=off";
    }
}
