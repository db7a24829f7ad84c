package io.aitta.raft;

import io.aitta.common.Backoff;
import io.aitta.common.NodeId;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * A replica's part in elections: for whom it votes, when it stands, and how it counts votes. {@link RaftNode} has the role,
 * and the diagram of its transitions. The state of this class is lost in a crash.
 */
final class Election {
    private static final long NEVER = RaftNode.NEVER;

    private final RaftNode raft;
    private final RaftConfig config;
    private final NodeId self;
    private final PersistentState state;
    private final SafetyRules rules;
    private final Jitter jitter;

    /** Until this time, this replica votes only for the primary to which it has promised a lease. */
    private long promiseUntil = Long.MIN_VALUE;
    /** When this replica starts an election, unless it hears from a primary first. */
    private long electionAt = NEVER;

    /** Until this time, pre-votes are repeated quickly, because the other voters are only just starting. */
    private long eagerUntil = Long.MIN_VALUE;

    private int failedElections;
    private final Set<NodeId> votes = new HashSet<>();
    /** The newest committed entry that another voter has reported in its response to a pre-vote. */
    private Term reportedCommitTerm = Term.ZERO;

    private LogIndex reportedCommitIndex = LogIndex.ZERO;
    /** Reachable voters that have not responded to the pre-vote yet. */
    private final Set<NodeId> awaitedVoters = new HashSet<>();

    Election(RaftNode raft, Jitter jitter) {
        this.raft = raft;
        this.config = raft.config;
        this.self = raft.self;
        this.state = raft.state;
        this.rules = raft.rules;
        this.jitter = jitter;
    }

    // ---- as a voter ---------------------------------------------------------------------------------------------

    /** Promises a primary not to help another candidate before this time. */
    void promiseUntil(long time) {
        promiseUntil = Math.max(promiseUntil, time);
    }

    /** Only when the primary is known to have released its lease. */
    void releasePromise() {
        promiseUntil = Long.MIN_VALUE;
    }

    void onPreVote(NodeId from, PeerMessage.PreVote preVote, Ready ready, long now) {
        if (raft.isPrimary() && state.term().isOfEarlierRecoveryEpochThan(preVote.term())) {
            // A forced recovery took place while this replica was unreachable.
            raft.becomeFollower(Optional.empty());
        }
        if (raft.isKnownPrimary(from)) {
            // The primary is asking for votes, so it must have restarted and lost its role.
            raft.losePrimary(now);
        }
        boolean granted = preVote.term().compareTo(state.term()) >= 0
                && !raft.isPrimary()
                && !raft.isPrimaryReachable()
                && mayVoteFor(from, preVote.lastTerm(), preVote.lastIndex())
                && rules.mayLead(preVote.term(), preVote.lastTerm())
                && !rules.promiseBinds(promiseUntil, now)
                && rules.isUpToDate(preVote.lastTerm(), preVote.lastIndex(), state.log());
        var reply =
                new PeerMessage.PreVoteReply(state.term(), granted, state.log().termAt(raft.commit()), raft.commit());
        ready.sendLate(from, reply);
    }

    void onRequestVote(NodeId from, PeerMessage.RequestVote request, Ready ready, long now) {
        boolean newTerm = request.term().isNewerThan(state.term());
        boolean bound = !request.transfer() && (rules.promiseBinds(promiseUntil, now) || raft.holdsLease(now));
        if (state.term().isNewerThan(request.term())
                || bound
                || !mayVoteFor(from, request.lastTerm(), request.lastIndex())) {
            ready.sendLate(from, new PeerMessage.VoteReply(state.term(), false));
            return;
        }
        boolean granted = (newTerm || rules.voteIsFree(state.votedFor(), from))
                && rules.mayLead(request.term(), request.lastTerm())
                && rules.isUpToDate(request.lastTerm(), request.lastIndex(), state.log());
        if (newTerm || granted) {
            var vote = granted ? Optional.of(from) : newTerm ? Optional.<NodeId>empty() : state.votedFor();
            ready.events().add(raft.ballot(request.term(), vote));
        }
        if (newTerm) {
            raft.becomeFollower(Optional.empty());
        }
        if (!raft.isPrimary() && raft.knownPrimary().isEmpty()) {
            schedule(now + (granted ? config.electionRetryNanos() : 0));
        }
        ready.sendLate(from, new PeerMessage.VoteReply(request.term(), granted));
    }

