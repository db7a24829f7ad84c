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
 *
 * <p>Slowness alone should not make an election fail. A failed election costs each voter an fsync and more messages, so on
 * an overloaded node every failure would cause the next. Three rules make that rare:
 *
 * <ul>
 *   <li>When votes are late, the candidate requests them again in the same term. Only a rejection or a change in the
 *       reachability of a voter makes it start over.
 *   <li>Two replicas do not grant each other's pre-votes ({@link #goesFirst}). Otherwise both would become candidates
 *       and split the vote whenever a message takes longer than {@link RaftConfig#staggerNanos}.
 *   <li>A replica that has granted a rival's pre-vote or vote does not stand against that rival with the help of a third
 *       voter ({@link #yieldsToRival}). The rival is usually about to win, or has won and is only slow to say so.
 * </ul>
 */
final class Election {
    private static final long NEVER = RaftNode.NEVER;

    /**
     * After more rejections by voters on which it does not count, a candidate starts over. Otherwise two candidates would
     * wait for ever for a third voter that grants pre-votes, but cannot write its vote.
     */
    private static final int MAX_IGNORED_REJECTIONS = 4;

    /**
     * A replica yields to a rival for this many timeouts, which take at least 2 s by default. After that, the rival counts
     * as stuck, although its node is reachable.
     */
    private static final int MAX_YIELDS = 3;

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

    /** How often this replica has sent pre-votes, or repeated its vote request, since the group last had a primary. */
    private int attempts;

    private final Set<NodeId> votes = new HashSet<>();
    /** The newest committed entry that another voter has reported in its response to a pre-vote. */
    private Term reportedCommitTerm = Term.ZERO;

    private LogIndex reportedCommitIndex = LogIndex.ZERO;
    /**
     * For a pre-candidate, the reachable voters that have not responded yet. For a candidate, the voters on which it
     * counts: those that have granted its pre-vote, or all voters in a primary transfer.
     */
    private final Set<NodeId> awaitedVoters = new HashSet<>();

    /** The request that a candidate repeats at each timeout; null if the next timeout starts a pre-vote instead. */
    private PeerMessage.RequestVote voteRequest;
    /** How often {@link #voteRequest} has been rejected. */
    private int rejections;
    /** When this replica cast the vote that is being persisted; NEVER if there is none. */
    private long votedAt = NEVER;
    /** The last rival whose pre-vote or vote this replica has granted since the group last had a primary, or null. */
    private NodeId supportedRival;
    /** How many timeouts have passed since the group last had a primary, at which this replica yielded to a rival. */
    private int yields;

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
        if (granted && goesFirst(from, preVote)) {
            granted = false;
            if (awaitedVoters.contains(from)) {
                // The rival may have started after this replica's pre-vote was sent.
                ready.early().add(new Ready.Outgoing(from, ownPreVote()));
            }
        }
        if (granted) {
            supportedRival = from;
        }
        var reply =
                new PeerMessage.PreVoteReply(state.term(), granted, state.log().termAt(raft.commit()), raft.commit());
        ready.sendLate(from, reply);
    }

    /**
     * Whether this pre-candidate stands instead of a rival with the same log: their pre-votes have crossed and it is
     * the preferred voter, or it has the rival's response and is about to become a candidate. A replica that cannot be
     * elected does not block the rival for long, because the rival's response ends the first condition.
     */
    private boolean goesFirst(NodeId rival, PeerMessage.PreVote preVote) {
        var voters = state.membership().voters();
        return raft.role() == Status.Role.PRE_CANDIDATE
                && electionAt != NEVER
                && preVote.equals(ownPreVote())
                && (awaitedVoters.contains(rival)
                        ? voters.indexOf(self) < voters.indexOf(rival)
                        : mayStartElection() && !yieldsToRival());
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
        var vote = granted ? Optional.of(from) : newTerm ? Optional.<NodeId>empty() : state.votedFor();
        if (newTerm || !vote.equals(state.votedFor())) {
            ready.events().add(raft.ballot(request.term(), vote));
            votedAt = granted ? now : NEVER;
            supportedRival = granted ? from : null;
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
        voteRequest = null;
        electionAt = NEVER;
    }

    /** A vote is sent only when it is durable, so the duration of this replica's fsync does not count as waiting. */
    void onDurable(long now) {
        if (votedAt != NEVER && electionAt != NEVER) {
            electionAt += now - votedAt;
        }
        votedAt = NEVER;
    }

    /**
     * A node has become reachable or unreachable. A voter may come back with a disk that was restored to an earlier
     * state, which only a pre-vote can detect.
     */
    void onReachabilityChanged(NodeId node) {
        if (state.membership().isVoter(node)) {
            voteRequest = null;
        }
    }

    /** Whether responses to a pre-vote or a vote request are outstanding, and will decide how this replica continues. */
    boolean awaitsVotes() {
        boolean awaitsPreVotes = raft.role() == Status.Role.PRE_CANDIDATE && !awaitedVoters.isEmpty() && !hasMajority();
        return electionAt != NEVER && (awaitsPreVotes || voteRequest != null);
    }

    /** See {@link RaftNode#electionAttempts}. */
    int attempts() {
        return attempts;
    }

    /** The group has a primary again, so the next election starts without a backoff. */
    void resetBackoff() {
        attempts = 0;
        supportedRival = null;
        yields = 0;
    }

    /** Counts an attempt, and schedules the next one with exponential backoff. */
    private void backOff(long now) {
        startTimeout(new Backoff(config.electionRetryNanos(), 8 * config.electionRetryNanos()).delay(attempts++), now);
    }

    /** Schedules the next attempt after between one and two times {@code nanos}. */
    private void startTimeout(long nanos, long now) {
        electionAt = now + nanos + jitter.below(nanos);
    }

    // ---- as a candidate -----------------------------------------------------------------------------------------

    /** Starts or repeats the election if it is scheduled for {@code due} or earlier. Not for a primary. */
    void wakeUp(long due, Ready ready, long now) {
        if (due >= electionAt) {
            var membership = state.membership();
            if (raft.isPrimaryReachable()
                    || !membership.isVoter(self)
                    || !rules.mayLead(state.term(), state.log().lastTerm())
                    || raft.reachableVoters(membership) < rules.quorum(membership)) {
                electionAt = NEVER;
            } else if (rules.promiseBinds(promiseUntil, now)) {
                electionAt = promiseUntil;
            } else if (raft.role() == Status.Role.PRE_CANDIDATE && mayStartElection()) {
                if (yieldsToRival()) {
                    yields++;
                    startPreVote(ready, now);
                } else {
                    // The other voters had enough time to respond.
                    startElection(false, ready, now);
                }
            } else if (voteRequest != null) {
                backOff(now);
                requestVotes(voteRequest, ready.early());
            } else {
                startPreVote(ready, now);
            }
        }
    }

    private void startPreVote(Ready ready, long now) {
        raft.becomePreCandidate();
        votes.clear();
        votes.add(self);
        if (now < eagerUntil) {
            startTimeout(config.commitNoticeNanos() / 4 + 1, now);
        } else {
            backOff(now);
        }
        var membership = state.membership();
        if (rules.quorum(membership) == 1 && mayStartElection()) {
            winAlone(ready, now);
            return;
        }
        awaitedVoters.clear();
        membership.voters().stream()
                .filter(voter -> !voter.equals(self) && !raft.unreachable.contains(voter))
                .forEach(awaitedVoters::add);
        requestVotes(ownPreVote(), ready.early());
    }

    private PeerMessage.PreVote ownPreVote() {
        return new PeerMessage.PreVote(
                state.term(), state.log().lastIndex(), state.log().lastTerm());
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
        if (mayStartElection() && !yieldsToRival() && (awaitedVoters.isEmpty() || isNew)) {
            eagerUntil = Long.MIN_VALUE;
            startElection(false, ready, now);
        }
    }

    /** Whether this pre-candidate supports a reachable rival, which has not granted its pre-vote in return. */
    private boolean yieldsToRival() {
        return supportedRival != null
                && !votes.contains(supportedRival)
                && !raft.unreachable.contains(supportedRival)
                && yields < MAX_YIELDS;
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
            startElection(true, ready, now);
        }
    }

    private void startElection(boolean transfer, Ready ready, long now) {
        raft.becomeCandidate();
        awaitedVoters.clear();
        awaitedVoters.addAll(transfer ? state.membership().voters() : votes);
        votes.clear();
        votes.add(self);
        var term = state.term().next();
        var log = state.log();
        ready.events().add(raft.ballot(term, Optional.of(self)));
        votedAt = now;
        supportedRival = null;
        rejections = 0;
        startTimeout(config.electionRetryNanos(), now);
        voteRequest = new PeerMessage.RequestVote(term, log.lastIndex(), log.lastTerm(), transfer);
        // Request votes only after our own vote is durable.
        requestVotes(voteRequest, ready.late());
    }

    void onVoteReply(NodeId from, PeerMessage.VoteReply reply, Ready ready, long now) {
        if (raft.enterIfNewer(reply.term(), ready, now) || raft.role() != Status.Role.CANDIDATE) {
            return;
        }
        if (!reply.granted() && (awaitedVoters.contains(from) || ++rejections > MAX_IGNORED_REJECTIONS)) {
            // The other voters may still elect this replica, until the timeout.
            voteRequest = null;
        } else if (reply.granted() && reply.term().equals(state.term())) {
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

    /** Sends a request to the reachable voters whose votes are missing. */
    private void requestVotes(PeerMessage message, List<Ready.Outgoing> out) {
        for (var voter : state.membership().voters()) {
            if (!votes.contains(voter) && !raft.unreachable.contains(voter)) {
                out.add(new Ready.Outgoing(voter, message));
            }
        }
    }
}
