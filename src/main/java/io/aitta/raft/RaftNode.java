package io.aitta.raft;

import io.aitta.common.Backoff;
import io.aitta.common.NodeId;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;

/**
 * One replica's part in its group: Raft with pre-vote, leases and elections that start from a failure detector instead
 * of from missing heartbeats, so that an idle group sends nothing.
 *
 * <p>It is a deterministic state machine. State that must survive a crash is in {@link PersistentState} and changes
 * only by events. The other state is here and is lost in a crash. {@link Ready} describes the order of work. Not
 * thread-safe.
 *
 * <pre>
 *              an election is due                     a majority would vote         a majority voted
 *  FOLLOWER ------------------------------> PRE_CANDIDATE -----------------> CANDIDATE -----------> PRIMARY
 *     ^  \________________ TransferNow from the primary ________________________/                      |
 *     |________________________ a primary of this or a newer term, or any newer term ________________|
 * </pre>
 */
public final class RaftNode {
    static final long NEVER = Long.MAX_VALUE;

    final RaftConfig config;
    final NodeId self;
    final PersistentState state;
    final SafetyRules rules;
    /** Peers that are unreachable according to the failure detector. */
    final Set<NodeId> unreachable = new HashSet<>();

    private final Jitter jitter;
    private final SnapshotReceiver snapshots;
    private Status.Role role = Status.Role.FOLLOWER;
    /** The primary of the persisted term, if known. */
    private Optional<NodeId> knownPrimary = Optional.empty();
    /**
     * The index up to which entries were released for applying; never after the end of the log. It only decreases with
     * a snapshot that replaces an untrusted log ({@link SnapshotReceiver#isLogUntrusted}).
     */
    private LogIndex commit = LogIndex.ZERO;
    /** The commit index before the current step. The store has applied the log up to there. */
    private LogIndex applied = LogIndex.ZERO;
    /**
     * The commit index that a primary has reported. The entries up to it are applied as soon as they are durable here.
     */
    private LogIndex announcedCommit = LogIndex.ZERO;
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
    /** Not null if and only if the role is PRIMARY. */
    private PrimaryRole primary;

    private boolean persisting;
    /**
     * Whether the last checkpoint may have kept entries for a peer that got a snapshot. After a restart, this is not
     * known.
     */
    private boolean mayHoldEntries = true;

    public RaftNode(RaftConfig config, NodeId self, PersistentState state, Jitter jitter, SafetyRules rules) {
        this.config = config;
        this.self = self;
        this.state = state;
        this.jitter = jitter;
        this.rules = rules;
        this.snapshots = new SnapshotReceiver(state, jitter);
    }

    /**
     * The first step after the binlog was replayed.
     *
     * @param applied the index up to which the store has applied the log. It may be ahead of the binlog if a snapshot
     *     was installed just before a crash
     * @throws IllegalStateException if the store lacks entries that were already removed from the binlog: the store's
     *     data was lost
     */
    public Ready start(long nowNanos, LogIndex applied, Term appliedTerm, Membership appliedMembership) {
        var ready = new Ready();
        var log = state.log();
        // Only a restored disk gets snapshots without a membership. Otherwise, a store without one is empty.
        boolean isSnapshot = state.voteLost().isPresent() || !appliedMembership.equals(Membership.NONE);
        Invariant.check(
                applied.compareTo(log.base()) >= 0 || isSnapshot && state.mayGoBackTo(appliedTerm),
                "the store has applied up to %s, but the binlog begins after %s: the store's data was lost",
                applied,
                log.base());
        var membership = state.membership();
        if (!log.covers(applied) || !log.termAt(applied).equals(appliedTerm)) {
            // An empty snapshot carries no membership.
            membership = applied.equals(LogIndex.ZERO) ? log.baseMembership() : appliedMembership;
            install(applied, appliedTerm, membership, ready, nowNanos);
        }
        commit = applied;
        this.applied = applied;
        announcedCommit = applied;
        boolean everHeardOfPrimary = state.term().isNewerThan(Term.ZERO);
        if (everHeardOfPrimary && !membership.voters().equals(List.of(self))) {
            // Lease promises are not persisted, so assume the longest possible one. Even a replica that does not yet
            // know it is a voter may have made one.
            long lease = Math.max(config.leaseNanos(), state.ballot().leaseNanos());
            promiseUntil = nowNanos + lease + config.driftNanos();
        }
        state.voteLost().filter(lost -> !lost.hasSnapshot()).ifPresent(lost -> snapshots.request(lost, ready));
        scheduleElection(nowNanos, membership);
        persisting = !ready.events().isEmpty();
        return ready;
    }

