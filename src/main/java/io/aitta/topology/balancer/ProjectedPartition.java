package io.aitta.topology.balancer;

import io.aitta.common.PartitionId;
import io.aitta.topology.Move;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TableInfo;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.ToIntFunction;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * A partition as it will be after its move in progress, if it has one. Nodes are identified by their positions.
 *
 * @param move the move of this partition that is in progress; null if there is none
 * @param wanted desired number of voters, at least 1
 * @param voters the positions of the voters' nodes, in order of preference. {@link NodeCosts#prefer} reorders this list
 */
record ProjectedPartition(
        TableInfo table,
        PartitionInfo info,
        @Nullable Move move,
        int wanted,
        PlanNodes nodes,
        List<Integer> voters,
        List<Integer> learners) {
    static ProjectedPartition of(TableInfo table, PartitionInfo info, @Nullable Move move, PlanNodes nodes) {
        var projected = new ProjectedPartition(
                table, info, move, table.replicasWantedOf(info), nodes, new ArrayList<>(), new ArrayList<>());
        PartitionInfo after = move == null ? info : move.ended(info, !move.cancelling());
        for (ReplicaInfo replica : after.replicas()) {
            var alike = replica.role() == ReplicaInfo.Role.VOTER ? projected.voters : projected.learners;
            alike.add(nodes.position(replica.node()));
        }
        projected.voters.sort(Comparator.comparingInt(projected.electionRank()));
        return projected;
    }

    private ToIntFunction<Integer> electionRank() {
        return table.electionRank(voters, nodes::zoneName);
    }

    /**
     * Whether this voter may be the preferred primary: no other voter ranks better by the table's zones
     * ({@link TableInfo#electionRank}).
     */
    boolean mayBePreferred(int voter) {
        ToIntFunction<Integer> rank = electionRank();
        return voters.stream().noneMatch(other -> rank.applyAsInt(other) < rank.applyAsInt(voter));
    }

    boolean isInVoterZones(int node) {
        return table.isVoterZone(nodes.zoneName(node));
    }

    /** The zone or region under which a learner on this node is counted: see {@link TableInfo#learnerGroupOf}. */
    String learnerGroupOf(int node) {
        return table.learnerGroupOf(nodes.zoneName(node));
    }

    long learnersIn(String group) {
        return learners.stream()
                .filter(learner -> learnerGroupOf(learner).equals(group))
                .count();
    }

    /**
     * Whether this learner is surplus: the partition has more learners in the learner's zone or region than the table
     * wants. If an administrator has placed the partition's learners by hand, only those on draining or lost nodes can
     * be surplus.
     */
    boolean isSurplus(int learner) {
        if (info.keepsLearners() && !nodes.isDraining(learner) && !nodes.isLost(learner)) {
            return false;
        }
        return learnersIn(learnerGroupOf(learner)) > table.learnersWantedIn(nodes.zoneName(learner));
    }

    /** Whether the node has a learner that can become a voter, and that the table does not need as a learner. */
    boolean hasSpareLearnerOn(int node) {
        return learners.contains(node) && isSurplus(node);
    }

    PartitionId id() {
        return info.id();
    }

    boolean isMoving() {
        return move != null;
    }

    /** Whether the move in progress removes or demotes the replica on this node. */
    boolean isLeaving(int node) {
        return move != null
                && !move.cancelling()
                && move.from().filter(nodes.id(node)::equals).isPresent();
    }

    /** The voters and the learners. */
    List<Integer> holders() {
        var all = new ArrayList<>(voters);
        all.addAll(learners);
        return all;
    }

    /** Whether the replica on {@code from} can move to {@code to} without making the partition's zones any worse. */
    boolean mayMove(int from, int to) {
        if (isHeldBy(to)) {
            return false;
        }
        if (learners.contains(from)) {
            return !info.keepsLearners() && learnerGroupOf(from).equals(learnerGroupOf(to));
        }
        return isInVoterZones(to)
                && table.isPrimaryZone(nodes.zoneName(to)) == table.isPrimaryZone(nodes.zoneName(from))
                && votersIn(nodes.zoneOf(to), from) <= votersIn(nodes.zoneOf(from), from);
    }

    /** Whether the node can get a new replica of the partition now. */
    boolean canMoveTo(int node) {
        return nodes.canAcceptReplicas(node) && !isHeldBy(node) && nodes.hasSpaceFor(this, node);
    }

    boolean isHeldBy(int node) {
        return voters.contains(node) || learners.contains(node);
    }

    /** Whether a majority of the voters is up. Otherwise the group cannot be changed. */
    boolean hasMajority() {
        return 2 * upWithout(-1) > voters.size();
    }

    /** Whether this voter can be removed: a majority of the remaining voters is up. */
    boolean canSpare(int voter) {
        return 2 * upWithout(voter) > voters.size() - 1;
    }

    private int upWithout(int without) {
        int up = 0;
        for (int voter : voters) {
            up += voter != without && nodes.isUp(voter) ? 1 : 0;
        }
        return up;
    }

    /**
     * The number of nodes that could hold a replica of the partition in the long run, whether they are up or down now.
     * These are the nodes that are neither lost nor draining, and have either a weight above 0 or a replica already.
     */
    int staying() {
        return (int) IntStream.range(0, nodes.count())
                .filter(node -> !nodes.isLost(node) && !nodes.isDraining(node))
                .filter(node -> nodes.weight(node) > 0 || isHeldBy(node))
                .count();
    }

    /** The number of voters in a zone, excluding the given one. */
    int votersIn(int zone, int without) {
        int count = 0;
        for (int voter : voters) {
            if (voter != without && nodes.zoneOf(voter) == zone) {
                count++;
            }
        }
        return count;
    }
}
