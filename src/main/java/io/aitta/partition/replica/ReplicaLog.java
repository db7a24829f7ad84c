package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.round.Round;
import io.aitta.internals.EventSourcing;
import io.aitta.partition.replica.binlog.BinlogAdapters;
import io.aitta.partition.replica.binlog.BinlogHistory;
import io.aitta.partition.replica.flow.AppendCoalescer;
import io.aitta.partition.replica.flow.ElectionQueue;
import io.aitta.partition.replica.snapshot.SnapshotFetcher;
import io.aitta.proto.record.v1.Split;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Effect.ReadLog;
import io.aitta.raft.Effect.Reason;
import io.aitta.raft.Entry;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.RaftNode;
import io.aitta.raft.Ready;
import io.aitta.raft.SafetyRules;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import io.aitta.storage.journal.BinlogCodec;
import io.aitta.storage.journal.BinlogState;
import io.aitta.storage.journal.History;
import io.aitta.storage.rocksdb.Corruption;
import io.aitta.topology.ReplicaEnd;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.TypedActorContext;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;
import org.apache.pekko.persistence.typed.EventAdapter;
import org.apache.pekko.persistence.typed.PersistenceId;
import org.apache.pekko.persistence.typed.RecoveryCompleted;
import org.apache.pekko.persistence.typed.SnapshotAdapter;
import org.apache.pekko.persistence.typed.SnapshotCompleted;
import org.apache.pekko.persistence.typed.SnapshotFailed;
import org.apache.pekko.persistence.typed.javadsl.CommandHandler;
import org.apache.pekko.persistence.typed.javadsl.Effect;
import org.apache.pekko.persistence.typed.javadsl.EventHandler;
import org.apache.pekko.persistence.typed.javadsl.EventSourcedBehavior;
import org.apache.pekko.persistence.typed.javadsl.SignalHandler;
import org.jspecify.annotations.Nullable;

/**
 * The binlog of one replica and its part in the replication protocol. The command handler calls {@code decide} of
 * {@link RaftNode}, the event handler calls {@code evolve}. Messages that promise something are sent after the events
 * are on disk. All decisions are in {@code RaftNode}, not here. {@link RaftEffects} carries them out, and
 * {@link StatusPublisher} shows them to other threads.
 *
 * <p>It stops when the journal or the store fails. Its parent {@link Replica} then handles the failure.
 */
public final class ReplicaLog extends EventSourcedBehavior<ReplicaLog.Command, BinlogEvent, BinlogState> {
    public sealed interface Command {}

    /** The result of {@link io.aitta.health.ClusterHealth#isConnected} may have changed for the node. */
    record Reachability(NodeId node) implements Command {}

    /**
     * A data connection to the node has ended. That is the first sign that the node may have died, well before
     * {@link Reachability}.
     */
    record ConnectionLost(NodeId node) implements Command {}

    /** An input that only {@link RaftNode} handles. */
    record Decide(Input input) implements Command {}

    /** Entries from the primary. More may join them until the log takes them. */
    record ReceiveEntries(AppendCoalescer.Group messages) implements Command {}

    /** A batch from the parent. The response is {@link Replica.Appended} or {@link Replica.Returned}. */
    record Propose(List<Replica.Write> writes, int mostOperations) implements Command {}

    /**
     * Makes a primary check whether the topology gives its partition fewer slots than it owns, and append a split if
     * so.
     */
    public enum SplitIfDue implements Command {
        INSTANCE
    }

    /** Continues work of the {@link Proposer}, after a timer or a response. */
    record Resume(Runnable action) implements Command {}

    /** Sent by a timer while the primary holds locks: see {@link LockWatch}. */
    private enum CheckLocks implements Command {
        INSTANCE
    }

    /** Sent by the timer, and by {@link ElectionQueue}. See {@link Input.WakeUp}. */
    private record WakeUp(long dueNanos) implements Command {}

    /** Asks for a report on the group; the response is empty unless this replica is the primary. */
    record Inspect(CompletableFuture<Optional<PartitionReport>> response) implements Command {}

