package io.aitta.topology.membership;

import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;

/**
 * The broken links between nodes, as reported by their failure detectors.
 *
 * <p>A node that another node cannot reach is not necessarily dead. If only the link between two of three nodes is
 * broken, the third node reaches both, and has a majority with either.
 *
 * @param observers for each node, the nodes that cannot reach it
 */
public record BrokenLinks<N>(Map<N, Set<N>> observers) {
    public BrokenLinks {
        observers = Map.copyOf(observers);
    }

    public static <N> BrokenLinks<N> none() {
        return new BrokenLinks<>(Map.of());
    }

    /**
     * Whether {@code self} should treat {@code node} as unreachable. This is the case if the failure detector of
     * {@code self} cannot reach the node. In a large cluster, only some of the members watch each node, so it is also
     * the case there if more than half of the node's watchers cannot reach it. Watchers that are unreachable themselves
     * do not count.
     *
     * @param members all nodes, including {@code self} and {@code node}
     * @param mostWatchers maximum number of nodes that watch a node
     */
    public boolean areCut(N self, N node, Collection<N> members, int mostWatchers) {
        var by = observers.getOrDefault(node, Set.of());
        if (self.equals(node)) {
            return false;
        }
        if (by.contains(self)) {
            return true;
        }
        boolean weWatch = members.size() - 1 <= mostWatchers;
        long found = by.stream().filter(members::contains).count();
        long missed = members.stream()
                .filter(other -> !other.equals(node) && observers.containsKey(other))
                .count();
        return !weWatch && found > 0 && found * 2 > mostWatchers - missed;
    }

    /**
     * Chooses the nodes that the cluster must remove so that all remaining nodes can reach each other. It repeatedly
     * chooses the node that is unreachable for most of the remaining ones. This may choose more nodes than necessary,
     * but all nodes with the same information choose the same ones.
     *
     * @param members nodes that are not removed yet; reports of other nodes are ignored
     * @param age breaks ties: the node that sorts first is kept
     */
    public Set<N> nodesToRemove(Collection<N> members, Comparator<N> age) {
        var present = new HashSet<>(members);
        // For each node, the remaining nodes that cannot reach it; the oldest node first.
        var missedBy = new LinkedHashMap<N, Set<N>>();
        members.stream().filter(observers::containsKey).sorted(age).forEach(node -> {
            var others = new HashSet<>(observers.get(node));
            others.retainAll(present);
            missedBy.put(node, others);
        });
        var removed = new HashSet<N>();
        while (true) {
            N worst = null;
            int most = 1;
            for (var node : missedBy.entrySet()) {
                if (node.getValue().size() >= most) {
                    most = node.getValue().size();
                    worst = node.getKey();
                }
            }
            if (worst == null) {
                return removed;
            }
            missedBy.remove(worst);
            for (var others : missedBy.values()) {
                others.remove(worst);
            }
            removed.add(worst);
        }
    }

    /** Collects observations. */
    public static final class Builder<N> {
        private final Map<N, Set<N>> observers = new HashMap<>();

        public Builder<N> add(N observer, N subject) {
            observers.computeIfAbsent(subject, node -> new HashSet<>()).add(observer);
            return this;
        }

        public BrokenLinks<N> build() {
            return new BrokenLinks<>(observers);
        }
    }
}
