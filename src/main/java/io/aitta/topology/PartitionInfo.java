package io.aitta.topology;

import io.aitta.common.KeyHash;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.PartitionRecord;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Role;
import io.aitta.raft.Term;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;

/** A partition with its replicas. */
public final class PartitionInfo extends RecordView<PartitionRecord> {
    // Read from the record once, because routing and planning use them all the time.
    private final PartitionId id;
    private final List<ReplicaInfo> replicas;

    PartitionInfo(PartitionRecord record) {
        super(record);
        id = new PartitionId(
                message().getTable(), record.getTableEpoch(), message().getPartition());
        replicas = message().getReplicasList().stream().map(ReplicaInfo::of).toList();
        var nodes = new HashSet<NodeId>();
        for (ReplicaInfo replica : replicas) {
            if (!nodes.add(replica.node())) {
                throw new IllegalArgumentException("partition " + id + " has two replicas on node " + replica.node());
            }
        }
        if (nodes.isEmpty()) {
            throw new IllegalArgumentException("partition " + id + " has no replicas");
        }
    }

    /** Creates a partition that owns all slots, has {@code voters} as its initial voters, and has no primary yet. */
    public static PartitionInfo bootstrapped(PartitionId id, List<NodeId> voters) {
        var record = PartitionRecord.newBuilder().setTableEpoch(id.tableEpoch());
        record.getPartitionBuilder()
                .setTable(id.table())
                .setPartition(id.partition())
                .setLastSlot(KeyHash.SLOTS - 1);
        return placed(record, voters.stream().map(ReplicaInfo::voter).toList(), voters, Optional.empty());
    }

    public Partition message() {
        return record.getPartition();
    }

    public PartitionId id() {
        return id;
    }

    /** The slots that the partition owns. For a coordinator, which owns none, all slots whose keys it may lock. */
    public SlotRange slots() {
        return new SlotRange(message().getFirstSlot(), message().getLastSlot());
    }

    /** The voters and learners, in order of election preference. The list is never empty, and has no node twice. */
    public List<ReplicaInfo> replicas() {
        return replicas;
    }

    /**
     * The voters that bootstrap the partition's Raft group, in their original order. Empty once any of them was
     * removed, because the removed voter's node might come back without its data, and must not bootstrap the group
     * again.
     */
    public List<NodeId> initialVoters() {
        return record.getInitialVotersList().stream()
                .map(position -> replicas.get(position).node())
                .toList();
    }

    /**
     * The primary that was last reported to the orchestrator; another replica may have been elected since. Empty if
     * none was reported, or if the primary's replica was removed.
     */
    public Optional<Primary> primary() {
        return record.hasPrimary()
                ? Optional.of(
                        new Primary(term(), replicas.get(record.getPrimary()).node()))
                : Optional.empty();
    }

    /**
     * The newest term with a reported primary, even if that primary was removed; 0: none. A replica that comes back
     * without its data ignores primaries of earlier terms.
     */
    public Term term() {
        return new Term(message().getTerm());
    }

    /**
     * The wanted number of voters of this partition, if an administrator has overridden the table's number by adding or
     * removing a voter; 0 if the table's number applies.
     */
    public int replicasWanted() {
        return message().getReplicasWanted();
    }

    /** Whether the partition is in forced recovery: its Raft group does not yet consist of the survivor alone. */
    public boolean recovering() {
        return record.getRecovering();
    }

    /**
     * The parent from which this partition is being split off; empty if this is not the child of a split in progress. A
     * split is over when the child has reported a primary.
     */
    public Optional<PartitionId> splittingFrom() {
        return message().hasParent() && message().getTerm() == 0
                ? Optional.of(id.sibling(message().getParent()))
                : Optional.empty();
    }

    /**
     * Whether an administrator has placed this partition's learners, so that the table's learner counts do not apply.
     */
    public boolean keepsLearners() {
        return record.getKeepsLearners();
    }

    /** Whether an administrator has moved a replica or the primary since the table's last rebalance command. */
    public boolean isPlacedByHand() {
        return record.getPlacedByHand();
    }

    public NodeId preferredPrimary() {
        return replicas.get(0).node();
    }

    public List<NodeId> voters() {
        return withRole(ReplicaInfo.Role.VOTER);
    }

    public List<NodeId> learners() {
        return withRole(ReplicaInfo.Role.LEARNER);
    }

    public boolean isHeldBy(NodeId node) {
        for (ReplicaInfo replica : replicas) {
            if (replica.node().equals(node)) {
                return true;
            }
        }
        return false;
    }

    /** @param reported the new primary; its term must be newer than that of every earlier report */
    public PartitionInfo withPrimary(Primary reported) {
        var next = record.toBuilder();
        next.getPartitionBuilder().setTerm(reported.term().value());
        return placed(next, replicas, initialVoters(), Optional.of(reported));
    }

    /**
     * Returns an empty Raft group on other nodes that takes the place of this one. All terms of the new group are above
     * those of this one. So if the group is a table's coordinator, the partitions accept its turns.
     *
     * @param table the partition's table, as {@link TableInfo#afterReplacedCoordinator} has returned it
     */
    public PartitionInfo replacedOn(List<NodeId> voters, TableInfo table) {
        Term first = Term.firstOfRecoveryEpoch(table.message().getRecoveries());
        var next = bootstrapped(id, voters).record.toBuilder();
        next.getPartitionBuilder().setTerm(first.value());
        return new PartitionInfo(next.build());
    }

    /** The nodes that are learners when the Raft group is bootstrapped. */
    public List<NodeId> initialLearners() {
        return record.getInitialLearnersList().stream().map(NodeId::new).toList();
    }

