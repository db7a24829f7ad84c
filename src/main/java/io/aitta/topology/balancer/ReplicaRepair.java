package io.aitta.topology.balancer;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_DRAIN;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_EXCESS;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_FILL;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_REPAIR;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_ZONE;

import io.aitta.proto.v1.MoveCause;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.ReplicaInfo.Role;
import io.aitta.topology.TableInfo;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.IntPredicate;

/**
 * Plans the moves that a partition needs even if its table is not being balanced: it replaces lost replicas, adds
 * missing replicas, moves replicas off draining nodes, removes surplus replicas, and brings voters into the voter
 * zones. It plans only the most urgent move of each partition. If a majority of the partition's voters is down, nothing
 * can be done.
 *
 * <p>A voter is placed outside the table's voter zones only if no node in these zones can take it, and is moved back as
 * soon as such a node can.
 *
 * <p>A learner that the table wants is promoted to a voter only if there is no other node for the voter. Voters always
 * have priority over learners, because otherwise a removed learner would be added again immediately.
 *
 * <p>{@code _meta} should have an odd number of voters, because an even number raises the quorum without adding fault
 * tolerance. So voters are added in pairs if there are nodes for both, and one is removed if their number is even,
 * unless an administrator has set this number. Two voters are never reduced to one, because then a single disk failure
 * could lose the topology.
 */
record ReplicaRepair(TableInfo table, PlanNodes nodes, ReplicaCounts replicaCounts) {
    /**
     * @param projected a partition without a move in progress
     * @param target the nodes that should have the partition's voters when the table is balanced. They are preferred if
     *     there is a choice. Empty if the table is not being balanced
     */
    Optional<PlannedMove> moveFor(ProjectedPartition projected, List<Integer> target) {
        if (!projected.hasMajority()) {
            return Optional.empty();
        }
        Optional<PlannedMove> ofVoters = repair(projected, target)
                .or(() -> fill(projected, target))
                .or(() -> drain(projected, target))
                .or(() -> trim(projected, target))
                .or(() -> relocate(projected, target));
        if (ofVoters.isPresent()
                || table.learners().isEmpty() && projected.learners().isEmpty()) {
            return ofVoters;
        }
        return repairLearners(projected, target)
                .or(() -> fillLearners(projected, target))
                .or(() -> drainLearners(projected, target))
                .or(() -> trimLearners(projected));
    }

    /**
     * Rewrites a voter move to avoid copying data where possible. If the target node has a learner, the learner is
     * promoted. If the table lacks a learner in the source node's zone or region, the former voter stays as that
     * learner.
     */
    PlannedMove inPlace(ProjectedPartition projected, PlannedMove move) {
        if (move.to().isEmpty() || move.role() != Role.VOTER) {
            return move;
        }
        int to = nodes.position(move.to().get());
        boolean promotes = projected.learners().contains(to);
        boolean demotes = move.from()
                .map(nodes::position)
                .filter(from ->
                        nodes.canAcceptReplicas(from) && !projected.info().keepsLearners())
                .filter(from -> {
                    String group = projected.learnerGroupOf(from);
                    int leaving = promotes && projected.learnerGroupOf(to).equals(group) ? 1 : 0;
                    return projected.learnersIn(group) - leaving < table.learnersWantedIn(nodes.zoneName(from));
                })
                .isPresent();
        return move.inPlace(promotes, demotes);
    }

    // ---- voters ---------------------------------------------------------------------------------------------------

    private Optional<PlannedMove> repair(ProjectedPartition projected, List<Integer> target) {
        for (int voter : projected.voters()) {
            if (!nodes.isLost(voter)) {
                continue;
            }
            // A node with a new disk can rejoin only when its former replicas are gone, so remove them without waiting
            // for a replacement.
            boolean isRemovable = projected.voters().size() > projected.wanted() || nodes.hasLostDisk(voter);
            Optional<PlannedMove> replaced =
                    isRemovable ? Optional.empty() : replaced(projected, target, voter, MOVE_CAUSE_REPAIR);
            if (replaced.isPresent()) {
                return replaced;
            }
            // There is no replacement. If the node may still come back, it keeps its replica.
            if ((isRemovable || nodes.isDeclaredLost(voter)) && projected.canSpare(voter)) {
                return Optional.of(remove(projected, voter, MOVE_CAUSE_REPAIR));
            }
        }
        return Optional.empty();
    }

    private Optional<PlannedMove> fill(ProjectedPartition projected, List<Integer> target) {
        if (projected.voters().size() >= votersToReach(projected)) {
            return Optional.empty();
        }
        int to = nodeForVoter(projected, target, -1);
        return to >= 0
                ? Optional.of(PlannedMove.add(projected.id(), nodes.id(to), Role.VOTER, MOVE_CAUSE_FILL))
                : evictLearner(projected, MOVE_CAUSE_FILL);
    }

    private int votersToReach(ProjectedPartition projected) {
        if (!table.isMeta()) {
            return projected.wanted();
        }
        int have = projected.voters().size();
        for (int node = 0; node < nodes.count(); node++) {
            have += projected.canMoveTo(node) || nodes.canAcceptReplicas(node) && isPromotable(projected, node) ? 1 : 0;
        }
        return odd(Math.min(projected.wanted(), have));
    }