    /** Advances the state machine by one input. {@code nowNanos} must come from a monotonic clock. */
    public Ready decide(Input input, long nowNanos) {
        Invariant.check(!persisting, "input %s while events are being persisted", input);
        applied = commit;
        var ready = new Ready();
        if (input instanceof Input.Receive receive) {
            receive(receive.from(), receive.message(), ready, nowNanos);
        } else if (input instanceof Input.Propose propose) {
            if (requirePrimary(ready)) {
                primary.propose(propose.batch(), ready, nowNanos);
            }
        } else if (input instanceof Input.WakeUp) {
            wakeUp(ready, nowNanos);
        } else if (input instanceof Input.PeerUnreachable lost) {
            peerUnreachable(lost.peer(), nowNanos);
        } else if (input instanceof Input.PeerReachable reachable) {
            peerReachable(reachable.peer(), ready, nowNanos);
        } else if (input instanceof Input.ConfirmLease) {
            if (primary != null) {
                primary.confirmLease(ready, nowNanos);
            }
        } else if (input instanceof Input.TransferPrimary transfer) {
            if (requirePrimary(ready)) {
                primary.transfer(transfer.target(), ready, nowNanos);
            }
        } else if (input instanceof Input.ChangeMembership change) {
            if (requirePrimary(ready)) {
                primary.change(change.change(), ready, nowNanos);
            }
        } else if (input instanceof Input.LogRead read) {
            if (primary != null) {
                primary.logRead(read, ready, nowNanos);
            }
        } else if (input instanceof Input.Bootstrap bootstrap) {
            bootstrap(bootstrap.membership(), ready, nowNanos);
        } else if (input instanceof Input.Join join) {
            join(join.atLeast(), ready);
        } else if (input instanceof Input.Committed entry) {
            committed(entry.term(), entry.index(), ready);
        } else if (input instanceof Input.Forked forked) {
            forked(forked.isFavorite(), nowNanos);
        } else if (input instanceof Input.Recover recover) {
            recover(recover.survivors(), ready, nowNanos);
        } else if (input instanceof Input.SnapshotReady snapshot) {
            snapshotReady(snapshot, ready, nowNanos);
        } else if (input instanceof Input.StoreFlushed flushed) {
            storeFlushed(flushed, ready, nowNanos);
        }
        persisting = !ready.events().isEmpty();
        return ready;
    }

    /**
     * Must be called when the events of a step are durable and were applied by {@link PersistentState#evolve}. The
     * returned step never has events.
     */
    public Ready persisted(long nowNanos) {
        persisting = false;
        var ready = new Ready();
        applied = commit;
        if (primary != null) {
            primary.onDurable(ready, nowNanos);
        } else {
            commitAnnounced(ready);
        }
        // The entries that this step releases must still be in memory when they are applied.
        state.log().evict(applied, config.residentBytes());
        Invariant.check(ready.events().isEmpty(), "events %s from persisted", ready.events());
        return ready;
    }

    /** Why an {@link Input.Propose} would be declined now; empty if it would be accepted. Changes nothing. */
    public Optional<Effect.Declined> checkProposal() {
        var ready = new Ready();
        return requirePrimary(ready) && primary.mayPropose(ready)
                ? Optional.empty()
                : Optional.of((Effect.Declined) ready.effects().get(0));
    }

    /** The time at which this replica needs the next {@link Input.WakeUp}; {@link Long#MAX_VALUE}: never. */
    public long wakeAtNanos() {
        return primary != null ? primary.wakeAt() : electionAt;
    }

