package io.aitta.raft;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The durable state of a replica, derived entirely from its binlog events. {@link #evolve} does no I/O. It mutates this
 * object and must not be called concurrently.
 */
public final class PersistentState {
    /** The last persisted term and vote. */
    private BinlogEvent.BallotCast ballot = new BinlogEvent.BallotCast(Term.ZERO, Optional.empty(), 0);
    /**
     * Present after the disk was restored to an earlier state, until the replica has all entries that it has
     * acknowledged.
     */
    private Optional<BinlogEvent.VoteLost> voteLost = Optional.empty();

    private LogIndex checkpoint = LogIndex.ZERO;
    private final RaftLog log = new RaftLog();

    public Term term() {
        return ballot.term();
    }

    /** The vote cast in {@link #term}, if any. */
    public Optional<NodeId> votedFor() {
        return ballot.votedFor();
    }

    /** The newest ballot: the term, the vote and the promised lease. */
    public BinlogEvent.BallotCast ballot() {
        return ballot;
    }

    /** Present if the replica lacks entries that it has acknowledged. */
    public Optional<BinlogEvent.VoteLost> voteLost() {
        return voteLost;
    }

    /** The index up to which the store is durable. */
    public LogIndex checkpoint() {
        return checkpoint;
    }

    public RaftLog log() {
        return log;
    }

    public Membership membership() {
        return log.membership();
    }

    /**
     * Whether the replica has no state of any group. Unless it bootstraps the group, such a replica must install a
     * snapshot before it accepts entries. Suppose that it was once a voter, lost its disk, and received the log from
     * the beginning: it would find itself in an old membership, and vote without the entries that it had acknowledged.
     */
    boolean isBlank() {
        return membership().equals(Membership.NONE) && log.base().equals(LogIndex.ZERO);
    }

    /** @throws IllegalStateException if the event cannot follow what came before: the binlog is corrupt */
    public PersistentState evolve(BinlogEvent event) {
        switch (event) {
            case BinlogEvent.Bootstrapped bootstrapped -> log.bootstrap(bootstrapped.membership());
            case BinlogEvent.BallotCast ballot -> castBallot(ballot);
            case BinlogEvent.VoteLost lost -> voteLost = Optional.of(lost);
            case BinlogEvent.Appended appended -> {
                log.append(appended.entries());
                regainVote();
            }
            case BinlogEvent.CheckpointTaken taken -> {
                checkpoint = LogIndex.max(checkpoint, taken.index());
                log.trimTo(taken.keepFrom().plus(-1));
                log.mergeOldSpans();
            }
            case BinlogEvent.SnapshotInstalled installed -> install(installed);
            case BinlogEvent.HistoryTrimmed _, BinlogEvent.HistoryFetched _ -> {}
        }
        return this;
    }

    private void castBallot(BinlogEvent.BallotCast next) {
        Invariant.check(!term().isNewerThan(next.term()), "ballot of term %s in term %s", next.term(), term());
        Invariant.check(
                next.term().isNewerThan(term())
                        || votedFor().isEmpty()
                        || votedFor().equals(next.votedFor()),
                "two votes in term %s: %s, then %s",
                term(),
                votedFor(),
                next.votedFor());
        if (term().isOfEarlierRecoveryEpochThan(next.term())) {
            // Nothing was acknowledged in the new recovery epoch yet.
            voteLost = Optional.empty();
        }
        ballot = next;
    }

    private void regainVote() {
        voteLost = voteLost.filter(lost -> !lost.hasSnapshot()
                || lost.acknowledged().isAfter(log.lastIndex())
                        && !log.lastTerm().isNewerThan(lost.term()));
    }

    /**
     * Whether a snapshot may be installed although it ends before the base of this log, which takes the replica back to
     * an earlier index. This happens if the disk was restored, or if the group was recovered by force from a shorter
     * log than this one.
     *
     * <p>After such a recovery, the snapshot may itself still end in an earlier recovery epoch, because the new primary
     * may need this replica's acknowledgement before it can commit its first entry.
     */
    boolean mayGoBackTo(Term lastOfSnapshot) {
        return voteLost.isPresent()
                || log.baseTerm().isOfEarlierRecoveryEpochThan(lastOfSnapshot)
                || log.lastTerm().isOfEarlierRecoveryEpochThan(term());
    }

    private void install(BinlogEvent.SnapshotInstalled installed) {
        // The log of a restored disk is not trusted.
        boolean agrees = voteLost.isEmpty()
                && log.covers(installed.index())
                && log.termAt(installed.index()).equals(installed.term());
        if (agrees) {
            checkpoint = LogIndex.max(checkpoint, installed.index());
            log.trimTo(installed.index());
        } else {
            Invariant.check(
                    !log.base().isAfter(installed.index()) || mayGoBackTo(installed.term()),
                    "a snapshot of %s after the log began at %s",
                    installed.index(),
                    log.base());
            checkpoint = installed.index();
            log.reset(installed.index(), installed.term(), installed.membership());
            voteLost = voteLost.map(
                    lost -> new BinlogEvent.VoteLost(lost.primary(), lost.term(), lost.acknowledged(), true));
            regainVote();
        }
    }

    /** Restores the state from a checkpoint, instead of from the first event. */
    public static PersistentState restored(
            BinlogEvent.BallotCast ballot,
            Optional<BinlogEvent.VoteLost> voteLost,
            LogIndex checkpoint,
            LogIndex base,
            Term baseTerm,
            Membership baseMembership,
            List<RaftLog.Run> runs,
            Map<LogIndex, Membership> memberships) {
        var state = new PersistentState();
        state.ballot = ballot;
        state.voteLost = voteLost;
        state.checkpoint = checkpoint;
        state.log.reset(base, baseTerm, baseMembership);
        state.log.restore(runs, memberships);
        return state;
    }
}