    /** Asks for this replica's part of {@link RunningReplicas#ends}. */
    record ReportEnd(CompletableFuture<Map<PartitionId, ReplicaEnd>> response) implements Command {}

    /**
     * An admin command. The response is the reason for declining the command, or empty once the command has started.
     */
    record Perform(ReplicaCommand adminCommand, CompletableFuture<Optional<Declined>> response) implements Command {}

    /** The entries that the store lacks were read from the journal, so the replica can start. */
    private record Begin(List<Entry> entries) implements Command {}

    /** @param input tells {@link RaftNode} whether to bootstrap or join its group */
    private record EnterGroup(Input input) implements Command {}

    /** @param peer the node for which the entries were read; this node if they were read at startup */
    private record ReadFailed(NodeId peer, LogIndex from, Throwable cause) implements Command {}

    /** A fetch of a snapshot has finished. {@code snapshot} is empty if it failed. */
    public record Fetched(ActorRef<SnapshotFetcher.Command> by, Optional<SnapshotFetcher.Snapshot> snapshot)
            implements Command {}

    /**
     * Asks to persist some of the entries that are sent along with the snapshot being fetched. The fetcher is told when
     * they are durable.
     */
    public record KeepHistory(ActorRef<SnapshotFetcher.Command> by, BinlogEvent.HistoryFetched part)
            implements Command {}

    /**
     * The store was flushed after a snapshot was installed.
     *
     * @param step the remaining work of the {@link RaftNode} step that installed the snapshot
     * @param failure null if the snapshot is durable
     */
    private record SnapshotFlushed(Ready step, @Nullable Throwable failure) implements Command {}

    /**
     * The startup and snapshot phases of this actor. In every phase except RUNNING, it stashes all commands but the one
     * that ends the phase.
     */
    private enum Phase {
        /** The binlog is being replayed, and the entries that the store lacks are read. Ends with {@link Begin}. */
        RECOVERING,
        /** {@link RaftNode} has started, but does not know its group yet. Ends with {@link EnterGroup}. */
        STARTING,
        RUNNING,
        /**
         * The store has a snapshot that is not durable yet, so the binlog must not record it. Ends with
         * {@link SnapshotFlushed}.
         */
        INSTALLING
    }

    /**
     * While the entries of a snapshot are being fetched, a checkpoint is saved after this many journal rows. On
     * recovery, Pekko replays all rows since the last checkpoint without backpressure, and the fetched entries may
     * exceed the heap.
     */
    private static final int FETCHED_ROWS_PER_CHECKPOINT = 16;

    private final ActorContext<Command> context;
    private final TimerScheduler<Command> timers;
    private final PartitionId id;
    private final ReplicaContext replicaContext;
    private final LocalReplica local;
    private final InFlightWrites inFlight;
    private final Proposer proposer;
    private final ActorRef<Replica.Command> parent;
    private final IncomingSnapshot snapshot;
    private final RaftEffects effects;
    private final LockWatch lockWatch;
    private final Corruption corruption;

    private Phase phase = Phase.RECOVERING;

    // These two are set when RECOVERING ends. The commands that use them are stashed until then.
    @SuppressWarnings("NullAway.Init")
    private RaftNode raft;

    @SuppressWarnings("NullAway.Init")
    private StatusPublisher publisher;

    /** Reads entries from the journal; set when the binlog has been replayed, before the first command. */
    @SuppressWarnings("NullAway.Init")
    private BinlogHistory history;

    private long timerAt = Long.MAX_VALUE;

    public static Behavior<Command> create(
            PartitionId id, ReplicaContext replicaContext, LocalReplica local, InFlightWrites inFlight) {
        return create(id, replicaContext, local, inFlight, Proposer::of);
    }

    static Behavior<Command> create(
            PartitionId id,
            ReplicaContext replicaContext,
            LocalReplica local,
            InFlightWrites inFlight,
            Function<ProposerContext, Proposer> proposers) {
        return Behaviors.setup(context -> Behaviors.withTimers(timers -> new ReplicaLog(
                context,
                timers,
                id,
                replicaContext,
                local,
                inFlight,
                proposers.apply(new ProposerContext(local, replicaContext, context.getSelf(), timers)))));
    }

