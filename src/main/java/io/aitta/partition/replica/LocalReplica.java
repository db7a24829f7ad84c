package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.CommandTable;
import io.aitta.kv.EventOptions;
import io.aitta.kv.Trials;
import io.aitta.kv.leases.LeaseTimers;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.partition.replica.binlog.ChangeLog;
import io.aitta.partition.replica.binlog.LogCache;
import io.aitta.partition.replica.cold.ColdReads;
import io.aitta.partition.replica.flow.ElectionQueue;
import io.aitta.partition.replica.flow.LearnerLags;
import io.aitta.partition.replica.flow.ReplicaCost;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.partition.replica.flow.WriteLimit;
import io.aitta.partition.replica.flow.WriteThrottle;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.snapshot.OutgoingSnapshot;
import io.aitta.partition.replica.snapshot.SnapshotHistory;
import io.aitta.partition.replica.snapshot.SnapshotReceivers;
import io.aitta.partition.replica.snapshot.SnapshotSource;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.IndexesReport;
import io.aitta.proto.record.v1.SealLevel;
import io.aitta.raft.Entry;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Status;
import io.aitta.storage.journal.History;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;
import org.jspecify.annotations.Nullable;

/**
 * One replica on this node, as other threads see it. This handle leads to the replica's actor, to its store and its
 * binlog, to what the actor publishes ({@link ReplicaProgress}, {@link ReplicaGauges}), and to the {@link ReadGate}. It
 * lives as long as the {@link Replica}, so it outlasts a restart of the log. Thread-safe.
 */
public final class LocalReplica implements SnapshotSource {
    private final NodeId self;
    private final PartitionId id;
    private final ActorRef<Replica.Command> actor;
    private final ReplicaStore store;
    private final CommandTable commands;
    private final ReplicaProgress progress;
    private final ReadGate reads;
    private final ReadConfirmer confirmer;
    private final ChangeLog changes;
    private final NodeClock clock;
    private final StallDetector stalls;
    private final Supplier<ClusterFacts> cluster;
    private final Runnable onSnapshotSent;
    private final ReplicaGauges gauges = new ReplicaGauges();
    private final SnapshotReceivers snapshotReceivers = new SnapshotReceivers();
    private final WriteLimit writeLimit = new WriteLimit();
    private final List<Consumer<Entry>> appliedListeners = new CopyOnWriteArrayList<>();

    /**
     * This replica's part of the node's {@link LogCache}. An entry is added to it before the store applies the entry.
     */
    final LogCache.Tail cachedEntries;

    final Generation generation;

    final ElectionQueue.Ticket electionTicket;

    /** Slows down writes so that a learner can catch up, when the orchestrator asks for that. */
    final WriteThrottle throttle = new WriteThrottle();

    /** Updated by {@link StatusPublisher}. */
    final LearnerLags learnerLags = new LearnerLags();

    /** Whether writes must wait until {@link ColdWrites} has prefetched the rows of the write sessions. */
    volatile boolean isPrefetchingSessions;
    /**
     * Whether reads wait in the {@link ReadQueue} for a locked key. The partition then leaves a gap between the locks
     * of two turns of the coordinator, so that these reads can be served.
     */
    volatile boolean readsWaitAtLock;

    /** Whether writes or blocked clients may be waiting for the release of locks. Used only by the replica's actor. */
    boolean writesWaitAtLock;

    private volatile History history = new History();
    private volatile @Nullable IndexFollower indexer;
    private volatile Map<NodeId, LogIndex> laggingPeers = Map.of();

    LocalReplica(
            NodeId self,
            PartitionId id,
            ActorRef<Replica.Command> actor,
            ReplicaStore store,
            CommandTable commands,
            Generation generation,
            ReplicaProgress progress,
            ReadGate reads,
            ReadConfirmer confirmer,
            LogCache.Tail cachedEntries,
            ElectionQueue.Ticket electionTicket,
            NodeClock clock,
            StallDetector stalls,
            Supplier<ClusterFacts> cluster,
            Runnable onSnapshotSent) {
        this.self = self;
        this.id = id;
        this.actor = actor;
        this.store = store;
        this.commands = commands;
        this.generation = generation;
        this.progress = progress;
        this.reads = reads;
        this.confirmer = confirmer;
        this.cachedEntries = cachedEntries;
        this.electionTicket = electionTicket;
        this.clock = clock;
        this.stalls = stalls;
        this.cluster = cluster;
        this.onSnapshotSent = onSnapshotSent;
        this.changes = new ChangeLog(cachedEntries);
    }

    @Override
    public PartitionId id() {
        return id;
    }

    public CommandTable commands() {
        return commands;
    }

    public NodeId node() {
        return self;
    }

    @Override
    public ReplicaStore store() {
        return store;
    }

