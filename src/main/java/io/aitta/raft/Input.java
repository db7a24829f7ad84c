package io.aitta.raft;

import io.aitta.common.NodeId;
import java.util.List;
import java.util.Optional;

/** An input to the Raft state machine. */
public sealed interface Input {
    /** Bootstraps the group with this membership. Does nothing if the replica knows a membership already. */
    record Bootstrap(Membership membership) implements Input {}

    /**
     * Joins an existing group instead of bootstrapping one. The replica may be a former member that lost its votes, so
     * it ignores primaries with a term below {@code atLeast}. Does nothing if the replica already has newer state.
     */
    record Join(Term atLeast) implements Input {}

    /**
     * The group has committed this entry, or a later one. If the log has it, it is applied. A replica whose log ends
     * before it does not stand for election. The step has no events.
     */
    record Committed(LogIndex index, Term term) implements Input {}

    /**
     * A split has just created the group, whose replicas start at slightly different times. The one beside the parent's
     * primary stands for election at once, and the others give it a head start.
     */
    record Forked(boolean isFavorite) implements Input {}

    /** Appends a batch to the log. The same step yields {@link Effect.Accepted} or {@link Effect.Declined}. */
    record Propose(byte[] batch) implements Input {}

    record Receive(NodeId from, PeerMessage message) implements Input {}

    /**
     * The timer for {@link RaftNode#wakeAtNanos()} has fired. Early, late or spurious wake-ups are harmless.
     *
     * @param dueNanos the time for which the timer was set. Later timeouts do not expire, even if their time has passed
     *     while this input was queued, because their responses may be queued behind it
     */
    record WakeUp(long dueNanos) implements Input {
        /** Lets all timeouts expire whose time has passed. */
        public WakeUp() {
            this(Long.MAX_VALUE);
        }
    }

    /** The failure detector's view of a peer. Every peer counts as reachable until it is reported otherwise. */
    record PeerReachable(NodeId peer) implements Input {}

    record PeerUnreachable(NodeId peer) implements Input {}

    /**
     * Renew the lease with one round of messages, because a read has found it expired. There is no response except the
     * new lease.
     */
    record ConfirmLease() implements Input {}

    /**
     * Transfer the primary role to {@code target}, or to the best voter. Declined immediately if that is impossible.
     * Otherwise {@link Status} shows the outcome: another primary, or this one again after a timeout.
     */
    record TransferPrimary(Optional<NodeId> target) implements Input {}

    /** The same step yields {@link Effect.Accepted} or {@link Effect.Declined}. */
    record ChangeMembership(Change change) implements Input {}

    /**
     * The majority is permanently lost: make {@code survivors}, which include this replica, the whole group, and start
     * an election. Entries that only the lost replicas had are lost. Declined if not all survivors are members, or if a
     * majority can be reached.
     */
    record Recover(List<NodeId> survivors) implements Input {
        public Recover {
            survivors = List.copyOf(survivors);
        }
    }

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
     * @param trimTo the entries up to this one are no longer retained
     * @param snapshotTo a peer that lacks this entry gets a snapshot, because that is cheaper than the entries
     */
    record StoreFlushed(LogIndex index, Term term, LogIndex trimTo, LogIndex snapshotTo) implements Input {
        /** All entries are retained, and are sent to the peers that lack them. */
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

        /** A learner, or a voter other than the primary itself, leaves. */
        record Remove(NodeId node) implements Change {}
    }
}