    /** The persistence id. It has the node's name, because several nodes may share a database. */
    public static String persistenceId(NodeId node, PartitionId partition) {
        return persistenceIdPrefix(node) + partition.encoded();
    }

    public static String persistenceIdPrefix(NodeId node) {
        return node + "|";
    }

    private ReplicaLog(
            ActorContext<Command> context,
            TimerScheduler<Command> timers,
            PartitionId id,
            ReplicaContext replicaContext,
            LocalReplica local,
            InFlightWrites inFlight,
            Proposer proposer) {
        super(PersistenceId.ofUniqueId(persistenceId(replicaContext.self(), id)));
        this.context = context;
        this.timers = timers;
        this.id = id;
        this.replicaContext = replicaContext;
        this.local = local;
        this.inFlight = inFlight;
        this.proposer = proposer;
        this.parent = local.actor();
        this.lockWatch = new LockWatch(replicaContext, local);
        this.corruption = local.resources().corruption();
        this.snapshot = new IncomingSnapshot(context, replicaContext, local);
        this.effects = new RaftEffects(context, replicaContext, local, inFlight, proposer, snapshot, this::readForPeer);
    }

    /**
     * Disables event publishing, which Pekko's Java API has no option for. There are no subscribers, and each event
     * would wake a thread of another dispatcher.
     */
    @Override
    public Behavior<Command> apply(TypedActorContext<Command> actor) {
        return EventSourcing.withoutEventPublishing(this);
    }

    @Override
    public String journalPluginId() {
        return replicaContext.binlogs().pluginsOf(persistenceId().id()).journal();
    }

    @Override
    public String snapshotPluginId() {
        return replicaContext.binlogs().pluginsOf(persistenceId().id()).snapshotStore();
    }

    @Override
    public BinlogState emptyState() {
        return new BinlogState();
    }

    @Override
    public EventHandler<BinlogState, BinlogEvent> eventHandler() {
        return (state, event) ->
                phase == Phase.RECOVERING ? recovering(() -> state.evolve(event)) : state.evolve(event);
    }

    /** Runs a recovery step. An invariant violation here means that the data on disk is inconsistent. */
    private <T> T recovering(Supplier<T> step) {
        try {
            return step.get();
        } catch (IllegalStateException contradiction) {
            corruption.report("the replica of " + id, contradiction.getMessage());
            throw contradiction;
        }
    }

    @Override
    public CommandHandler<Command, BinlogEvent, BinlogState> commandHandler() {
        return (state, command) -> switch (phase) {
            case RECOVERING -> beforeStart(state, command);
            case STARTING ->
                command instanceof EnterGroup enter
                        ? enterGroup(enter.input(), state)
                        : Effect().stash();
            case RUNNING -> run(command, state);
            case INSTALLING ->
                command instanceof SnapshotFlushed flushed
                        ? onSnapshotFlushed(flushed, state)
                        : Effect().stash();
        };
    }

    private Effect<BinlogEvent, BinlogState> run(Command command, BinlogState state) {
        if (command instanceof Propose propose) {
            return propose(propose, state);
        }
        if (command instanceof Resume resume) {
            resume.action().run();
            return Effect().none();
        }
        if (command instanceof WakeUp wakeUp) {
            return onWakeUp(wakeUp.dueNanos(), state);
        }
        if (command instanceof ConnectionLost lost) {
            proposer.forgetWaitersOf(lost.node());
            return Effect().none();
        }
        if (command instanceof CheckLocks) {
            lockWatch.endInterval();
            watchLocks();
            return Effect().none();
        }
        if (command instanceof SplitIfDue) {
            return splitIfDue(state);
        }
        if (command instanceof Fetched fetched) {
            return onFetched(fetched, state);
        }
        if (command instanceof KeepHistory keep) {
            return snapshot.isFetchedBy(keep.by())
                    ? Effect().persist(keep.part()).thenRun(() -> keep.by().tell(SnapshotFetcher.Next.INSTANCE))
                    : Effect().none();
        }
        if (command instanceof Decide decide && decide.input() instanceof Input.StoreFlushed flushed) {
            proposer.evictIdleSessions();
            return checkpoint(flushed, state);
        }
        if (command instanceof Inspect inspect) {
            inspect.response().complete(report());
            return Effect().none();
        }
        if (command instanceof ReportEnd report) {
            report.response()
                    .complete(RunningReplicas.endsOf(
                            id, local.store().applyState(), state.durable().log()));
            return Effect().none();
        }
        if (command instanceof Perform perform) {
            return perform(perform, state);
        }
        if (command instanceof Reachability) {
            var ready = raft.decide(inputOf(command), local.nowNanos());
            return handleReady(ready, state, false, () -> publishLaggingPeers(state));
        }
        return decide(inputOf(command), state);
    }

