package io.aitta.partition.replica;

import io.aitta.common.Invariant;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.binlog.BinlogHistory;
import io.aitta.partition.replica.flow.ElectionQueue;
import io.aitta.partition.replica.resources.RoleLog;
import io.aitta.partition.replica.snapshot.SnapshotFetcher;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Split;
import io.aitta.raft.Effect;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.RaftNode;
import io.aitta.raft.Ready;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import io.aitta.storage.journal.BinlogCodec;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/**
 * Carries out the steps of {@link RaftNode} in the order that {@link Ready} prescribes, tells it what is durable, and runs its
 * timer. Used only by the replica's actor.
 */
final class RaftDriver {
    private static final Input DURABLE = new Input.Durable();

    private enum Timer {
        WAKE_UP,
        CHECK_LOCKS
    }

    private final LogInbox inbox;
    private final BinlogWriter writer;
    private final Supplier<CompletionStage<Void>> flushStore;
    private final PartitionId id;
    private final RaftTransport transport;
    private final LocalSplits splits;
    private final BooleanSupplier isFenced;
    private final RoleLog roleLog;
    private final LocalReplica local;
    private final Proposer proposer;
    private final BinlogHistory history;
    private final RaftNode raft;
    private final IncomingSnapshot snapshot;
    private final RaftEffects effects;
    private final StatusPublisher publisher;
    private final LockWatch lockWatch;

    /** When the Raft timer is due, in nanoseconds; {@link Long#MAX_VALUE} if it is not set. */
    private long timerAt = Long.MAX_VALUE;

    RaftDriver(
            LogContext log,
            BinlogHistory history,
            RaftNode raft,
            IncomingSnapshot snapshot,
            RaftEffects effects,
            StatusPublisher publisher,
            LockWatch lockWatch,
            RaftTransport transport,
            LocalSplits splits,
            BooleanSupplier isFenced,
            RoleLog roleLog,
            Supplier<CompletionStage<Void>> flushStore) {
        this.inbox = log.inbox();
        this.writer = log.writer();
        this.flushStore = flushStore;
        this.id = log.local().id();
        this.transport = transport;
        this.splits = splits;
        this.isFenced = isFenced;
        this.roleLog = roleLog;
        this.local = log.local();
        this.proposer = log.proposer();
        this.history = history;
        this.raft = raft;
        this.snapshot = snapshot;
        this.effects = effects;
        this.publisher = publisher;
        this.lockWatch = lockWatch;
    }

    void decide(Input input) {
        carryOut(raft.decide(input, local.nowNanos()), () -> {});
    }

    /** Handles an input that changes nothing durable, and publishes no status. */
    void inform(Input input) {
        var ready = raft.decide(input, local.nowNanos());
        Invariant.check(
                ready.before().isEmpty() && ready.events().isEmpty(), "the events of %s are not persisted", input);
        send(ready.messages());
        perform(ready);
    }

    /** @param after runs when the step's events are durable and all its effects are done */
    void carryOut(Ready ready, Runnable after) {
        for (var effect : ready.before()) {
            Invariant.check(
                    !(effect instanceof Effect.InstallSnapshot),
                    "the binlog would record a snapshot that is not durable");
            effects.perform(effect, this);
        }
        publisher.publishNewPrimary();
        send(ready.messages());
        if (ready.events().isEmpty()) {
            perform(ready);
            publish();
        } else {
            writer.append(ready.events(), () -> onDurable(after));
        }
        if (raft.isBlocked()) {
            inbox.hold();
            writer.afterWrites(inbox::release);
        }
        if (ready.events().isEmpty()) {
            after.run();
        }
    }

    private void onDurable(Runnable after) {
        var ready = raft.decide(DURABLE, local.nowNanos());
        send(ready.messages());
        perform(ready);
        if (!raft.isBlocked()) {
            publish();
        }
        after.run();
    }

    private void perform(Ready ready) {
        for (var change : ready.roleChanges()) {
            roleLog.add(id, change);
        }
        for (var effect : ready.effects()) {
            effects.perform(effect, this);
        }
    }

    private void send(List<Ready.Outgoing> messages) {
        publisher.beforeSending();
        for (var outgoing : messages) {
            transport.post(id, outgoing.to(), outgoing.message());
        }
    }

    /** Ends a step: publishes the status, and schedules the work that it calls for. */
    private void publish() {
        raft.evictApplied();
        var now = publisher.publish();
        watchLocks();
        if (dueSplit(now).isPresent()) {
            inbox.execute(this::splitIfDue);
        }
        boolean awaitsAdmission = local.electionTicket.isQueued() && raft.isElectionDue(local.nowNanos());
        if (!awaitsAdmission) {
            local.electionTicket.setRunning(raft.isElecting());
            scheduleWakeUp();
        }
    }

