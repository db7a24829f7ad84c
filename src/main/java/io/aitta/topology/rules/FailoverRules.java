package io.aitta.topology.rules;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.Zones;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.FailOverRequest;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Regions;
import io.aitta.topology.Rejection;
import io.aitta.topology.ReplicaEnd;
import io.aitta.topology.Topology;
import io.aitta.topology.rules.ForcedTopology.Survivors;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;

/**
 * Decides whether surviving nodes may replace their cluster, by the promises of {@link Regions}. The orchestrator does not
 * decide this, because it may be lost too.
 */
public final class FailoverRules {
    /** How long the survivors of a failover have to restart, before another failover may leave one of them out. */
    static final long RESTART_MILLIS = 60_000;

    private FailoverRules() {}

    /** Checks the fields of a failover request. Returns the rejection; empty if the request is valid. */
    public static Optional<Rejection> invalidField(FailOverRequest request) {
        return rejectionOf(() -> {
            RegionRules.checkRegion(request.getRegion());
            Validation.rejectField(
                    !request.getDryRun() && !request.getAcceptLoss(),
                    ErrorReason.BAD_OPTION,
                    "accept_loss",
                    "writes that only the lost nodes had will be lost; confirm it with accept_loss = true");
            Validation.rejectField(
                    !request.getDryRun() && request.getClusterId().isEmpty(),
                    ErrorReason.BAD_OPTION,
                    "cluster_id",
                    "name the cluster to replace; a dry run returns its id");
        });
    }

    /**
     * The reason why the survivors must not replace the cluster; empty if they may. They may if nodes are lost, and
     * the survivors have data that they cannot write to. Where the majority of {@code _meta} is says nothing about that:
     * during a move to another region, each partition's majority moves at its own time.
     *
     * @param voting the survivors whose replicas are running and not fenced
     * @param uptimeMillis the time since the deciding node's last start
     */
    public static Optional<Rejection> obstacle(
            Survivors survivors, String region, Set<NodeId> voting, long uptimeMillis) {
        Topology last = survivors.last();
        Set<NodeId> nodes = survivors.ends().keySet();
        List<NodeId> lost = leftBehind(last, nodes);
        return rejectionOf(() -> {
            Validation.rejectIf(
                    lost.isEmpty(),
                    ErrorReason.RECOVERY_NOT_NEEDED,
                    "the cluster needs no failover: all its nodes respond. To move the voters, use 'aitta region move'");
            Validation.rejectIf(
                    last.partitions().stream().noneMatch(partition -> needsFailover(partition, survivors, voting)),
                    ErrorReason.RECOVERY_NOT_NEEDED,
                    "the cluster needs no failover: each partition of which " + Validation.names(nodes)
                            + " have a replica has a majority of its voters among them. To move the voters, use 'aitta"
                            + " region move'");
            Validation.requireZone(last, region);
            Validation.rejectIf(
                    nodes.stream().noneMatch(node -> Zones.covers(region, last.zoneOf(node))),
                    ErrorReason.NODE_NOT_UP,
                    "no node of region '" + region + "' can be reached, only " + Validation.names(nodes)
                            + "; send the request to a node of that region (--endpoints)");
            // Otherwise a repeated command would leave out a survivor that is still restarting.
            Validation.rejectIf(
                    uptimeMillis < RESTART_MILLIS && isTakingOver(last, region),
                    ErrorReason.NODE_NOT_UP,
                    "region '" + region + "' has taken over already, and waits for node " + lost.get(0)
                            + ". Let that node start. If it is lost too, repeat the command in a minute");
        });
    }

    private static boolean needsFailover(PartitionInfo partition, Survivors survivors, Set<NodeId> voting) {
        PartitionId id = partition.id();
        // During a move, the voters in the log may be ahead of those in the topology.
        List<NodeId> voters = voting.stream()
                .map(node -> survivors.endsOn(node).get(id))
                .filter(Objects::nonNull)
                .max(ReplicaEnd.BY_LOG)
                .map(end -> end.membership().voters())
                .filter(inLog -> !inLog.isEmpty())
                .orElse(partition.voters());
        // A failover makes a new _meta, but cannot help another partition of which no replica has survived.
        boolean canBeHelped = id.equals(PartitionId.META)
                || survivors.ends().values().stream().anyMatch(ends -> ends.containsKey(id));
        return canBeHelped && !MoveRules.isMajority(voters, voting);
    }

    /** Whether the topology looks like that of a failover to the region which is not complete yet. */
    private static boolean isTakingOver(Topology topology, String region) {
        return !topology.formerClusterIds().isEmpty()
                && new Regions(topology).ofVoters().equals(Set.of(region))
                && (Validation.partition(topology, PartitionId.META).voters().size() == 1
                        || topology.partitions().stream().anyMatch(PartitionInfo::recovering));
    }

    /**
     * The survivors, in the order in which they adopt the new cluster. The failover takes effect with the first
     * adoption, after which the old cluster must not serve again. So the first survivor is one whose response most of
     * the old nodes need before they lift their fences at startup.
     */
    public static List<NodeInfo> inOrderOfAdoption(Topology last, Set<NodeId> survivors) {
        Set<String> ofVoters = new Regions(last).ofVoters();
        return last.nodes().stream()
                .filter(node -> survivors.contains(node.id()))
                .sorted(Comparator.comparing(NodeInfo::lost)
                        .thenComparing(node -> ofVoters.contains(Zones.regionOf(node.zone()))))
                .toList();
    }

    /** The lost nodes that would wait for none of the survivors if they started again. The operator must be told. */
    public static List<NodeId> unfenced(Topology last, Set<NodeId> survivors) {
        return leftBehind(last, survivors).stream()
                .filter(node -> Collections.disjoint(new Regions(last).possibleSuccessors(node), survivors))
                .toList();
    }

    private static List<NodeId> leftBehind(Topology last, Set<NodeId> survivors) {
        return last.nodes().stream()
                .filter(node -> node.hasAddress() && !survivors.contains(node.id()))
                .map(NodeInfo::id)
                .toList();
    }

    private static Optional<Rejection> rejectionOf(Runnable checks) {
        try {
            checks.run();
            return Optional.empty();
        } catch (Validation.Rejected rejected) {
            return Optional.of(rejected.rejection());
        }
    }
}
