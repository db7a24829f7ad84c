package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Split;
import io.aitta.storage.journal.BinlogCodec;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.Store;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.ReplicaInfo;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * Compares a node's store with the topology, and decides when a primary splits and when a child may start. It keeps no
 * state, so any later primary or process decides the same. The package documentation describes the protocol.
 */
public final class LocalSplits {
    private final NodeId self;
    private final Placements placements;
    private final Store store;
    private final LocalReplicas replicas;
    private final ClusterHealth health;

    LocalSplits(NodeId self, Placements placements, Store store, LocalReplicas replicas, ClusterHealth health) {
        this.self = self;
        this.placements = placements;
        this.store = store;
        this.replicas = replicas;
        this.health = health;
    }

    /** Whether a split has created this replica, and it has applied nothing since. It may have no binlog yet. */
    static boolean isNewChild(ApplyStateRecord applied) {
        return applied.getForkIndex() > 0 && applied.getForkIndex() == applied.getAppliedIndex();
    }

    /** The partition from which this partition was split; empty if it was created with its table, or is not known. */
    Optional<PartitionInfo> parentOf(PartitionId id) {
        return find(id).map(PartitionInfo::message)
                .filter(child -> child.hasParent())
                .flatMap(child -> find(id.sibling(child.getParent())));
    }

    /** Whether this node knows the table but not the partition, so that its topology is older than a split. */
    public boolean isUnannounced(PartitionId id) {
        int known = placements.siblingsOf(id).size();
        return known > 0 && (id.isCoordinator() ? !placements.hasCoordinator(id) : id.partition() >= known);
    }

    /**
     * The next split to append to a partition's log; empty unless the partition owns more slots than the topology gives
     * it. The check is cheap if no split is due. If the topology has split the child again already, the child first
     * gets the slots of its own children too, and passes them on by splits of its own.
     */
    public Optional<Split> due(PartitionId id, SlotRange owned) {
        return find(id).filter(wanted -> wanted.slots().last() < owned.last())
                .flatMap(wanted -> placements.siblingsOf(id).stream()
                        .filter(child ->
                                child.message().hasParent() && child.message().getParent() == id.partition())
                        .filter(child -> owned.contains(child.slots()))
                        .max(Comparator.comparingInt(child -> child.slots().first())))
                .map(child -> Split.newBuilder()
                        .setChild(child.id().partition())
                        .setSlots(SlotRanges.encode(new SlotRange(child.slots().first(), owned.last())))
                        .build());
    }

    /**
     * Whether a replica may start. A replica without data must wait as long as a split of an ancestor on this node may
     * still create its data.
     */
    public boolean mayStart(PartitionId id) {
        // Check the oldest ancestor first and the child's own data last, because concurrent splits pass the slots on in
        // that direction.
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
        // If the ancestor has no data here yet, its role decides. A voter may still receive the whole log, including
        // the split. A learner that a move has added gets a snapshot from after the split, so it never owns the slots.
        return stored(ancestor.id())
                .filter(applied ->
                        applied.getAppliedIndex() > 0 && !replicas.unsure().contains(ancestor.id()))
                .map(applied -> SlotRanges.of(applied).overlaps(slots))
                .orElseGet(() -> ancestor.voters().contains(self));
    }

    /**
     * Whether this node's replica is a duplicate, created by a split that was repeated after a forced recovery, while a
     * node with the original child is reachable. See {@link #holdersOfOriginal}.
     */
    public boolean isDuplicate(PartitionId id) {
        return replicas.get(id) == null
                && holdersOfOriginal(id).stream().anyMatch(node -> !node.equals(self) && health.isReachable(node));
    }

    /**
     * If this node's replica of a child is a duplicate, returns the nodes that hold the original child; otherwise an
     * empty list.
     *
     * <p>A parent that was recovered by force to a state before a split repeats that split. The new child would be a
     * second Raft group with the same id, so it waits until the holders of the original child are declared lost too. A
     * duplicate is recognized by its term. The primaries of a child have later terms than its split entry, so if the
     * term in the topology is not later than this replica's split entry, the topology describes another group.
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
        var table = placements.siblingsOf(id);
        return id.partition() < table.size() ? Optional.of(table.get(id.partition())) : Optional.empty();
    }

    private Optional<ApplyStateRecord> stored(PartitionId id) {
        return store.find(id).map(ReplicaStore::applyState);
    }
}
