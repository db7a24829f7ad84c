package io.aitta.raft;

import io.aitta.common.NodeId;
import java.util.List;
import java.util.Optional;

/** An input to the Raft state machine. */
public sealed interface Input {
    /**
     * Bootstraps the group with this membership. Does nothing if the replica knows a membership already.
     *
     * @param after all primaries of the group will have later terms than this term, which matters if the group replaces
     *     another one. All initial voters must pass the same term
     */
    record Bootstrap(Membership membership, Term after) implements Input {
        public Bootstrap(Membership membership) {
            this(membership, Term.ZERO);
        }
    }

    /**
     * Joins an existing group instead of bootstrapping a new group. The replica may be a former member whose disk was
     * wiped, and with it the record of its votes, so it ignores primaries with a term below {@code atLeast}. Does
     * nothing if the replica already knows its group, or has reached that term.
     */
    record Join(Term atLeast) implements Input {}

    /**
     * Tells the replica that its group has committed this entry, or a later entry. If the replica's log has the entry,
     * the log is applied up to it. If the log ends before the entry, the replica does not stand for election. The step
     * has no events.
     */
    record Committed(LogIndex index, Term term) implements Input {}

    /**
     * A split has just created the group, whose replicas start at slightly different times.
     *
     * @param isFavorite whether this replica is on the node of the parent partition's primary. It then stands for
     *     election at once, and the other replicas give it a head start
     */
    record Forked(boolean isFavorite) implements Input {}

    /** Appends a batch to the log. It yields {@link Effect.Declined} at once, or {@link Effect.Accepted} when it is durable. */
    record Propose(byte[] batch) implements Input {}

    /** The events of one more step are durable: those of the oldest step for which this input has not come yet. */
    record Durable() implements Input {}

    record Receive(NodeId from, PeerMessage message) implements Input {}

    /**
     * The timer for {@link RaftNode#wakeAtNanos()} has fired. Early, late or spurious wake-ups are harmless.
     *
     * @param dueNanos the time for which the timer was set. Only the timeouts that are due by this time expire. A later
     *     timeout may have passed while this input waited in the mailbox, but it must not expire yet: the response that
     *     would cancel it may be in the mailbox too, behind this input
     */
    record WakeUp(long dueNanos) implements Input {
        /** A wake-up at which every timeout that has passed expires. */
        public WakeUp() {
            this(Long.MAX_VALUE);
        }
    }

    /** The failure detector's view of a peer. Every peer counts as reachable until it is reported otherwise. */
    record PeerReachable(NodeId peer) implements Input {}

    record PeerUnreachable(NodeId peer) implements Input {}

    /**
     * Renew the lease with one round trip to a majority, because a read has found it expired. There is no response
     * except the new lease.
     */
    record ConfirmLease() implements Input {}

    /**
     * Transfer the primary role to {@code target}, or, if that is empty, to the reachable voter with the longest log.
     * Declined immediately if that is impossible. Otherwise {@link Status} shows the outcome: another replica becomes
     * primary, or this replica resumes after a timeout.
     */
    record TransferPrimary(Optional<NodeId> target) implements Input {}

    /** Proposes a membership change, with the same results as {@link Propose}. */
    record ChangeMembership(Change change) implements Input {}

    /**
     * The majority is permanently lost: make this replica the whole group, and start an election. Entries that only
     * other replicas had are lost. Declined if this replica has no data, or is the only voter already.
     *
     * @param after the new recovery epoch is later than both the replica's own recovery epoch and that of this term
     */
    record Recover(Term after) implements Input {}

    /**
     * Response to {@link Effect.ReadLog}; {@code entries} may be fewer than asked, and empty if they could not be read.
     */
    record LogRead(NodeId peer, List<Entry> entries) implements Input {}

    /**
     * Response to {@link Effect.FetchSnapshot}: a snapshot has been stored next to the live data, ready to be
     * installed.
     */
    record SnapshotReady(LogIndex index, Term term, Membership membership) implements Input {}

    /** Response to {@link Effect.FetchSnapshot}: the transfer has failed. */
    record SnapshotFailed() implements Input {}

    /**
     * The store is durable up to {@code index}.
     *
     * @param term the term of the entry at that index; it shows whether a snapshot has replaced the store since
     * @param trimTo the entries up to and including this index are no longer retained
     * @param snapshotTo a peer that lacks the entry at this index gets a snapshot, because that is cheaper than sending
     *     the entries; 0 if a snapshot is never cheaper
     */
    record StoreFlushed(LogIndex index, Term term, LogIndex trimTo, LogIndex snapshotTo) implements Input {
        /** A flush after which all entries are retained, and lagging peers get entries instead of a snapshot. */
        public StoreFlushed(LogIndex index, Term term) {
            this(index, term, LogIndex.ZERO, LogIndex.ZERO);
        }
    }

    /** A single-server membership change: at most one voter is added or removed at a time. */
    sealed interface Change {
        NodeId node();

        record AddLearner(NodeId node) implements Change {}

        /** A learner that has caught up becomes a voter. */
        record Promote(NodeId node) implements Change {}

        /** Removes a learner, or a voter other than the primary, from the group. */
        record Remove(NodeId node) implements Change {}
    }
}
