package io.aitta.raft;

import io.aitta.common.Backoff;
import io.aitta.common.NodeId;
import io.aitta.raft.RoleChange.Reason;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * A replica's part in elections: for whom it votes, when it stands for election, and how it counts votes.
 * {@link RaftNode} has the role, and the diagram of its transitions. The state of this class is lost in a crash.
 *
 * <p>Slowness alone should not make an election fail. A failed election costs each voter an fsync and more messages, so
 * on an overloaded node each failed election would make the next one fail too. Three rules make that rare:
 *
 * <ul>
 *   <li>When votes are late, the candidate requests them again in the same term. Only a rejection or a change in the
 *       reachability of a voter makes it start over.
 *   <li>Two replicas do not grant each other's pre-votes ({@link #takesPrecedenceOver}). Otherwise both would become
 *       candidates and split the vote whenever a message takes longer than {@link RaftConfig#staggerNanos}.
 *   <li>A replica that has granted a rival's pre-vote or vote does not stand against that rival with the help of a third
 *       voter ({@link #yieldsToRival}). The rival is usually about to win, or has won and is only slow to say so.
 * </ul>
 */
final class Election {
    private static final long NEVER = RaftNode.NEVER;

    /**
     * A candidate starts over with a pre-vote after more than this many rejections by voters that are not in
     * {@link #awaitedVoters}. Otherwise two candidates that reject each other would wait forever for a third voter that
     * grants pre-votes, but cannot write its vote to disk.
     */
    private static final int MAX_IGNORED_REJECTIONS = 4;

    /**
     * The number of election timeouts for which a replica yields to a rival candidate ({@link #yieldsToRival}). They
     * take at least 2 s by default. After that, the rival is considered stuck, although its node is reachable.
     */
    private static final int MAX_YIELDS = 3;

    private final RaftNode raft;
    private final RaftConfig config;
    private final NodeId self;
    private final PersistentState state;
    private final SafetyRules rules;
    private final Jitter jitter;

    /**
     * The end of this replica's lease promise, in monotonic nanoseconds. Until then, it rejects pre-votes and vote
     * requests, except in a primary transfer.
     */
    private long promiseUntil = Long.MIN_VALUE;
    /**
     * The time at which this replica starts or repeats an election, unless it hears from a primary first;
     * {@link #NEVER} if no election is scheduled.
     */
    private long electionAt = NEVER;

    /**
     * Until this time, pre-votes are repeated at short intervals and without backoff, because a split has just created
     * the group and the other voters may not have started yet.
     */
    private long eagerUntil = Long.MIN_VALUE;

    /** How often this replica has sent pre-votes, or repeated its vote request, since the group last had a primary. */
    private int attempts;

    private final Set<NodeId> votes = new HashSet<>();
    /**
     * The term and index of the newest entry that is known to be committed, from a voter's response to a pre-vote or
     * from {@link Input.Committed}. This replica supports no candidate whose log ends before that entry.
     */
    private Term reportedCommitTerm = Term.ZERO;

    private LogIndex reportedCommitIndex = LogIndex.ZERO;
    /**
     * For a pre-candidate, the reachable voters that have not responded to its pre-vote yet. For a candidate, the
     * voters whose votes it expects: the voters that granted its pre-vote, or all voters in a primary transfer.
     */
    private final Set<NodeId> awaitedVoters = new HashSet<>();

    /** The request that a candidate repeats at each timeout; null if the next timeout starts a pre-vote instead. */
    private PeerMessage.@Nullable RequestVote voteRequest;
    /** How often {@link #voteRequest} has been rejected. */
    private int rejections;
    /**
     * The time at which this replica cast the vote that is now being persisted; {@link #NEVER} if no vote is being
     * persisted.
     */
    private long votedAt = NEVER;
    /** The last rival whose pre-vote or vote this replica has granted since the group last had a primary, or null. */
    private @Nullable NodeId supportedRival;
    /** How often this replica has yielded to a rival at an election timeout, since the group last had a primary. */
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

    /** Cancels the lease promise. This is safe only if the primary is known to have released its lease. */
    void releasePromise() {
        promiseUntil = Long.MIN_VALUE;
    }

    void onPreVote(NodeId from, PeerMessage.PreVote preVote, Ready ready, long now) {
        if (raft.isPrimary() && state.term().isOfEarlierRecoveryEpochThan(preVote.term())) {
            // A forced recovery took place while this replica was unreachable.
            raft.becomeSecondary(Optional.empty(), Reason.FORCED_RECOVERY.cause(), ready);
        }
        if (raft.isKnownPrimary(from)) {
            // The primary is asking for votes, so it must have restarted and lost its role.
            raft.losePrimary(Reason.PRIMARY_CAMPAIGNS.cause(from), now);
        } else if (raft.knownPrimary().isPresent() && preVote.lastTerm().isNewerThan(state.term())) {
            // The sender has an entry of a newer term, so a later primary was elected, and the known primary (possibly
            // this replica) is outdated. This pre-vote may be the only evidence that ever arrives, because all peers
            // that this replica knows may have moved to other nodes. The sender's current term would not be proof: the
            // sender may be a failed candidate that has left the group.
            raft.becomeSecondary(Optional.empty(), Reason.NEWER_TERM.cause(from), ready);
            schedule(now);
        }
        boolean granted = preVote.term().compareTo(state.term()) >= 0
                && !raft.isPrimary()
                && !raft.isPrimaryReachable()
                && mayVoteFor(from, preVote.lastTerm(), preVote.lastIndex())
                && rules.mayLead(preVote.term(), preVote.lastTerm())
                && !rules.promiseBinds(promiseUntil, now)
                && rules.isUpToDate(preVote.lastTerm(), preVote.lastIndex(), state.log());
        if (granted && takesPrecedenceOver(from, preVote)) {
            granted = false;
            if (awaitedVoters.contains(from)) {
                // The rival may have started after this replica's pre-vote was sent.
                ready.messages().add(new Ready.Outgoing(from, ownPreVote()));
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
     * Whether this pre-candidate takes precedence over a rival with the same term and log, and so rejects the rival's
     * pre-vote. It does in two cases:
     *
     * <ul>
     *   <li>The two pre-votes have crossed, and this replica comes earlier in the order of voters. This case ends when
     *       the rival's response arrives, so a replica that cannot be elected does not block the rival for long.
     *   <li>The rival has responded already, and this replica is about to become a candidate.
     * </ul>
     */
    private boolean takesPrecedenceOver(NodeId rival, PeerMessage.PreVote preVote) {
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
        boolean isNewBallot = newTerm || !vote.equals(state.votedFor());
        if (isNewBallot) {
            ready.events().add(raft.ballot(request.term(), vote));
            votedAt = granted ? now : NEVER;
            supportedRival = granted ? from : null;
        }
        // A pre-candidate of the same term withdraws too, or it could depose the rival that it has just elected.
        if (newTerm || isNewBallot && raft.role() == Status.Role.PRE_CANDIDATE) {
            var reason = request.transfer() ? Reason.TRANSFER_TO : Reason.OTHER_CANDIDATE;
            raft.becomeSecondary(Optional.empty(), reason.cause(from), ready);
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

    /**
     * Schedules an election at exactly this time. Unlike {@link #schedule}, it adds no delay in favor of the preferred
     * voters.
     */
    void scheduleAt(long time) {
        electionAt = time;
    }

    /**
     * Schedules the next election. Voters are staggered in preference order, so that the later voters do not compete
     * with the most preferred voter.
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
        if (raft.role() != Status.Role.SECONDARY || raft.knownPrimary().isPresent()) {
            return;
        }
        raft.setCampaignCause(Reason.SPLIT.cause());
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
            raft.losePrimary(Reason.PRIMARY_RESIGNED.cause(from), now);
        }
    }

    /** Ends this replica's candidacy, if any, and cancels the scheduled election. */
    void cancel() {
        votes.clear();
        voteRequest = null;
        electionAt = NEVER;
    }

    /**
     * Postpones the election timeout by the time that it took to persist this replica's vote. The vote or vote request
     * is sent only after that fsync, so the other replicas have had no chance to respond during it.
     */
    void onDurable(long now) {
        if (votedAt != NEVER && electionAt != NEVER) {
            electionAt += now - votedAt;
        }
        votedAt = NEVER;
    }

    /**
     * Called when a node has become reachable or unreachable. If the node is a voter, a candidate starts over with a
     * pre-vote: the voter may come back with a disk that was restored to an earlier state, which only a pre-vote can
     * detect.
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

    /**
     * Starts or repeats the election if it is scheduled for {@code due} or earlier. Must not be called on a primary.
     */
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
                requestVotes(voteRequest, ready.messages());
            } else {
                startPreVote(ready, now);
            }
        }
    }

    private void startPreVote(Ready ready, long now) {
        raft.becomePreCandidate(ready);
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
        requestVotes(ownPreVote(), ready.messages());
    }

    private PeerMessage.PreVote ownPreVote() {
        return new PeerMessage.PreVote(
                state.term(), state.log().lastIndex(), state.log().lastTerm());
    }

    void onPreVoteReply(NodeId from, PeerMessage.PreVoteReply reply, Ready ready, long now) {
        if (raft.enterIfNewer(from, reply.term(), ready, now) || raft.role() != Status.Role.PRE_CANDIDATE) {
            return;
        }
        noteCommitted(reply.committedTerm(), reply.committed());
        awaitedVoters.remove(from);
        if (reply.granted()) {
            votes.add(from);
        }
        // Wait for all reachable voters, even after a majority has granted the pre-vote: a voter that has not responded
        // yet may know of more committed entries. That is not needed in a group that has just been created.
        boolean isNew = state.log().lastIndex().equals(LogIndex.ZERO) || now < eagerUntil;
        if (mayStartElection() && !yieldsToRival() && (awaitedVoters.isEmpty() || isNew)) {
            eagerUntil = Long.MIN_VALUE;
            startElection(false, ready, now);
        }
    }

    /**
     * Whether this pre-candidate holds back its own election. It does if it has granted the pre-vote or vote of a
     * reachable rival, and that rival has not granted this replica's pre-vote in return.
     */
    private boolean yieldsToRival() {
        return supportedRival != null
                && !votes.contains(supportedRival)
                && !raft.unreachable.contains(supportedRival)
                && yields < MAX_YIELDS;
    }

    /**
     * Whether this pre-candidate may become a candidate. A replica whose disk was restored to an earlier state may not.
     * It still requests pre-votes, because if it was the primary, that tells the other voters that it has lost the
     * role.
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
        if (fromPrimary && isAble && raft.role() == Status.Role.SECONDARY) {
            releasePromise();
            raft.setCampaignCause(Reason.TRANSFER_FROM.cause(from));
            startElection(true, ready, now);
        }
    }

    private void startElection(boolean transfer, Ready ready, long now) {
        raft.becomeCandidate(ready);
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
        if (raft.enterIfNewer(from, reply.term(), ready, now) || raft.role() != Status.Role.CANDIDATE) {
            return;
        }
        if (!reply.granted() && (awaitedVoters.contains(from) || ++rejections > MAX_IGNORED_REJECTIONS)) {
            // Stop repeating the request, so that the next timeout starts a new pre-vote. Until then, the other voters
            // may still elect this replica.
            voteRequest = null;
        } else if (reply.granted() && reply.term().equals(state.term())) {
            votes.add(from);
            if (hasMajority()) {
                raft.becomePrimary(state.term(), ready.messages(), ready, now);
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