    /** Whether this is a primary that may serve strong reads while its lease is valid. */
    public boolean isServing() {
        return primary != null && primary.isServing();
    }

    /** The primary of this replica's term, or of the newer one that it is about to enter; empty while none is known. */
    public Optional<NodeId> knownPrimary() {
        return knownPrimary;
    }

    public Status status(long nowNanos) {
        boolean isPrimary = primary != null;
        return new Status(
                state.voteLost().isPresent() ? Status.Role.DISK_RESTORED : role,
                state.term(),
                knownPrimary,
                isServing(),
                isPrimary ? primary.leaseUntil() : Long.MIN_VALUE,
                reachableVoters(state.membership()) >= rules.quorum(state.membership()),
                isPrimary && primary.isTransferring(),
                commit,
                state.log().lastIndex(),
                state.log().lastTerm(),
                state.membership());
    }

    /** The state of the group; empty unless this replica is its primary. */
    public Optional<GroupStatus> group() {
        return Optional.ofNullable(primary).map(PrimaryRole::group);
    }

    /** The number of entries that a peer lacks; empty if this replica is not the primary, or does not know. */
    public OptionalLong lagOf(NodeId peer) {
        return primary == null ? OptionalLong.empty() : primary.lagOf(peer);
    }

    // ---- messages from peers ------------------------------------------------------------------------------------

    private void receive(NodeId from, PeerMessage message, Ready ready, long now) {
        // Replies to pre-votes are accepted, because survivors that do not know the new recovery epoch yet are asked
        // for their votes.
        if (message.term().isOfEarlierRecoveryEpochThan(state.term())
                && !(message instanceof PeerMessage.PreVoteReply)) {
            return;
        }
        if (message instanceof PeerMessage.Append append) {
            onAppend(from, append, ready, now);
        } else if (message instanceof PeerMessage.AppendReply reply) {
            if (!enterIfNewer(reply.term(), ready, now) && isOfMyTerm(reply)) {
                primary.onReply(from, reply, ready, now);
            }
        } else if (message instanceof PeerMessage.PreVote preVote) {
            onPreVote(from, preVote, ready, now);
        } else if (message instanceof PeerMessage.PreVoteReply reply) {
            onPreVoteReply(from, reply, ready, now);
        } else if (message instanceof PeerMessage.RequestVote request) {
            onRequestVote(from, request, ready, now);
        } else if (message instanceof PeerMessage.VoteReply reply) {
            onVoteReply(from, reply, ready, now);
        } else if (message instanceof PeerMessage.SnapshotOffer offer) {
            onSnapshotOffer(from, offer, ready, now);
        } else if (message instanceof PeerMessage.TransferNow transfer) {
            onTransferNow(from, transfer, ready, now);
        } else if (message instanceof PeerMessage.Resigned resigned) {
            onResigned(from, resigned, now);
        }
    }

    private boolean isOfMyTerm(PeerMessage.AppendReply reply) {
        return primary != null && reply.term().equals(state.term());
    }

    private void onAppend(NodeId from, PeerMessage.Append append, Ready ready, long now) {
        boolean lacksAcknowledged =
                rules.isDiskRestored(state.term(), state.log().lastIndex(), append.term(), append.acknowledged());
        if (!followSender(from, append.term(), append.leaseNanos(), ready, now)) {
            return;
        }
        if (lacksAcknowledged && !snapshots.needsSnapshot()) {
            var lost = new BinlogEvent.VoteLost(from, append.term(), append.acknowledged(), false);
            ready.events().add(lost);
            snapshots.request(lost, ready);
            reject(from, append, LogIndex.ZERO, ready);
            return;
        }
        if (snapshots.needsSnapshot()) {
            reject(from, append, LogIndex.ZERO, ready);
            return;
        }
        var tryFrom = disagreement(append);
        if (tryFrom.isPresent()) {
            reject(from, append, tryFrom.get(), ready);
            return;
        }
        var log = state.log();
        var previous = append.previousIndex();
        var entries = append.entries();
        int fresh = 0;
        while (fresh < entries.size() && isKnown(entries.get(fresh))) {
            fresh++;
        }
        if (fresh < entries.size()) {
            if (!entries.get(fresh).index().isAfter(commit)) {
                snapshots.markDiverged(append.term(), commit);
                reject(from, append, LogIndex.ZERO, ready);
                return;
            }
            ready.events().add(new BinlogEvent.Appended(List.copyOf(entries.subList(fresh, entries.size()))));
        }
        var matched = LogIndex.max(log.base(), previous.plus(entries.size()));
        ready.sendLate(from, new PeerMessage.AppendReply(append.term(), append.sentNanos(), true, matched));
        announcedCommit = LogIndex.max(announcedCommit, LogIndex.min(append.commitIndex(), matched));
        if (ready.events().isEmpty()) {
            commitAnnounced(ready);
        }
    }

