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
 * missing ones, moves those on draining nodes, removes surplus ones, and brings voters into their zones.
 * It plans one move at a time, the most urgent
 * one. If a majority of the partition is down, nothing can be done.
 *
 * <p>A voter goes outside the table's voter zones only if no node in them can take it, and returns when one can.
 *
 * <p>A learner that the table wants becomes a voter only if there is no other node. Before cluster version 2, it is removed
 * first. Voters have priority over learners in everything, because otherwise the learner would be added again
 * immediately.
 *
 * <p>{@code _meta} should have an odd number of voters, because an even number raises the quorum without adding fault
 * tolerance. So voters are added in pairs if there are nodes for both, and one is removed if their number is even,
 * unless an administrator has set this number. Two voters are never reduced to one, because then a single disk failure
 * could lose the topology.
 */
record ReplicaRepair(TableInfo table, PlanNodes nodes, TableLoad load) {
    /**
     * @param holding a partition without a move in progress
     * @param target nodes that should have its voters when the table is balanced; used if there is a choice; may be
     *     empty
     */
    Optional<PlannedMove> moveFor(ProjectedPartition holding, List<Integer> target) {
        if (!holding.hasMajority()) {
            return Optional.empty();
        }
        Optional<PlannedMove> ofVoters = repair(holding, target)
                .or(() -> fill(holding, target))
                .or(() -> drain(holding, target))
                .or(() -> trim(holding, target))
                .or(() -> relocate(holding, target));
        if (ofVoters.isPresent()
                || table.learners().isEmpty() && holding.learners().isEmpty()) {
            return ofVoters;
        }
        return repairLearners(holding, target)
                .or(() -> fillLearners(holding, target))
                .or(() -> drainLearners(holding, target))
                .or(() -> trimLearners(holding));
    }

    /**
     * Spares a move of a voter the copying of data where it can: a learner on the target is promoted, and the former voter
     * stays as a learner if the table lacks one there.
     */
    PlannedMove inPlace(ProjectedPartition holding, PlannedMove move) {
        if (!nodes.promotesInPlace() || move.to().isEmpty() || move.role() != Role.VOTER) {
            return move;
        }
        int to = nodes.position(move.to().get());
        boolean promotes = holding.learners().contains(to);
        boolean demotes = move.from()
                .map(nodes::position)
                .filter(from -> nodes.mayGet(from) && !holding.info().keepsLearners())
                .filter(from -> {
                    String group = holding.learnerGroupOf(from);
                    int leaving = promotes && holding.learnerGroupOf(to).equals(group) ? 1 : 0;
                    return holding.learnersIn(group) - leaving < table.learnersWantedIn(nodes.zoneName(from));
                })
                .isPresent();
        return move.inPlace(promotes, demotes);
    }

    // ---- voters ---------------------------------------------------------------------------------------------------

    private Optional<PlannedMove> repair(ProjectedPartition holding, List<Integer> target) {
        for (int voter : holding.voters()) {
            if (!nodes.isLost(voter)) {
                continue;
            }
            // A node with a new disk rejoins only when its former replicas are gone, so they wait for no replacement.
            boolean needless = holding.voters().size() > holding.wanted() || nodes.hasLostDisk(voter);
            Optional<PlannedMove> replaced =
                    needless ? Optional.empty() : replaced(holding, target, voter, MOVE_CAUSE_REPAIR);
            if (replaced.isPresent()) {
                return replaced;
            }
            // If the node may come back, it keeps its replica.
            if ((needless || nodes.isGoneForGood(voter)) && holding.canSpare(voter)) {
                return Optional.of(remove(holding, voter, MOVE_CAUSE_REPAIR));
            }
        }
        return Optional.empty();
    }

    private Optional<PlannedMove> fill(ProjectedPartition holding, List<Integer> target) {
        if (holding.voters().size() >= votersToReach(holding)) {
            return Optional.empty();
        }
        int to = nodeForVoter(holding, target, -1);
        return to >= 0
                ? Optional.of(PlannedMove.add(holding.id(), nodes.id(to), Role.VOTER, MOVE_CAUSE_FILL))
                : evictLearner(holding, MOVE_CAUSE_FILL);
    }

    private int votersToReach(ProjectedPartition holding) {
        if (!table.isMeta()) {
            return holding.wanted();
        }
        int have = holding.voters().size();
        for (int node = 0; node < nodes.count(); node++) {
            have += canGet(holding, node) || nodes.mayGet(node) && isPromotable(holding, node) ? 1 : 0;
        }
        return odd(Math.min(holding.wanted(), have));
    }

