package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.raft.Membership;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** Placements of one partition on n1, n2 and n3. The test sets its primary. */
public final class FakePlacements implements Placements {
    public static final PartitionId PARTITION = new PartitionId("t", 3, 0);

    /** Whether only n2 and n3 hold the partition. */
    public volatile boolean elsewhere;

    public volatile Optional<NodeId> primary = Optional.empty();

    public volatile boolean isReplaced;

    @Override
    public boolean isReplaced(PartitionId partition) {
        return isReplaced;
    }

    @Override
    public Set<PartitionId> heldBy(NodeId node) {
        return Set.of(PARTITION);
    }

    @Override
    public boolean isHeldBy(NodeId node, PartitionId partition) {
        return partition.equals(PARTITION);
    }

    @Override
    public boolean isKnown(NodeId node) {
        return true;
    }

    @Override
    public boolean isElsewhere(NodeId node, PartitionId partition) {
        return !partition.equals(PARTITION);
    }

    @Override
    public List<NodeId> holdersOf(PartitionId partition) {
        var holders = elsewhere ? List.of(Statuses.N2, Statuses.N3) : Statuses.ALL.voters();
        return partition.equals(PARTITION) ? holders : List.of();
    }

    @Override
    public Optional<NodeId> primaryOf(PartitionId partition) {
        return primary;
    }

    @Override
    public Optional<Membership> initialVotersOf(PartitionId partition, NodeId node) {
        return Optional.of(Statuses.ALL);
    }

    @Override
    public boolean isGone(PartitionId partition) {
        return false;
    }
}
