package io.aitta.raft;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import java.util.Optional;

/**
 * The receiving side of a snapshot transfer: decides whether this replica needs a snapshot, responds to the primary's
 * offers, and decides whether a fetched snapshot may be installed. {@link PrimaryRole} makes the offers, and
 * {@link RaftNode} installs.
 *
 * <p>A replica that merely lags may accept entries instead of a snapshot. A replica that has no data, has diverged, or
 * runs on a restored disk accepts no entries until it has installed a snapshot. The state of this class is lost in a
 * crash.
 */
final class SnapshotReceiver {
    private final PersistentState state;
    private final Jitter jitter;

    /**
     * Whether this replica has a committed entry that a primary of a later recovery epoch lacks, because the group was
     * recovered by force without this replica. Its data cannot be trusted until a snapshot has replaced it.
     */
    private boolean diverged;
    /** The term of the primary from which a snapshot was last fetched. */
    private Term fetchTerm = Term.ZERO;
    /** The term of the primary whose snapshot was last installed. The committed entries agree with that primary's log. */
    private Term installedTerm = Term.ZERO;
    /**
     * The minimum index of a snapshot that a replica without data may install. An older snapshot may lack entries that
     * were committed before the primary knew that this replica has no data. Empty until an offer shows that the primary
     * knows of the missing data.
     */
    private Optional<LogIndex> minIndex = Optional.empty();
    /**
     * The random id of the snapshot request made after a disk restore, or 0 if there is none. An offer with a different
     * id may predate the request.
     */
    private long requestId;

    SnapshotReceiver(PersistentState state, Jitter jitter) {
        this.state = state;
        this.jitter = jitter;
    }

    /** Whether the replica must install a snapshot before it accepts entries. */
    boolean needsSnapshot() {
        return state.isBlank() || isLogUntrusted();
    }

    /** Whether the next snapshot replaces the log, even its committed entries. */
    boolean isLogUntrusted() {
        return diverged || isDiskRestored();
    }

    /** The request id for the primary to echo, or 0 if there is no request. */
    long requestId() {
        return requestId;
    }

    /** Requests a snapshot because the disk was restored. The request travels with the next replies to the primary. */
    void request(BinlogEvent.VoteLost lost, Ready ready) {
        requestId = 1 + jitter.below(Long.MAX_VALUE - 1);
        minIndex = Optional.empty();
        ready.effects().add(new Effect.VoteLost(state.log().lastIndex(), lost.acknowledged()));
    }

    /** Records that the primary of {@code term} has a log that conflicts with an entry that is committed here. */
    void markDiverged(Term term, LogIndex commit) {
        Invariant.check(
                isOfEarlierRecoveryEpoch(commit, term), "a primary of term %s would cut committed %s", term, commit);
        diverged = true;
    }

    /**
     * Called on first contact with the primary of a newer term, which may not know yet that this replica has no data.
     */
    void onNewPrimary() {
        minIndex = Optional.empty();
    }

    /** Responds to an offer from the current primary, and fetches the snapshot if needed. */
    void onOffer(NodeId from, PeerMessage.SnapshotOffer offer, LogIndex commit, Ready ready) {
        // If our commit index is from an earlier recovery epoch, the logs may or may not agree up to it. This
        // primary's own snapshot ends in such an epoch too, as long as it needs this replica to commit its first entry.
        diverged |=
                isOfEarlierRecoveryEpoch(commit, offer.term()) && !offer.term().equals(installedTerm);
        boolean agrees = !needsSnapshot();
        boolean isResponse = agrees || offer.snapshotRequest() == requestId;
        if ((state.isBlank() || isDiskRestored()) && isResponse && minIndex.isEmpty()) {
            minIndex = Optional.of(offer.index());
            if (isDiskRestored()) {
                ready.events().add(new BinlogEvent.VoteLost(from, offer.term(), offer.index(), false));
            }
        }
        ready.sendLate(
                from,
                new PeerMessage.AppendReply(
                        offer.term(), offer.sentNanos(), agrees, agrees ? commit : LogIndex.ZERO, requestId));
        if (isResponse && (!agrees || offer.index().isAfter(commit))) {
            fetchTerm = offer.term();
            ready.effects().add(new Effect.FetchSnapshot(from));
        }
    }

    /** Whether a fetched snapshot may be installed. If not, it must be discarded. */
    boolean mayInstall(Input.SnapshotReady snapshot, LogIndex commit) {
        // A diverged replica has acknowledged nothing in this recovery epoch, so any snapshot is new enough. For any
        // other replica, a snapshot that has a higher index but ends in an earlier term has entries that a forced
        // recovery has discarded.
        boolean advances = isLogUntrusted()
                || snapshot.index().isAfter(commit)
                        && !state.log().termAt(commit).isNewerThan(snapshot.term());
        boolean goesFarEnough = isDiskRestored()
                ? minIndex.isPresent()
                : !state.isBlank()
                        || minIndex.filter(least -> !least.isAfter(snapshot.index()))
                                .isPresent();
        // A replica that installed a snapshot without a membership could neither vote nor stand for election.
        boolean hasMembership = !membershipAfter(snapshot).equals(Membership.NONE);
        // If the group was recovered by force during the transfer, the new primary may lack some of the snapshot's
        // entries.
        boolean isOutdated = fetchTerm.isOfEarlierRecoveryEpochThan(state.term());
        return advances && goesFarEnough && hasMembership && !isOutdated;
    }

    /**
     * The membership in effect once the snapshot is installed. An empty snapshot carries no membership, so the log's
     * base membership is used. A replica with a restored disk may get an empty snapshot, because the primary may have
     * applied nothing yet and need this replica's acknowledgements to continue.
     *
     * <p>If the log was trimmed, its base membership may be newer than the initial membership. The group's first entry
     * corrects the membership before the replica applies an entry or regains its vote.
     */
    Membership membershipAfter(Input.SnapshotReady snapshot) {
        boolean isEmpty = isDiskRestored() && snapshot.index().equals(LogIndex.ZERO);
        return isEmpty ? state.log().baseMembership() : snapshot.membership();
    }

    void onInstalled() {
        installedTerm = fetchTerm;
        diverged = false;
        minIndex = Optional.empty();
        requestId = 0;
    }

    /** Whether the disk was restored to an earlier state and no snapshot has replaced its data yet. */
    private boolean isDiskRestored() {
        return state.voteLost().filter(lost -> !lost.hasSnapshot()).isPresent();
    }

    private boolean isOfEarlierRecoveryEpoch(LogIndex index, Term term) {
        return state.log().termAt(index).isOfEarlierRecoveryEpochThan(term);
    }
}
