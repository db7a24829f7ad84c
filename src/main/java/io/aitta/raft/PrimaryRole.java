package io.aitta.raft;

import static java.util.Objects.requireNonNull;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.common.SizeLimits;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.ToLongFunction;

/** The state and the work of a replica while it is primary. It exists for one term. */
final class PrimaryRole {
    /** The value of a send timestamp, such as {@link Progress#lastAckedSend}, if no message has been acknowledged. */
    static final long NO_ACK = Long.MIN_VALUE;

    private static final long NEVER = RaftNode.NEVER;
    /** A peer is nearly caught up if its missing entries fit in this many messages. */
    private static final long NEAR_MESSAGES = 4;
    /** After this many failed binlog reads for a peer, the entries are treated as lost. */
    private static final int MAX_FAILED_READS = 3;

    /**
     * After more than this many retransmissions without a response, {@link #awaitsFirstCommit} no longer expects the
     * peer to respond soon.
     */
    private static final int MAX_FIRST_COMMIT_RETRIES = 4;

    private final RaftNode raft;
    private final RaftConfig config;
    private final RaftLog log;
    private final Term term;
    /** The index of the first entry of this term. */
    private final LogIndex termStart;

    private final Map<NodeId, Progress> peers = new LinkedHashMap<>();
    private long lastAppendedAt;
    private long commitNoticeAt = NEVER;
    private long leaseConfirmedAt = NO_ACK;

    /** The node that is to become primary; empty unless a primary transfer is in progress. */
    private Optional<NodeId> transferTarget = Optional.empty();

    private long transferDeadline = NEVER;
    /**
     * Whether {@link PeerMessage.TransferNow} was sent. That releases the lease, which cannot be renewed in this term.
     */
    private boolean transferSent;

    PrimaryRole(RaftNode raft, Term term) {
        this.raft = raft;
        this.config = raft.config;
        this.log = raft.state.log();
        this.term = term;
        this.termStart = log.lastIndex().next();
    }

    /** Appends the first entry of the term. The lease starts when it is acknowledged. */
    void begin(List<Ready.Outgoing> out, Ready ready, long now) {
        for (var node : raft.state.membership().all()) {
            if (!node.equals(raft.self)) {
                peers.put(node, new Progress(node, termStart));
            }
        }
        // The first entry of a group repeats its initial membership: see SnapshotReceiver.membershipAfter.
        boolean isLogEmpty = log.lastIndex().equals(LogIndex.ZERO);
        append(isLogEmpty ? new Command.ChangeMembership(log.membership()) : Command.NOOP, out, ready, now);
    }

    /** Whether the first entry of the term is not committed yet, and a voter can be expected to acknowledge it soon. */
    boolean awaitsFirstCommit() {
        return termStart.isAfter(raft.commit())
                && peers.values().stream()
                        .anyMatch(peer -> isReplicating(peer)
                                && raft.state.membership().isVoter(peer.node)
                                && termStart.isAfter(peer.match)
                                && peer.retryAt != NEVER
                                && peer.retries <= MAX_FIRST_COMMIT_RETRIES);
    }

    // ---- proposals ----------------------------------------------------------------------------------------------

    void propose(byte[] batch, Ready ready, long now) {
        if (mayPropose(ready)) {
            accept(new Command.Data(batch), ready, now);
        }
    }

    boolean mayPropose(Ready ready) {
        if (!mayAppend(raft.state.membership(), ready)) {
            return false;
        }
        boolean isFull = log.lastIndex().value() - raft.commit().value() >= config.maxUncommitted();
        if (isFull) {
            ready.decline(Effect.Reason.WINDOW_FULL, config.maxUncommitted() + " entries are uncommitted");
        }
        return !isFull;
    }

