package io.aitta.orchestrator.topology;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.raft.Term;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * A partition with its replicas.
 *
 * @param replicas in order of election preference: the first is the preferred primary; at least one, no node twice
 * @param initialVoters the first voters, in their order. Empty once one of them was removed: its node might come back
 *     without its data, and must not bootstrap the group again
 * @param primary the last reported primary, one of the replicas; it may have changed since
 * @param term the newest term with a reported primary, even if that primary was removed. A replica that comes back
 *     without its data ignores primaries of earlier terms. 0: none was reported
 * @param replicasWanted number of voters, if an administrator has added or removed one; 0: as many as the table wants
 * @param recovering whether it is in forced recovery, and its survivors do not know yet that they are the whole group
 * @param keepsLearners whether an administrator has chosen its learners. It then keeps them, whatever numbers its table
 *     wants
 */
public record PartitionInfo(
        PartitionId id,
        List<ReplicaInfo> replicas,
        List<NodeId> initialVoters,
        Optional<Primary> primary,
        Term term,
        int replicasWanted,
        boolean recovering,
        boolean keepsLearners) {
    public PartitionInfo {
        if (primary.isPresent() && primary.get().term().isNewerThan(term)) {
            throw new IllegalArgumentException("partition " + id + " of " + primary.get() + " with term " + term);
        }
        replicas = List.copyOf(replicas);
        initialVoters = List.copyOf(initialVoters);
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

    /** A partition that is not in recovery. */
    public PartitionInfo(
            PartitionId id,
            List<ReplicaInfo> replicas,
            List<NodeId> initialVoters,
            Optional<Primary> primary,
            int replicasWanted) {
        this(
                id,
                replicas,
                initialVoters,
                primary,
                primary.map(Primary::term).orElse(Term.ZERO),
                replicasWanted,
                false,
                false);
    }

    /** A new partition without a primary. */
    public static PartitionInfo bootstrapped(PartitionId id, List<NodeId> voters) {
        return new PartitionInfo(id, voters.stream().map(ReplicaInfo::voter).toList(), voters, Optional.empty(), 0);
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

    /** @param reported has a newer term than all earlier reports */
    public PartitionInfo withPrimary(Primary reported) {
        return new PartitionInfo(
                id,
                replicas,
                initialVoters,
                Optional.of(reported),
                reported.term(),
                replicasWanted,
                recovering,
                keepsLearners);
    }

    public PartitionInfo withReplicasWanted(int wanted) {
        return new PartitionInfo(id, replicas, initialVoters, primary, term, wanted, recovering, keepsLearners);
    }

    public PartitionInfo withKeepsLearners(boolean keeps) {
        return new PartitionInfo(id, replicas, initialVoters, primary, term, replicasWanted, recovering, keeps);
    }

    public PartitionInfo withRecovering(boolean recovering) {
        return new PartitionInfo(id, replicas, initialVoters, primary, term, replicasWanted, recovering, keepsLearners);
    }

    /** With one more replica, the last in the order. */
    public PartitionInfo with(ReplicaInfo added) {
        var more = new ArrayList<>(replicas);
        more.add(added);
        return new PartitionInfo(id, more, initialVoters, primary, term, replicasWanted, recovering, keepsLearners);
    }

    /** With another role for the replica on {@code promoted.node()}, which keeps its place in the order. */
    public PartitionInfo withRole(ReplicaInfo promoted) {
        var changed = replicas.stream()
                .map(replica -> replica.node().equals(promoted.node()) ? promoted : replica)
                .toList();
        return new PartitionInfo(id, changed, initialVoters, primary, term, replicasWanted, recovering, keepsLearners);
    }

    /**
     * Without the replica on {@code gone}. If that was an initial voter, the partition cannot be bootstrapped again.
     */
    public PartitionInfo without(NodeId gone) {
        var fewer = replicas.stream()
                .filter(replica -> !replica.node().equals(gone))
                .toList();
        List<NodeId> initial = initialVoters.contains(gone) ? List.of() : initialVoters;
        var reported = primary.filter(current -> !current.node().equals(gone));
        return new PartitionInfo(id, fewer, initial, reported, term, replicasWanted, recovering, keepsLearners);
    }

    /**
     * A copy with only the replicas on {@code survivors}, as voters. They do not know this yet. The partition cannot be
     * bootstrapped again.
     */
    public PartitionInfo recovering(Set<NodeId> survivors) {
        var left = replicas.stream()
                .map(ReplicaInfo::node)
                .filter(survivors::contains)
                .map(ReplicaInfo::voter)
                .toList();
        var reported = primary.filter(current -> survivors.contains(current.node()));
        return new PartitionInfo(id, left, List.of(), reported, term, replicasWanted, true, false);
    }

    /** With the replica on {@code node} at {@code position} in the order, counted from 0. */
    public PartitionInfo withOrder(NodeId node, int position) {
        var moved = replica(node).orElseThrow();
        var others = new ArrayList<>(replicas);
        others.remove(moved);
        others.add(Math.min(position, others.size()), moved);
        return new PartitionInfo(id, others, initialVoters, primary, term, replicasWanted, recovering, keepsLearners);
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
}
