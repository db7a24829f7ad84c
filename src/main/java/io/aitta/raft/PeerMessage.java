package io.aitta.raft;

import java.util.List;

/** Messages between the replicas of a group. {@code term} is the sender's term. */
public sealed interface PeerMessage {
    Term term();

    /** Asks whether the receiver would vote for the sender in the next term. Changes nothing at the receiver. */
    record PreVote(Term term, LogIndex lastIndex, Term lastTerm) implements PeerMessage {}

    /**
     * @param committedTerm the term of the last entry that the sender knows to be committed
     * @param committed the index of that entry
     */
    record PreVoteReply(Term term, boolean granted, Term committedTerm, LogIndex committed) implements PeerMessage {}

    /** @param transfer whether the primary of the previous term has released its lease in favour of the sender */
    record RequestVote(Term term, LogIndex lastIndex, Term lastTerm, boolean transfer) implements PeerMessage {}

    record VoteReply(Term term, boolean granted) implements PeerMessage {}

    /**
     * Sends entries and the commit index of the primary. The acknowledgements renew the primary's lease.
     *
     * @param sentNanos the primary's monotonic clock at send time, echoed in the reply
     * @param leaseNanos how long the primary may serve reads after an acknowledgement, and how long the voter promises
     *     not to vote for another candidate
     * @param acknowledged the index up to which the receiver has confirmed in this term that the logs agree
     */
    record Append(
            Term term,
            long sentNanos,
            long leaseNanos,
            LogIndex acknowledged,
            LogIndex previousIndex,
            Term previousTerm,
            List<Entry> entries,
            LogIndex commitIndex)
            implements PeerMessage {}

    /**
     * @param sentNanos echoed from the request; {@link Long#MIN_VALUE} if this is not a reply to a message of
     *     {@code term}
     * @param index if {@code accepted}, the index up to which the logs agree. Otherwise the index from which the
     *     primary should send entries again, or {@link LogIndex#ZERO} to ask for a snapshot
     * @param snapshotRequest the snapshot request id of a replica whose disk was restored, otherwise 0
     */
    record AppendReply(Term term, long sentNanos, boolean accepted, LogIndex index, long snapshotRequest)
            implements PeerMessage {
        AppendReply(Term term, long sentNanos, boolean accepted, LogIndex index) {
            this(term, sentNanos, accepted, index, 0);
        }
    }

    /**
     * The receiver lacks entries that are no longer in the sender's log, and should fetch a snapshot of its store.
     *
     * @param leaseNanos as in {@link Append}
     * @param index everything that was committed before {@code term} is at or below this index; the sender's store may
     *     not have applied it yet
     * @param snapshotRequest the request id from the receiver's last {@link AppendReply} that requested a snapshot; 0
     *     if there was none
     */
    record SnapshotOffer(Term term, long sentNanos, long leaseNanos, LogIndex index, long snapshotRequest)
            implements PeerMessage {}

    /**
     * The primary has released its lease. The receiver should start an election immediately, without waiting for
     * promises to expire.
     */
    record TransferNow(Term term) implements PeerMessage {}

    /** The sender is no longer primary and has no lease. The others should elect a new primary. */
    record Resigned(Term term) implements PeerMessage {}
}