    void change(Input.Change change, Ready ready, long now) {
        var old = raft.state.membership();
        var node = change.node();
        if (!raft.rules.changeMayBegin(log.membershipIndex(), termStart, raft.commit())) {
            ready.decline(
                    Effect.Reason.CHANGE_IN_PROGRESS,
                    "the membership at " + log.membershipIndex() + " is not committed");
        } else if (change instanceof Input.Change.AddLearner && old.contains(node)) {
            ready.decline(Effect.Reason.ALREADY_A_MEMBER, node + " belongs to the group already");
        } else if (change instanceof Input.Change.Promote && !old.isLearner(node)) {
            ready.decline(Effect.Reason.NOT_A_MEMBER, node + " is not a learner of the group");
        } else if (change instanceof Input.Change.Promote && !isCaughtUp(node)) {
            ready.decline(Effect.Reason.NOT_CAUGHT_UP, node + " has not caught up");
        } else if (change instanceof Input.Change.Remove && !old.contains(node)) {
            ready.decline(Effect.Reason.NOT_A_MEMBER, node + " does not belong to the group");
        } else if (change instanceof Input.Change.Remove && node.equals(raft.self)) {
            ready.decline(Effect.Reason.IS_PRIMARY, node + " is the primary: transfer the role first");
        } else {
            Invariant.checkKind(
                    change,
                    change instanceof Input.Change.AddLearner
                            || change instanceof Input.Change.Promote
                            || change instanceof Input.Change.Remove);
            var changed = change instanceof Input.Change.AddLearner
                    ? old.withLearner(node)
                    : change instanceof Input.Change.Promote ? old.promoted(node) : old.without(node);
            if (mayAppend(changed, ready)) {
                // Do not send this entry to the removed node. If it knew of its removal, it would no longer stand for
                // election, but could still have the longest log, and so block the election of the other voters. It
                // does get the commit index, because it may have been the primary, and still wait for entries that it
                // has proposed.
                peers.values().stream()
                        .filter(peer -> !changed.contains(peer.node) && isReplicating(peer))
                        .forEach(peer -> sendEmptyAppend(peer, ready.messages(), now));
                peers.keySet().removeIf(peer -> !changed.contains(peer));
                accept(new Command.ChangeMembership(changed), ready, now);
            }
        }
    }

    private boolean isReplicating(Progress peer) {
        return peer.mode != Progress.Mode.SNAPSHOT && !raft.unreachable.contains(peer.node);
    }

    /** Whether a learner can be promoted: it knows that it is a member, and is close enough not to hold up commits. */
    private boolean isCaughtUp(NodeId node) {
        var peer = peers.get(node);
        // A group that a split has created has its learners from the start, so its membership is at index 0.
        var needed = LogIndex.max(log.membershipIndex(), LogIndex.ZERO.next());
        return peer != null && peer.match.compareTo(needed) >= 0 && isNear(peer);
    }

    /**
     * Whether a peer has almost caught up: it lacks at most {@code maxUncommitted} entries, or only those that a busy
     * primary has appended during a few round trips, and their bytes fit into {@link #NEAR_MESSAGES} messages.
     */
    private boolean isNear(Progress peer) {
        return peer.mode != Progress.Mode.SNAPSHOT
                && log.covers(peer.match)
                && (peer.match.plus(config.maxUncommitted()).compareTo(log.lastIndex()) >= 0
                        || peer.lagsOnlyByDistance(lastAppendedAt, config.transferNanos() / 2))
                && log.bytesAfter(peer.match) <= NEAR_MESSAGES * config.maxAppendBytes();
    }

    GroupStatus group() {
        var members = new HashMap<NodeId, GroupStatus.Peer>();
        for (var node : raft.state.membership().all()) {
            if (!node.equals(raft.self)) {
                var peer = peers.get(node);
                boolean needsSnapshot = peer != null && peer.mode == Progress.Mode.SNAPSHOT;
                boolean reachable = !raft.unreachable.contains(node);
                boolean caughtUp = reachable && isCaughtUp(node);
                boolean reconnected = peer != null && peer.mayHaveLostData;
                members.put(node, new GroupStatus.Peer(matchOf(node), reachable, needsSnapshot, caughtUp, reconnected));
            }
        }
        return new GroupStatus(raft.rules.changeMayBegin(log.membershipIndex(), termStart, raft.commit()), members);
    }

