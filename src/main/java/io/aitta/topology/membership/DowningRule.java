package io.aitta.topology.membership;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Regions;
import io.aitta.topology.Topology;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Decides whether an unreachable member is removed from the Pekko cluster. Unreachable is not down: a removed node must
 * restart to rejoin, and no partition needs its removal to elect a primary. So a member is removed only if its process
 * has exited, if something waits for its removal, or after a long time.
 */
public final class DowningRule {
    private static final long EXITED_MILLIS = 1_000;
    private static final long SILENT_MILLIS = 3_000;

    /**
     * Under overload, Pekko's failure detector may mark a member unreachable for seconds while its replicas still
     * respond.
     */
    private static final long ALIVE_MILLIS = 15_000;

    /** What the replication connection says about a member that Pekko cannot reach. */
    public enum Liveness {
        EXITED,
        SILENT,
        ALIVE
    }

    /**
     * For how long a member has been unreachable, as far as that time counts against it.
     *
     * @param millis restarts when the member's replication connections begin or cease to work
     * @param exitedMillis the most recent part of that time, during which the member has been {@link Liveness#EXITED}. A
     *     starved process that closes one connection looks so for a moment
     */
    public record Suspicion(Liveness sign, long millis, long exitedMillis) {
        public static Suspicion of(Liveness sign) {
            return new Suspicion(sign, 0, 0);
        }

        /**
         * The suspicion one tick later. Counting ticks keeps a pause of this node from counting against other nodes.
         *
         * @param isStarved whether {@link Starvation} may be why the member is unreachable. A member whose heartbeats
         *     arrive is then never removed, and any other only after a longer time
         */
        public Suspicion after(long tickMillis, Liveness now, boolean isStarved) {
            if (now == Liveness.ALIVE && isStarved) {
                return of(now);
            }
            long counted = isStarved ? tickMillis / Starvation.SLOWDOWN : tickMillis;
            long before = (now == Liveness.ALIVE) == (sign == Liveness.ALIVE) ? millis : 0;
            return new Suspicion(now, before + counted, now == Liveness.EXITED ? exitedMillis + counted : 0);
        }
    }

    private DowningRule() {}

    /**
     * @param isBlocking whether the member blocks others: another member cannot join or leave, an admin command
     *     cannot run, or a load's pause cannot end, until it is removed
     * @return the reason to log; empty if the member stays
     */
    public static Optional<String> reasonToRemove(Suspicion suspicion, boolean isBlocking, long removeAfterMillis) {
        long millis = suspicion.millis();
        if (suspicion.exitedMillis() >= EXITED_MILLIS) {
            return Optional.of("its process has exited");
        }
        if (isBlocking && millis >= (suspicion.sign() == Liveness.ALIVE ? ALIVE_MILLIS : SILENT_MILLIS)) {
            return Optional.of(
                    "it is unreachable, and an admin command, a load, or a joining or leaving node waits for it");
        }
        return millis >= removeAfterMillis
                ? Optional.of("it has been unreachable for " + removeAfterMillis / 1_000 + " s")
                : Optional.empty();
    }

    /**
     * Whether one side of a network partition may remove the other side. It may if it has a majority of the topology's
     * nodes, or at least half of the members together with a majority of the voters of {@code _meta}. Nodes that the
     * topology does not know yet are not counted, because they could turn a minority into a majority. The
     * {@link Regions#distantNodes} are not counted either.
     *
     * @param here the nodes on this side, including those that wait to join
     * @param members the full members of the Pekko cluster on both sides
     */
    public static boolean hasQuorum(Set<NodeId> here, Set<NodeId> members, Topology topology) {
        Set<NodeId> distant = new Regions(topology).distantNodes();
        List<NodeId> known = topology.nodes().stream()
                .map(NodeInfo::id)
                .filter(node -> !distant.contains(node))
                .toList();
        if (known.isEmpty()) {
            return isMajority(here, members);
        }
        var present = new HashSet<>(members);
        present.addAll(here);
        present.retainAll(known);
        var voters =
                topology.partition(PartitionId.META).map(PartitionInfo::voters).orElse(List.of());
        return isMajority(here, known) || 2 * count(here, present) >= present.size() && isMajority(here, voters);
    }

    private static boolean isMajority(Set<NodeId> here, Collection<NodeId> all) {
        return 2 * count(here, all) > all.size();
    }

    private static long count(Set<NodeId> here, Collection<NodeId> all) {
        return all.stream().filter(here::contains).count();
    }
}