    private Optional<PlannedMove> drain(ProjectedPartition holding, List<Integer> target) {
        if (holding.voters().size() > holding.wanted()) {
            return Optional.empty();
        }
        for (int voter : holding.voters()) {
            if (!nodes.isDraining(voter) || nodes.isLost(voter)) {
                continue;
            }
            Optional<PlannedMove> replaced = replaced(holding, target, voter, MOVE_CAUSE_DRAIN);
            if (replaced.isPresent()) {
                return replaced;
            }
            int enough = table.isMeta() ? enoughOfMeta(holding) : Integer.MAX_VALUE;
            if (enough > 0 && holding.voters().size() > enough && holding.canSpare(voter)) {
                // Never remove a live replica while another one is lost.
                return holding.voters().stream()
                        .filter(nodes::isLost)
                        .findFirst()
                        .map(lost -> remove(holding, lost, MOVE_CAUSE_REPAIR))
                        .or(() -> Optional.of(remove(holding, voter, MOVE_CAUSE_DRAIN)));
            }
        }
        return Optional.empty();
    }

    private Optional<PlannedMove> replaced(
            ProjectedPartition holding, List<Integer> target, int from, MoveCause cause) {
        int to = nodeForVoter(holding, target, from);
        return to >= 0
                ? Optional.of(PlannedMove.replace(holding.id(), nodes.id(from), nodes.id(to), cause))
                : evictLearner(holding, cause);
    }

    /** Replaces a voter outside the voter zones. The preferred primary goes last, when a majority is there already. */
    private Optional<PlannedMove> relocate(ProjectedPartition holding, List<Integer> target) {
        return holding.voters().stream()
                .filter(voter -> !holding.isInVoterZones(voter))
                // As for balancing, a move could do harm while another voter is down.
                .filter(voter -> holding.voters().stream().allMatch(other -> other.equals(voter) || nodes.isUp(other)))
                .reduce((earlier, later) -> later)
                .flatMap(from -> {
                    int to = nodeForVoter(holding, target, from, holding::isInVoterZones);
                    return to < 0
                            ? Optional.empty()
                            : Optional.of(
                                    PlannedMove.replace(holding.id(), nodes.id(from), nodes.id(to), MOVE_CAUSE_ZONE));
                });
    }

    private int nodeForVoter(ProjectedPartition holding, List<Integer> target, int leaving) {
        int inZones = nodeForVoter(holding, target, leaving, holding::isInVoterZones);
        return inZones >= 0 || table.voterZones().isEmpty()
                ? inZones
                : nodeForVoter(holding, target, leaving, any -> true);
    }

    private int nodeForVoter(ProjectedPartition holding, List<Integer> target, int leaving, IntPredicate allowed) {
        int free = freeNode(
                holding,
                target,
                leaving,
                node -> allowed.test(node) && (!holding.isHeldBy(node) || holding.hasSpareLearnerOn(node)));
        return free >= 0
                ? free
                : load.bestFor(holding, leaving, node -> allowed.test(node) && isPromotable(holding, node));
    }

    private boolean isPromotable(ProjectedPartition holding, int node) {
        return nodes.promotesInPlace() && holding.learners().contains(node) && !nodes.isDiskFull(node);
    }

    /** The best of the free nodes: one of the target placement, or the replacement of a draining node, or else any. */
    private int freeNode(ProjectedPartition holding, List<Integer> target, int leaving, IntPredicate isFree) {
        int named = leaving < 0 ? -1 : nodes.replacementOf(leaving);
        int replacement = named >= 0 && isFree.test(named) ? named : -1;
        int best = load.bestFor(holding, leaving, isFree.and(target::contains));
        if (best >= 0) {
            boolean both = target.contains(replacement) && canGet(holding, replacement);
            return both ? replacement : best;
        }
        best = load.bestFor(holding, leaving, isFree);
        boolean asGood = replacement >= 0
                && canGet(holding, replacement)
                && holding.votersIn(nodes.zoneOf(replacement), leaving)
                        <= holding.votersIn(nodes.zoneOf(best), leaving);
        return asGood ? replacement : best;
    }

    private boolean canGet(ProjectedPartition holding, int node) {
        return nodes.mayGet(node) && !holding.isHeldBy(node) && nodes.hasSpaceFor(holding, node);
    }

    private Optional<PlannedMove> evictLearner(ProjectedPartition holding, MoveCause cause) {
        return holding.learners().stream()
                .filter(node -> nodes.mayGet(node) && !nodes.isDiskFull(node))
                .findFirst()
                .map(learner -> remove(holding, learner, cause));
    }