    OptionalLong lagOf(NodeId node) {
        var peer = peers.get(node);
        if (peer == null || peer.mode == Progress.Mode.SNAPSHOT || !log.covers(peer.match)) {
            return OptionalLong.empty();
        }
        return OptionalLong.of(log.lastIndex().value() - peer.match.value());
    }

    private boolean mayAppend(Membership membership, Ready ready) {
        if (isTransferring()) {
            ready.decline(Effect.Reason.TRANSFERRING, "a primary transfer is in progress");
            return false;
        }
        if (raft.reachableVoters(membership) < raft.rules.quorum(membership)) {
            ready.decline(
                    Effect.Reason.NO_QUORUM,
                    "of the voters " + membership.voters() + ", "
                            + membership.voters().stream()
                                    .filter(raft.unreachable::contains)
                                    .toList()
                            + " cannot be reached");
            return false;
        }
        return true;
    }

    private void accept(Command command, Ready ready, long now) {
        var index = append(command, ready.messages(), ready, now);
        ready.effects().add(0, new Effect.Accepted(index, term));
    }

    private LogIndex append(Command command, List<Ready.Outgoing> out, Ready ready, long now) {
        var entry = new Entry(log.lastIndex().next(), term, command);
        ready.events().add(new BinlogEvent.Appended(List.of(entry)));
        lastAppendedAt = now;
        for (var peer : peers.values()) {
            replicateTo(peer, List.of(entry), out, ready, now);
        }
        return entry.index();
    }

    /** Called when the appended entries are durable on this replica. */
    void onDurable(Ready ready, long now) {
        var members = raft.state.membership();
        peers.keySet().removeIf(node -> !members.contains(node));
        for (var node : members.all()) {
            if (!node.equals(raft.self) && !peers.containsKey(node)) {
                peers.put(node, new Progress(node, log.lastIndex()));
            }
        }
        advanceCommit(ready, now);
        for (var peer : peers.values()) {
            replicateTo(peer, List.of(), ready.messages(), ready, now);
        }
        tryTransfer(ready, now);
    }

    // ---- replicating to peers ---------------------------------------------------------------------------------------

    /**
     * Sends a peer the entries that it lacks, up to the limit of its window. {@code fresh} has the entries of this
     * step, which will be appended to the log, but are not in it yet.
     */
    private void replicateTo(Progress peer, List<Entry> fresh, List<Ready.Outgoing> out, Ready ready, long now) {
        var last = log.lastIndex().plus(fresh.size());
        while (!raft.unreachable.contains(peer.node)
                && peer.mode != Progress.Mode.SNAPSHOT
                && !peer.reading
                && peer.largeBytes == 0
                && !peer.next.isAfter(last)
                && peer.hasCapacity(config)) {
            if (peer.needsSnapshot || !peer.next.isAfter(baseFor(peer))) {
                offerSnapshot(peer, out, now);
            } else if (peer.next.isAfter(log.lastIndex())) {
                send(peer, peer.next.plus(-1), fresh, out, now);
            } else if (log.isResident(peer.next)) {
                var lacking = log.entries(peer.next, log.lastIndex(), config.maxAppendBytes());
                send(peer, peer.next.plus(-1), lacking, out, now);
            } else if (!peer.hasCapacityToCatchUp() && !isNear(peer)) {
                return;
            } else {
                peer.reading = true;
                peer.retryAt = now + config.retransmitNanos() * 16;
                ready.effects().add(new Effect.ReadLog(peer.node, peer.next, log.lastIndex(), config.maxAppendBytes()));
            }
        }
    }

