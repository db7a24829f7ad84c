package io.aitta.raft;

import io.aitta.common.NodeId;
import java.util.Optional;

/**
 * The predicates on which the protocol's safety rests, in one place. {@link #RAFT} is the only implementation outside
 * of the simulator, which breaks the rules one by one, to prove that its checks find each violation. "Raft" is Ongaro's
 * dissertation (2014).
 */
public class SafetyRules {
    public static final SafetyRules RAFT = new SafetyRules();

    protected SafetyRules() {}

    /**
     * A replica that knows no membership may have been a member before its data was removed. It has then forgotten its
     * earlier votes and acknowledgements, so it must not vote.
     */
    protected boolean mayVote(Membership own) {
        return !own.equals(Membership.NONE);
    }

    /** Raft 3.4: one vote per term. */
    protected boolean voteIsFree(Optional<NodeId> votedFor, NodeId candidate) {
        return votedFor.isEmpty() || votedFor.get().equals(candidate);
    }

    /** Raft 3.6.1: a candidate must hold every committed entry, so its log must end no earlier than the voter's. */
    protected boolean isUpToDate(Term lastTerm, LogIndex lastIndex, RaftLog own) {
        int byTerm = lastTerm.compareTo(own.lastTerm());
        return byTerm > 0 || byTerm == 0 && lastIndex.compareTo(own.lastIndex()) >= 0;
    }

    /**
     * A log that ends in an earlier recovery epoch may belong to a replica that was dropped when the new recovery epoch
     * started. As primary, that replica would restore the state before the recovery.
     */
    protected boolean mayLead(Term term, Term lastOfLog) {
        return !lastOfLog.isOfEarlierRecoveryEpochThan(term);
    }

    /**
     * Raft 6.4.1: a voter that has acknowledged a primary supports no other candidate until that primary's lease has
     * expired.
     */
    protected boolean promiseBinds(long promiseUntilNanos, long nowNanos) {
        return nowNanos < promiseUntilNanos;
    }

    /**
     * The duration of a voter's lease promise. It is the primary's lease duration, even if the voter is configured with
     * a shorter lease.
     */
    protected long promisedNanos(long leaseOfPrimary, long ownLease) {
        return leaseOfPrimary;
    }

    /**
     * Detects a disk that was restored to an earlier state. Such a replica could help to elect a primary that lacks
     * acknowledged entries.
     *
     * <p>An append says up to which index this replica has acknowledged the primary's log. The disk was restored if the
     * replica has no trace of that acknowledgement: it has never seen the primary's term, or its log ends before that
     * index, or its log differs from the primary's at or before that index.
     */
    protected boolean isDiskRestored(Term ownTerm, RaftLog log, PeerMessage.Append append) {
        var acknowledged = append.acknowledged();
        var previous = append.previousIndex();
        boolean hasAnotherEntry = !previous.isAfter(acknowledged)
                && log.covers(previous)
                && !log.termAt(previous).equals(append.previousTerm());
        return acknowledged.isAfter(LogIndex.ZERO)
                && (append.term().isNewerThan(ownTerm) || acknowledged.isAfter(log.lastIndex()) || hasAnotherEntry);
    }

    /**
     * Raft 3.6.3: an elected primary has every committed entry. If disks were restored, a majority may lack a committed
     * entry, and could elect a replica without it. So a voter rejects a candidate whose log ends before an entry that
     * the voter knows to be committed.
     */
    protected boolean mayHold(Term lastTerm, LogIndex lastIndex, Term committedTerm, LogIndex committed) {
        int byTerm = lastTerm.compareTo(committedTerm);
        return byTerm > 0 || byTerm == 0 && lastIndex.compareTo(committed) >= 0;
    }

    /**
     * Raft 3.5, the log matching property: a replica appends entries only if the entry before them has the same term as
     * at the primary.
     */
    protected boolean agrees(RaftLog log, LogIndex previousIndex, Term previousTerm) {
        return log.termAt(previousIndex).equals(previousTerm);
    }

    /** Raft 3.6.2: entries of earlier terms are committed only together with one of the primary's own. */
    protected boolean mayCommitByCount(Term entryTerm, Term primaryTerm) {
        return entryTerm.equals(primaryTerm);
    }

    /** Raft 3.8: a vote or an acknowledgement is sent only after the state that it rests on is durable. */
    protected boolean waitsForDisk(PeerMessage promise) {
        return true;
    }

    /**
     * Raft 10.2.1: a primary may send an entry while it writes the entry, but counts its own copy only when that is
     * durable. No replica applies an entry before then either, or its store could get ahead of its binlog.
     */
    protected LogIndex lastCommittable(LogIndex durable, LogIndex last) {
        return durable;
    }

    /** The quorum size. */
    protected int quorum(Membership membership) {
        return membership.majority();
    }

    /**
     * Raft 4.1 with the correction of 2015: a membership change may start only when the previous change and an entry of
     * the primary's own term are both committed.
     */
    protected boolean changeMayBegin(LogIndex lastChange, LogIndex termStart, LogIndex commit) {
        return !lastChange.isAfter(commit) && !termStart.isAfter(commit);
    }

    /** Raft 6.4: a new primary knows the commit index only after it has committed an entry of its own term. */
    protected boolean mayServe(LogIndex termStart, LogIndex commit, boolean transferSent) {
        return !termStart.isAfter(commit) && !transferSent;
    }

    /**
     * Raft 6.4: a voter confirms a primary while it is in that primary's term. It has then voted for no successor. A voter in
     * an older term may have lost its data, and with that its memory of a vote.
     */
    protected boolean confirms(Term ofVoter, Term ofPrimary) {
        return ofVoter.equals(ofPrimary);
    }

    /** Raft 6.4: a successor may have been elected since a voter has answered a probe that was sent before the read arrived. */
    protected boolean probeCounts(long probe, long lastProbeBeforeRead) {
        return probe > lastProbeBeforeRead;
    }
}