    private Input inputOf(Command command) {
        if (command instanceof Decide decide) {
            return decide.input();
        }
        if (command instanceof ReceiveEntries received) {
            return received.messages().take();
        }
        if (command instanceof Reachability change) {
            proposer.forgetWaitersOf(change.node());
            // Read the current health, because it may have changed again since the message was sent.
            return replicaContext.health().isConnected(change.node(), id)
                    ? new Input.PeerReachable(change.node())
                    : new Input.PeerUnreachable(change.node());
        }
        if (command instanceof ReadFailed failed) {
            context.getLog().warn("Reading the binlog of {} from entry {} failed", id, failed.from(), failed.cause());
            return new Input.LogRead(failed.peer(), List.of());
        }
        throw new IllegalArgumentException("no input: " + command);
    }

    // ---- startup -----------------------------------------------------------------------------------------------

    @Override
    public SignalHandler<BinlogState> signalHandler() {
        return newSignalHandlerBuilder()
                .onSignal(RecoveryCompleted.instance(), this::onRecovered)
                .onSignal(PostStop.instance(), state -> proposer.close())
                .onSignal(SnapshotCompleted.class, (state, completed) -> purge(state))
                .onSignal(SnapshotFailed.class, (state, failed) -> context.getLog()
                        .error("The checkpoint of {} was not saved, so its binlog grows", id, failed.getFailure()))
                .build();
    }

    /**
     * Reads entries that the store has not applied. The replay has put only the entries after the last checkpoint into
     * memory, so earlier entries are read from the journal.
     */
    private void onRecovered(BinlogState state) {
        history = BinlogHistory.of(
                state.history(), replicaContext.binlogs(), persistenceId().id(), corruption);
        local.replayed(state.history());
        if (local.appliedIndex() == 0) {
            var placements = replicaContext.placements();
            local.store().bootstrap(placements.initialSlotsOf(id), placements.hasOrderedIndex(id));
        }
        var log = state.durable().log();
        var first = LogIndex.max(new LogIndex(local.appliedIndex()), log.base()).next();
        if (state.sequenceNumber() == 0 && replicaContext.splits().parentOf(id).isPresent()) {
            // The store has no write-ahead log. Flush it first: a child partition must not vote or acknowledge entries
            // while a crash could still undo its split.
            var blocking = context.getSystem().dispatchers().lookup(DispatcherSelector.blocking());
            context.pipeToSelf(
                    CompletableFuture.runAsync(replicaContext.store()::flush, blocking),
                    (done, failure) -> failure == null
                            ? new Begin(List.of())
                            : new ReadFailed(replicaContext.self(), first, failure));
        } else if (log.isResident(first) || first.isAfter(log.lastIndex())) {
            context.getSelf().tell(new Begin(List.of()));
        } else {
            context.pipeToSelf(
                    history.readAll(log, first),
                    (entries, failure) -> failure == null
                            ? new Begin(entries)
                            : new ReadFailed(replicaContext.self(), first, failure));
        }
    }

    private void readForPeer(ReadLog read, BinlogState state) {
        var cached = local.cachedEntries.read(read.from().value(), read.to().value(), read.maxBytes());
        if (!cached.isEmpty()) {
            context.getSelf().tell(new Decide(new Input.LogRead(read.peer(), cached)));
            return;
        }
        int maxBytes = Math.min(read.maxBytes(), local.resources().catchUp().bytesOfRead(id, local.nowNanos()));
        context.pipeToSelf(
                history.read(state.durable().log(), read.from(), read.to(), maxBytes),
                (entries, failure) -> failure == null
                        ? new Decide(new Input.LogRead(read.peer(), entries))
                        : new ReadFailed(read.peer(), read.from(), failure));
    }

