package io.aitta.topology.rules;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.PartitionName;
import io.aitta.proto.v1.StopObstacle;
import io.aitta.topology.Move;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Regions;
import io.aitta.topology.Topology;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiPredicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Decides whether a set of nodes may stop together. Each partition with a voter on one of the nodes must keep a majority
 * of voters that are up, caught up and not in maintenance. A node in maintenance counts as stopped even while it runs,
 * because it may stop at any time.
 *
 * @param up the nodes that are up and have no fault
 * @param isCaughtUp whether a partition's replica on a node could acknowledge a write without delay
 */
public record StopRules(Topology topology, Set<NodeId> up, BiPredicate<PartitionId, NodeId> isCaughtUp) {
    /** The smallest Raft group that keeps its majority without one of its voters. */
    private static final int FAULT_TOLERANT = 3;

    /**
     * The reasons why the nodes may not stop now; empty if they may.
     *
     * @param allowDowntime whether to ignore the partitions that are not meant to have three voters
     */
    public List<StopObstacle> obstacles(Set<NodeId> stopping, boolean allowDowntime) {
        var obstacles = new ArrayList<StopObstacle>();
        Map<PartitionId, Move> moves = topology.moves().byPartition();
        for (PartitionInfo partition : topology.partitions()) {
            // A partition that is being split off has the voters of its parent, and no Raft group yet.
            if (partition.splittingFrom().isEmpty() && !(allowDowntime && isNeverFaultTolerant(partition))) {
                obstacle(partition, moves.get(partition.id()), stopping).ifPresent(obstacles::add);
            }
        }
        // No reports exist on the hidden partitions of a load, so their lag is unknown.
        var withoutLag = new StopRules(topology, up, (partition, node) -> true);
        topology.loads().stream()
                .flatMap(load -> load.partitions().stream())
                .filter(partition -> !allowDowntime || partition.voters().size() >= FAULT_TOLERANT)
                .forEach(partition ->
                        withoutLag.obstacle(partition, null, stopping).ifPresent(obstacles::add));
        tooManyNodes(stopping)
                .ifPresent(why ->
                        obstacles.add(StopObstacle.newBuilder().setMessage(why).build()));
        return obstacles;
    }

    /** False for a partition that only lacks a voter until a repair is done. */
    private boolean isNeverFaultTolerant(PartitionInfo partition) {
        int wanted = topology.table(partition.id().table()).orElseThrow().replicasWantedOf(partition);
        return partition.voters().size() < FAULT_TOLERANT
                && Math.min(wanted, topology.nodes().size()) < FAULT_TOLERANT;
    }

    private Optional<StopObstacle> obstacle(PartitionInfo partition, @Nullable Move move, Set<NodeId> stopping) {
        PartitionId id = partition.id();
        for (Set<NodeId> voters : MoveRules.possibleVoters(partition, move)) {
            if (Collections.disjoint(voters, stopping)) {
                continue;
            }
            List<String> missing = voters.stream()
                    .sorted()
                    .flatMap(voter -> whyMissing(id, voter, stopping).map(why -> voter + " " + why).stream())
                    .toList();
            int left = voters.size() - missing.size();
            if (2 * left <= voters.size()) {
                return Optional.of(StopObstacle.newBuilder()
                        .setPartition(
                                PartitionName.newBuilder().setTable(id.table()).setPartition(id.partition()))
                        .setMessage(id.label() + " would have " + left + " of " + voters.size() + " voters"
                                + (move == null ? "" : " during migration " + move.id()) + ": "
                                + String.join(", ", missing))
                        .build());
            }
        }
        return Optional.empty();
    }

    private Optional<String> whyMissing(PartitionId partition, NodeId voter, Set<NodeId> stopping) {
        if (topology.node(voter).orElseThrow().inMaintenance()) {
            return Optional.of("is in maintenance");
        } else if (stopping.contains(voter)) {
            return Optional.of("would stop");
        } else if (!up.contains(voter)) {
            return Optional.of("is down or has a fault");
        }
        return isCaughtUp.test(partition, voter) ? Optional.empty() : Optional.of("has not caught up");
    }

    /**
     * Large zones can stop without harm to any partition, and still leave too few nodes. The remaining nodes and their
     * clients would take themselves for a minority, or the clients in a distant region would have no node nearby.
     */
    private Optional<String> tooManyNodes(Set<NodeId> stopping) {
        Set<NodeId> distant = new Regions(topology).distantNodes();
        Map<Boolean, List<NodeInfo>> sides = topology.nodes().stream()
                .filter(node -> !node.lost())
                .collect(Collectors.groupingBy(node -> distant.contains(node.id())));
        for (boolean isDistant : List.of(false, true)) {
            List<NodeInfo> nodes = sides.getOrDefault(isDistant, List.of());
            List<NodeInfo> planned = nodes.stream()
                    .filter(node -> node.inMaintenance() || stopping.contains(node.id()))
                    .toList();
            long left = nodes.stream()
                    .filter(node -> up.contains(node.id()) && !node.inMaintenance() && !stopping.contains(node.id()))
                    .count();
            // One node must always be able to restart, even if it is the only one.
            boolean isOneOfSeveral =
                    planned.size() > 1 && planned.stream().anyMatch(node -> stopping.contains(node.id()));
            if (isOneOfSeveral && (isDistant ? left == 0 : 2 * left <= nodes.size())) {
                return Optional.of(
                        isDistant
                                ? "no node would be left outside the voters' region"
                                : "only " + left + " of " + nodes.size()
                                        + " nodes would be left, which is no majority");
            }
        }
        return Optional.empty();
    }
}