    /**
     * Whether this replica may vote for a candidate. If its disk was restored to an earlier state, it only votes for
     * the primary to which it has acknowledged the lost entries, or for a candidate with log entries of a later term.
     */
    private boolean mayVoteFor(NodeId candidate, Term lastTerm, LogIndex lastIndex) {
        boolean lacksNothing = state.voteLost()
                .map(lost -> lastTerm.isNewerThan(lost.term())
                        || lost.primary().equals(candidate)
                                && !lost.acknowledged().isAfter(lastIndex))
                .orElse(true);
        return lacksNothing
                && rules.mayHold(lastTerm, lastIndex, reportedCommitTerm, reportedCommitIndex)
                && rules.mayVote(state.membership());
    }

    void noteCommitted(Term term, LogIndex index) {
        if (!rules.mayHold(reportedCommitTerm, reportedCommitIndex, term, index)) {
            reportedCommitTerm = term;
            reportedCommitIndex = index;
        }
    }

    // ---- when to stand ------------------------------------------------------------------------------------------

    /** When this replica starts or repeats an election; {@link RaftNode#NEVER} if none is scheduled. */
    long dueAt() {
        return electionAt;
    }

    /** Unlike {@link #schedule}, this gives no other voter a head start. */
    void scheduleAt(long time) {
        electionAt = time;
    }

    /**
     * Schedules the next election. Voters are staggered in preference order, so that they do not compete with the
     * first.
     */
    void schedule(long earliest) {
        schedule(earliest, state.membership());
    }

    void schedule(long earliest, Membership membership) {
        int rank = membership.voters().indexOf(self);
        if (rank >= 0 && !raft.isPrimary()) {
            long jittered = rank == 0 ? 0 : jitter.below(Math.max(1, config.staggerNanos() / 2));
            electionAt = Math.max(earliest, promiseUntil) + rank * config.staggerNanos() + jittered;
        }
    }

    void forked(boolean isFavorite, long now) {
        if (raft.role() != Status.Role.FOLLOWER || raft.knownPrimary().isPresent()) {
            return;
        }
        if (isFavorite) {
            eagerUntil = now + config.leaseNanos();
            electionAt = now;
        } else {
            schedule(now + config.electionRetryNanos());
        }
    }

    void onResigned(NodeId from, PeerMessage.Resigned resigned, long now) {
        if (resigned.term().equals(state.term()) && raft.isKnownPrimary(from)) {
            releasePromise();
            raft.losePrimary(now);
        }
    }

    /** Ends the candidacy, if there is one, and cancels the next. */
    void cancel() {
        votes.clear();
        electionAt = NEVER;
    }

    /** The group has a primary again, so the next election starts without a backoff. */
    void resetBackoff() {
        failedElections = 0;
    }

    // ---- as a candidate -----------------------------------------------------------------------------------------

    /** Starts the election if it is due. Not for a primary. */
    void wakeUp(Ready ready, long now) {
        if (now >= electionAt) {
            var membership = state.membership();
            if (raft.isPrimaryReachable()
                    || !membership.isVoter(self)
                    || !rules.mayLead(state.term(), state.log().lastTerm())
                    || raft.reachableVoters(membership) < rules.quorum(membership)) {
                electionAt = NEVER;
            } else if (rules.promiseBinds(promiseUntil, now)) {
                electionAt = promiseUntil;
            } else if (raft.role() == Status.Role.PRE_CANDIDATE && mayStartElection()) {
                // The other voters had enough time to respond.
                electionAt = now + config.electionRetryNanos() + jitter.below(config.electionRetryNanos());
                startElection(false, ready);
            } else {
                startPreVote(ready, now);
            }
        }
    }