    private Effect<BinlogEvent, BinlogState> beforeStart(BinlogState state, Command command) {
        if (command instanceof ReadFailed failed) {
            throw new IllegalStateException(
                    "the binlog of " + id + " cannot continue from entry " + failed.from(), failed.cause());
        }
        if (!(command instanceof Begin begin)) {
            return Effect().stash();
        }
        var durable = state.durable();
        var applyState = local.store().applyState();
        var applied = new LogIndex(applyState.getAppliedIndex());
        if (state.sequenceNumber() == 0 && applied.isAfter(LogIndex.ZERO) && !LocalSplits.isNewChild(applyState)) {
            // Without its votes and its newest writes, the replica would mistake the store for a snapshot.
            String evidence = "its binlog is missing, but the store has applied it up to " + applied;
            corruption.report("the replica of " + id, evidence);
            throw new IllegalStateException("the replica of " + id + " cannot start: " + evidence);
        }
        durable.log().fill(begin.entries());
        raft = new RaftNode(
                replicaContext.tuning().replication(),
                replicaContext.self(),
                durable,
                replicaContext.tuning().jitter(),
                SafetyRules.RAFT);
        publisher = new StatusPublisher(raft, replicaContext, local, proposer, context.getSelf());
        phase = Phase.STARTING;
        var membership = BinlogCodec.decode(applyState.getMembership());
        var ready = recovering(
                () -> raft.start(local.nowNanos(), applied, new Term(applyState.getAppliedTerm()), membership));
        if (!ready.events().isEmpty() && state.sequenceNumber() > 0) {
            // The store has a snapshot that the binlog does not know. If flushing it has failed, and only this log was
            // restarted, the snapshot is not on disk yet.
            replicaContext.store().flush();
        }
        var initialVoters = replicaContext
                .placements()
                .initialVotersOf(id, replicaContext.self())
                // A restored disk may have forgotten a child together with its votes.
                .filter(voters -> !replicaContext.replicas().isDiskRestored()
                        || replicaContext.splits().parentOf(id).isEmpty());
        var term = replicaContext.placements().termOf(id);
        var bootstrapOrJoin = new EnterGroup(
                initialVoters.isPresent()
                        ? new Input.Bootstrap(
                                initialVoters.get(),
                                id.isCoordinator() ? Term.firstOfRecoveryEpoch(term.recoveryEpoch()) : Term.ZERO)
                        : new Input.Join(term));
        context.getSelf().tell(bootstrapOrJoin);
        context.getLog()
                .info(
                        "Replica {} begins in term {} with a log {}..{}, applied up to {}",
                        id,
                        durable.term(),
                        durable.log().base(),
                        durable.log().lastIndex(),
                        applied);
        local.changes().suspend();
        return handleReady(ready, state, false, this::openChanges);
    }

    private Effect<BinlogEvent, BinlogState> enterGroup(Input input, BinlogState state) {
        replicaContext.splits().parentOf(id).ifPresent(from -> prepareElection(from.id(), state));
        var ready = raft.decide(input, local.nowNanos());
        phase = Phase.RUNNING;
        return handleReady(ready, state, true, () -> {});
    }

    /**
     * Prepares the first election of a partition that was split off from {@code from}. A child replica that has missed
     * the split starts with an empty log. It may vote, but must never be elected without data, so Raft is told that the
     * group has committed an entry.
     */
    private void prepareElection(PartitionId from, BinlogState state) {
        finish(raft.decide(new Input.Committed(LogIndex.ZERO.next(), Term.ZERO), local.nowNanos()), state);
        if (LocalSplits.isNewChild(local.store().applyState())) {
            var beside = replicaContext.replicas().get(from);
            finish(raft.decide(new Input.Forked(beside != null && beside.isPrimary()), local.nowNanos()), state);
        }
    }