    // ---- timers -------------------------------------------------------------------------------------------------

    /**
     * Schedules the wake-up that {@link RaftNode} needs. The timer is only ever moved earlier, because a spurious
     * wake-up is cheaper than frequent rescheduling.
     */
    private void scheduleWakeUp() {
        long at = raft.wakeAtNanos();
        if (at < timerAt) {
            timerAt = at;
            long now = local.nowNanos();
            long delay = Math.max(1_000_000, at - now);
            inbox.schedule(Timer.WAKE_UP, Duration.ofNanos(delay), () -> onWakeUp(now + delay));
        }
    }

    /**
     * Handles the Raft timer. An election that is due may have to wait in the node's {@link ElectionQueue}, or for
     * {@link Participation#liftFence}, and Raft gets no wake-up meanwhile, so none of the election's timeouts expires.
     */
    private void onWakeUp(long dueNanos) {
        timerAt = Long.MAX_VALUE;
        long due = Math.min(dueNanos, local.nowNanos());
        boolean mustWait = raft.isElectionDue(due)
                && (isFenced.getAsBoolean()
                        || !local.electionTicket.tryStart(
                                raft.electionAttempts(), () -> inbox.execute(() -> onWakeUp(Long.MAX_VALUE))));
        if (!mustWait) {
            decide(new Input.WakeUp(due));
        }
    }

    private void checkLocks() {
        lockWatch.endInterval();
        watchLocks();
    }

    private void watchLocks() {
        if (lockWatch.beginInterval()) {
            inbox.schedule(Timer.CHECK_LOCKS, LockWatch.INTERVAL, this::checkLocks);
        }
    }

    // ---- new entries --------------------------------------------------------------------------------------------

    void appendBatch(byte[] entry) {
        effects.expectBatch(entry.length);
        append(entry);
    }

    /** Invariant: the log gets each entry of the {@link Proposer}, which evaluates later writes on top of that entry. */
    private void append(byte[] entry) {
        var ready = raft.decide(new Input.Propose(entry), local.nowNanos());
        Invariant.check(!ready.events().isEmpty(), "an entry was evaluated, but is not appended to the log");
        carryOut(ready, () -> {});
    }

    void splitIfDue() {
        var status = raft.status(local.nowNanos());
        var split = dueSplit(status);
        if (split.isEmpty()) {
            return;
        }
        byte[] entry = local.callStore(() -> proposer.split(split.get(), status));
        publisher.publishSplit();
        append(entry);
    }

    private Optional<Split> dueSplit(Status status) {
        return status.serving() && proposer.maySplit(status)
                ? splits.due(id, local.slots())
                        .filter(split -> raft.checkProposal().isEmpty())
                : Optional.empty();
    }

    // ---- snapshots ----------------------------------------------------------------------------------------------

    /** Takes no other input until Raft has decided on the snapshot, and an installed one is durable in the store. */
    void onFetched(Optional<SnapshotFetcher.Snapshot> fetched) {
        if (fetched.isEmpty()) {
            decide(new Input.SnapshotFailed());
            return;
        }
        inbox.hold();
        writer.afterWrites(() -> install(fetched.get().applyState()));
    }

    private void install(ApplyStateRecord staged) {
        // First apply the splits that the snapshot would skip. The snapshot lacks the rows of their children, and if
        // this replica was in the majority that committed a split, it must keep those rows.
        for (var split : staged.getSplitsList()) {
            inform(new Input.Committed(new LogIndex(split.getIndex()), new Term(split.getTerm())));
        }
        var input = new Input.SnapshotReady(
                new LogIndex(staged.getAppliedIndex()),
                new Term(staged.getAppliedTerm()),
                BinlogCodec.decode(staged.getMembership()));
        var ready = raft.decide(input, local.nowNanos());
        if (ready.before().stream().noneMatch(Effect.InstallSnapshot.class::isInstance)) {
            carryOut(ready, inbox::release);
            return;
        }
        ready.before().forEach(effect -> effects.perform(effect, this));
        ready.before().clear();
        flushStore
                .get()
                .whenComplete((done, failure) -> inbox.tasks.execute(() -> {
                    if (failure != null) {
                        throw new IllegalStateException("the snapshot of " + id + " cannot be made durable", failure);
                    }
                    carryOut(ready, this::openChanges);
                    inbox.release();
                }));
    }

    void close() {
        snapshot.cancel();
    }

    /** Lets watchers read the binlog, which must agree with the store. */
    void openChanges() {
        local.changes().open(history);
    }
}
