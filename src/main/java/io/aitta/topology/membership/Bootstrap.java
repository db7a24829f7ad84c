package io.aitta.topology.membership;

import static java.util.Objects.requireNonNull;

import io.aitta.common.NodeId;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.balancer.Placement;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.ToLongFunction;
import java.util.stream.Collectors;

/**
 * Decides which cluster a group of nodes belongs to: one that some of them remember, or a new one. A new cluster is
 * bootstrapped only if all seeds are present and every present node reports that it has no previous cluster. A
 * remembered cluster is resumed if more than half of the present nodes remember it. When all nodes have introduced
 * themselves, or the wait has timed out, fewer are enough: the cluster that most nodes remember is resumed. If the
 * nodes remember different versions of it, the newest is used.
 */
public final class Bootstrap {
    /**
     * What a joining node tells the others: its description, and the cluster that it remembers from an earlier run, if
     * any.
     */
    public record Introduction(NodeInfo node, Optional<KnownCluster> known) {}

    /** The decision about the cluster. */
    public sealed interface Verdict {
        /** No decision is possible yet: nodes or their introductions are missing. */
        record Wait() implements Verdict {}

        record Join(KnownCluster cluster) implements Verdict {}

        /**
         * Bootstrap a new cluster.
         *
         * @param meta the nodes that will hold {@code _meta}
         */
        record CreateCluster(List<KnownCluster.MetaMember> meta) implements Verdict {}
    }

    private Bootstrap() {}

    /**
     * @param introductions the introductions in the order of arrival, one for each node
     * @param present the nodes that are currently present, whether or not they have introduced themselves
     * @param seeds the cluster endpoints (HOST:PORT) of the nodes that must be present before a new cluster is
     *     bootstrapped
     * @param expectNodes minimum number of nodes of a new cluster, at least 1
     * @param metaReplicas how many members {@code _meta} of a new cluster should have, at least 1
     * @param waitedLongEnough whether to ignore missing introductions; it only matters if some nodes remember a cluster
     */
    public static Verdict decide(
            Collection<Introduction> introductions,
            Set<NodeId> present,
            Collection<String> seeds,
            int expectNodes,
            int metaReplicas,
            boolean waitedLongEnough) {
        var heard = new HashSet<NodeId>();
        introductions.forEach(introduction -> heard.add(introduction.node().id()));
        boolean allHeard = heard.containsAll(present);
        Optional<KnownCluster> remembered = mostRemembered(introductions, present.size(), allHeard || waitedLongEnough);
        if (remembered.isPresent()) {
            return new Verdict.Join(remembered.get());
        }
        boolean noneRemembers = introductions.stream()
                .allMatch(introduction -> introduction.known().isEmpty());
        List<NodeInfo> initialVoters = introductions.stream()
                .map(Introduction::node)
                .filter(node -> present.contains(node.id()))
                .toList();
        if (!noneRemembers
                || !allHeard
                || initialVoters.size() < expectNodes
                || !missing(seeds, initialVoters).isEmpty()) {
            return new Verdict.Wait();
        }
        return new Verdict.CreateCluster(metaMembers(initialVoters, metaReplicas));
    }

    /** The seeds that are not among {@code nodes}. */
    public static List<String> missing(Collection<String> seeds, Collection<NodeInfo> nodes) {
        var endpoints =
                nodes.stream().map(node -> node.message().getClusterEndpoint()).toList();
        return seeds.stream().filter(seed -> !endpoints.contains(seed)).toList();
    }

    private static Optional<KnownCluster> mostRemembered(
            Collection<Introduction> introductions, int present, boolean done) {
        List<KnownCluster> known = introductions.stream()
                .flatMap(introduction -> introduction.known().stream())
                .toList();
        Map<String, Long> votes =
                known.stream().collect(Collectors.groupingBy(KnownCluster::clusterId, Collectors.counting()));
        ToLongFunction<KnownCluster> votesFor = cluster -> votes.getOrDefault(cluster.clusterId(), 0L);
        // On a tie, the cluster of the earliest introduction wins.
        return known.stream()
                .reduce((most, next) -> votesFor.applyAsLong(next) > votesFor.applyAsLong(most) ? next : most)
                .filter(most -> done || 2 * votesFor.applyAsLong(most) > present)
                // Some nodes may have missed changes of _meta's members, so use the newest version.
                .map(most ->
                        known.stream().reduce(most, (newest, other) -> other.isNewerThan(newest) ? other : newest));
    }

    /** Chooses the members of {@code _meta}. It is small, so nodes of weight 0 are chosen too. */
    private static List<KnownCluster.MetaMember> metaMembers(List<NodeInfo> initialVoters, int metaReplicas) {
        var candidates = initialVoters.stream()
                .map(node -> new Placement.Candidate(node.id(), node.zone(), 1, 0, 0))
                .toList();
        List<NodeId> members = Placement.place(candidates, Math.min(metaReplicas, initialVoters.size()), 1)
                .orElseThrow()
                .get(0);
        var incarnations = new HashMap<NodeId, String>();
        initialVoters.forEach(node -> incarnations.put(node.id(), node.incarnation()));
        return members.stream()
                .map(id -> new KnownCluster.MetaMember(id, requireNonNull(incarnations.get(id))))
                .toList();
    }
}