    /** Lets watchers read the binlog, which must agree with the store. */
    private void openChanges() {
        local.changes().open(history);
    }

    // ---- steps --------------------------------------------------------------------------------------------------

    private Effect<BinlogEvent, BinlogState> decide(Input input, BinlogState state) {
        return handleReady(raft.decide(input, local.nowNanos()), state, false, () -> {});
    }

    /**
     * Handles the Raft timer. An election that is due may have to wait in the node's {@link ElectionQueue}, or for
     * {@link LocalReplicas#liftFence}, and none of its timeouts runs meanwhile.
     */
    private Effect<BinlogEvent, BinlogState> onWakeUp(long dueNanos, BinlogState state) {
        timerAt = Long.MAX_VALUE;
        long due = Math.min(dueNanos, local.nowNanos());
        var self = context.getSelf();
        boolean mustWait = raft.isElectionDue(due)
                && (replicaContext.replicas().isFenced()
                        || !local.electionTicket.tryStart(
                                raft.electionAttempts(), () -> self.tell(new WakeUp(Long.MAX_VALUE))));
        return mustWait ? Effect().none() : decide(new Input.WakeUp(due), state);
    }

    /** Evaluates writes and appends their effects to the log, or gives them back unevaluated. */
    private Effect<BinlogEvent, BinlogState> propose(Propose batch, BinlogState state) {
        var writes = batch.writes();
        var status = raft.status(local.nowNanos());
        var declined = raft.checkProposal()
                .or(() -> proposer.mayEvaluate(status)
                        ? Optional.empty()
                        : Optional.of(
                                new io.aitta.raft.Effect.Declined(Reason.WINDOW_FULL, "the log is not applied yet")))
                .or(() -> proposer.prepareSessions()
                        ? Optional.empty()
                        : Optional.of(
                                new io.aitta.raft.Effect.Declined(Reason.WINDOW_FULL, "the sessions are loading")));
        if (declined.isPresent()) {
            proposer.onDeclined();
            inFlight.decline(writes);
            // Publish first, so that the parent sees the status that caused the batch to be declined.
            publish();
            parent.tell(new Replica.Returned(
                    writes, declined.get().reason(), declined.get().message()));
            return Effect().none();
        }
        // Send this round's messages first, so that the responses to the previous entry do not wait for this
        // evaluation.
        Round.beforeSlowStep();
        var proposal = proposer.propose(batch, status).orElse(null);
        if (proposal == null) {
            return Effect().none();
        }
        inFlight.propose(proposal);
        if (proposal.entry() == null) {
            parent.tell(new Replica.Appended(List.of()));
            return Effect().none();
        }
        replicaContext.metrics().expired(proposal.expiredKeys());
        effects.expectBatch(proposal.entry().length);
        local.resources().pacer().proposed(proposal.entry().length, local.nowNanos());
        local.writeLimit().proposed(proposal.entry().length + History.ROW_OVERHEAD_BYTES, local.nowNanos());
        return decide(new Input.Propose(proposal.entry()), state);
    }

    private void watchLocks() {
        if (lockWatch.beginInterval()) {
            timers.startSingleTimer(CheckLocks.INSTANCE, LockWatch.INTERVAL);
        }
    }

    private Effect<BinlogEvent, BinlogState> splitIfDue(BinlogState state) {
        var status = raft.status(local.nowNanos());
        var split = dueSplit(status);
        if (split.isEmpty()) {
            return Effect().none();
        }
        byte[] entry = local.resources().stalls().watch(() -> proposer.split(split.get(), status));
        publisher.publishSplit();
        return decide(new Input.Propose(entry), state);
    }

    private Optional<Split> dueSplit(Status status) {
        return status.serving() && proposer.maySplit(status)
                ? replicaContext.splits().due(id, local.slots()).filter(split -> raft.checkProposal()
                        .isEmpty())
                : Optional.empty();
    }