    /** Runs another node's read on the calling thread, for {@link #respond}. Empty if the read must wait or fails, which is left to the actor. */
    public Optional<ReadGate.Result> tryRead(Replica.Read read, Query.Keys keys) {
        if (read.isLate(nowNanos()) || isStuck() || stalls.stall().isPresent()) {
            return Optional.empty();
        }
        try {
            return stalls.watch(() ->
                    reads().readUnlessBusy(keys.gets(), reads().permissions().asChosen(read.level()), true));
        } catch (RuntimeException notServed) {
            // The actor repeats the read, and then prefetches its rows, or reports the failure.
            return Optional.empty();
        }
    }

    /**
     * Sends the result of a read to its requester, as soon as the result is confirmed.
     *
     * @param retry runs instead if this replica loses its role meanwhile
     */
    public void respond(Replica.Read read, ReadGate.Result result, Runnable retry) {
        Runnable send = () -> read.replyTo()
                .tell(new Replica.ReadValues(
                        read.correlation(), result.index(), result.strong(), List.copyOf(result.outcomes())));
        if (result.unconfirmed() == null) {
            send.run();
        } else {
            confirmer.confirm(new ReadConfirmer.Read(
                    this,
                    result.unconfirmed(),
                    read.witness(),
                    read.deadlineNanos(),
                    result.bytes(),
                    true,
                    send,
                    retry,
                    read::reject));
        }
    }

    /** See {@link ClusterFacts#confirmsReads}. */
    boolean confirmsReads() {
        return cluster.get().confirmsReads();
    }

    public ReadConfirmer confirmer() {
        return confirmer;
    }

    /** Makes a call to the store, which counts as a hung disk if it takes too long. See {@link StallDetector#watch}. */
    <T> T callStore(Supplier<T> call) {
        return stalls.watch(call);
    }

    /** Whether the partition may change its keys: it is not sealed, and not part of an unfinished load. */
    public boolean acceptsWrites() {
        return !generation.isHidden().getAsBoolean()
                && generation.sealLevelOf(store.applyState()) == SealLevel.SEAL_LEVEL_NONE;
    }

    public ReadGate reads() {
        return reads;
    }

    /**
     * The timers of the partition's leases, if this replica is its primary and has some. They come with a primary's first write, so this
     * method sends one if they are missing.
     */
    public Optional<LeaseTimers> leaseTimers() {
        var timers = reads.leases;
        if (timers == null && isPrimary() && store.applyState().getMayHoldLeases() && acceptsWrites()) {
            actor.tell(ProposerContext.emptyWrite(nowNanos()));
        }
        return Optional.ofNullable(timers).filter(found -> !found.isEmpty());
    }

    public ReplicaProgress progress() {
        return progress;
    }

    public ReplicaGauges gauges() {
        return gauges;
    }

    public ReplicaCost cost() {
        return reads.cost;
    }

    // ---- the actor ----------------------------------------------------------------------------------------------

    public ActorRef<Replica.Command> actor() {
        return actor;
    }

    /** Sends an input to Raft. The input is dropped if the binlog is not open. */
    public void decide(Input input) {
        actor.tell(new ReplicaLog.Decide(input));
    }

    /** @return the report on the group; empty unless this replica is the primary. The future may never complete */
    public CompletableFuture<Optional<PartitionReport>> report() {
        var response = new CompletableFuture<Optional<PartitionReport>>();
        actor.tell(new ReplicaLog.Inspect(response));
        return response;
    }

    /**
     * @return the reason for declining the command; empty once the command has started. The future may never complete
     */
    public CompletableFuture<Optional<Declined>> perform(ReplicaCommand command) {
        var response = new CompletableFuture<Optional<Declined>>();
        actor.tell(new ReplicaLog.Perform(command, response));
        return response;
    }

    // ---- the status ---------------------------------------------------------------------------------------------

    /** The state after the last step; empty while the binlog is being replayed, after it failed, or while the replica is stuck. */
    public Optional<Status> status() {
        return Optional.ofNullable(currentStatus());
    }

    private @Nullable Status currentStatus() {
        return isStuck() ? null : progress.raft();
    }

    /** Whether the thread of the replica's actor makes no progress. */
    boolean isStuck() {
        return stalls.stuck().contains(id);
    }

    /** Whether the binlog is being replayed for the first time. False once that replay has succeeded or failed. */
    public boolean isStarting() {
        return progress.isStarting();
    }

    /** The primary that this replica knows; empty while it knows none. */
    public Optional<NodeId> primary() {
        var now = currentStatus();
        return now == null ? Optional.empty() : now.primary();
    }

    /** Whether this replica is the primary of its partition. */
    @Override
    public boolean isPrimary() {
        var now = currentStatus();
        return now != null && now.role() == Status.Role.PRIMARY;
    }