    private Optional<PlannedMove> drain(ProjectedPartition projected, List<Integer> target) {
        if (projected.voters().size() > projected.wanted()) {
            return Optional.empty();
        }
        for (int voter : projected.voters()) {
            if (!nodes.isDraining(voter) || nodes.isLost(voter)) {
                continue;
            }
            Optional<PlannedMove> replaced = replaced(projected, target, voter, MOVE_CAUSE_DRAIN);
            if (replaced.isPresent()) {
                return replaced;
            }
            int enough = table.isMeta() ? metaVoterTarget(projected) : Integer.MAX_VALUE;
            if (enough > 0 && projected.voters().size() > enough && projected.canSpare(voter)) {
                // Never remove a live replica while another one is lost.
                return projected.voters().stream()
                        .filter(nodes::isLost)
                        .findFirst()
                        .map(lost -> remove(projected, lost, MOVE_CAUSE_REPAIR))
                        .or(() -> Optional.of(remove(projected, voter, MOVE_CAUSE_DRAIN)));
            }
        }
        return Optional.empty();
    }

    private Optional<PlannedMove> replaced(
            ProjectedPartition projected, List<Integer> target, int from, MoveCause cause) {
        int to = nodeForVoter(projected, target, from);
        return to >= 0
                ? Optional.of(PlannedMove.replace(projected.id(), nodes.id(from), nodes.id(to), cause))
                : evictLearner(projected, cause);
    }

    /**
     * Moves a voter from outside the voter zones into them. The least preferred voter moves first, so that the
     * preferred primary moves last, when a majority is in the voter zones already.
     */
    private Optional<PlannedMove> relocate(ProjectedPartition projected, List<Integer> target) {
        return projected.voters().stream()
                .filter(voter -> !projected.isInVoterZones(voter))
                // As for balancing, a move could do harm while another voter is down.
                .filter(voter ->
                        projected.voters().stream().allMatch(other -> other.equals(voter) || nodes.isUp(other)))
                .reduce((earlier, later) -> later)
                .flatMap(from -> {
                    int to = nodeForVoter(projected, target, from, projected::isInVoterZones);
                    return to < 0
                            ? Optional.empty()
                            : Optional.of(
                                    PlannedMove.replace(projected.id(), nodes.id(from), nodes.id(to), MOVE_CAUSE_ZONE));
                });
    }

    private int nodeForVoter(ProjectedPartition projected, List<Integer> target, int leaving) {
        int inZones = nodeForVoter(projected, target, leaving, projected::isInVoterZones);
        return inZones >= 0 || table.voterZones().isEmpty()
                ? inZones
                : nodeForVoter(projected, target, leaving, any -> true);
    }

    private int nodeForVoter(ProjectedPartition projected, List<Integer> target, int leaving, IntPredicate allowed) {
        int free = freeNode(
                projected,
                target,
                leaving,
                node -> allowed.test(node) && (!projected.isHeldBy(node) || projected.hasSpareLearnerOn(node)));
        return free >= 0
                ? free
                : replicaCounts.bestFor(
                        projected, leaving, node -> allowed.test(node) && isPromotable(projected, node));
    }

    private boolean isPromotable(ProjectedPartition projected, int node) {
        return projected.learners().contains(node) && !nodes.isDiskFull(node);
    }

    /**
     * Chooses the node for a new voter among those that satisfy {@code isFree}; -1 if there is none. Nodes of the
     * {@code target} placement are preferred, and then the named replacement of the draining node {@code leaving}.
     */
    private int freeNode(ProjectedPartition projected, List<Integer> target, int leaving, IntPredicate isFree) {
        int named = leaving < 0 ? -1 : nodes.replacementOf(leaving);
        int replacement = named >= 0 && isFree.test(named) ? named : -1;
        int best = replicaCounts.bestFor(projected, leaving, isFree.and(target::contains));
        if (best >= 0) {
            boolean both = target.contains(replacement) && projected.canMoveTo(replacement);
            return both ? replacement : best;
        }
        best = replicaCounts.bestFor(projected, leaving, isFree);
        boolean asGood = replacement >= 0
                && projected.canMoveTo(replacement)
                && projected.votersIn(nodes.zoneOf(replacement), leaving)
                        <= projected.votersIn(nodes.zoneOf(best), leaving);
        return asGood ? replacement : best;
    }

    private Optional<PlannedMove> evictLearner(ProjectedPartition projected, MoveCause cause) {
        return projected.learners().stream()
                .filter(node -> nodes.canAcceptReplicas(node) && !nodes.isDiskFull(node))
                .findFirst()
                .map(learner -> remove(projected, learner, cause));
    }