    /**
     * The index from which the primary should send entries again, because the logs may differ before the entries that
     * it sent; empty if the logs agree.
     */
    private Optional<LogIndex> disagreement(PeerMessage.Append append) {
        var log = state.log();
        var previous = append.previousIndex();
        if (previous.isAfter(log.lastIndex())) {
            return Optional.of(log.lastIndex().next());
        }
        if (log.base().isAfter(previous)) {
            // Entries up to the base are committed and therefore the same, unless the group was recovered by force with
            // a shorter log.
            long toBase = log.base().value() - previous.value();
            boolean isTold = append.entries().size() >= toBase;
            return isOfThisRecoveryEpoch(log.base(), append.term()) || isTold
                    ? Optional.empty()
                    : Optional.of(log.base().next());
        }
        if (rules.agrees(log, previous, append.previousTerm())) {
            return Optional.empty();
        }
        if (previous.isAfter(commit)) {
            return Optional.of(startOfTerm(previous));
        }
        snapshots.markDiverged(append.term(), commit);
        return Optional.of(LogIndex.ZERO);
    }

    private boolean isOfThisRecoveryEpoch(LogIndex index, Term term) {
        return !state.log().termAt(index).isOfEarlierRecoveryEpochThan(term);
    }

    /**
     * Accepts the sender of a message as primary, or tells it that its term is over.
     *
     * @return whether the sender is the primary
     */
    private boolean followSender(NodeId from, Term term, long leaseNanos, Ready ready, long now) {
        if (state.term().isNewerThan(term)) {
            // Do not echo the send time. If the sender became primary again in our term, it could mistake this reply
            // for a lease grant, even though the time may come from another process's clock.
            ready.sendLate(from, new PeerMessage.AppendReply(state.term(), PrimaryRole.NO_ACK, false, LogIndex.ZERO));
            return false;
        }
        boolean isNew = term.isNewerThan(state.term());
        Invariant.check(isNew || primary == null, "%s and %s are both primary in term %s", self, from, term);
        if (isNew) {
            snapshots.onNewPrimary();
        }
        if (isNew || state.votedFor().isEmpty() || state.ballot().leaseNanos() != leaseNanos) {
            var vote = isNew ? Optional.of(from) : state.votedFor().or(() -> Optional.of(from));
            ready.events().add(new BinlogEvent.BallotCast(term, vote, leaseNanos));
        }
        becomeFollower(Optional.of(from));
        failedElections = 0;
        long promised = rules.promisedNanos(leaseNanos, config.leaseNanos());
        promiseUntil = Math.max(promiseUntil, now + promised + config.driftNanos());
        if (unreachable.contains(from)) {
            // Accept the message, but keep an election scheduled: the sender is already marked unreachable, so the
            // failure detector will not report it again.
            scheduleElection(now);
        }
        return true;
    }

    private void reject(NodeId from, PeerMessage.Append append, LogIndex tryFrom, Ready ready) {
        var reply =
                new PeerMessage.AppendReply(append.term(), append.sentNanos(), false, tryFrom, snapshots.requestId());
        ready.sendLate(from, reply);
    }