    /** The index up to which the log was applied. A read that starts after this call sees these entries. */
    public long appliedIndex() {
        return progress.appliedIndex();
    }

    /** The hash slots that this replica owns according to its store. During a split, the topology may differ. */
    public SlotRange slots() {
        return SlotRanges.of(store.applyState());
    }

    /** The learner for which this primary slows down writes; empty if writes are not throttled. */
    public Optional<NodeId> slowedFor() {
        return throttle.learner(status(), nowNanos());
    }

    /** The lag of each learner in milliseconds, as {@link LearnerLags} defines it; empty unless this is the primary. */
    public Map<NodeId, Long> learnerLagMillis() {
        return isPrimary() ? learnerLags.millis(nowNanos()) : Map.of();
    }

    // ---- the binlog ---------------------------------------------------------------------------------------------

    public ChangeLog changes() {
        return changes;
    }

    /** Locates the retained entries in the binlog's rows. */
    public History history() {
        return history;
    }

    /** Called by the log when it has replayed the binlog, before it publishes a status. */
    void replayed(History ofBinlog) {
        history = ofBinlog;
    }

    /**
     * The members that are disconnected or lag behind the last checkpoint, each with the index after which it needs
     * entries. {@code BinlogRetention} tries to keep those entries.
     */
    public Map<NodeId, LogIndex> laggingPeers() {
        return laggingPeers;
    }

    void publishLaggingPeers(Map<NodeId, LogIndex> neededAfter) {
        laggingPeers = Map.copyOf(neededAfter);
    }

    @Override
    public CompletionStage<List<Entry>> historyOfSnapshot(long after, ApplyStateRecord snapshot, long snapshotBytes) {
        long start = after > 0 ? after : historyStart(snapshot.getAppliedIndex(), snapshotBytes);
        return changes.oldestAfter(start, snapshot);
    }

    @Override
    public long historyBytesOfSnapshot(long index, long snapshotBytes) {
        return history.journalBytesBetween(historyStart(index, snapshotBytes), index);
    }

    private long historyStart(long index, long snapshotBytes) {
        long backupMillis = cluster.get().lastBackupMillis();
        return SnapshotHistory.after(history, index, snapshotBytes, backupMillis);
    }

    @Override
    public void onSnapshotSent(NodeId receiver, OutgoingSnapshot snapshot) {
        snapshotReceivers.sent(receiver, snapshot);
        onSnapshotSent.run();
    }

    public SnapshotReceivers snapshotReceivers() {
        return snapshotReceivers;
    }

    /** Slows down writes so that the entries which the {@link #snapshotReceivers} need fit into the binlog. */
    public WriteLimit writeLimit() {
        return writeLimit;
    }

    /** These listeners are called on the replica's thread right after each entry is applied. */
    public List<Consumer<Entry>> appliedListeners() {
        return appliedListeners;
    }

    void applied(Entry entry) {
        appliedListeners.forEach(listener -> listener.accept(entry));
    }

    /** Null unless the partition has search indexes. */
    public @Nullable IndexFollower indexer() {
        return indexer;
    }

    /** The state of the search indexes; empty if there are none, or their indexer has not started. */
    public Optional<IndexesReport> indexes() {
        return Optional.ofNullable(indexer).map(IndexFollower::report);
    }

    public void setIndexer(@Nullable IndexFollower follower) {
        indexer = follower;
    }

    // ---- the inputs of an evaluation ----------------------------------------------------------------------------

    /** The monotonic time of this node. */
    public long nowNanos() {
        return clock.nanos();
    }

    /** The current time in Unix milliseconds, by the clock that decides whether a key has expired. */
    public long nowMillis() {
        return clock.millis();
    }

    /** What {@link #nowMillis} was at an earlier {@link #nowNanos}, or slightly more. */
    long millisAt(long thenNanos) {
        long elapsedMicros = (clock.nanos() - thenNanos) / 1_000;
        return Math.floorDiv(clock.micros() - elapsedMicros, 1_000);
    }

    /** See {@link NodeClock#doubtMillis}. */
    long doubtMillis() {
        return clock.doubtMillis();
    }

    /** {@link #nowMillis} in microseconds. */
    long nowMicros() {
        return clock.micros();
    }

    /**
     * Returns a factory for trial runs of requests, which find out which rows the requests read. The trials use the
     * current apply state and time.
     */
    Trials trials() {
        return new Trials(commands, store.applyState(), eventOptions(), nowMillis(), this::nowNanos);
    }

    EventOptions eventOptions() {
        return cluster.get().events().getOrDefault(id.table(), EventOptions.NONE);
    }

    /** This replica, for {@link ColdReads#prefetch}. */
    ColdReads.Source rowSource() {
        return new ColdReads.Source(id, store, stalls);
    }
}
