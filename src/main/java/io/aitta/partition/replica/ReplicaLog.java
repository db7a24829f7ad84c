package io.aitta.partition.replica;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.binlog.BinlogAdapters;
import io.aitta.partition.replica.binlog.BinlogHistory;
import io.aitta.partition.replica.flow.AppendCoalescer;
import io.aitta.partition.replica.flow.ElectionQueue;
import io.aitta.partition.replica.snapshot.SnapshotFetcher;
import io.aitta.platform.internals.EventSourcing;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Entry;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.RaftNode;
import io.aitta.raft.Ready;
import io.aitta.storage.journal.BinlogState;
import io.aitta.storage.journal.Binlogs;
import io.aitta.storage.rocksdb.Corruption;
import io.aitta.topology.ReplicaEnd;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BiFunction;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.TypedActorContext;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.persistence.typed.EventAdapter;
import org.apache.pekko.persistence.typed.PersistenceId;
import org.apache.pekko.persistence.typed.RecoveryCompleted;
import org.apache.pekko.persistence.typed.SnapshotAdapter;
import org.apache.pekko.persistence.typed.SnapshotCompleted;
import org.apache.pekko.persistence.typed.SnapshotFailed;
import org.apache.pekko.persistence.typed.javadsl.CommandHandler;
import org.apache.pekko.persistence.typed.javadsl.Effect;
import org.apache.pekko.persistence.typed.javadsl.EffectBuilder;
import org.apache.pekko.persistence.typed.javadsl.EventHandler;
import org.apache.pekko.persistence.typed.javadsl.EventSourcedBehavior;
import org.apache.pekko.persistence.typed.javadsl.SignalHandler;
import org.jspecify.annotations.Nullable;

/**
 * The actor that owns the binlog of one replica. It connects Pekko Persistence with the parts that do the work:
 * {@link LogStartup} starts {@link RaftNode}, which makes all decisions, {@link RunningLog} turns commands into its inputs,
 * and {@link RaftDriver} carries out its steps. Each command results in a {@link LogAction}.
 *
 * <p>The actor stops when the journal or the store fails, or when an invariant breaks. Its parent {@link Replica} then
 * starts another one, from what is on disk.
 */
public final class ReplicaLog extends EventSourcedBehavior<ReplicaLog.Command, BinlogEvent, BinlogState> {
    public sealed interface Command {}

    /** The result of {@link io.aitta.platform.health.ClusterHealth#isConnected} may have changed for the node. */
    record Reachability(NodeId node) implements Command {}

    /**
     * A data connection to the node has ended. That is the first sign that the node may have died, well before
     * {@link Reachability}.
     */
    record ConnectionLost(NodeId node) implements Command {}

    /** An input that only {@link RaftNode} handles. */
    record Decide(Input input) implements Command {}

    /**
     * Entries from the primary. While this command waits in the mailbox, {@link AppendCoalescer} may merge later
     * messages into it.
     */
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

    /** Sent by a timer while transactions across partitions have locked keys at this primary: see {@link LockWatch}. */
    enum CheckLocks implements Command {
        INSTANCE
    }

    /** Sent by the timer, and by {@link ElectionQueue}. See {@link Input.WakeUp}. */
    record WakeUp(long dueNanos) implements Command {}

    /** Asks for a report on the group; the response is empty unless this replica is the primary. */
    record Inspect(CompletableFuture<Optional<PartitionReport>> response) implements Command {}

    /** Asks for this replica's part of {@link RunningReplicas#ends}. */
    record ReportEnd(CompletableFuture<Map<PartitionId, ReplicaEnd>> response) implements Command {}

    /**
     * An admin command. The response is the reason for declining the command, or empty once the command has started.
     */
    record Perform(ReplicaCommand adminCommand, CompletableFuture<Optional<Declined>> response) implements Command {}

    /** The entries that the store lacks were read from the journal, so the replica can start. */
    record Begin(List<Entry> entries) implements Command {}