    private Effect<BinlogEvent, BinlogState> onFetched(Fetched fetched, BinlogState state) {
        var input = snapshot.fetched(fetched);
        if (input.isEmpty()) {
            return Effect().none();
        }
        // First apply the splits that the snapshot would skip. The snapshot lacks the rows of their children, and if
        // this replica was in the majority that committed a split, it must keep those rows.
        fetched.snapshot().stream()
                .flatMap(staged -> staged.applyState().getSplitsList().stream())
                .map(split -> new Input.Committed(new LogIndex(split.getIndex()), new Term(split.getTerm())))
                .forEach(split -> finish(raft.decide(split, local.nowNanos()), state));
        var ready = raft.decide(input.get(), local.nowNanos());
        if (ready.before().stream().noneMatch(io.aitta.raft.Effect.InstallSnapshot.class::isInstance)) {
            return handleReady(ready, state, false, () -> {});
        }
        ready.before().forEach(effect -> effects.perform(effect, state));
        ready.before().clear();
        phase = Phase.INSTALLING;
        context.pipeToSelf(
                local.resources().sharedFlush().request(replicaContext.store(), context.getSystem()),
                (done, failure) -> new SnapshotFlushed(ready, failure));
        return Effect().none();
    }

    private Effect<BinlogEvent, BinlogState> onSnapshotFlushed(SnapshotFlushed flushed, BinlogState state) {
        if (flushed.failure() != null) {
            throw new IllegalStateException("the snapshot of " + id + " cannot be made durable", flushed.failure());
        }
        phase = Phase.RUNNING;
        return handleReady(flushed.step(), state, true, this::openChanges);
    }

    /** @param after runs when the events are durable and all effects are done */
    private Effect<BinlogEvent, BinlogState> handleReady(
            Ready ready, BinlogState state, boolean unstash, Runnable after) {
        ready.before().forEach(effect -> effects.perform(effect, state));
        publisher.publishNewPrimary();
        send(ready.early());
        if (ready.events().isEmpty()) {
            finish(ready, state);
            publish();
            after.run();
            return unstash ? Effect().unstashAll() : Effect().none();
        }
        var persisted = Effect().persist(ready.events()).thenRun((BinlogState evolved) -> {
            finish(ready, evolved);
            finish(raft.persisted(local.nowNanos()), evolved);
            publish();
            after.run();
        });
        return unstash ? persisted.thenUnstashAll() : persisted;
    }

    private void finish(Ready ready, BinlogState state) {
        send(ready.late());
        ready.effects().forEach(effect -> effects.perform(effect, state));
    }

    private void send(List<Ready.Outgoing> messages) {
        publisher.revokeLease();
        for (var outgoing : messages) {
            replicaContext.peers().raft().post(id, outgoing.to(), outgoing.message());
        }
    }