    private void startPreVote(Ready ready, long now) {
        raft.becomePreCandidate();
        votes.clear();
        votes.add(self);
        long pause = now < eagerUntil
                ? config.commitNoticeNanos() / 4 + 1
                : new Backoff(config.electionRetryNanos(), 8 * config.electionRetryNanos()).delay(failedElections++);
        electionAt = now + pause + jitter.below(pause);
        var membership = state.membership();
        if (rules.quorum(membership) == 1 && mayStartElection()) {
            winAlone(ready, now);
            return;
        }
        awaitedVoters.clear();
        membership.voters().stream()
                .filter(voter -> !voter.equals(self) && !raft.unreachable.contains(voter))
                .forEach(awaitedVoters::add);
        var log = state.log();
        sendToVoters(new PeerMessage.PreVote(state.term(), log.lastIndex(), log.lastTerm()), ready.early());
    }

    void onPreVoteReply(NodeId from, PeerMessage.PreVoteReply reply, Ready ready, long now) {
        if (raft.enterIfNewer(reply.term(), ready, now) || raft.role() != Status.Role.PRE_CANDIDATE) {
            return;
        }
        noteCommitted(reply.committedTerm(), reply.committed());
        awaitedVoters.remove(from);
        if (reply.granted()) {
            votes.add(from);
        }
        // A voter that has not responded yet may know of more committed entries, unless the group has just been
        // created.
        boolean isNew = state.log().lastIndex().equals(LogIndex.ZERO) || now < eagerUntil;
        if (mayStartElection() && (awaitedVoters.isEmpty() || isNew)) {
            if (now < eagerUntil) {
                eagerUntil = now;
                electionAt = now + config.electionRetryNanos();
            }
            startElection(false, ready);
        }
    }

    /**
     * Whether this replica may stand for election. If its disk was restored to an earlier state, it may not, but it
     * still asks for pre-votes: if it was the primary, the others must learn that it is not any more.
     */
    private boolean mayStartElection() {
        var log = state.log();
        return hasMajority()
                && state.voteLost().isEmpty()
                && rules.mayHold(log.lastTerm(), log.lastIndex(), reportedCommitTerm, reportedCommitIndex);
    }

    void onTransferNow(NodeId from, PeerMessage.TransferNow transfer, Ready ready, long now) {
        boolean fromPrimary = transfer.term().equals(state.term()) && raft.isKnownPrimary(from);
        boolean isAble = state.membership().isVoter(self) && state.voteLost().isEmpty();
        if (fromPrimary && isAble && raft.role() == Status.Role.FOLLOWER) {
            releasePromise();
            electionAt = now + config.electionRetryNanos() + jitter.below(config.electionRetryNanos());
            startElection(true, ready);
        }
    }

    private void startElection(boolean transfer, Ready ready) {
        raft.becomeCandidate();
        votes.clear();
        votes.add(self);
        var term = state.term().next();
        var log = state.log();
        ready.events().add(raft.ballot(term, Optional.of(self)));
        // Request votes only after our own vote is durable.
        sendToVoters(new PeerMessage.RequestVote(term, log.lastIndex(), log.lastTerm(), transfer), ready.late());
    }

    void onVoteReply(NodeId from, PeerMessage.VoteReply reply, Ready ready, long now) {
        if (raft.enterIfNewer(reply.term(), ready, now)) {
            return;
        }
        if (raft.role() == Status.Role.CANDIDATE
                && reply.granted()
                && reply.term().equals(state.term())) {
            votes.add(from);
            if (hasMajority()) {
                raft.becomePrimary(state.term(), ready.early(), ready, now);
            }
        }
    }

    /** A single voter needs no other votes. But messages of the new term must wait until its own vote is durable. */
    private void winAlone(Ready ready, long now) {
        var term = state.term().next();
        ready.events().add(raft.ballot(term, Optional.of(self)));
        raft.becomePrimary(term, ready.late(), ready, now);
    }

    private boolean hasMajority() {
        var membership = state.membership();
        return membership.voters().stream().filter(votes::contains).count() >= rules.quorum(membership);
    }

    private void sendToVoters(PeerMessage message, List<Ready.Outgoing> out) {
        for (var voter : state.membership().voters()) {
            if (!voter.equals(self) && !raft.unreachable.contains(voter)) {
                out.add(new Ready.Outgoing(voter, message));
            }
        }
    }
}
