package io.aitta.raft;

import io.aitta.common.NodeId;

/** Work that the actor does for {@link RaftNode}, in addition to persisting events and sending messages. */
public sealed interface Effect {
    /** The entries from {@code from} to {@code to}, inclusive, are committed: apply them in order, now. */
    record Apply(LogIndex from, LogIndex to) implements Effect {}

    /**
     * The oldest proposal or membership change that had no result yet is durable in the log at {@code index}. The entry might never
     * commit, so on {@link Apply}, check that the entry at this index still has {@code term}.
     */
    record Accepted(LogIndex index, Term term) implements Effect {}

    /**
     * The input of this step (a proposal, primary transfer, membership change or forced recovery) was rejected, and has
     * had no effect.
     */
    record Declined(Reason reason, String message) implements Effect {}

    /**
     * Read entries for {@code peer} from the binlog, starting at {@code from}: about {@code maxBytes}, but at least one
     * entry.
     */
    record ReadLog(NodeId peer, LogIndex from, LogIndex to, int maxBytes) implements Effect {}

    /** Starts or resumes a snapshot transfer from {@code from}. Ignored while such a transfer is in progress. */
    record FetchSnapshot(NodeId from) implements Effect {}

    /**
     * Replaces the store's data with the fetched snapshot. This happens before the events of the step are persisted.
     */
    record InstallSnapshot(LogIndex index) implements Effect {}

    /** Discards the fetched snapshot, for example because the replica has caught up without it. */
    record DiscardSnapshot() implements Effect {}

    /**
     * Warns operators that the disk was restored to an earlier state. Emitted on every startup until a snapshot is
     * installed.
     */
    record VoteLost(LogIndex lastIndex, LogIndex acknowledged) implements Effect {}

    enum Reason {
        NOT_PRIMARY,
        /** Too few voters can be reached. */
        NO_QUORUM,
        /** The forced recovery has already been carried out. */
        ALREADY_RECOVERED,
        /** The primary is transferring its role. Requests should wait for the new primary. */
        TRANSFERRING,
        /** Too many entries are uncommitted. Retry after the next commit. */
        WINDOW_FULL,
        /**
         * An earlier membership change is not committed yet, or the primary has not committed an entry of its own term.
         */
        CHANGE_IN_PROGRESS,
        NOT_A_MEMBER,
        ALREADY_A_MEMBER,
        NOT_CAUGHT_UP,
        /** The primary cannot remove itself, nor transfer its role to itself. */
        IS_PRIMARY
    }
}