    /** Ends a step: publishes the status, and schedules the work that it calls for. */
    private void publish() {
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

    // ---- commands ----------------------------------------------------------------------------------------------

    private Optional<PartitionReport> report() {
        var status = raft.status(local.nowNanos());
        return raft.group()
                .map(group -> PartitionReport.of(
                        id,
                        replicaContext.self(),
                        status,
                        group,
                        local.slowedFor().orElse(null)));
    }

    private Effect<BinlogEvent, BinlogState> perform(Perform perform, BinlogState state) {
        var adminCommand = perform.adminCommand();
        var status = raft.status(local.nowNanos());
        boolean isForSurvivor = adminCommand instanceof ReplicaCommand.Recover;
        if (!isForSurvivor
                && (status.role() != Status.Role.PRIMARY || !status.term().equals(adminCommand.term()))) {
            perform.response()
                    .complete(Optional.of(new Declined(
                            adminCommand,
                            replicaContext.self() + " is not primary in term " + adminCommand.term() + " but "
                                    + status.role() + " in term " + status.term())));
            return Effect().none();
        }
        if (adminCommand instanceof ReplicaCommand.Transfer transfer
                && replicaContext.health().isStopping(transfer.target())) {
            // The orchestrator may have decided this before it heard of the stop.
            perform.response().complete(Optional.of(new Declined(adminCommand, transfer.target() + " is stopping")));
            return Effect().none();
        }
        if (adminCommand instanceof ReplicaCommand.SlowDown slowDown) {
            local.throttle.startOrExtend(slowDown.learner(), status, local.nowNanos());
            perform.response().complete(Optional.empty());
            return Effect().none();
        }
        var ready = raft.decide(inputOf(adminCommand), local.nowNanos());
        // Here a Declined effect refers to the admin command, not to a write batch, so handle it separately.
        var declined = ready.effects().stream()
                .filter(io.aitta.raft.Effect.Declined.class::isInstance)
                .map(io.aitta.raft.Effect.Declined.class::cast)
                .findFirst();
        declined.ifPresent(ready.effects()::remove);
        return handleReady(ready, state, false, () -> perform.response()
                .complete(declined.map(why -> new Declined(adminCommand, why.message()))));
    }

    private static Input inputOf(ReplicaCommand adminCommand) {
        if (adminCommand instanceof ReplicaCommand.AddLearner add) {
            return new Input.ChangeMembership(new Input.Change.AddLearner(add.learner()));
        }
        if (adminCommand instanceof ReplicaCommand.Promote promote) {
            return new Input.ChangeMembership(new Input.Change.Promote(promote.learner()));
        }
        if (adminCommand instanceof ReplicaCommand.Remove remove) {
            return new Input.ChangeMembership(new Input.Change.Remove(remove.member()));
        }
        if (adminCommand instanceof ReplicaCommand.Transfer transfer) {
            return new Input.TransferPrimary(Optional.of(transfer.target()));
        }
        if (adminCommand instanceof ReplicaCommand.Recover recover) {
            return new Input.Recover(recover.term());
        }
        throw new IllegalArgumentException("no input: " + adminCommand);
    }

    // ---- checkpoints --------------------------------------------------------------------------------------------

    /** Takes a checkpoint, and trims the Raft log and the history as {@code BinlogRetention} has planned. */
    private Effect<BinlogEvent, BinlogState> checkpoint(Input.StoreFlushed flushed, BinlogState state) {
        var durable = state.durable();
        publishLaggingPeers(state);
        var ready = raft.decide(flushed, local.nowNanos());
        // The history must keep all entries of the Raft log. If Raft has taken no checkpoint, for example because the
        // flush predates a snapshot, its log was not trimmed, so trim only up to the log's base.
        var limit = ready.events().isEmpty()
                ? LogIndex.min(flushed.trimTo(), durable.log().base())
                : LogIndex.min(flushed.trimTo(), flushed.index());
        var trimmed = state.history().trim(limit, local.nowMillis());
        if (trimmed.isPresent() && ready.events().isEmpty()) {
            return Effect().persist(trimmed.get());
        }
        trimmed.ifPresent(ready.events()::add);
        return handleReady(ready, state, false, () -> {});
    }

    private void publishLaggingPeers(BinlogState state) {
        var checkpoint = state.durable().checkpoint();
        var needed = raft.neededAfter();
        needed.entrySet()
                .removeIf(peer -> !checkpoint.isAfter(peer.getValue())
                        && replicaContext.health().isConnected(peer.getKey(), id));
        local.publishLaggingPeers(needed);
    }

    @Override
    public boolean shouldSnapshot(BinlogState state, BinlogEvent event, long sequenceNumber) {
        return event instanceof BinlogEvent.CheckpointTaken
                || event instanceof BinlogEvent.SnapshotInstalled
                || event instanceof BinlogEvent.HistoryTrimmed
                || event instanceof BinlogEvent.HistoryFetched && sequenceNumber % FETCHED_ROWS_PER_CHECKPOINT == 0;
    }

    /** Deletes the journal rows that are no longer needed, now that a checkpoint is durable. */
    private void purge(BinlogState state) {
        long to = state.purgeableTo();
        if (to > 0) {
            replicaContext.binlogs().purge(persistenceId().id(), to).whenComplete((done, failure) -> {
                if (failure != null) {
                    context.getSystem().log().warn("Purging the binlog of {} up to row {} failed", id, to, failure);
                }
            });
        }
    }

    @Override
    public EventAdapter<BinlogEvent, byte[]> eventAdapter() {
        return BinlogAdapters.events(corruption);
    }

    @Override
    public SnapshotAdapter<BinlogState> snapshotAdapter() {
        return BinlogAdapters.checkpoints(corruption);
    }
}