    private Optional<PlannedMove> trim(ProjectedPartition holding, List<Integer> target) {
        int voters = holding.voters().size();
        boolean isManual = holding.info().replicasWanted() == voters
                && holding.voters().stream().noneMatch(nodes::isLost);
        boolean needlessOfMeta = table.isMeta() && voters % 2 == 0 && voters > 2 && !isManual;
        if (voters <= holding.wanted() && !needlessOfMeta) {
            return Optional.empty();
        }
        // On a tie, remove the least preferred voter.
        Comparator<Integer> byUse = Comparator.<Integer, Boolean>comparing(node -> !nodes.isLost(node))
                .thenComparing(node -> !nodes.isDraining(node))
                .thenComparing(holding::isInVoterZones)
                .thenComparing(node -> nodes.weight(node) > 0)
                .thenComparing(node -> target.isEmpty() || target.contains(node))
                .thenComparing(node -> -holding.votersIn(nodes.zoneOf(node), -1))
                .thenComparing((one, other) -> load.compareFilled(other, one, 0))
                .thenComparing(node -> -holding.voters().indexOf(node));
        return holding.voters().stream()
                .filter(holding::canSpare)
                .min(byUse)
                .map(voter -> remove(holding, voter, MOVE_CAUSE_EXCESS));
    }

    /**
     * How many voters {@code _meta} should have: fewer than wanted if too few nodes can keep it, and always an odd
     * number. 0 or less: no node can keep it.
     */
    static int enoughOfMeta(ProjectedPartition holding) {
        return odd(Math.min(holding.wanted(), holding.staying()));
    }

    private static int odd(int count) {
        return count % 2 == 0 ? count - 1 : count;
    }

    // ---- learners -------------------------------------------------------------------------------------------------

    private Optional<PlannedMove> repairLearners(ProjectedPartition holding, List<Integer> target) {
        for (int learner : holding.learners()) {
            if (!nodes.isLost(learner)) {
                continue;
            }
            boolean needless = holding.isNeedless(learner) || nodes.hasLostDisk(learner);
            Optional<Integer> to =
                    needless ? Optional.empty() : nodeForLearner(holding, target, holding.learnerGroupOf(learner));
            if (to.isPresent()) {
                return Optional.of(replaceLearner(holding, learner, to.get(), MOVE_CAUSE_REPAIR));
            }
            if (needless || nodes.isGoneForGood(learner)) {
                return Optional.of(remove(holding, learner, MOVE_CAUSE_REPAIR));
            }
        }
        return Optional.empty();
    }

    private Optional<PlannedMove> fillLearners(ProjectedPartition holding, List<Integer> target) {
        if (holding.info().keepsLearners()) {
            return Optional.empty();
        }
        return table.learners().entrySet().stream()
                .filter(wanted -> holding.learnersIn(wanted.getKey()) < wanted.getValue())
                .flatMap(wanted -> nodeForLearner(holding, target, wanted.getKey()).stream())
                .findFirst()
                .map(to -> PlannedMove.add(holding.id(), nodes.id(to), Role.LEARNER, MOVE_CAUSE_FILL));
    }

    private Optional<PlannedMove> drainLearners(ProjectedPartition holding, List<Integer> target) {
        return holding.learners().stream()
                .filter(learner -> nodes.isDraining(learner) && !holding.isNeedless(learner))
                .flatMap(learner -> nodeForLearner(holding, target, holding.learnerGroupOf(learner)).stream()
                        .map(to -> replaceLearner(holding, learner, to, MOVE_CAUSE_DRAIN)))
                .findFirst();
    }

    private Optional<PlannedMove> trimLearners(ProjectedPartition holding) {
        return holding.learners().stream()
                .filter(learner -> holding.isNeedless(learner) && !awaitsPromotion(holding, learner))
                .min(Comparator.<Integer, Boolean>comparing(node -> !nodes.isDraining(node))
                        .thenComparing(node -> nodes.weight(node) > 0)
                        .thenComparing((one, other) -> load.compareFilled(other, one, 0)))
                .map(learner -> remove(holding, learner, MOVE_CAUSE_EXCESS));
    }

    /** The best node in a zone or region for a learner. Excludes nodes that get a voter in the target placement. */
    Optional<Integer> nodeForLearner(ProjectedPartition holding, List<Integer> target, String group) {
        int best = load.bestFor(
                holding,
                -1,
                node -> !holding.isHeldBy(node)
                        && holding.learnerGroupOf(node).equals(group)
                        && !target.contains(node));
        return best < 0 ? Optional.empty() : Optional.of(best);
    }

    PlannedMove replaceLearner(ProjectedPartition holding, int from, int to, MoveCause cause) {
        return new PlannedMove(
                holding.id(), Optional.of(nodes.id(to)), Optional.of(nodes.id(from)), Role.LEARNER, cause);
    }

    /** Whether the learner will replace a voter outside the voter zones, as soon as the nodes are up. */
    private boolean awaitsPromotion(ProjectedPartition holding, int learner) {
        return nodes.isCarrier(learner)
                && holding.isInVoterZones(learner)
                && !holding.voters().stream().allMatch(holding::isInVoterZones);
    }

    private PlannedMove remove(ProjectedPartition holding, int from, MoveCause cause) {
        return PlannedMove.remove(holding.id(), nodes.id(from), cause);
    }
}
