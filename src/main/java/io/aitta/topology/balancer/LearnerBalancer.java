package io.aitta.topology.balancer;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_BALANCE;

import io.aitta.common.PartitionId;
import io.aitta.topology.PlannedMove;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/**
 * Balances learners within each zone or region, moving them from the nodes with the most replicas to those with the
 * fewest, relative to weight. Each move reduces the sum of the squared replica counts divided by the weights, so the
 * algorithm terminates. The number of moves is small, but not always minimal.
 */
final class LearnerBalancer {
    private final PlanNodes nodes;
    private final ReplicaRepair repair;
    private final ReplicaCounts replicaCounts;
    /** By node: the partitions whose learner on that node can move. */
    private final Map<Integer, List<ProjectedPartition>> movable = new TreeMap<>();

    private final Set<PartitionId> taken = new HashSet<>();

    LearnerBalancer(
            List<ProjectedPartition> projections, PlanNodes nodes, ReplicaRepair repair, ReplicaCounts replicaCounts) {
        this.nodes = nodes;
        this.repair = repair;
        this.replicaCounts = replicaCounts;
        for (ProjectedPartition projected : projections) {
            if (!projected.isMoving() && projected.hasMajority()) {
                projected.learners().stream().filter(nodes::isUp).forEach(node -> movable.computeIfAbsent(
                                node, any -> new ArrayList<>())
                        .add(projected));
            }
        }
    }

    List<PlannedMove> moves() {
        var moves = new ArrayList<PlannedMove>();
        for (Optional<PlannedMove> next = next(); next.isPresent(); next = next()) {
            moves.add(next.get());
        }
        return moves;
    }

    private Optional<PlannedMove> next() {
        return movable.keySet().stream()
                .sorted(Comparator.<Integer, Boolean>comparing(node -> nodes.weight(node) > 0)
                        .thenComparing(replicaCounts::fullestFirst))
                .flatMap(from -> moveFrom(from).stream())
                .findFirst();
    }

    private Optional<PlannedMove> moveFrom(int from) {
        for (ProjectedPartition projected : movable.getOrDefault(from, List.of())) {
            Optional<Integer> to = taken.contains(projected.id())
                    ? Optional.empty()
                    : repair.nodeForLearner(projected, List.of(), projected.learnerGroupOf(from));
            if (to.filter(node -> replicaCounts.improvesBalance(projected, node, from))
                    .isPresent()) {
                taken.add(projected.id());
                PlannedMove move = repair.replaceLearner(projected, from, to.get(), MOVE_CAUSE_BALANCE);
                replicaCounts.apply(projected, move);
                return Optional.of(move);
            }
        }
        return Optional.empty();
    }
}