    /**
     * Returns the index up to which a peer is sent no entries. If the peer lacks any of those entries, it gets a
     * snapshot, because the log no longer has them or a snapshot is cheaper.
     */
    private LogIndex baseFor(Progress peer) {
        return LogIndex.max(log.base(), peer.offer == null ? raft.snapshotTo() : peer.offer.skipsTo());
    }

    private void send(Progress peer, LogIndex previous, List<Entry> entries, List<Ready.Outgoing> out, long now) {
        out.add(appendMessage(peer, previous, entries, now));
        var last = previous.plus(entries.size());
        peer.commitIndexSent(raft.commitToAnnounce(), last, now);
        if (entries.get(0).size() > SizeLimits.APPEND) {
            peer.largeBytes = entries.get(0).size();
        }
        long bytes = Entry.sizeOf(entries);
        peer.sent(last, bytes, now, now + peer.responseTimeout(config.retransmitNanos()));
    }

    private Ready.Outgoing appendMessage(Progress peer, LogIndex previous, List<Entry> entries, long now) {
        return new Ready.Outgoing(
                peer.node,
                new PeerMessage.Append(
                        term,
                        now,
                        config.leaseNanos(),
                        peer.match,
                        previous,
                        log.termAt(previous),
                        entries,
                        raft.commitToAnnounce()));
    }

    private void offerSnapshot(Progress peer, List<Ready.Outgoing> out, long now) {
        peer.mode = Progress.Mode.SNAPSHOT;
        if (peer.offer == null || log.base().isAfter(peer.offer.atLeast())) {
            // Keep skipsTo of the first offer. The peer may already be fetching a snapshot. With a higher value, it
            // would not be sent the entries that follow that snapshot, and would need another one.
            var skipsTo = peer.offer == null ? raft.snapshotTo() : peer.offer.skipsTo();
            peer.offer = new Progress.Offer(skipsTo, raft.commitToAnnounce());
        }
        peer.retryAt = now + config.retransmitNanos() * 4;
        // Until an entry of this term is committed, the known commit index may be too low. The term's first index is a
        // safe upper bound for what earlier terms have committed.
        var least = LogIndex.max(raft.commit(), termStart);
        out.add(new Ready.Outgoing(
                peer.node, new PeerMessage.SnapshotOffer(term, now, config.leaseNanos(), least, peer.snapshotRequest)));
    }

    /** See {@link Progress#neededAfter}. */
    Optional<LogIndex> neededAfter(NodeId node) {
        return Optional.ofNullable(peers.get(node)).flatMap(Progress::neededAfter);
    }

    /** Sends a message without entries, to renew the lease, or to announce the commit index or this primary. */
    private void sendEmptyAppend(Progress peer, List<Ready.Outgoing> out, long now) {
        var previous = LogIndex.max(peer.match, log.base());
        out.add(appendMessage(peer, previous, List.of(), now));
        peer.commitIndexSent(raft.commitToAnnounce(), previous, now);
        if (raft.commit().isAfter(peer.commitKnown)) {
            peer.retryAt = Math.min(peer.retryAt, now + peer.responseTimeout(config.retransmitNanos()));
        }
    }

    void logRead(Input.LogRead read, Ready ready, long now) {
        var peer = peers.get(read.peer());
        if (peer == null || !peer.reading) {
            return;
        }
        if (read.entries().isEmpty() && peer.next.isAfter(log.base())) {
            readFailed(peer, ready);
            return;
        }
        peer.failedReads = 0;
        peer.reading = false;
        peer.retryAt = now + peer.responseTimeout(config.retransmitNanos());
        boolean fits = !read.entries().isEmpty()
                && read.entries().get(0).index().equals(peer.next)
                && peer.next.isAfter(log.base())
                && read.entries().stream().allMatch(this::isInLog);
        if (fits) {
            send(peer, peer.next.plus(-1), List.copyOf(read.entries()), ready.messages(), now);
            // Read the next entries while the peer writes these.
            replicateTo(peer, List.of(), ready.messages(), ready, now);
        }
    }