    /** Returns a copy of a new partition with one more learner, which is a member from the start. */
    public PartitionInfo withInitialLearner(NodeId node) {
        return new PartitionInfo(
                        record.toBuilder().addInitialLearners(node.value()).build())
                .with(ReplicaInfo.learner(node));
    }

    public PartitionInfo withSlots(SlotRange slots) {
        var next = record.toBuilder();
        next.getPartitionBuilder().setFirstSlot(slots.first()).setLastSlot(slots.last());
        return new PartitionInfo(next.build());
    }

    /**
     * Creates the child of a split of this partition, with replicas on the same nodes. The child's initial voters may
     * vote before they have its data.
     */
    PartitionInfo child(int number, SlotRange slots) {
        var next = record.toBuilder().clearInitialLearners();
        next.getPartitionBuilder()
                .setPartition(number)
                .setParent(id.partition())
                .clearTerm();
        return placed(next, replicas, voters(), Optional.empty()).withSlots(slots);
    }

    public PartitionInfo withReplicasWanted(int wanted) {
        var next = record.toBuilder();
        next.getPartitionBuilder().setReplicasWanted(wanted);
        return new PartitionInfo(next.build());
    }

    public PartitionInfo withKeepsLearners(boolean keeps) {
        return new PartitionInfo(record.toBuilder().setKeepsLearners(keeps).build());
    }

    public PartitionInfo withPlacedByHand(boolean byHand) {
        return new PartitionInfo(record.toBuilder().setPlacedByHand(byHand).build());
    }

    public PartitionInfo withRecovering(boolean recovering) {
        return new PartitionInfo(record.toBuilder().setRecovering(recovering).build());
    }

    /** Returns a copy with one more replica, which is last in the order of preference. */
    public PartitionInfo with(ReplicaInfo added) {
        var more = new ArrayList<>(replicas);
        more.add(added);
        return withReplicas(more);
    }

    /**
     * Returns a copy in which the replica on {@code promoted.node()} has the role {@code promoted.role()}. The replica
     * keeps its position in the order of preference.
     */
    public PartitionInfo withRole(ReplicaInfo promoted) {
        var changed = replicas.stream()
                .map(replica -> replica.node().equals(promoted.node()) ? promoted : replica)
                .toList();
        return withReplicas(changed);
    }

    /** Returns a copy in which the replica on {@code node} is a learner, and last in the order of preference. */
    public PartitionInfo withDemoted(NodeId node) {
        return withRole(ReplicaInfo.learner(node)).withOrder(node, replicas.size());
    }

    /**
     * Returns a copy without the replica on {@code gone}. If that replica was an initial voter, the partition cannot be
     * bootstrapped again.
     */
    public PartitionInfo without(NodeId gone) {
        var fewer = replicas.stream()
                .filter(replica -> !replica.node().equals(gone))
                .toList();
        return withReplicas(fewer);
    }

    /**
     * Returns a copy that is in forced recovery: it has only the replica on {@code survivor}, as a voter. The Raft
     * group does not have this membership until the reconciler forces it. The partition cannot be bootstrapped again.
     */
    public PartitionInfo recovering(NodeId survivor) {
        var left = List.of(ReplicaInfo.voter(survivor));
        return placed(record.toBuilder().setRecovering(true).clearKeepsLearners(), left, List.of(), primary());
    }

    /**
     * Returns a copy in which the replica on {@code node} is at {@code position} in the order of preference. Position 0
     * is the preferred primary.
     */
    public PartitionInfo withOrder(NodeId node, int position) {
        var moved = replica(node).orElseThrow();
        var others = new ArrayList<>(replicas);
        others.remove(moved);
        others.add(Math.min(position, others.size()), moved);
        return withReplicas(others);
    }

    public Optional<ReplicaInfo> replica(NodeId node) {
        return replicas.stream().filter(replica -> replica.node().equals(node)).findFirst();
    }

    private List<NodeId> withRole(ReplicaInfo.Role role) {
        return replicas.stream()
                .filter(replica -> replica.role() == role)
                .map(ReplicaInfo::node)
                .toList();
    }

    private PartitionInfo withReplicas(List<ReplicaInfo> changed) {
        return placed(record.toBuilder(), changed, initialVoters(), primary());
    }

    /**
     * Builds a partition with these replicas. The primary is kept only if it is among the replicas, and the initial
     * voters only if all of them are.
     */
    private static PartitionInfo placed(
            PartitionRecord.Builder record,
            List<ReplicaInfo> replicas,
            List<NodeId> initialVoters,
            Optional<Primary> primary) {
        var partition =
                record.clearInitialVoters().clearPrimary().getPartitionBuilder().clearReplicas();
        for (ReplicaInfo replica : replicas) {
            boolean isPrimary = primary.isPresent() && primary.get().node().equals(replica.node());
            if (isPrimary) {
                record.setPrimary(partition.getReplicasCount());
            }
            Role asVoter = isPrimary ? Role.ROLE_PRIMARY : Role.ROLE_SECONDARY;
            partition
                    .addReplicasBuilder()
                    .setNode(replica.node().value())
                    .setRole(replica.role() == ReplicaInfo.Role.VOTER ? asVoter : Role.ROLE_LEARNER);
        }
        List<NodeId> nodes = replicas.stream().map(ReplicaInfo::node).toList();
        if (nodes.containsAll(initialVoters)) {
            initialVoters.forEach(voter -> record.addInitialVoters(nodes.indexOf(voter)));
        }
        return new PartitionInfo(record.build());
    }
}
