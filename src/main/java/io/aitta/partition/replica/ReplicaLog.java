package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.round.Round;
import io.aitta.proto.record.v1.Split;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Effect;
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
import io.aitta.storage.journal.EventRow;
import io.aitta.storage.rocksdb.Corruption;
import io.aitta.storage.rocksdb.DiskSpace;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.time.Duration;
import java.util.List;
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
import org.apache.pekko.persistence.typed.javadsl.EventHandler;
import org.apache.pekko.persistence.typed.javadsl.EventSourcedBehavior;
import org.apache.pekko.persistence.typed.javadsl.SignalHandler;

/**
 * The binlog of one replica and its part in the replication protocol. The command handler calls {@code decide} of
 * {@link RaftNode}, the event handler calls {@code evolve}. Messages that promise something are sent after the events
 * are on disk. All decisions are in {@code RaftNode}, not here.
 *
 * <p>It stops when the journal or the store fails. Its parent {@link Replica} then handles the failure.
 */
final class ReplicaLog extends EventSourcedBehavior<ReplicaLog.Command, BinlogEvent, BinlogState> {
    sealed interface Command {}

    /** The result of {@link io.aitta.health.ClusterHealth#isConnected} may have changed for the node. */
    record Reachability(NodeId node) implements Command {}

    /** A data connection to the node has ended. That is the first sign of its death, well before {@link Reachability}. */
    record ConnectionLost(NodeId node) implements Command {}

    /** An input that only {@link RaftNode} handles. */
    record Decide(Input input) implements Command {}

    /** A batch from the parent. The response is {@link Replica.Appended} or {@link Replica.Returned}. */
    record Propose(List<Replica.Write> writes, int mostOperations) implements Command {}

    /** The topology may give this partition fewer slots than it owns. */
    enum SplitIfDue implements Command {
        INSTANCE
    }

    /** Asks for a report on the group; empty unless this is its primary. */
    record Inspect(CompletableFuture<Optional<PartitionReport>> response) implements Command {}

    /** A command. The response is the reason for declining it, or empty once it has started. */
    record Perform(ReplicaCommand adminCommand, CompletableFuture<Optional<Declined>> response) implements Command {}

    /** The entries that the store lacks were read from the journal, so the replica can start. */
    private record Begin(List<EventRow> rows) implements Command {}

    /** @param peer the node for which the entries were read; this node if they were read at startup */
    private record ReadFailed(NodeId peer, LogIndex from, Throwable cause) implements Command {}

    private record EntriesRead(Effect.ReadLog request, List<EventRow> rows) implements Command {}

    /** A fetch of a snapshot has finished. {@code snapshot} is empty if it failed. */
    record Fetched(ActorRef<SnapshotFetcher.Command> by, Optional<SnapshotFetcher.Snapshot> snapshot)
            implements Command {}

    /** A part of the history of the snapshot that is being fetched. The fetcher is told when it is durable. */
    record KeepHistory(ActorRef<SnapshotFetcher.Command> by, BinlogEvent.HistoryFetched part) implements Command {}

    /** The history that stays on a nearly full disk, so that watchers that keep up are not affected. */
    private static final long MIN_KEEP_BYTES = 1 << 20;

    /** Pekko replays all rows since the last checkpoint without backpressure, and a history may exceed the heap. */
    private static final int FETCHED_ROWS_PER_CHECKPOINT = 16;

    /** Sent by the timer. */
    private static final Decide WAKE_UP = new Decide(new Input.WakeUp());

    private final ActorContext<Command> context;
    private final TimerScheduler<Command> timers;
    private final PartitionId id;
    private final ReplicaContext replicaContext;
    private final LocalReplica local;
    private final InFlightWrites inFlight;
    private final Proposer proposer;
    private final ActorRef<Replica.Command> parent;
    private final IncomingSnapshot snapshot;
    private final Corruption corruption;

    /** Null until the binlog was replayed. */
    private RaftNode raft;

    /**
     * The input that tells {@link RaftNode} whether to bootstrap or join its group. All other commands are stashed
     * until this instance arrives. Null afterwards.
     */
    private Decide bootstrapOrJoin;

    private long timerAt = Long.MAX_VALUE;
    /** The bytes of the batch that {@link RaftNode} is asked to append to the log; 0 if there is none. */
    private int proposedBytes;