    /**
     * Handles a failed binlog read. The read is retried when the peer's retry timer fires. If it keeps failing, the
     * entry is dropped from the log once a checkpoint covers it, and the peer gets a snapshot instead.
     */
    private void readFailed(Progress peer, Ready ready) {
        var checkpoint = raft.state.checkpoint();
        if (++peer.failedReads >= MAX_FAILED_READS && !peer.next.isAfter(checkpoint)) {
            peer.failedReads = 0;
            ready.events().add(new BinlogEvent.CheckpointTaken(checkpoint, log.termAt(checkpoint), peer.next.next()));
        }
    }

    private boolean isInLog(Entry entry) {
        return log.covers(entry.index()) && log.termAt(entry.index()).equals(entry.term());
    }

    /** Sends a message immediately to a peer that has come back or does not know this primary. */
    void announceTo(NodeId node, Ready ready, long now) {
        var peer = peers.get(node);
        if (peer != null) {
            peer.onReconnected();
            sendEmptyAppend(peer, ready.messages(), now);
            replicateTo(peer, List.of(), ready.messages(), ready, now);
        }
    }

    // ---- responses ----------------------------------------------------------------------------------------------

    void onReply(NodeId from, PeerMessage.AppendReply reply, Ready ready, long now) {
        var peer = peers.get(from);
        boolean rejectsAnEarlierTerm = !reply.accepted() && reply.sentNanos() == NO_ACK;
        if (peer == null || rejectsAnEarlierTerm || !peer.acceptsResponseTo(reply.sentNanos())) {
            return;
        }
        peer.lastAckedSend = Math.max(peer.lastAckedSend, reply.sentNanos());
        // A reply from a peer that has missed entries does not reset the retransmission timer. Otherwise its replies to
        // frequent lease renewals would postpone the retransmission forever.
        boolean keepsTimeout = peer.hasSkippedEntries(reply);
        peer.retries = keepsTimeout ? peer.retries : 0;
        if (reply.sentNanos() != NO_ACK) {
            peer.recordLatency(Math.max(0, now - reply.sentNanos()));
        }
        if (reply.accepted()) {
            Invariant.check(
                    !reply.index().isAfter(log.lastIndex()),
                    "%s acknowledges %s, beyond %s",
                    from,
                    reply.index(),
                    log.lastIndex());
            peer.accepted(reply.index(), reply.sentNanos(), baseFor(peer));
            peer.trackLag(log.lastIndex(), now);
            if (peer.mode != Progress.Mode.SNAPSHOT && !raft.state.checkpoint().isAfter(peer.match)) {
                peer.offer = null;
            }
        } else if (wantsSnapshot(reply)) {
            boolean hasForgotten = reply.index().equals(LogIndex.ZERO) && peer.match.isAfter(LogIndex.ZERO);
            if (hasForgotten || reply.snapshotRequest() != peer.snapshotRequest) {
                peer.onDataLost(reply.snapshotRequest(), now);
            }
            peer.needsSnapshot = true;
            if (peer.mode != Progress.Mode.SNAPSHOT) {
                offerSnapshot(peer, ready.messages(), now);
            }
        } else if (peer.mode != Progress.Mode.SNAPSHOT) {
            peer.rejected(LogIndex.min(reply.index(), log.lastIndex()));
        }
        advanceCommit(ready, now);
        replicateTo(peer, List.of(), ready.messages(), ready, now);
        if (peer.mode != Progress.Mode.SNAPSHOT && !peer.reading && !keepsTimeout) {
            boolean waiting = log.lastIndex().isAfter(peer.match)
                    || raft.commit().isAfter(peer.commitKnown)
                    || peer.isProbeDelayed();
            peer.retryAt = waiting ? now + peer.responseTimeout(config.retransmitNanos()) : NEVER;
        }
        if (peer.needsCommitIndex(raft.commit())) {
            commitNoticeAt = Math.min(commitNoticeAt, now + config.commitNoticeNanos());
        }
        tryTransfer(ready, now);
    }

