package io.aitta.topology.reconciler;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.raft.GroupStatus;
import io.aitta.raft.GroupStatus.Peer;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import io.aitta.topology.Epoch;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;

/**
 * The state of a partition's group, as reported by its primary. The orchestrator learns about groups only from these
 * reports.
 *
 * @param serving whether the primary has committed an entry of its own term, and no primary transfer is in progress
 * @param transferring whether a primary transfer is in progress; writes are not accepted meanwhile
 * @param settled whether the last membership change is committed, so that another may start
 * @param slowedFor the learner for which writes are throttled; null if there is none
 * @param peers the primary's view of each other member, whether voter or learner
 * @param epoch the topology epoch that the primary's node knew when it started this report. From then on, the node
 *     rejects commands that this topology does not allow ({@link MoveSteps#allows}). Commands that it accepted before
 *     are included in the report, because the report waits behind them in the replica's queue
 */
public record PartitionReport(
        PartitionId partition,
        NodeId primary,
        Term term,
        boolean serving,
        boolean transferring,
        boolean settled,
        @Nullable NodeId slowedFor,
        LogIndex commit,
        LogIndex last,
        Membership membership,
        Map<NodeId, Peer> peers,
        Epoch epoch) {
    /**
     * Creates a report from the primary's Raft state. The replica does not know the topology epoch, so its node sets
     * that afterwards with {@link #withEpoch}.
     *
     * @param slowedFor the learner for which writes are throttled; null if there is none
     */
    public static PartitionReport of(
            PartitionId partition, NodeId primary, Status status, GroupStatus group, @Nullable NodeId slowedFor) {
        return new PartitionReport(
                partition,
                primary,
                status.term(),
                status.serving(),
                status.transferring(),
                group.settled(),
                slowedFor,
                status.commitIndex(),
                status.lastIndex(),
                status.membership(),
                group.peers(),
                Epoch.ZERO);
    }

    public PartitionReport withEpoch(Epoch known) {
        return new PartitionReport(
                partition,
                primary,
                term,
                serving,
                transferring,
                settled,
                slowedFor,
                commit,
                last,
                membership,
                peers,
                known);
    }

    /** Whether the member is the primary, or the primary can reach it. */
    public boolean isReachable(NodeId member) {
        Peer peer = peers.get(member);
        return member.equals(primary) || peer != null && peer.reachable();
    }

    /** Whether the member is known to be unable to append log entries: it is unreachable, or needs a snapshot. */
    boolean isUnavailable(NodeId member) {
        Peer peer = peers.get(member);
        return !isReachable(member) || peer != null && peer.needsSnapshot();
    }

    /**
     * Whether the member is known to append log entries. A member that has not responded yet is neither working nor
     * {@linkplain #isUnavailable unavailable}: its node is reachable, but its replica may not exist or run.
     */
    boolean isWorking(NodeId member) {
        Peer peer = peers.get(member);
        return member.equals(primary) || peer != null && peer.hasAcknowledged() && !isUnavailable(member);
    }

    /** Says that a member does not respond to the primary, for operators; empty if it does, or is not a member. */
    public Optional<String> whySilent(NodeId member) {
        Peer peer = peers.get(member);
        if (peer == null || peer.reachable() && (peer.hasAcknowledged() || peer.needsSnapshot())) {
            return Optional.empty();
        }
        return Optional.of(
                peer.reachable()
                        ? "node " + member + " is connected, but its replica has not responded"
                        : "node " + member + " does not respond");
    }

    /** Whether the member is known to append log entries, and lacks at most {@code maxLag} of them. */
    public boolean isCaughtUp(NodeId member, long maxLag) {
        Peer peer = peers.get(member);
        return isWorking(member) && (peer == null || last.value() - peer.match().value() <= maxLag);
    }

    /**
     * The log entries that another member lacks. Empty if the member is unreachable and has acknowledged nothing to
     * this primary, which then knows nothing about the member's log.
     */
    public OptionalLong lagOf(NodeId member) {
        Peer peer = peers.get(member);
        return peer == null || !peer.reachable() && !peer.match().isAfter(LogIndex.ZERO)
                ? OptionalLong.empty()
                : OptionalLong.of(Math.max(0, last.value() - peer.match().value()));
    }

    /** Whether a majority of the voters are working, or may still respond. */
    public boolean hasMajority() {
        long unavailable =
                membership.voters().stream().filter(this::isUnavailable).count();
        return membership.voters().size() - unavailable >= membership.majority();
    }

    boolean hasWorkingMajorityOf(Membership members) {
        return members.voters().stream().filter(this::isWorking).count() >= members.majority();
    }
}
