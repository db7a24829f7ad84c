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

/**
 * A partition as it will be after its move in progress, if it has one. Nodes are identified by their positions.
 *
 * @param move the move of this partition that is in progress; null if there is none
 * @param wanted desired number of voters, at least 1
 * @param voters in order of preference; this order may be changed
 */
record ProjectedPartition(
        TableInfo table,
        PartitionInfo info,
        Move move,
        int wanted,
        PlanNodes nodes,
        List<Integer> voters,
        List<Integer> learners) {
    static ProjectedPartition of(TableInfo table, PartitionInfo info, Move move, PlanNodes nodes) {
        var holding = new ProjectedPartition(
                table, info, move, table.replicasWantedOf(info), nodes, new ArrayList<>(), new ArrayList<>());
        PartitionInfo after = move == null ? info : move.ended(info, !move.cancelling());
        for (ReplicaInfo replica : after.replicas()) {
            var alike = replica.role() == ReplicaInfo.Role.VOTER ? holding.voters : holding.learners;
            alike.add(nodes.position(replica.node()));
        }
        holding.voters.sort(Comparator.comparingInt(holding.electionRank()));
        return holding;
    }

    private ToIntFunction<Integer> electionRank() {
        return table.electionRank(voters, nodes::zoneName);
    }

    /** Whether the table's zones prefer no other voter to this one as primary. */
    boolean mayBePreferred(int voter) {
        ToIntFunction<Integer> rank = electionRank();
        return voters.stream().noneMatch(other -> rank.applyAsInt(other) < rank.applyAsInt(voter));
    }

    boolean isInVoterZones(int node) {
        return table.isVoterZone(nodes.zoneName(node));
    }

    /** The {@link TableInfo#learnerGroupOf} the node's zone. */
    String learnerGroupOf(int node) {
        return table.learnerGroupOf(nodes.zoneName(node));
    }

    long learnersIn(String group) {
        return learners.stream()
                .filter(learner -> learnerGroupOf(learner).equals(group))
                .count();
    }

    /** Whether the partition has more learners than the table wants in the zone or region of this one. */
    boolean isNeedless(int learner) {
        if (info.keepsLearners() && !nodes.isDraining(learner) && !nodes.isLost(learner)) {
            return false;
        }
        return learnersIn(learnerGroupOf(learner)) > table.learnersWantedIn(nodes.zoneName(learner));
    }

    /** Whether the node has a learner that can become a voter, and that the table does not need as a learner. */
    boolean hasSpareLearnerOn(int node) {
        return nodes.promotesInPlace() && learners.contains(node) && isNeedless(node);
    }

    PartitionId id() {
        return info.id();
    }

    boolean isMoving() {
        return move != null;
    }

    /** Whether the node's replica is being removed. */
    boolean isLeaving(int node) {
        return isMoving()
                && !move.cancelling()
                && move.from().filter(nodes.id(node)::equals).isPresent();
    }

    boolean isHeldBy(int node) {
        return voters.contains(node) || learners.contains(node);
    }

    /** Whether a majority of the voters is up. Otherwise the group cannot be changed. */
    boolean hasMajority() {
        return 2 * upWithout(-1) > voters.size();
    }

    /** Whether the other voters still have a majority that is up. */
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

    /** The number of nodes that can keep the partition, whether they are up or down now. */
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