    /**
     * Whether a rejection shows that the peer needs a snapshot: it names index 0, or the peer's log is longer than the
     * primary's. A longer log means that a forced recovery has dropped the peer, which the peer cannot detect by
     * itself.
     */
    private boolean wantsSnapshot(PeerMessage.AppendReply rejection) {
        return rejection.index().equals(LogIndex.ZERO)
                || rejection.index().isAfter(log.lastIndex().next());
    }

    private void advanceCommit(Ready ready, long now) {
        long durable = raft.pending.durableIndex().value();
        var agreed = new LogIndex(Math.min(durable, reachedByQuorum(peer -> peer.match.value(), durable, 0)));
        if (agreed.isAfter(raft.commit()) && raft.rules.mayCommitByCount(log.termAt(agreed), term)) {
            raft.commitTo(agreed, ready);
            commitNoticeAt = Math.min(commitNoticeAt, now + config.commitNoticeNanos());
        }
    }

    /**
     * The highest value that a quorum of the voters has reached.
     *
     * @param own the value of this replica
     * @param unknown the value of a voter whose progress is not known yet
     */
    private long reachedByQuorum(ToLongFunction<Progress> ofPeer, long own, long unknown) {
        var membership = raft.state.membership();
        var values = new long[membership.voters().size()];
        for (int i = 0; i < values.length; i++) {
            var voter = membership.voters().get(i);
            var peer = peers.get(voter);
            if (peer != null) {
                values[i] = ofPeer.applyAsLong(peer);
            } else {
                values[i] = voter.equals(raft.self) ? own : unknown;
            }
        }
        Arrays.sort(values);
        return values[values.length - raft.rules.quorum(membership)];
    }

    private LogIndex matchOf(NodeId voter) {
        var peer = peers.get(voter);
        return peer == null ? LogIndex.ZERO : LogIndex.min(peer.match, log.lastIndex());
    }

    // ---- lease --------------------------------------------------------------------------------------------------

    boolean isServing() {
        return raft.rules.mayServe(termStart, raft.commit(), transferSent);
    }

    /**
     * The time at which the lease expires. A majority has promised not to vote for another candidate until then.
     * {@link #NO_ACK} if no majority has responded yet, and {@link #NEVER} if this replica is the only voter.
     */
    long leaseUntil() {
        long since = reachedByQuorum(peer -> peer.lastAckedSend, NEVER, NO_ACK);
        return since == NEVER || since == NO_ACK ? since : since + config.leaseNanos();
    }

    void confirmLease(Ready ready, long now) {
        boolean inProgress = leaseConfirmedAt != NO_ACK && now - leaseConfirmedAt < config.commitNoticeNanos();
        if (!inProgress) {
            leaseConfirmedAt = now;
            for (var peer : peers.values()) {
                if (!raft.unreachable.contains(peer.node)
                        && raft.state.membership().isVoter(peer.node)) {
                    sendEmptyAppend(peer, ready.messages(), now);
                }
            }
        }
    }

    // ---- primary transfer -------------------------------------------------------------------------------------------

    boolean isTransferring() {
        return transferTarget.isPresent();
    }

