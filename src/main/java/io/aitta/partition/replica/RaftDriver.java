package io.aitta.partition.replica;

import io.aitta.common.Invariant;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.ReplicaLog.CheckLocks;
import io.aitta.partition.replica.ReplicaLog.Command;
import io.aitta.partition.replica.ReplicaLog.Fetched;
import io.aitta.partition.replica.ReplicaLog.KeepHistory;
import io.aitta.partition.replica.ReplicaLog.SplitIfDue;
import io.aitta.partition.replica.ReplicaLog.WakeUp;
import io.aitta.partition.replica.binlog.BinlogHistory;
import io.aitta.partition.replica.flow.ElectionQueue;
import io.aitta.partition.replica.resources.RoleLog;
import io.aitta.partition.replica.snapshot.SnapshotFetcher;
import io.aitta.proto.record.v1.Split;
import io.aitta.raft.Effect;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.RaftNode;
import io.aitta.raft.Ready;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;

/**
 * Carries out the steps of {@link RaftNode} in the order that {@link Ready} prescribes, and runs its timer. Messages that
 * promise something are sent after the step's events are on disk. Used only by the {@link ReplicaLog} actor.
 */
final class RaftDriver {
    private final ActorContext<Command> context;
    private final TimerScheduler<Command> timers;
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
            RoleLog roleLog) {
        this.context = log.actor();
        this.timers = log.timers();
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

    LogAction decide(Input input) {
        return carryOut(raft.decide(input, local.nowNanos()));
    }

    /** Handles an input that changes nothing durable, so that another input can follow within the same command. */
    void inform(Input input) {
        var ready = raft.decide(input, local.nowNanos());
        Invariant.check(
                ready.before().isEmpty() && ready.events().isEmpty(), "the events of %s are not persisted", input);
        finish(ready);
    }

    LogAction carryOut(Ready ready) {
        return carryOut(ready, () -> {});
    }

    /** @param after runs when the events are durable and all effects are done */
    LogAction carryOut(Ready ready, Runnable after) {
        for (var effect : ready.before()) {
            Invariant.check(
                    !(effect instanceof Effect.InstallSnapshot),
                    "the binlog would record a snapshot that is not durable");
            effects.perform(effect);
        }
        publisher.publishNewPrimary();
        send(ready.early());
        if (ready.events().isEmpty()) {
            finish(ready);
            publish();
            after.run();
            return LogAction.DONE;
        }
        return new LogAction.Persist(ready.events(), () -> {
            finish(ready);
            finish(raft.persisted(local.nowNanos()));
            publish();
            after.run();
        });
    }

    private void finish(Ready ready) {
        send(ready.late());
        for (var change : ready.roleChanges()) {
            roleLog.add(id, change);
        }
        ready.effects().forEach(effects::perform);
    }

    private void send(List<Ready.Outgoing> messages) {
        publisher.revokeLease();
        for (var outgoing : messages) {
            transport.post(id, outgoing.to(), outgoing.message());
        }
    }

    /** Ends a step: publishes the status, and schedules the work that it calls for. */
    void publish() {
        raft.evictApplied();
        var now = publisher.publish();
        watchLocks();
        if (dueSplit(now).isPresent()) {
            context.getSelf().tell(SplitIfDue.INSTANCE);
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
            timers.startSingleTimer(WakeUp.class, new WakeUp(now + delay), Duration.ofNanos(delay));
        }
    }

    /**
     * Handles the Raft timer. An election that is due may have to wait in the node's {@link ElectionQueue}, or for
     * {@link Participation#liftFence}, and Raft gets no wake-up meanwhile, so none of the election's timeouts expires.
     */
    LogAction onWakeUp(long dueNanos) {
        timerAt = Long.MAX_VALUE;
        long due = Math.min(dueNanos, local.nowNanos());
        var self = context.getSelf();
        boolean mustWait = raft.isElectionDue(due)
                && (isFenced.getAsBoolean()
                        || !local.electionTicket.tryStart(
                                raft.electionAttempts(), () -> self.tell(new WakeUp(Long.MAX_VALUE))));
        return mustWait ? LogAction.DONE : decide(new Input.WakeUp(due));
    }

    void checkLocks() {
        lockWatch.endInterval();
        watchLocks();
    }

    private void watchLocks() {
        if (lockWatch.beginInterval()) {
            timers.startSingleTimer(CheckLocks.INSTANCE, LockWatch.INTERVAL);
        }
    }

    // ---- new entries --------------------------------------------------------------------------------------------

    LogAction appendBatch(byte[] entry) {
        effects.expectBatch(entry.length);
        return append(entry);
    }

    /** Invariant: the log gets each entry of the {@link Proposer}, which evaluates later writes on top of that entry. */
    private LogAction append(byte[] entry) {
        var ready = raft.decide(new Input.Propose(entry), local.nowNanos());
        Invariant.check(!ready.events().isEmpty(), "an entry was evaluated, but is not appended to the log");
        return carryOut(ready);
    }

    LogAction splitIfDue() {
        var status = raft.status(local.nowNanos());
        var split = dueSplit(status);
        if (split.isEmpty()) {
            return LogAction.DONE;
        }
        byte[] entry = local.callStore(() -> proposer.split(split.get(), status));
        publisher.publishSplit();
        return append(entry);
    }

    private Optional<Split> dueSplit(Status status) {
        return status.serving() && proposer.maySplit(status)
                ? splits.due(id, local.slots())
                        .filter(split -> raft.checkProposal().isEmpty())
                : Optional.empty();
    }

    // ---- snapshots ----------------------------------------------------------------------------------------------

    LogAction keepHistory(KeepHistory keep) {
        return snapshot.isFetchedBy(keep.by())
                ? new LogAction.Persist(List.of(keep.part()), () -> keep.by().tell(SnapshotFetcher.Next.INSTANCE))
                : LogAction.DONE;
    }

    LogAction onFetched(Fetched fetched) {
        var input = snapshot.fetched(fetched);
        if (input.isEmpty()) {
            return LogAction.DONE;
        }
        // First apply the splits that the snapshot would skip. The snapshot lacks the rows of their children, and if
        // this replica was in the majority that committed a split, it must keep those rows.
        fetched.snapshot().stream()
                .flatMap(staged -> staged.applyState().getSplitsList().stream())
                .map(split -> new Input.Committed(new LogIndex(split.getIndex()), new Term(split.getTerm())))
                .forEach(this::inform);
        var ready = raft.decide(input.get(), local.nowNanos());
        if (ready.before().stream().noneMatch(Effect.InstallSnapshot.class::isInstance)) {
            return carryOut(ready);
        }
        ready.before().forEach(effects::perform);
        ready.before().clear();
        return new LogAction.FlushStore(ready);
    }

    /** Completes the step of a {@link LogAction.FlushStore}, now that the snapshot is durable. */
    LogAction recordSnapshot(Ready rest) {
        return carryOut(rest, this::openChanges);
    }

    /** Lets watchers read the binlog, which must agree with the store. */
    void openChanges() {
        local.changes().open(history);
    }
}