    private Optional<PlannedMove> trim(ProjectedPartition projected, List<Integer> target) {
        int voters = projected.voters().size();
        boolean isManual = projected.info().replicasWanted() == voters
                && projected.voters().stream().noneMatch(nodes::isLost);
        boolean hasEvenMetaVoters = table.isMeta() && voters % 2 == 0 && voters > 2 && !isManual;
        if (voters <= projected.wanted() && !hasEvenMetaVoters) {
            return Optional.empty();
        }
        // On a tie, remove the least preferred voter.
        Comparator<Integer> byUse = Comparator.<Integer, Boolean>comparing(node -> !nodes.isLost(node))
                .thenComparing(node -> !nodes.isDraining(node))
                .thenComparing(projected::isInVoterZones)
                .thenComparing(node -> nodes.weight(node) > 0)
                .thenComparing(node -> target.isEmpty() || target.contains(node))
                .thenComparingInt(node -> -projected.votersIn(nodes.zoneOf(node), -1))
                .thenComparing(replicaCounts::fullestFirst)
                .thenComparingInt(node -> -projected.voters().indexOf(node));
        return projected.voters().stream()
                .filter(projected::canSpare)
                .min(byUse)
                .map(voter -> remove(projected, voter, MOVE_CAUSE_EXCESS));
    }

    /**
     * The number of voters that {@code _meta} should have: fewer than wanted if too few nodes can hold it, and always
     * an odd number. Negative if no node can hold it.
     */
    static int metaVoterTarget(ProjectedPartition projected) {
        return odd(Math.min(projected.wanted(), projected.staying()));
    }

    private static int odd(int count) {
        return count % 2 == 0 ? count - 1 : count;
    }

    // ---- learners -------------------------------------------------------------------------------------------------

    private Optional<PlannedMove> repairLearners(ProjectedPartition projected, List<Integer> target) {
        for (int learner : projected.learners()) {
            if (!nodes.isLost(learner)) {
                continue;
            }
            boolean isRemovable = projected.isSurplus(learner) || nodes.hasLostDisk(learner);
            Optional<Integer> to = isRemovable
                    ? Optional.empty()
                    : nodeForLearner(projected, target, projected.learnerGroupOf(learner));
            if (to.isPresent()) {
                return Optional.of(replaceLearner(projected, learner, to.get(), MOVE_CAUSE_REPAIR));
            }
            if (isRemovable || nodes.isDeclaredLost(learner)) {
                return Optional.of(remove(projected, learner, MOVE_CAUSE_REPAIR));
            }
        }
        return Optional.empty();
    }

    private Optional<PlannedMove> fillLearners(ProjectedPartition projected, List<Integer> target) {
        if (projected.info().keepsLearners()) {
            return Optional.empty();
        }
        return table.learners().entrySet().stream()
                .filter(wanted -> projected.learnersIn(wanted.getKey()) < wanted.getValue())
                .flatMap(wanted -> nodeForLearner(projected, target, wanted.getKey()).stream())
                .findFirst()
                .map(to -> PlannedMove.add(projected.id(), nodes.id(to), Role.LEARNER, MOVE_CAUSE_FILL));
    }

    private Optional<PlannedMove> drainLearners(ProjectedPartition projected, List<Integer> target) {
        return projected.learners().stream()
                .filter(learner -> nodes.isDraining(learner) && !projected.isSurplus(learner))
                .flatMap(learner -> nodeForLearner(projected, target, projected.learnerGroupOf(learner)).stream()
                        .map(to -> replaceLearner(projected, learner, to, MOVE_CAUSE_DRAIN)))
                .findFirst();
    }

    private Optional<PlannedMove> trimLearners(ProjectedPartition projected) {
        return projected.learners().stream()
                .filter(learner -> projected.isSurplus(learner) && !awaitsPromotion(projected, learner))
                .min(Comparator.<Integer, Boolean>comparing(node -> !nodes.isDraining(node))
                        .thenComparing(node -> nodes.weight(node) > 0)
                        .thenComparing(replicaCounts::fullestFirst))
                .map(learner -> remove(projected, learner, MOVE_CAUSE_EXCESS));
    }

    /** The best node in a zone or region for a learner. Excludes nodes that get a voter in the target placement. */
    private Optional<Integer> nodeForLearner(ProjectedPartition projected, List<Integer> target, String group) {
        int best = replicaCounts.bestFor(
                projected,
                -1,
                node -> !projected.isHeldBy(node)
                        && projected.learnerGroupOf(node).equals(group)
                        && !target.contains(node));
        return best < 0 ? Optional.empty() : Optional.of(best);
    }

    private PlannedMove replaceLearner(ProjectedPartition projected, int from, int to, MoveCause cause) {
        return new PlannedMove(
                projected.id(), Optional.of(nodes.id(to)), Optional.of(nodes.id(from)), Role.LEARNER, cause);
    }

    /**
     * Whether a surplus learner should be kept, because it will replace a voter outside the voter zones as soon as the
     * voters' nodes are up.
     */
    private boolean awaitsPromotion(ProjectedPartition projected, int learner) {
        return nodes.isCarrier(learner)
                && projected.isInVoterZones(learner)
                && !projected.voters().stream().allMatch(projected::isInVoterZones);
    }

    private PlannedMove remove(ProjectedPartition projected, int from, MoveCause cause) {
        return PlannedMove.remove(projected.id(), nodes.id(from), cause);
    }
}