    void transfer(Optional<NodeId> wanted, Ready ready, long now) {
        if (isTransferring()) {
            ready.decline(Effect.Reason.TRANSFERRING, "already transferring to " + transferTarget.get());
            return;
        }
        var target = wanted.or(this::bestSuccessor);
        if (target.isEmpty()) {
            ready.decline(Effect.Reason.NO_QUORUM, "no other voter can be reached");
        } else if (target.get().equals(raft.self)) {
            ready.decline(Effect.Reason.IS_PRIMARY, raft.self + " is the primary already");
        } else if (!raft.state.membership().isVoter(target.get())) {
            ready.decline(Effect.Reason.NOT_A_MEMBER, target.get() + " is not a voter of the group");
        } else if (raft.unreachable.contains(target.get())) {
            ready.decline(Effect.Reason.NO_QUORUM, target.get() + " cannot be reached");
        } else if (!progressOf(target.get()).hasAcknowledged()) {
            // The target's node is reachable, but its replica may not have started. A transfer would then block
            // requests until it times out.
            ready.decline(Effect.Reason.NOT_CAUGHT_UP, target.get() + " has not responded yet");
        } else if (!isNear(progressOf(target.get()))) {
            // Requests would be blocked until the target caught up.
            ready.decline(Effect.Reason.NOT_CAUGHT_UP, target.get() + " has not caught up");
        } else {
            transferTarget = target;
            transferDeadline = now + config.transferNanos();
            replicateTo(progressOf(target.get()), List.of(), ready.messages(), ready, now);
            tryTransfer(ready, now);
        }
    }

    private Progress progressOf(NodeId member) {
        return requireNonNull(peers.get(member), "the node is not another member of the group");
    }

    private Optional<NodeId> bestSuccessor() {
        var candidates = new ArrayList<>(raft.state.membership().voters());
        candidates.removeIf(node -> node.equals(raft.self) || raft.unreachable.contains(node));
        return candidates.stream().max((a, b) -> matchOf(a).compareTo(matchOf(b)));
    }

    private void tryTransfer(Ready ready, long now) {
        if (isTransferring() && !transferSent && isServing() && ready.events().isEmpty() && raft.pending.isEmpty()) {
            var target = transferTarget.get();
            // TransferNow ends the term, so the target must be known to have its data. In a group of two, a target
            // without data could neither take over nor vote in the next term.
            if (matchOf(target).equals(log.lastIndex())
                    && !progressOf(target).mayHaveLostData
                    && raft.state.membership().isVoter(target)) {
                transferSent = true;
                transferDeadline = now + config.transferNanos();
                ready.sendLate(target, new PeerMessage.TransferNow(term));
            }
        }
    }

    /** Aborts the primary transfer if its target is lost. */
    void peerLost(NodeId node, long now) {
        if (transferTarget.isPresent() && transferTarget.get().equals(node)) {
            transferDeadline = now;
        }
    }

    // ---- time ---------------------------------------------------------------------------------------------------

    long wakeAt() {
        long at = Math.min(commitNoticeAt, transferDeadline);
        for (var peer : peers.values()) {
            if (!raft.unreachable.contains(peer.node)) {
                at = Math.min(at, peer.retryAt);
            }
        }
        return at;
    }

    /**
     * @param due timeouts expire only up to this time: see {@link Input.WakeUp}
     * @return whether the primary must step down because a primary transfer has failed
     */
    boolean wakeUp(long due, Ready ready, long now) {
        if (due >= transferDeadline) {
            if (transferSent) {
                return true;
            }
            transferTarget = Optional.empty();
            transferDeadline = NEVER;
        }
        boolean notice = now >= commitNoticeAt;
        if (notice) {
            commitNoticeAt = NEVER;
        }
        for (var peer : peers.values()) {
            if (raft.unreachable.contains(peer.node)) {
                continue;
            }
            if (due >= peer.retryAt) {
                peer.retry();
                replicateTo(peer, List.of(), ready.messages(), ready, now);
                if (peer.retryAt == NEVER && raft.commit().isAfter(peer.commitKnown)) {
                    sendEmptyAppend(peer, ready.messages(), now);
                }
            }
            if (notice && peer.needsCommitIndex(raft.commit())) {
                sendEmptyAppend(peer, ready.messages(), now);
            }
        }
        return false;
    }
}
