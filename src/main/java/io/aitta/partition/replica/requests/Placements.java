package io.aitta.partition.replica.requests;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.leases.LeaseRules;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import io.aitta.topology.PartitionInfo;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Maps partitions to the nodes that hold them. The view may be stale. Changes to this node's own partitions are visible
 * only after they are on its disk. So after a restart, a node knows every replica that it has ever run or removed.
 * Thread-safe.
 */
public interface Placements {
    /**
     * The partitions that have a replica on this node. Empty if the topology has this node's id with another data
     * directory, for example after a disk was lost. That directory may hold votes of which this process knows nothing,
     * so this node must not vote.
     *
     * @param node this node's own id
     */
    Set<PartitionId> heldBy(NodeId node);

    /** Whether the partition is among {@link #heldBy}. */
    boolean isHeldBy(NodeId node, PartitionId partition);

    /**
     * Whether this node knows which replicas it holds. Until then, only the partitions of {@code _meta}, the topology's
     * own table, are known.
     */
    boolean isKnown(NodeId node);

    /** Whether the partition exists and has no replica on this node. {@code node} is this node's own id. */
    boolean isElsewhere(NodeId node, PartitionId partition);

    /** The nodes that hold the partition; empty if there is no such partition, or none is known yet. */
    List<NodeId> holdersOf(PartitionId partition);

    /** Those of {@link #holdersOf} that vote. */
    default List<NodeId> votersOf(PartitionId partition) {
        return holdersOf(partition);
    }

    /** Whether the partition's table has a {@linkplain PartitionId#coordinator coordinator} in the newest topology. */
    default boolean hasCoordinator(PartitionId partition) {
        return !holdersOf(partition.coordinator()).isEmpty();
    }

    /**
     * All partitions of the partition's table in the newest topology, by id, without its coordinator; empty if the table
     * is not known.
     */
    default List<PartitionInfo> siblingsOf(PartitionId partition) {
        return List.of();
    }

    /** The primary that was last reported. */
    Optional<NodeId> primaryOf(PartitionId partition);

    /** The nodes that hold the partition and meet the condition, the primary first. */
    default Stream<NodeId> nodesFor(PartitionId partition, Predicate<NodeId> condition) {
        return Stream.concat(primaryOf(partition).stream(), holdersOf(partition).stream())
                .filter(condition)
                .distinct();
    }

    /**
     * The nodes that hold the partition, with the nodes nearest to {@code node} first. This is the order in which to
     * try them for a read that any replica may serve.
     */
    default List<NodeId> nearestHoldersOf(PartitionId partition, NodeId node) {
        return holdersOf(partition);
    }

    /** The newest term with a reported primary, or 0. A replica without data ignores primaries of earlier terms. */
    default Term termOf(PartitionId partition) {
        return Term.ZERO;
    }

    /**
     * The term in which the partition's Raft group is bootstrapped. It is above zero if the group replaces earlier
     * groups, because the versions of its keys must exceed all versions that those groups have issued.
     */
    default Term initialTermOf(PartitionId partition) {
        return partition.isCoordinator()
                ? Term.firstOfRecoveryEpoch(termOf(partition).recoveryEpoch())
                : Term.ZERO;
    }

    /**
     * The membership with which the partition's Raft group is bootstrapped. Empty if this node, whose id is
     * {@code node}, is not among those members, or has discarded its replica since.
     */
    Optional<Membership> initialVotersOf(PartitionId partition, NodeId node);

    /**
     * The slots that the partition had before its first entry: its current slots, and the slots that were split off
     * since.
     */
    default SlotRange initialSlotsOf(PartitionId partition) {
        return SlotRange.ALL;
    }

    /** Whether the partition's table has an {@link io.aitta.kv.rows.OrderedIndex}. */
    default boolean hasOrderedIndex(PartitionId partition) {
        return false;
    }

    /** Whether the partition was removed, so that its remaining data can be removed too. */
    boolean isGone(PartitionId partition);

    default LeaseRules leaseRulesOf(PartitionId partition) {
        return LeaseRules.RUNNING;
    }

    /** Whether a load has put a later generation of the partition's table into service. */
    default boolean isReplaced(PartitionId partition) {
        return false;
    }

    /** Whether the partition belongs to a generation that is being loaded, and that clients cannot see yet. */
    default boolean isHidden(PartitionId partition) {
        return false;
    }

    /** See {@link io.aitta.topology.Topology#isSealWithdrawn}. */
    default boolean isSealWithdrawn(PartitionId partition, long sealEpoch) {
        return false;
    }

    /** See {@link io.aitta.topology.Topology#isFirstSplitWithdrawn}. */
    default boolean isFirstSplitWithdrawn(PartitionId partition, long splitEpoch) {
        return false;
    }

    /** Whether a load fills the partition's generation, or has filled it. */
    default boolean beginsWithLoad(PartitionId partition) {
        return false;
    }
}