    /**
     * Returns the first uncommitted index of the term at {@code index}, so that the whole conflicting term is replaced
     * in one step. Committed entries cannot conflict.
     */
    private LogIndex startOfTerm(LogIndex index) {
        var log = state.log();
        var term = log.termAt(index);
        var start = index;
        while (start.plus(-1).isAfter(commit) && log.termAt(start.plus(-1)).equals(term)) {
            start = start.plus(-1);
        }
        return LogIndex.max(start, commit.next());
    }

    /** Whether the entry is in the log, or was there and is committed. */
    private boolean isKnown(Entry entry) {
        var log = state.log();
        return log.base().isAfter(entry.index())
                || log.covers(entry.index()) && log.termAt(entry.index()).equals(entry.term());
    }

    private void commitAnnounced(Ready ready) {
        var to = LogIndex.min(announcedCommit, state.log().lastIndex());
        if (to.isAfter(commit)) {
            commitTo(to, ready);
        }
    }

    void commitTo(LogIndex to, Ready ready) {
        ready.effects().add(new Effect.Apply(commit.next(), to));
        commit = to;
        announcedCommit = LogIndex.max(announcedCommit, commit);
    }

    /**
     * The commit index for messages, which are sent before the step's entries are applied. If a secondary applied an entry
     * first, a watcher could see a change that a later strong read at the primary misses.
     */
    LogIndex commitToAnnounce() {
        return applied;
    }

    LogIndex commit() {
        return commit;
    }

    // ---- elections ----------------------------------------------------------------------------------------------

    private void onPreVote(NodeId from, PeerMessage.PreVote preVote, Ready ready, long now) {
        if (primary != null && state.term().isOfEarlierRecoveryEpochThan(preVote.term())) {
            // A forced recovery took place while this replica was unreachable.
            becomeFollower(Optional.empty());
        }
        if (isKnownPrimary(from)) {
            // The primary is asking for votes, so it must have restarted and lost its role.
            knownPrimary = Optional.empty();
            scheduleElection(now);
        }
        boolean granted = preVote.term().compareTo(state.term()) >= 0
                && primary == null
                && !isPrimaryReachable()
                && mayVoteFor(from, preVote.lastTerm(), preVote.lastIndex())
                && rules.mayLead(preVote.term(), preVote.lastTerm())
                && !rules.promiseBinds(promiseUntil, now)
                && rules.isUpToDate(preVote.lastTerm(), preVote.lastIndex(), state.log());
        var reply =
                new PeerMessage.PreVoteReply(state.term(), granted, state.log().termAt(commit), commit);
        ready.sendLate(from, reply);
        if (primary != null) {
            primary.announceTo(from, ready, now);
        }
    }

