package io.aitta.topology.balancer;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_BALANCE;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_ZONE;

import io.aitta.proto.v1.MoveCause;
import io.aitta.topology.PlannedMove;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * Finds the best placement for the voters of a table, by weights and zones, and the fewest moves that lead there.
 * Replicas that have nowhere else to go stay where they are and are ignored, even if their node should have none. A
 * move to a node that is temporarily down waits until the node is back.
 *
 * <p>A move that only evens out the numbers of replicas is left out unless it is a tie by {@link NodeCosts}.
 */
final class VoterBalancer {
    private final TableShares shares;
    private final List<ProjectedPartition> projections;
    private final PlanNodes nodes;
    private final NodeCosts costs;
    private final List<List<Integer>> targets = new ArrayList<>();

    VoterBalancer(TableShares shares, List<ProjectedPartition> projections, PlanNodes nodes, NodeCosts costs) {
        this.shares = shares;
        this.projections = projections;
        this.nodes = nodes;
        this.costs = costs;
        if (shares.carriers().isEmpty()) {
            projections.forEach(projected -> targets.add(List.of()));
        } else {
            findTargets();
        }
    }

    private void findTargets() {
        int count = projections.size();
        boolean[][] placed = new boolean[count][shares.carriers().size()];
        boolean[][] free = new boolean[count][shares.carriers().size()];
        int[][] least = new int[count][];
        int[][] most = new int[count][];
        for (int partition = 0; partition < count; partition++) {
            for (int voter : projections.get(partition).voters()) {
                int replacement = nodes.replacementOf(voter);
                if (shares.carrier(voter) >= 0) {
                    placed[partition][shares.carrier(voter)] = true;
                } else if (replacement >= 0 && shares.carrier(replacement) >= 0) {
                    free[partition][shares.carrier(replacement)] = true;
                }
            }
            for (int learner : projections.get(partition).learners()) {
                if (shares.carrier(learner) >= 0 && projections.get(partition).hasSpareLearnerOn(learner)) {
                    free[partition][shares.carrier(learner)] = true;
                }
            }
            least[partition] = shares.zoneLeast(partition);
            most[partition] = shares.zoneMost(partition);
        }
        var moves = new MinCostBalancer(
                shares.zoneOfCarrier(), placed, free, least, most, shares.replicas(), shares.shares());
        for (int[] target : moves.targets()) {
            targets.add(Arrays.stream(target).mapToObj(shares.carriers()::get).toList());
        }
    }

    /** The nodes that should have the partition's voters. */
    List<Integer> target(int partition) {
        return targets.get(partition);
    }

    /** Whether any target node is still missing its voter of the partition, and may get it. */
    boolean isOpen(int partition) {
        List<Integer> voters = projections.get(partition).voters();
        List<Integer> target = targets.get(partition);
        return !voters.containsAll(target)
                && (voters.size() < target.size()
                        || voters.stream()
                                .filter(from -> !target.contains(from))
                                .anyMatch(from -> target.stream()
                                        .anyMatch(to -> !voters.contains(to) && isAllowed(partition, from, to))));
    }

    private boolean isAllowed(int partition, int from, int to) {
        return shares.carrier(from) < 0
                || costs.isTie(projections.get(partition), from, to)
                || !shares.hasZonesRight(partition);
    }

    /**
     * A move that brings the partition nearer to its target, within one zone if possible, so that the zones stay
     * balanced between the moves. There is none while a voter is down, because a move could then do harm.
     */
    Optional<PlannedMove> moveFor(int partition) {
        ProjectedPartition projected = projections.get(partition);
        List<Integer> target = targets.get(partition);
        if (!projected.voters().stream().allMatch(nodes::isUp)) {
            return Optional.empty();
        }
        List<Integer> leaving = projected.voters().stream()
                .filter(node -> !target.contains(node) && !nodes.isDraining(node))
                .toList();
        List<Integer> coming = target.stream()
                .filter(node -> !projected.voters().contains(node) && nodes.canAcceptReplicas(node))
                .filter(node -> nodes.hasSpaceFor(projected, node))
                .toList();
        return coming.stream()
                .flatMap(to -> leaving.stream().map(from -> new int[] {from, to}))
                .filter(pair -> isAllowed(partition, pair[0], pair[1]))
                .min(Comparator.comparing(pair -> nodes.zoneOf(pair[0]) != nodes.zoneOf(pair[1])))
                .map(pair -> move(projected, partition, pair[0], pair[1]));
    }

    private PlannedMove move(ProjectedPartition projected, int partition, int from, int to) {
        MoveCause cause = shares.hasZonesRight(partition) && projected.isInVoterZones(from)
                ? MOVE_CAUSE_BALANCE
                : MOVE_CAUSE_ZONE;
        return PlannedMove.replace(projected.id(), nodes.id(from), nodes.id(to), cause);
    }
}