    /** @param input tells {@link RaftNode} whether to bootstrap or join its group */
    record EnterGroup(Input input) implements Command {}

    /** @param peer the node for which the entries were read; this node if they were read at startup */
    record ReadFailed(NodeId peer, LogIndex from, Throwable cause) implements Command {}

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
     * @param failure null if the snapshot is durable
     */
    private record SnapshotFlushed(@Nullable Throwable failure) implements Command {}

    /**
     * The actor's phases. In every phase except {@link Running}, it stashes all commands but the one that ends the
     * phase.
     */
    private sealed interface Phase {}

    /** Pekko replays the binlog. */
    private record Replaying() implements Phase {}

    /** The entries that the store has not applied are being read from the journal. Ends with {@link Begin}. */
    private record Loading(LogStartup startup) implements Phase {}

    /** {@link RaftNode} has started, but does not know its group yet. Ends with {@link EnterGroup}. */
    private record Starting(RunningLog log) implements Phase {}

    private record Running(RunningLog log) implements Phase {}

    /** See {@link LogAction.FlushStore}. Ends with {@link SnapshotFlushed}. Invariant: no event is persisted meanwhile. */
    private record Installing(RunningLog log, Ready rest) implements Phase {}

    /**
     * While the entries of a snapshot are being fetched, a checkpoint is saved after this many journal rows. On
     * recovery, Pekko replays all rows since the last checkpoint without backpressure, and the fetched entries may
     * exceed the heap.
     */
    private static final int FETCHED_ROWS_PER_CHECKPOINT = 16;

    private final LogContext logContext;
    private final ActorContext<Command> context;
    private final PartitionId id;
    private final Binlogs binlogs;
    private final Supplier<CompletionStage<Void>> flushStore;
    private final BiFunction<BinlogState, BinlogHistory, LogStartup> startups;
    private final LocalReplica local;
    private final Corruption corruption;

    private Phase phase = new Replaying();

    /** The persistence id. It has the node's name, because several nodes may share a database. */
    public static String persistenceId(NodeId node, PartitionId partition) {
        return persistenceIdPrefix(node) + partition.encoded();
    }

    public static String persistenceIdPrefix(NodeId node) {
        return node + "|";
    }

    ReplicaLog(
            LogContext logContext,
            Corruption corruption,
            Binlogs binlogs,
            Supplier<CompletionStage<Void>> flushStore,
            BiFunction<BinlogState, BinlogHistory, LogStartup> startups) {
        super(PersistenceId.ofUniqueId(
                persistenceId(logContext.local().node(), logContext.local().id())));
        this.logContext = logContext;
        this.context = logContext.actor();
        this.id = logContext.local().id();
        this.binlogs = binlogs;
        this.flushStore = flushStore;
        this.startups = startups;
        this.local = logContext.local();
        this.corruption = corruption;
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
        return binlogs.pluginsOf(persistenceId().id()).journal();
    }

    @Override
    public String snapshotPluginId() {
        return binlogs.pluginsOf(persistenceId().id()).snapshotStore();
    }

    @Override
    public BinlogState emptyState() {
        return new BinlogState();
    }

    @Override
    public EventHandler<BinlogState, BinlogEvent> eventHandler() {
        return (state, event) -> {
            if (phase instanceof Replaying) {
                return LogStartup.recovering(id, corruption, () -> state.evolve(event));
            }
            // Pekko applies a new event before it writes the event, so a wrong one never reaches the disk.
            state.checkNext(event, local.appliedIndex());
            return state.evolve(event);
        };
    }

    @Override
    public CommandHandler<Command, BinlogEvent, BinlogState> commandHandler() {
        return (state, command) -> phase instanceof Running running
                ? effectOf(running.log(), running.log().run(command))
                : endPhaseOrStash(command);
    }