    static Behavior<Command> create(
            PartitionId id, ReplicaContext replicaContext, LocalReplica local, InFlightWrites inFlight) {
        return create(id, replicaContext, local, inFlight, new Proposer(local, replicaContext.limits()));
    }

    static Behavior<Command> create(
            PartitionId id,
            ReplicaContext replicaContext,
            LocalReplica local,
            InFlightWrites inFlight,
            Proposer proposer) {
        return Behaviors.setup(context -> Behaviors.withTimers(
                timers -> new ReplicaLog(context, timers, id, replicaContext, local, inFlight, proposer)));
    }

    /** The persistence id. It has the node's name, because several nodes may share a database. */
    static String persistenceId(NodeId node, PartitionId partition) {
        return persistenceIdPrefix(node) + partition;
    }

    static String persistenceIdPrefix(NodeId node) {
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
        this.corruption = replicaContext.replicas().corruption();
        this.snapshot = new IncomingSnapshot(context, replicaContext, local);
    }

    /**
     * Disables event publishing, which Pekko's Java API has no option for. There are no subscribers, and each event
     * would wake a thread of another dispatcher.
     */
    @Override
    public Behavior<Command> apply(TypedActorContext<Command> actor) {
        return (Behavior<Command>) createEventSourcedBehavior().withEventPublishing(false);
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
        return (state, event) -> raft == null ? recovering(() -> state.evolve(event)) : state.evolve(event);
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

    private List<Entry> entriesOf(BinlogState state, List<EventRow> rows, LogIndex from, LogIndex to) {
        return BinlogAdapters.decoding(corruption, () -> state.entriesOf(rows, from, to));
    }

    @Override
    public CommandHandler<Command, BinlogEvent, BinlogState> commandHandler() {
        return (state, command) -> {
            if (raft == null) {
                return beforeStart(state, command);
            }
            if (bootstrapOrJoin != null) {
                if (command != bootstrapOrJoin) {
                    return Effect().stash();
                }
                replicaContext.splits().parentOf(id).ifPresent(from -> prepareElection(from.id(), state));
                var ready = raft.decide(bootstrapOrJoin.input(), local.nowNanos());
                bootstrapOrJoin = null;
                return handleReady(ready, state, true, () -> {});
            }
            if (command instanceof Propose propose) {
                return propose(propose.writes(), propose.mostOperations(), state);
            }
            if (command instanceof ConnectionLost lost) {
                proposer.forgetWaitersOf(lost.node());
                return Effect().none();
            }
            if (command instanceof SplitIfDue) {
                return splitIfDue(state);
            }
            if (command instanceof EntriesRead read) {
                var entries = entriesOf(
                        state,
                        read.rows(),
                        read.request().from(),
                        read.request().to());
                return decide(new Input.LogRead(read.request().peer(), entries), state);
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
                return checkpoint(flushed, state);
            }
            if (command instanceof Inspect inspect) {
                inspect.response().complete(report());
                return Effect().none();
            }
            if (command instanceof Perform perform) {
                return perform(perform, state);
            }
            return decide(inputOf(command), state);
        };
    }

    private Input inputOf(Command command) {
        if (command instanceof Decide decide) {
            // Only the timer sends this instance.
            timerAt = decide == WAKE_UP ? Long.MAX_VALUE : timerAt;
            return decide.input();
        }
        if (command instanceof Reachability change) {
            proposer.forgetWaitersOf(change.node());
            // Read the current health, because it may have changed again since the message was sent.
            return replicaContext.health().isConnected(change.node())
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

    /** Reads entries that the store has not applied. Those before the last checkpoint are not in memory yet. */
    private void onRecovered(BinlogState state) {
        if (local.appliedIndex() == 0) {
            var placements = replicaContext.placements();
            local.store().bootstrap(placements.initialSlotsOf(id), placements.hasOrderedIndex(id));
        }
        var log = state.durable().log();
        var first = LogIndex.max(new LogIndex(local.appliedIndex()), log.base()).next();
        if (state.sequenceNumber() == 0 && replicaContext.splits().parentOf(id).isPresent()) {
            // The store has no write-ahead log. A child must not promise anything while a crash could undo its split.
            var blocking = context.getSystem().dispatchers().lookup(DispatcherSelector.blocking());
            context.pipeToSelf(
                    CompletableFuture.runAsync(replicaContext.store()::flush, blocking),
                    (done, failure) -> failure == null
                            ? new Begin(List.of())
                            : new ReadFailed(replicaContext.self(), first, failure));
        } else if (log.isResident(first) || first.isAfter(log.lastIndex())) {
            context.getSelf().tell(new Begin(List.of()));
        } else {
            readLog(replicaContext.self(), first, Long.MAX_VALUE, state, Begin::new);
        }
    }

    private void readLog(
            NodeId peer, LogIndex from, long maxBytes, BinlogState state, Function<List<EventRow>, Command> then) {
        // Later rows hold no entries of the log, but may hold the history of aborted snapshot transfers.
        long lastRow = state.rowOf(state.durable().log().lastIndex());
        context.pipeToSelf(
                replicaContext.binlogs().read(persistenceId().id(), state.rowOf(from), lastRow, maxBytes),
                (rows, failure) -> failure == null ? then.apply(rows) : new ReadFailed(peer, from, failure));
    }

    private org.apache.pekko.persistence.typed.javadsl.Effect<BinlogEvent, BinlogState> beforeStart(
            BinlogState state, Command command) {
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
        if (!begin.rows().isEmpty()) {
            durable.log()
                    .fill(entriesOf(
                            state,
                            begin.rows(),
                            LogIndex.max(applied, durable.log().base()).next(),
                            durable.log().lastIndex()));
        }
        raft = new RaftNode(
                replicaContext.replication(),
                replicaContext.self(),
                durable,
                replicaContext.jitter(),
                SafetyRules.RAFT);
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
                .filter(voters -> !replicaContext.replicas().isDiskRestored
                        || replicaContext.splits().parentOf(id).isEmpty());
        bootstrapOrJoin = new Decide(
                initialVoters.isPresent()
                        ? new Input.Bootstrap(initialVoters.get())
                        : new Input.Join(replicaContext.placements().termOf(id)));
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
        return handleReady(ready, state, false, () -> openChanges(state));
    }

    /** A child that has missed its split starts with an empty log. It may vote, but must never be elected without data. */
    private void prepareElection(PartitionId from, BinlogState state) {
        finish(raft.decide(new Input.Committed(LogIndex.ZERO.next(), Term.ZERO), local.nowNanos()), state);
        if (LocalSplits.isNewChild(local.store().applyState())) {
            var beside = replicaContext.replicas().get(from);
            finish(raft.decide(new Input.Forked(beside != null && beside.isPrimary()), local.nowNanos()), state);
        }
    }

    /** Lets watchers read the binlog, which must agree with the store. */
    private void openChanges(BinlogState state) {
        var binlogs = replicaContext.binlogs();
        String binlog = persistenceId().id();
        local.changes()
                .open(new BinlogHistory(
                        state.history(), (from, to) -> binlogs.read(binlog, from, to, Long.MAX_VALUE), corruption));
    }

    // ---- steps --------------------------------------------------------------------------------------------------

    private org.apache.pekko.persistence.typed.javadsl.Effect<BinlogEvent, BinlogState> decide(
            Input input, BinlogState state) {
        return handleReady(raft.decide(input, local.nowNanos()), state, false, () -> {});
    }

    /** Evaluates writes and appends their effects to the log, or gives them back unevaluated. */
    private org.apache.pekko.persistence.typed.javadsl.Effect<BinlogEvent, BinlogState> propose(
            List<Replica.Write> writes, int mostOperations, BinlogState state) {
        var status = raft.status(local.nowNanos());
        var declined = raft.checkProposal()
                .or(() -> proposer.mayEvaluate(status)
                        ? Optional.empty()
                        : Optional.of(new Effect.Declined(Effect.Reason.WINDOW_FULL, "the log is not applied yet")));
        if (declined.isPresent()) {
            inFlight.decline(writes);
            // Publish first, so that the parent sees the status that caused the batch to be declined.
            publish();
            parent.tell(new Replica.Returned(
                    writes, declined.get().reason(), declined.get().message()));
            return Effect().none();
        }
        // The responses to the previous entry need not wait for this one.
        Round.beforeSlowStep();
        var proposal = local.stalls.watch(() -> proposer.evaluate(writes, mostOperations, status));
        inFlight.propose(proposal);
        if (proposal.entry() == null) {
            parent.tell(new Replica.Appended(List.of()));
            return Effect().none();
        }
        replicaContext.metrics().expired(proposal.expiredKeys());
        proposedBytes = proposal.entry().length;
        replicaContext.replicas().pacer().proposed(proposedBytes, local.nowNanos());
        return decide(new Input.Propose(proposal.entry()), state);
    }

    private org.apache.pekko.persistence.typed.javadsl.Effect<BinlogEvent, BinlogState> splitIfDue(BinlogState state) {
        var status = raft.status(local.nowNanos());
        return dueSplit(status)
                .map(split -> decide(new Input.Propose(local.stalls.watch(() -> proposer.split(split, status))), state))
                .orElseGet(Effect()::none);
    }

    private Optional<Split> dueSplit(Status status) {
        return status.serving() && proposer.mayEvaluate(status)
                ? replicaContext.splits().due(id, local.slots()).filter(split -> raft.checkProposal()
                        .isEmpty())
                : Optional.empty();
    }

    private org.apache.pekko.persistence.typed.javadsl.Effect<BinlogEvent, BinlogState> onFetched(
            Fetched fetched, BinlogState state) {
        var input = snapshot.fetched(fetched);
        if (input.isEmpty()) {
            return Effect().none();
        }
        // The snapshot lacks the children's rows. If this replica was in the majority for a split, it must keep them.
        fetched.snapshot().stream()
                .flatMap(staged -> staged.applyState().getSplitsList().stream())
                .map(split -> new Input.Committed(new LogIndex(split.getIndex()), new Term(split.getTerm())))
                .forEach(split -> finish(raft.decide(split, local.nowNanos()), state));
        return handleReady(raft.decide(input.get(), local.nowNanos()), state, false, () -> openChanges(state));
    }

    /** @param after runs when the events are durable and all effects are done */
    private org.apache.pekko.persistence.typed.javadsl.Effect<BinlogEvent, BinlogState> handleReady(
            Ready ready, BinlogState state, boolean unstash, Runnable after) {
        ready.before().forEach(effect -> perform(effect, state));
        publishNewPrimary();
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
        ready.effects().forEach(effect -> perform(effect, state));
    }

    private void send(List<Ready.Outgoing> messages) {
        revokeLease();
        for (var outgoing : messages) {
            replicaContext.transport().post(id, outgoing.to(), outgoing.message());
        }
    }

    private void perform(Effect effect, BinlogState state) {
        if (effect instanceof Effect.Apply apply) {
            apply(apply, state);
        } else if (effect instanceof Effect.Accepted accepted) {
            int writes = inFlight.accepted(accepted.index(), accepted.term());
            if (proposedBytes > 0) {
                replicaContext.replicas().writesOrdered.add(writes);
                replicaContext.metrics().ordered(writes, proposedBytes);
                proposedBytes = 0;
                parent.tell(new Replica.Appended(inFlight.rest()));
            }
        } else if (effect instanceof Effect.Declined declined) {
            context.getLog().debug("Replica {} declined: {}", id, declined.message());
        } else if (effect instanceof Effect.ReadLog read) {
            readLog(read.peer(), read.from(), read.maxBytes(), state, rows -> new EntriesRead(read, rows));
        } else if (effect instanceof Effect.FetchSnapshot fetchFrom) {
            local.awaitsSnapshot = true;
            local.notifyProgress();
            snapshot.fetch(fetchFrom.from());
        } else if (effect instanceof Effect.InstallSnapshot) {
            local.changes().suspend();
            var index = local.stalls.watch(snapshot::install);
            inFlight.skippedTo(index);
            local.awaitsSnapshot = false;
            local.notifyProgress();
            replicaContext.replicas().onSlotsChanged.run();
            replicaContext.metrics().snapshotInstalled();
            context.getLog().info("Replica {} installed a snapshot up to {}", id, index);
        } else if (effect instanceof Effect.DiscardSnapshot) {
            snapshot.discard();
        } else if (effect instanceof Effect.VoteLost lost) {
            replicaContext.replicas().isDiskRestored = true;
            context.getLog()
                    .error(
                            "The disk of replica {} was restored to an earlier state: its log ends at {}, but it has"
                                    + " acknowledged entries up to {}. It does not vote until it has installed a snapshot.",
                            id,
                            lost.lastIndex(),
                            lost.acknowledged());
        }
    }

    private void apply(Effect.Apply apply, BinlogState state) {
        // A secondary's acknowledgement need not wait for its store.
        Round.beforeSlowStep();
        var owned = local.slots();
        for (var index = apply.from(); !index.isAfter(apply.to()); index = index.next()) {
            var entry = state.durable().log().entry(index);
            local.applying = index.value();
            inFlight.applying(index);
            local.changes().add(entry, replicaContext.replication().residentBytes());
            long beginNanos = System.nanoTime();
            local.stalls.watch(() -> {
                applyToStore(entry, state);
                return null;
            });
            local.load().worked(System.nanoTime() - beginNanos);
            inFlight.applied(index, entry.term());
        }
        if (!owned.equals(local.slots())) {
            context.getLog()
                    .info(
                            "Replica {} has split, and keeps the slots up to {}",
                            id,
                            local.slots().last());
            replicaContext.replicas().onSlotsChanged.run();
        }
        // An offer that was sent before the last snapshot was installed may have started another fetch.
        snapshot.cancel();
        local.awaitsSnapshot = false;
        local.notifyProgress();
    }

    /**
     * Applies an entry. Every term starts with an entry without data, so the store's apply state always has the
     * membership.
     */
    private void applyToStore(Entry entry, BinlogState state) {
        long index = entry.index().value();
        long term = entry.term().value();

        if (entry.command() instanceof io.aitta.raft.Command.Data data) {
            local.store().apply(index, term, data.batch());
            proposer.applied(entry.term());
            replicaContext.replicas().bytesApplied.add(data.batch().length);
        } else {
            local.store().skip(index, term, state.durable().log().membershipAt(entry.index()));
        }
        local.applied(entry);
    }

    /** Revokes the lease for local readers before a message is sent that may make another replica primary. */
    private void revokeLease() {
        var published = local.status().orElse(null);
        if (published != null && published.serving() && !raft.isServing()) {
            local.publish(published.withoutLease());
        }
    }

    /**
     * Publishes a new primary immediately, so that waiting requests are forwarded before its first entry is on disk
     * here. If this replica is the new primary, its parent must know first, because it has to tell the others if the
     * binlog fails now. A candidate publishes that it has no primary before it requests votes: a peer that is about to
     * discard its votes relies on it.
     */
    private void publishNewPrimary() {
        var published = local.status().orElse(null);
        var primary = raft.knownPrimary();
        if (published != null
                && !primary.equals(published.primary())
                && (primary.isPresent() || published.role() != Status.Role.PRIMARY)) {
            local.publish(raft.status(local.nowNanos()));
            parent.tell(Replica.Signal.LOG_PROGRESSED);
        }
    }

    /** Publishes the status. Wakes the parent if it waits, or if something changed that affects routing. */
    private void publish() {
        var before = local.status().orElse(null);
        var now = raft.status(local.nowNanos());
        proposer.onStatus(now);
        local.batchesMayOverlap = proposer.mayOverlap();
        if (now.transferring() && (before == null || !before.transferring())) {
            local.transferSinceNanos = local.nowNanos();
        }
        local.leasedSinceNanos =
                now.leasedSinceNanos(replicaContext.replication().leaseNanos());
        local.publish(now);
        local.slowedFor().ifPresent(learner -> local.throttle.look(raft.lagOf(learner), local.nowNanos()));
        if (local.requestsWait || before == null || changes(before, now)) {
            parent.tell(Replica.Signal.LOG_PROGRESSED);
        }
        if (before == null || !before.membership().equals(now.membership())) {
            reportUnreachable(now.membership().all());
        }
        if (dueSplit(now).isPresent()) {
            context.getSelf().tell(SplitIfDue.INSTANCE);
        }
        scheduleWakeUp();
    }

    private void reportUnreachable(List<NodeId> peers) {
        for (var peer : peers) {
            if (!peer.equals(replicaContext.self()) && !replicaContext.health().isConnected(peer)) {
                context.getSelf().tell(new Reachability(peer));
            }
        }
    }

    private static boolean changes(Status before, Status now) {
        return before.role() != now.role()
                || !before.term().equals(now.term())
                || !before.primary().equals(now.primary())
                || before.serving() != now.serving()
                || before.quorumReachable() != now.quorumReachable()
                || before.transferring() != now.transferring();
    }

    /**
     * Schedules the wake-up that {@link RaftNode} needs. The timer is only ever moved earlier, because a spurious
     * wake-up is cheaper than frequent rescheduling.
     */
    private void scheduleWakeUp() {
        long at = raft.wakeAtNanos();
        if (at < timerAt) {
            timerAt = at;
            long delay = Math.max(1_000_000, at - local.nowNanos());
            timers.startSingleTimer(WAKE_UP, Duration.ofNanos(delay));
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

    private org.apache.pekko.persistence.typed.javadsl.Effect<BinlogEvent, BinlogState> perform(
            Perform perform, BinlogState state) {
        var adminCommand = perform.adminCommand();
        var status = raft.status(local.nowNanos());
        boolean isForSurvivors = adminCommand instanceof ReplicaCommand.Recover;
        if (!isForSurvivors
                && (status.role() != Status.Role.PRIMARY || !status.term().equals(adminCommand.term()))) {
            perform.response()
                    .complete(Optional.of(new Declined(
                            adminCommand,
                            replicaContext.self() + " is not primary in term " + adminCommand.term() + " but "
                                    + status.role() + " in term " + status.term())));
            return Effect().none();
        }
        if (adminCommand instanceof ReplicaCommand.SlowDown slowDown) {
            local.throttle.wanted(slowDown.learner(), status, local.nowNanos());
            perform.response().complete(Optional.empty());
            return Effect().none();
        }
        var ready = raft.decide(inputOf(adminCommand), local.nowNanos());
        // Here a Declined effect refers to the admin command, not to a write batch, so handle it separately.
        var declined = ready.effects().stream()
                .filter(Effect.Declined.class::isInstance)
                .map(Effect.Declined.class::cast)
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
            return new Input.Recover(recover.survivors());
        }
        throw new IllegalArgumentException("no input: " + adminCommand);
    }

    // ---- checkpoints --------------------------------------------------------------------------------------------

    /** Applies the retention by size and by age, to the history and to the Raft log. */
    private org.apache.pekko.persistence.typed.javadsl.Effect<BinlogEvent, BinlogState> checkpoint(
            Input.StoreFlushed flushed, BinlogState state) {
        var trimmed = state.history()
                .trim(
                        LogIndex.min(flushed.index(), new LogIndex(local.appliedIndex())),
                        keepBytes(state),
                        replicaContext.limits().keepAge(),
                        local.nowMillis());
        if (trimmed.isEmpty()) {
            return decide(flushed, state);
        }
        var input = new Input.StoreFlushed(
                flushed.index(), flushed.term(), trimmed.get().to());
        var ready = raft.decide(input, local.nowNanos());
        if (ready.events().isEmpty()) {
            return Effect().persist(trimmed.get());
        }
        ready.events().add(trimmed.get());
        return handleReady(ready, state, false, () -> {});
    }

    /** While the disk is nearly full, each checkpoint halves a table's history: deleting keys would not shorten it. */
    private long keepBytes(BinlogState state) {
        long configured = replicaContext.limits().keepBytes();
        boolean mustShrink = replicaContext.replicas().disks().of(replicaContext.self()) != DiskSpace.ENOUGH
                && replicaContext.binlogs().isOnLocalDisk()
                && !id.equals(PartitionId.META);
        long half = state.history().bytes() / 2;
        return mustShrink ? Math.min(configured, Math.max(MIN_KEEP_BYTES, half)) : configured;
    }

    @Override
    public boolean shouldSnapshot(BinlogState state, BinlogEvent event, long sequenceNumber) {
        return event instanceof BinlogEvent.CheckpointTaken
                || event instanceof BinlogEvent.SnapshotInstalled
                || event instanceof BinlogEvent.HistoryTrimmed
                || event instanceof BinlogEvent.HistoryFetched && sequenceNumber % FETCHED_ROWS_PER_CHECKPOINT == 0;
    }

    /** Removes the binlog's rows before a durable checkpoint. */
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
