package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.SlotRanges;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Split;
import io.aitta.storage.journal.BinlogCodec;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.ReplicaInfo;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * Compares a node's store with the topology, and decides when a primary splits and when a child may start. It keeps no
 * state, so any later primary or process decides the same. The package documentation describes the protocol.
 */
record LocalSplits(ReplicaContext node) {
    /** Whether a split has created this replica, and it has applied nothing since. It may have no binlog yet. */
    static boolean isNewChild(ApplyStateRecord applied) {
        return applied.getForkIndex() > 0 && applied.getForkIndex() == applied.getAppliedIndex();
    }

    /** Empty if the partition was created with its table, or is not known. */
    Optional<PartitionInfo> parentOf(PartitionId id) {
        return find(id).map(PartitionInfo::message)
                .filter(child -> child.hasParent())
                .flatMap(child -> find(id.sibling(child.getParent())));
    }

    /** Whether this node knows the table but not the partition, so that its topology is older than a split. */
    boolean isUnannounced(PartitionId id) {
        int known = node.placements().siblingsOf(id).size();
        return known > 0 && id.partition() >= known;
    }

    /**
     * The next split of a partition that owns more slots than the topology gives it. Cheap if there is none. The child
     * also gets the slots of its own children, and passes them on.
     */
    Optional<Split> due(PartitionId id, SlotRange owned) {
        return find(id).filter(wanted -> wanted.slots().last() < owned.last())
                .flatMap(wanted -> node.placements().siblingsOf(id).stream()
                        .filter(child ->
                                child.message().hasParent() && child.message().getParent() == id.partition())
                        .filter(child -> owned.contains(child.slots()))
                        .max(Comparator.comparingInt(child -> child.slots().first())))
                .map(child -> Split.newBuilder()
                        .setChild(child.id().partition())
                        .setSlots(SlotRanges.encode(new SlotRange(child.slots().first(), owned.last())))
                        .build());
    }

    /** Whether a replica may start. If it has no data, it waits as long as a split on this node may still bring them. */
    boolean mayStart(PartitionId id) {
        // From the oldest ancestor to the child, because splits may pass the slots on meanwhile.
        boolean isOwnedByAncestor =
                find(id).filter(child -> isOwnedByAncestor(id, child.slots())).isPresent();
        return stored(id).isPresent() ? holdersOfOriginal(id).isEmpty() : !isOwnedByAncestor;
    }

    private boolean isOwnedByAncestor(PartitionId id, SlotRange slots) {
        return parentOf(id)
                .filter(parent -> isOwnedByAncestor(parent.id(), slots) || mayOwn(parent, slots))
                .isPresent();
    }

    private boolean mayOwn(PartitionInfo ancestor, SlotRange slots) {
        // A voter without data may yet get the whole log. The learner of a move gets a snapshot from after the split.
        return stored(ancestor.id())
                .filter(applied -> applied.getAppliedIndex() > 0
                        && !node.replicas().unsure().contains(ancestor.id()))
                .map(applied -> SlotRanges.of(applied).overlaps(slots))
                .orElseGet(() -> ancestor.voters().contains(node.self()));
    }

    /** Whether a repeated split has created this replica, although a node with the original child is alive. */
    boolean isDuplicate(PartitionId id) {
        return node.replicas().get(id) == null && holdersOfOriginal(id).stream().anyMatch(node::reaches);
    }

    /**
     * A parent that was recovered by force from before a split repeats it. The child would be a second Raft group with
     * the same id, so it waits until the other holders of the first one are declared lost too. It is recognized by its
     * term: a child's own primaries have later terms than its split entry.
     */
    private List<NodeId> holdersOfOriginal(PartitionId id) {
        var applied = stored(id).filter(LocalSplits::isNewChild).orElse(null);
        var child = find(id).filter(known -> known.term().value() > 0).orElse(null);
        if (applied == null || child == null || child.term().value() > applied.getAppliedTerm()) {
            return List.of();
        }
        var members = BinlogCodec.decode(applied.getMembership());
        return child.replicas().stream()
                .map(ReplicaInfo::node)
                .filter(holder -> !members.contains(holder))
                .toList();
    }

    private Optional<PartitionInfo> find(PartitionId id) {
        var table = node.placements().siblingsOf(id);
        return id.partition() < table.size() ? Optional.of(table.get(id.partition())) : Optional.empty();
    }

    private Optional<ApplyStateRecord> stored(PartitionId id) {
        return node.store().find(id).map(ReplicaStore::applyState);
    }
}