    private Effect<BinlogEvent, BinlogState> endPhaseOrStash(Command command) {
        if (phase instanceof Loading && command instanceof ReadFailed failed) {
            throw new IllegalStateException(
                    "the binlog of " + id + " cannot continue from entry " + failed.from(), failed.cause());
        }
        if (phase instanceof Loading loading && command instanceof Begin begin) {
            var started = loading.startup().start(begin);
            phase = new Starting(started.log());
            return effectOf(started.log(), started.firstAction());
        }
        if (phase instanceof Starting starting && command instanceof EnterGroup enter) {
            return runAfter(starting.log(), starting.log().enterGroup(enter.input()));
        }
        if (phase instanceof Installing installing && command instanceof SnapshotFlushed flushed) {
            if (flushed.failure() != null) {
                throw new IllegalStateException("the snapshot of " + id + " cannot be made durable", flushed.failure());
            }
            return runAfter(installing.log(), installing.log().driver().recordSnapshot(installing.rest()));
        }
        return Effect().stash();
    }

    private Effect<BinlogEvent, BinlogState> runAfter(RunningLog log, LogAction action) {
        phase = new Running(log);
        return effectOf(log, action).thenUnstashAll();
    }

    private EffectBuilder<BinlogEvent, BinlogState> effectOf(RunningLog log, LogAction action) {
        if (action instanceof LogAction.Persist persist) {
            return Effect().persist(persist.events()).thenRun((BinlogState evolved) -> persist.whenDurable()
                    .run());
        }
        if (action instanceof LogAction.FlushStore flush) {
            phase = new Installing(log, flush.rest());
            context.pipeToSelf(flushStore.get(), (done, failure) -> new SnapshotFlushed(failure));
        } else {
            Invariant.checkKind(action, action instanceof LogAction.Done);
        }
        return Effect().none();
    }

    @Override
    public SignalHandler<BinlogState> signalHandler() {
        return newSignalHandlerBuilder()
                .onSignal(RecoveryCompleted.instance(), this::onRecovered)
                .onSignal(PostStop.instance(), state -> logContext.proposer().close())
                .onSignal(
                        SnapshotCompleted.class,
                        (state, completed) -> purge(state, completed.metadata().sequenceNr()))
                .onSignal(SnapshotFailed.class, (state, failed) -> context.getLog()
                        .error("The checkpoint of {} was not saved, so its binlog grows", id, failed.getFailure()))
                .build();
    }

    /**
     * @param state Pekko's state object. Events change it in place, so the parts of this actor can keep a reference to
     *     it
     */
    private void onRecovered(BinlogState state) {
        var history = BinlogHistory.of(state.history(), binlogs, persistenceId().id(), corruption);
        var startup = startups.apply(state, history);
        phase = new Loading(startup);
        startup.loadEntries();
    }

    @Override
    public boolean shouldSnapshot(BinlogState state, BinlogEvent event, long sequenceNumber) {
        return event instanceof BinlogEvent.CheckpointTaken
                || event instanceof BinlogEvent.SnapshotInstalled
                || event instanceof BinlogEvent.HistoryTrimmed
                || event instanceof BinlogEvent.HistoryFetched && sequenceNumber % FETCHED_ROWS_PER_CHECKPOINT == 0;
    }

    /** Deletes the journal rows that are no longer needed, now that a checkpoint is durable. */
    private void purge(BinlogState state, long checkpointRow) {
        // The rows to purge are computed from the current state, but a restart continues from the checkpoint. So the
        // two must be the same: an older checkpoint may refer to rows that the current state no longer needs.
        Invariant.check(
                state.sequenceNumber() <= checkpointRow,
                "the binlog is purged as of row %d, but its checkpoint is of row %d",
                state.sequenceNumber(),
                checkpointRow);
        long to = state.purgeableTo();
        if (to > 0) {
            binlogs.purge(persistenceId().id(), to).whenComplete((done, failure) -> {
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
