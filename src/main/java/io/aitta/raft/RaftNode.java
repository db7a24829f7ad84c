package io.aitta.raft;

import static java.util.Objects.requireNonNull;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.raft.RoleChange.Cause;
import io.aitta.raft.RoleChange.Kind;
import io.aitta.raft.RoleChange.Reason;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * One replica's part in its group: Raft with pre-vote, leases and elections that start from a failure detector instead
 * of from missing heartbeats, so that an idle group sends nothing.
 *
 * <p>It is a deterministic state machine. State that must survive a crash is in {@link PersistentState} and changes
 * only by events. The other state is here and is lost in a crash. {@link Ready} describes the order of work. Not
 * thread-safe.
 *
 * <p>This class has the role and the commit index, and dispatches each input: to {@link Election}, to {@link PrimaryRole} on
 * the primary, and to {@link EntryReceiver} and {@link SnapshotReceiver} on the other replicas.
 *
 * <pre>
 *              an election is due                     a majority would vote         a majority voted
 *  SECONDARY -----------------------------> PRE_CANDIDATE -----------------> CANDIDATE -----------> PRIMARY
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

    final PendingSteps pending;

    private final Election election;
    private final EntryReceiver entries;
    private final SnapshotReceiver snapshots;
    private Status.Role role = Status.Role.SECONDARY;
    /**
     * The primary of the persisted term, if known. During a step that enters a newer term, it is already the primary of
     * that term.
     */
    private Optional<NodeId> knownPrimary = Optional.empty();
    /**
     * Whether the last message of {@link #knownPrimary} arrived while its node was reported unreachable. That message
     * may be the last one before a crash, so the return of the node does not prove that the group has a primary. A voter
     * then sends a pre-vote, to which a primary that still has its role responds with an append.
     */
    private boolean isPrimarySuspected;
    /**
     * The commit index: entries up to it were handed to the actor by {@link Effect.Apply}. It never exceeds the last
     * durable index of the log. It only decreases with a snapshot that replaces an untrusted log
     * ({@link SnapshotReceiver#isLogUntrusted}).
     */
    private LogIndex commit = LogIndex.ZERO;
    /** The commit index before the current step. The store has applied the log up to there. */
    private LogIndex applied = LogIndex.ZERO;
    /**
     * The commit index that a primary has reported. The entries up to it are applied as soon as they are durable here.
     */
    private LogIndex announcedCommit = LogIndex.ZERO;
    /** The state that only a primary has; null in every other role. */
    private @Nullable PrimaryRole primary;

    /** Why this replica campaigns, or would campaign. Used only for {@link RoleChange}. */
    private Cause campaignCause = Reason.STARTED.cause();

    /** See {@link Input.StoreFlushed#snapshotTo}. Never after the checkpoint. */
    private LogIndex snapshotTo = LogIndex.ZERO;
    /**
     * The index of the second newest checkpoint. A peer that is found unreachable now was presumably still connected at
     * that checkpoint, so {@link #absentAfter} assumes that the peer has all entries up to this index.
     */
    private LogIndex earlierCheckpoint;
    /** For each member that is unreachable, an estimate of the index after which it lacks entries. */
    private final Map<NodeId, LogIndex> absentAfter = new HashMap<>();

    public RaftNode(RaftConfig config, NodeId self, PersistentState state, Jitter jitter, SafetyRules rules) {
        this.config = config;
        this.self = self;
        this.state = state;
        this.rules = rules;
        this.earlierCheckpoint = state.checkpoint();
        this.pending = new PendingSteps(state, rules);
        this.snapshots = new SnapshotReceiver(state, jitter);
        this.entries = new EntryReceiver(this, snapshots);
        this.election = new Election(this, jitter);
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
        // Only a replica with a restored disk installs a snapshot that has no membership. On any other replica, a store
        // without a membership is simply empty.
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
            // Lease promises are not persisted, so assume the longest possible promise. Even a replica that does not
            // yet know that it is a voter may have made a promise.
            long lease = Math.max(config.leaseNanos(), state.ballot().leaseNanos());
            election.promiseUntil(nowNanos + lease + config.driftNanos());
        }
        state.voteLost().filter(lost -> !lost.hasSnapshot()).ifPresent(lost -> snapshots.request(lost, ready));
        election.schedule(nowNanos, membership);
        pending.withholdFrom(ready);
        return ready;
    }

    /**
     * Whether inputs other than {@link Input.Durable} must wait for the disk: see {@link PendingSteps}. Until then,
     * {@link #status} may show a term or a membership that is not durable.
     */
    public boolean isBlocked() {
        return pending.hasBarrier() || pending.isFull();
    }

    /** Whether {@link #decide} takes this input now. If not, it does after further {@link Input.Durable}s. */
    public boolean mayDecide(Input input) {
        boolean needsDurableLog = input instanceof Input.SnapshotReady || input instanceof Input.Committed;
        return input instanceof Input.Durable || (needsDurableLog ? pending.isEmpty() : !isBlocked());
    }

    /** Advances the state machine by one input. {@code nowNanos} must come from a monotonic clock. */
    public Ready decide(Input input, long nowNanos) {
        Invariant.check(mayDecide(input), "input %s while events are being persisted", input);
        applied = commit;
        var ready = input instanceof Input.Durable ? pending.release() : new Ready();
        switch (input) {
            case Input.Receive receive -> receive(receive.from(), receive.message(), ready, nowNanos);
            case Input.Durable _ -> onDurable(ready, nowNanos);
            case Input.Propose propose -> {
                if (requirePrimary(ready)) {
                    primary().propose(propose.batch(), ready, nowNanos);
                }
            }
            case Input.WakeUp timer -> wakeUp(Math.min(timer.dueNanos(), nowNanos), ready, nowNanos);
            case Input.PeerUnreachable lost -> peerUnreachable(lost.peer(), nowNanos);
            case Input.PeerReachable reachable -> peerReachable(reachable.peer(), ready, nowNanos);
            case Input.ConfirmLease _ -> {
                if (primary != null) {
                    primary.confirmLease(ready, nowNanos);
                }
            }
            case Input.TransferPrimary transfer -> {
                if (requirePrimary(ready)) {
                    primary().transfer(transfer.target(), ready, nowNanos);
                }
            }
            case Input.ChangeMembership change -> {
                if (requirePrimary(ready)) {
                    primary().change(change.change(), ready, nowNanos);
                }
            }
            case Input.LogRead read -> {
                if (primary != null) {
                    primary.logRead(read, ready, nowNanos);
                }
            }
            case Input.Bootstrap bootstrap -> bootstrap(bootstrap.membership(), bootstrap.after(), ready, nowNanos);
            case Input.Join join -> join(join.atLeast(), ready);
            case Input.Committed entry -> committed(entry.term(), entry.index(), ready);
            case Input.Forked forked -> election.forked(forked.isFavorite(), nowNanos);
            case Input.Recover recover -> recover(recover.after(), ready, nowNanos);
            case Input.SnapshotReady snapshot -> snapshotReady(snapshot, ready, nowNanos);
            case Input.StoreFlushed flushed -> storeFlushed(flushed, ready);
            case Input.SnapshotFailed _ -> {}
        }
        pending.withholdFrom(ready);
        return ready;
    }

    private void onDurable(Ready ready, long now) {
        if (primary == null) {
            // The released step may be that of a primary, whose successor has truncated the log since.
            ready.effects().removeIf(Effect.ReadLog.class::isInstance);
        }
        if (pending.hasBarrier()) {
            // The state has the barrier's events already. The barrier's own Durable does the work for both steps.
            return;
        }
        if (primary != null) {
            primary.onDurable(ready, now);
        } else {
            election.onDurable(now);
            commitAnnounced(ready);
        }
        Invariant.check(ready.events().isEmpty(), "events %s because others are durable", ready.events());
    }

    /**
     * Removes the commands of applied entries from memory. A peer that lacks them causes an {@link Effect.ReadLog}. Call
     * this between steps, when every {@link Effect.Apply} so far has been carried out.
     */
    public void evictApplied() {
        Invariant.check(!pending.hasBarrier(), "eviction up to %s while events are being persisted", commit);
        state.log().evict(commit);
    }

    /** Why an {@link Input.Propose} would be declined now; empty if it would be accepted. Changes nothing. */
    public Optional<Effect.Declined> checkProposal() {
        var ready = new Ready();
        return requirePrimary(ready) && primary().mayPropose(ready)
                ? Optional.empty()
                : Optional.of((Effect.Declined) ready.effects().get(0));
    }

    /** The time at which this replica needs the next {@link Input.WakeUp}; {@link Long#MAX_VALUE}: never. */
    public long wakeAtNanos() {
        return primary != null ? primary.wakeAt() : election.dueAt();
    }

    /**
     * Whether an {@link Input.WakeUp} for this time would start or repeat an election. The caller may delay that input for
     * as long as it likes, to limit the elections of its node: safety does not depend on it.
     */
    public boolean isElectionDue(long nanos) {
        return primary == null && nanos >= election.dueAt();
    }

    /**
     * Whether this replica's election is in progress: it waits for pre-votes, for votes, or for the acknowledgement of
     * its first entry as primary. If so, a wake-up is scheduled.
     */
    public boolean isElecting() {
        return primary == null ? election.awaitsVotes() : primary.awaitsFirstCommit();
    }

    /** How often this replica has tried to get elected since its group last had a primary. */
    public int electionAttempts() {
        return election.attempts();
    }

    /** The newest term that this replica has entered. It need not be durable yet. */
    public Term term() {
        return state.term();
    }

    /** See {@link Status#serving}. */
    public boolean isServing() {
        return primary != null && primary.isServing();
    }

    /**
     * The primary of this replica's term, or of the newer term that it is about to enter; empty while none is known.
     */
    public Optional<NodeId> knownPrimary() {
        return knownPrimary;
    }

    public Status status(long nowNanos) {
        return new Status(
                state.voteLost().isPresent() ? Status.Role.DISK_RESTORED : role,
                state.term(),
                knownPrimary,
                isServing(),
                primary != null ? primary.leaseUntil() : Long.MIN_VALUE,
                reachableVoters(state.membership()) >= rules.quorum(state.membership()),
                primary != null && primary.isTransferring(),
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

    /**
     * For each other member, the index after which it still needs entries of this log. The primary knows this index for
     * each member that has responded to it. Every replica also estimates the index for the members that it cannot
     * reach, because it may become primary before they return. All other members are omitted.
     */
    public Map<NodeId, LogIndex> neededAfter() {
        var needed = new HashMap<NodeId, LogIndex>();
        for (var member : state.membership().all()) {
            Optional.ofNullable(primary)
                    .flatMap(role -> role.neededAfter(member))
                    .or(() -> Optional.ofNullable(absentAfter.get(member)))
                    .ifPresent(index -> needed.put(member, index));
        }
        return needed;
    }

    // ---- messages from peers ------------------------------------------------------------------------------------

    private void receive(NodeId from, PeerMessage message, Ready ready, long now) {
        // Messages of an earlier recovery epoch are ignored, except for replies to pre-votes: this replica may need the
        // vote of a replica whose disk was restored to a time before the recovery.
        if (message.term().isOfEarlierRecoveryEpochThan(state.term())
                && !(message instanceof PeerMessage.PreVoteReply)) {
            return;
        }
        switch (message) {
            case PeerMessage.Append append -> entries.onAppend(from, append, ready, now);
            case PeerMessage.AppendReply reply -> {
                if (!enterIfNewer(from, reply.term(), ready, now) && isOfMyTerm(reply)) {
                    primary().onReply(from, reply, ready, now);
                }
            }
            case PeerMessage.PreVote preVote -> {
                election.onPreVote(from, preVote, ready, now);
                if (primary != null) {
                    primary.announceTo(from, ready, now);
                }
            }
            case PeerMessage.PreVoteReply reply -> election.onPreVoteReply(from, reply, ready, now);
            case PeerMessage.RequestVote request -> election.onRequestVote(from, request, ready, now);
            case PeerMessage.VoteReply reply -> election.onVoteReply(from, reply, ready, now);
            case PeerMessage.SnapshotOffer offer -> onSnapshotOffer(from, offer, ready, now);
            case PeerMessage.TransferNow transfer -> election.onTransferNow(from, transfer, ready, now);
            case PeerMessage.Resigned resigned -> election.onResigned(from, resigned, now);
        }
    }

    private boolean isOfMyTerm(PeerMessage.AppendReply reply) {
        return primary != null && reply.term().equals(state.term());
    }

    /**
     * Accepts the sender of a message as primary, or tells it that its term is over.
     *
     * @return whether the sender is the primary
     */
    boolean followSender(NodeId from, Term term, long leaseNanos, Ready ready, long now) {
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
        becomeSecondary(Optional.of(from), Reason.OTHER_PRIMARY.cause(from), ready);
        election.resetBackoff();
        long promised = rules.promisedNanos(leaseNanos, config.leaseNanos());
        election.promiseUntil(now + promised + config.driftNanos());
        if (isPrimarySuspected) {
            // Accept the message, but keep an election scheduled: the sender is already marked unreachable, so the
            // failure detector will not report it again.
            election.schedule(now);
        }
        return true;
    }

    /**
     * Records that the primary has committed the log up to {@code index}, and that this replica's log agrees up to
     * there. The entries are applied as soon as they are durable here.
     */
    void announceCommit(LogIndex index, Ready ready) {
        announcedCommit = LogIndex.max(announcedCommit, index);
        if (ready.events().isEmpty()) {
            commitAnnounced(ready);
        }
    }

    private void commitAnnounced(Ready ready) {
        var to = LogIndex.min(announcedCommit, pending.durableIndex());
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
     * The commit index to put into outgoing messages. It excludes the entries that the current step commits, because
     * messages are sent before those entries are applied. If a secondary applied an entry before the primary did, a
     * watcher could see a change that a later strong read at the primary misses.
     */
    LogIndex commitToAnnounce() {
        return applied;
    }

    LogIndex commit() {
        return commit;
    }

    LogIndex snapshotTo() {
        return snapshotTo;
    }

    // ---- roles --------------------------------------------------------------------------------------------------

    /** Advances to a newer term seen in a peer's response, without voting in it. */
    boolean enterIfNewer(NodeId from, Term term, Ready ready, long now) {
        if (!term.isNewerThan(state.term())) {
            return false;
        }
        // In a transfer, the newer term is that of the target, whose vote request is on its way.
        boolean hasSuccessor = primary != null && primary.isTransferring();
        ready.events().add(ballot(term, Optional.empty()));
        becomeSecondary(Optional.empty(), Reason.NEWER_TERM.cause(from), ready);
        election.schedule(now + (hasSuccessor ? config.electionRetryNanos() : 0));
        return true;
    }

    /**
     * Creates the event for a vote in a term. The event keeps the lease duration of the last primary, because the
     * promise to that primary may still be in force.
     */
    BinlogEvent.BallotCast ballot(Term term, Optional<NodeId> vote) {
        return new BinlogEvent.BallotCast(term, vote, state.ballot().leaseNanos());
    }

    void setCampaignCause(Cause cause) {
        campaignCause = cause;
    }

    private void reportCampaign(Ready ready) {
        if (role == Status.Role.SECONDARY) {
            ready.roleChanges().add(new RoleChange(Kind.CAMPAIGNS, state.term(), campaignCause));
        }
    }

    void becomePreCandidate(Ready ready) {
        // A replica that knows a primary campaigns only if that primary is suspected.
        knownPrimary.map(Reason.PRIMARY_UNREACHABLE::cause).ifPresent(this::setCampaignCause);
        reportCampaign(ready);
        role = Status.Role.PRE_CANDIDATE;
    }

    void becomeCandidate(Ready ready) {
        reportCampaign(ready);
        role = Status.Role.CANDIDATE;
        knownPrimary = Optional.empty();
    }

    void becomePrimary(Term term, List<Ready.Outgoing> out, Ready ready, long now) {
        ready.roleChanges().add(new RoleChange(Kind.WINS, term, campaignCause));
        role = Status.Role.PRIMARY;
        knownPrimary = Optional.of(self);
        isPrimarySuspected = false;
        election.cancel();
        election.resetBackoff();
        primary = new PrimaryRole(this, term);
        primary.begin(out, ready, now);
    }

    void becomeSecondary(Optional<NodeId> of, Cause cause, Ready ready) {
        if (role != Status.Role.SECONDARY) {
            ready.roleChanges()
                    .add(new RoleChange(isPrimary() ? Kind.STEPS_DOWN : Kind.WITHDRAWS, state.term(), cause));
        }
        if (of.isEmpty()) {
            campaignCause = cause;
        }
        role = Status.Role.SECONDARY;
        primary = null;
        knownPrimary = of;
        isPrimarySuspected = of.isPresent() && unreachable.contains(of.get());
        election.cancel();
    }

    /** The known primary has resigned, restarted or become unreachable. */
    void losePrimary(Cause cause, long now) {
        campaignCause = cause;
        knownPrimary = Optional.empty();
        election.schedule(now);
    }

    Status.Role role() {
        return role;
    }

    public boolean isPrimary() {
        return primary != null;
    }

    boolean holdsLease(long now) {
        return isServing() && now < primary().leaseUntil();
    }

    boolean isKnownPrimary(NodeId node) {
        return knownPrimary.equals(Optional.of(node));
    }

    public boolean isPrimaryReachable() {
        return knownPrimary.isPresent() && !isPrimarySuspected;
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

    private PrimaryRole primary() {
        return requireNonNull(primary, "this replica is not the primary");
    }

    private void wakeUp(long due, Ready ready, long now) {
        if (primary != null && primary.wakeUp(due, ready, now)) {
            // The primary transfer has failed, and the lease cannot be renewed in this term. A new term is needed.
            becomeSecondary(Optional.empty(), Reason.TRANSFER_FAILED.cause(), ready);
            election.releasePromise();
            election.scheduleAt(now);
        }
        if (primary == null) {
            election.wakeUp(due, ready, now);
        }
    }

    private void peerUnreachable(NodeId peer, long now) {
        if (peer.equals(self) || !unreachable.add(peer)) {
            return;
        }
        election.onReachabilityChanged(peer);
        if (state.membership().contains(peer)) {
            absentAfter.put(peer, earlierCheckpoint);
        }
        if (primary != null) {
            primary.peerLost(peer, now);
        } else if (isKnownPrimary(peer)) {
            losePrimary(Reason.PRIMARY_UNREACHABLE.cause(peer), now);
        }
    }

    private void peerReachable(NodeId peer, Ready ready, long now) {
        if (unreachable.remove(peer)) {
            election.onReachabilityChanged(peer);
        }
        absentAfter.remove(peer);
        if (primary != null) {
            primary.announceTo(peer, ready, now);
        } else if (!isPrimaryReachable() && election.dueAt() == NEVER) {
            election.schedule(now);
        }
    }

    private void bootstrap(Membership membership, Term after, Ready ready, long now) {
        if (state.isBlank()) {
            join(after, ready);
            ready.events().add(new BinlogEvent.Bootstrapped(membership));
            if (after.isNewerThan(Term.ZERO) && state.log().lastIndex().equals(LogIndex.ZERO)) {
                // A replica may be elected only if its log ends in the current recovery epoch, so the log needs a first
                // entry. All initial voters write this same entry.
                var first = new Entry(LogIndex.ZERO.next(), after, new Command.ChangeMembership(membership));
                ready.events().add(new BinlogEvent.Appended(List.of(first)));
            }
            if (knownPrimary.isEmpty()) {
                election.schedule(now, membership);
            }
        }
    }

    private void committed(Term term, LogIndex index, Ready ready) {
        election.noteCommitted(term, index);
        var log = state.log();
        if (index.isAfter(commit)
                && log.covers(index)
                && log.termAt(index).equals(term)
                && !snapshots.needsSnapshot()) {
            commitTo(index, ready);
        }
    }

    private void join(Term atLeast, Ready ready) {
        if (state.isBlank() && atLeast.isNewerThan(state.term())) {
            ready.events().add(ballot(atLeast, Optional.empty()));
            becomeSecondary(Optional.empty(), Reason.STARTED.cause(), ready);
        }
    }

    /**
     * Forces the membership to this replica, by appending an entry in a new term that can have no other primary. An
     * election follows in the next term, once this replica's lease promise has expired. It does not matter whether the
     * other nodes are reachable: the topology has dropped their replicas, so they will delete them.
     */
    private void recover(Term after, Ready ready, long now) {
        // The membership need not name this replica: a learner's snapshot may predate the entry that added it.
        if (state.isBlank()) {
            ready.decline(Effect.Reason.NOT_A_MEMBER, self + " has no data of the group");
        } else if (state.membership().voters().equals(List.of(self))) {
            ready.decline(Effect.Reason.ALREADY_RECOVERED, self + " is the only voter already");
        } else {
            becomeSecondary(Optional.empty(), Reason.FORCED_RECOVERY.cause(), ready);
            election.scheduleAt(now);
            var term = (after.isNewerThan(state.term()) ? after : state.term())
                    .inNextRecoveryEpoch(state.log().lastTerm());
            var forced = new Command.ChangeMembership(Membership.ofVoters(self));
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
            becomeSecondary(Optional.empty(), Reason.NEWER_SNAPSHOT.cause(), ready);
            election.schedule(now, membership);
        }
        ready.events().add(new BinlogEvent.SnapshotInstalled(index, term, membership));
        snapshotTo = LogIndex.ZERO;
    }

    /** Takes a checkpoint if the store has advanced since the last one, or if more of the log can be trimmed. */
    private void storeFlushed(Input.StoreFlushed flushed, Ready ready) {
        var log = state.log();
        var index = flushed.index();
        if (index.isAfter(commit) || !log.covers(index) || !log.termAt(index).equals(flushed.term())) {
            return;
        }
        earlierCheckpoint = state.checkpoint();
        snapshotTo = LogIndex.min(flushed.snapshotTo(), index);
        var base = LogIndex.max(log.base(), LogIndex.min(flushed.trimTo(), index));
        if (index.isAfter(state.checkpoint()) || base.isAfter(log.base())) {
            ready.events().add(new BinlogEvent.CheckpointTaken(index, flushed.term(), base.next()));
        }
    }
}