    private void onPreVoteReply(NodeId from, PeerMessage.PreVoteReply reply, Ready ready, long now) {
        if (enterIfNewer(reply.term(), ready, now) || role != Status.Role.PRE_CANDIDATE) {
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

    private void noteCommitted(Term term, LogIndex index) {
        if (!rules.mayHold(reportedCommitTerm, reportedCommitIndex, term, index)) {
            reportedCommitTerm = term;
            reportedCommitIndex = index;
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

    private void onRequestVote(NodeId from, PeerMessage.RequestVote request, Ready ready, long now) {
        boolean newTerm = request.term().isNewerThan(state.term());
        boolean bound = !request.transfer() && (rules.promiseBinds(promiseUntil, now) || holdsLease(now));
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
            ready.events().add(ballot(request.term(), vote));
        }
        if (newTerm) {
            becomeFollower(Optional.empty());
        }
        if (primary == null && knownPrimary.isEmpty()) {
            scheduleElection(now + (granted ? config.electionRetryNanos() : 0));
        }
        ready.sendLate(from, new PeerMessage.VoteReply(request.term(), granted));
    }

    private boolean holdsLease(long now) {
        return isServing() && now < primary.leaseUntil();
    }

    private void onVoteReply(NodeId from, PeerMessage.VoteReply reply, Ready ready, long now) {
        if (enterIfNewer(reply.term(), ready, now)) {
            return;
        }
        if (role == Status.Role.CANDIDATE && reply.granted() && reply.term().equals(state.term())) {
            votes.add(from);
            if (hasMajority()) {
                becomePrimary(state.term(), ready.early(), ready, now);
            }
        }
    }

    private void onTransferNow(NodeId from, PeerMessage.TransferNow transfer, Ready ready, long now) {
        boolean fromPrimary = transfer.term().equals(state.term()) && isKnownPrimary(from);
        boolean isAble = state.membership().isVoter(self) && state.voteLost().isEmpty();
        if (fromPrimary && isAble && role == Status.Role.FOLLOWER) {
            promiseUntil = Long.MIN_VALUE;
            electionAt = now + config.electionRetryNanos() + jitter.below(config.electionRetryNanos());
            startElection(true, ready);
        }
    }

    private void onResigned(NodeId from, PeerMessage.Resigned resigned, long now) {
        if (resigned.term().equals(state.term()) && isKnownPrimary(from)) {
            promiseUntil = Long.MIN_VALUE;
            knownPrimary = Optional.empty();
            scheduleElection(now);
        }
    }

    /** Advances to a newer term seen in a peer's response, without voting in it. */
    private boolean enterIfNewer(Term term, Ready ready, long now) {
        if (!term.isNewerThan(state.term())) {
            return false;
        }
        ready.events().add(ballot(term, Optional.empty()));
        becomeFollower(Optional.empty());
        scheduleElection(now);
        return true;
    }

    /** A vote in a term. It keeps the lease that was promised to the last primary, which may still be valid. */
    private BinlogEvent.BallotCast ballot(Term term, Optional<NodeId> vote) {
        return new BinlogEvent.BallotCast(term, vote, state.ballot().leaseNanos());
    }

    private void wakeUp(Ready ready, long now) {
        if (primary != null) {
            if (primary.wakeUp(ready, now)) {
                // The primary transfer has failed, and the lease cannot be renewed in this term. A new term is needed.
                becomeFollower(Optional.empty());
                promiseUntil = Long.MIN_VALUE;
                electionAt = now;
            }
        }
        if (primary == null && now >= electionAt) {
            var membership = state.membership();
            if (isPrimaryReachable()
                    || !membership.isVoter(self)
                    || !rules.mayLead(state.term(), state.log().lastTerm())
                    || reachableVoters(membership) < rules.quorum(membership)) {
                electionAt = NEVER;
            } else if (rules.promiseBinds(promiseUntil, now)) {
                electionAt = promiseUntil;
            } else if (role == Status.Role.PRE_CANDIDATE && mayStartElection()) {
                // The other voters had enough time to respond.
                electionAt = now + config.electionRetryNanos() + jitter.below(config.electionRetryNanos());
                startElection(false, ready);
            } else {
                startPreVote(ready, now);
            }
        }
    }

    private void startPreVote(Ready ready, long now) {
        role = Status.Role.PRE_CANDIDATE;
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
                .filter(voter -> !voter.equals(self) && !unreachable.contains(voter))
                .forEach(awaitedVoters::add);
        var log = state.log();
        sendToVoters(new PeerMessage.PreVote(state.term(), log.lastIndex(), log.lastTerm()), ready.early());
    }

    private void startElection(boolean transfer, Ready ready) {
        role = Status.Role.CANDIDATE;
        knownPrimary = Optional.empty();
        votes.clear();
        votes.add(self);
        var term = state.term().next();
        var log = state.log();
        ready.events().add(ballot(term, Optional.of(self)));
        // Request votes only after our own vote is durable.
        sendToVoters(new PeerMessage.RequestVote(term, log.lastIndex(), log.lastTerm(), transfer), ready.late());
    }

    /** A single voter needs no other votes. But messages of the new term must wait until its own vote is durable. */
    private void winAlone(Ready ready, long now) {
        var term = state.term().next();
        ready.events().add(ballot(term, Optional.of(self)));
        becomePrimary(term, ready.late(), ready, now);
    }

    private void becomePrimary(Term term, List<Ready.Outgoing> out, Ready ready, long now) {
        role = Status.Role.PRIMARY;
        knownPrimary = Optional.of(self);
        electionAt = NEVER;
        failedElections = 0;
        votes.clear();
        primary = new PrimaryRole(this, term);
        primary.begin(out, ready, now);
    }

    private void becomeFollower(Optional<NodeId> of) {
        role = Status.Role.FOLLOWER;
        primary = null;
        knownPrimary = of;
        votes.clear();
        electionAt = NEVER;
    }

    /**
     * Schedules the next election. Voters are staggered in preference order, so that they do not compete with the
     * first.
     */
    private void scheduleElection(long earliest) {
        scheduleElection(earliest, state.membership());
    }

    private void scheduleElection(long earliest, Membership membership) {
        int rank = membership.voters().indexOf(self);
        if (rank >= 0 && primary == null) {
            long jittered = rank == 0 ? 0 : jitter.below(Math.max(1, config.staggerNanos() / 2));
            electionAt = Math.max(earliest, promiseUntil) + rank * config.staggerNanos() + jittered;
        }
    }

    private boolean isKnownPrimary(NodeId node) {
        return knownPrimary.equals(Optional.of(node));
    }

    private boolean isPrimaryReachable() {
        return knownPrimary.isPresent() && !unreachable.contains(knownPrimary.get());
    }

    private boolean hasMajority() {
        var membership = state.membership();
        return membership.voters().stream().filter(votes::contains).count() >= rules.quorum(membership);
    }

    private void sendToVoters(PeerMessage message, List<Ready.Outgoing> out) {
        for (var voter : state.membership().voters()) {
            if (!voter.equals(self) && !unreachable.contains(voter)) {
                out.add(new Ready.Outgoing(voter, message));
            }
        }
    }

    int reachableVoters(Membership membership) {
        int reachable = membership.voters().size();
        for (var node : unreachable) {
            if (membership.isVoter(node)) {
                reachable--;
            }
        }
        return reachable;
    }

    // ---- inputs from the actor ----------------------------------------------------------------------------------

    private boolean requirePrimary(Ready ready) {
        if (primary == null) {
            ready.decline(Effect.Reason.NOT_PRIMARY, self + " is not the primary in term " + state.term());
        }
        return primary != null;
    }

    private void peerUnreachable(NodeId peer, long now) {
        if (peer.equals(self) || !unreachable.add(peer)) {
            return;
        }
        if (primary != null) {
            primary.peerLost(peer, now);
        } else if (isKnownPrimary(peer)) {
            knownPrimary = Optional.empty();
            scheduleElection(now);
        }
    }

    private void peerReachable(NodeId peer, Ready ready, long now) {
        unreachable.remove(peer);
        if (primary != null) {
            primary.announceTo(peer, ready, now);
        } else if (!isPrimaryReachable() && electionAt == NEVER) {
            scheduleElection(now);
        }
    }

    private void bootstrap(Membership membership, Ready ready, long now) {
        if (state.isBlank()) {
            ready.events().add(new BinlogEvent.Bootstrapped(membership));
            if (knownPrimary.isEmpty()) {
                scheduleElection(now, membership);
            }
        }
    }

    private void committed(Term term, LogIndex index, Ready ready) {
        noteCommitted(term, index);
        var log = state.log();
        if (index.isAfter(commit)
                && log.covers(index)
                && log.termAt(index).equals(term)
                && !snapshots.needsSnapshot()) {
            commitTo(index, ready);
        }
    }

    private void forked(boolean isFavorite, long now) {
        if (role != Status.Role.FOLLOWER || knownPrimary.isPresent()) {
            return;
        }
        if (isFavorite) {
            eagerUntil = now + config.leaseNanos();
            electionAt = now;
        } else {
            scheduleElection(now + config.electionRetryNanos());
        }
    }

    private void join(Term atLeast, Ready ready) {
        if (state.isBlank() && atLeast.isNewerThan(state.term())) {
            ready.events().add(ballot(atLeast, Optional.empty()));
            becomeFollower(Optional.empty());
        }
    }

    /**
     * Forces the membership to the survivors, by appending an entry in a new term that can have no other primary. An
     * election follows in the next term, once this replica's lease promise has expired. It does not matter whether the
     * other nodes are reachable: the topology has dropped their replicas, so they will delete them.
     */
    private void recover(List<NodeId> survivors, Ready ready, long now) {
        var membership = state.membership();
        // A learner's snapshot may predate the entry that added it.
        boolean areKnown =
                survivors.stream().allMatch(node -> node.equals(self) ? !state.isBlank() : membership.contains(node));
        if (!survivors.contains(self) || !areKnown) {
            ready.decline(
                    Effect.Reason.NOT_A_MEMBER,
                    "the survivors " + survivors + " must be some of " + membership.all() + ", with " + self);
        } else if (Set.copyOf(survivors).equals(Set.copyOf(membership.voters()))) {
            ready.decline(Effect.Reason.ALREADY_RECOVERED, "the survivors " + survivors + " are the voters already");
        } else {
            becomeFollower(Optional.empty());
            electionAt = now;
            var term = state.term().inNextRecoveryEpoch(state.log().lastTerm());
            var forced = new Command.ChangeMembership(new Membership(survivors, List.of()));
            ready.events().add(ballot(term, Optional.of(self)));
            ready.events()
                    .add(new BinlogEvent.Appended(
                            List.of(new Entry(state.log().lastIndex().next(), term, forced))));
        }
    }

    // ---- snapshots and checkpoints ------------------------------------------------------------------------------

    private void onSnapshotOffer(NodeId from, PeerMessage.SnapshotOffer offer, Ready ready, long now) {
        if (followSender(from, offer.term(), offer.leaseNanos(), ready, now)) {
            snapshots.onOffer(from, offer, commit, ready);
        }
    }

    private void snapshotReady(Input.SnapshotReady snapshot, Ready ready, long now) {
        if (!snapshots.mayInstall(snapshot, commit)) {
            ready.effects().add(new Effect.DiscardSnapshot());
            return;
        }
        ready.before().add(new Effect.InstallSnapshot(snapshot.index()));
        install(snapshot.index(), snapshot.term(), snapshots.membershipAfter(snapshot), ready, now);
        commit = snapshot.index();
        announcedCommit = snapshots.isLogUntrusted() ? commit : LogIndex.max(announcedCommit, commit);
        snapshots.onInstalled();
        if (primary == null) {
            knownPrimary.ifPresent(node -> ready.sendLate(
                    node, new PeerMessage.AppendReply(state.term(), PrimaryRole.NO_ACK, true, snapshot.index())));
        }
    }

    /**
     * Installs a snapshot. Its source may have entered a later term since the offer. The replica enters that term too,
     * so that no primary of an earlier term can append entries after the snapshot.
     */
    private void install(LogIndex index, Term term, Membership membership, Ready ready, long now) {
        if (term.isNewerThan(state.term())) {
            ready.events().add(ballot(term, Optional.empty()));
            becomeFollower(Optional.empty());
            scheduleElection(now, membership);
        }
        ready.events().add(new BinlogEvent.SnapshotInstalled(index, term, membership));
    }

    /** Takes a checkpoint if the store has advanced since the last one, or if more of the log can be trimmed. */
    private void storeFlushed(Input.StoreFlushed flushed, Ready ready, long now) {
        var log = state.log();
        var index = flushed.index();
        boolean isNew = index.isAfter(state.checkpoint());
        boolean isApplied =
                !index.isAfter(commit) && log.covers(index) && log.termAt(index).equals(flushed.term());
        var expiredTo = LogIndex.min(flushed.expiredTo(), index);
        if (!isApplied || !isNew && !mayHoldEntries && !expiredTo.isAfter(log.base())) {
            return;
        }
        var held = primary == null ? Optional.<LogIndex>empty() : primary.heldFrom(now);
        mayHoldEntries = held.isPresent();
        var usual = LogIndex.max(log.keepFrom(index, config.keepBytes()), expiredTo.next());
        var keepFrom = LogIndex.min(held.orElse(usual), usual);
        if (isNew || keepFrom.isAfter(log.base().next())) {
            ready.events().add(new BinlogEvent.CheckpointTaken(index, flushed.term(), keepFrom));
        }
    }
}
