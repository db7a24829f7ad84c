package io.aitta.partition.replica;

import io.aitta.common.HeapBudget;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.Pipelining;
import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.kv.Queries;
import io.aitta.kv.RemovalHistory;
import io.aitta.kv.Trials;
import io.aitta.kv.WorkMemory;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.partition.replica.binlog.ChangeLog;
import io.aitta.partition.replica.binlog.LogCache;
import io.aitta.partition.replica.cold.ColdReads;
import io.aitta.partition.replica.flow.AppendCoalescer;
import io.aitta.partition.replica.flow.ElectionQueue;
import io.aitta.partition.replica.flow.LearnerLags;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.partition.replica.flow.WriteLoad;
import io.aitta.partition.replica.flow.WritePacer;
import io.aitta.partition.replica.flow.WriteThrottle;
import io.aitta.partition.replica.host.ExpirySweeper;
import io.aitta.partition.replica.requests.PartitionAccess.ReadLevel;
import io.aitta.partition.replica.requests.PartitionAccess.Rejection;
import io.aitta.partition.replica.retention.BinlogRetention;
import io.aitta.partition.transport.DiskSpaceTracker;
import io.aitta.partition.transport.NodeClock;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Publication;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.raft.Entry;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.PeerMessage;
import io.aitta.raft.Status;
import io.aitta.storage.journal.History;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.StoreException;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;
import org.jspecify.annotations.Nullable;

/**
 * The shared state of one replica on this node. The replica's actors write it, and any thread may read it. With it, a
 * strong read can be served without sending a message to an actor.
 */
public final class LocalReplica {
    /**
     * The result of a read.
     *
     * @param index no value that was read is newer than the log entry at this index
     * @param strong whether the leader lease was valid during the read
     */
    public record Reading(List<GetOutcome> outcomes, long index, boolean strong) {}

    /**
     * The progress of a snapshot that is being fetched.
     *
     * @param fetched bytes received so far
     * @param total approximate size of the snapshot in bytes, at least {@code fetched}
     */
    public record SnapshotProgress(long fetched, long total) {}

    /**
     * After corruption was found on this node, reads wait this long for another replica to become primary. A primary
     * transfer takes much less time.
     */
    static final long CORRUPT_GRACE_NANOS = TimeUnit.SECONDS.toNanos(5);

    /** {@link #readFirst} begins no further read after this much time. */
    private static final long TURN_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

    /**
     * The maximum number of threads of the client ports that run Redis read commands on this replica at once. Further
     * reads wait in the replica's queue, so that slow reads cannot occupy all threads. The Redis port has this many
     * workers by default, and starts more only while some of them are busy with slow reads.
     */
    private static final int MAX_CONCURRENT_COMMANDS =
            Math.max(2, Math.min(16, Runtime.getRuntime().availableProcessors()));

    private final NodeId self;
    private final LocalReplicas node;
    private final PartitionId id;
    private final ActorRef<Replica.Command> actor;
    private final ReplicaStore store;
    private final ChangeLog changes;
    private final WriteLoad load = new WriteLoad();
    private final NodeClock clock;
    public final StallDetector stalls;
    final DiskSpaceTracker disks;
    final WorkMemory writeMemory;
    final RemovalHistory removals;
    public final HeapBudget heap;
    /**
     * This replica's part of the node's {@link LogCache}. An entry is added to it before the store applies the entry.
     */
    final LogCache.Tail cachedEntries;

    final ElectionQueue.Ticket electionTicket;

    /** Whether the binlog is being replayed for the first time. False once that replay has succeeded or failed. */
    private volatile boolean isStarting = true;

    /** Locates the retained entries in the binlog's rows. It is set before the first status is published. */
    volatile History history = new History();
    /**
     * The members that are disconnected or lag behind the last checkpoint, each with the index after which it needs
     * entries. {@link BinlogRetention} tries to keep those entries.
     */
    volatile Map<NodeId, LogIndex> laggingPeers = Map.of();

    /** Set by {@link Replica} before the node lists this replica, and again when the log is restarted. */
    @SuppressWarnings("NullAway.Init")
    volatile ActorRef<ReplicaLog.Command> log;
    /** The Raft status after the last step. Null while the binlog is being replayed, or after the binlog has failed. */
    private volatile @Nullable Status status;
    /**
     * When the lease began: the send time, by {@link #nowNanos}, of the message that a majority has acknowledged. If
     * the machine has been suspended since then, the lease is invalid.
     */
    volatile long leasedSinceNanos = Long.MAX_VALUE;
    /**
     * Whether this primary has proposed a split and not applied it yet. Its lease allows no reads meanwhile: the other
     * replicas may learn of the commit first, and elect a primary for the child, because the child's voters have
     * promised no lease.
     */
    volatile boolean isSplitting;

    /** Whether {@link ReplicaLog} can evaluate another batch before the earlier entries are committed. */
    volatile boolean batchesMayOverlap;

    /** Decides whether it is worth proposing a batch that is not full before the earlier ones are committed. */
    final Pipelining pipelining = new Pipelining();

    private final AppendCoalescer appends = new AppendCoalescer();

    /** Whether requests wait in the {@link Replica} actor, so that {@link ReplicaLog} must wake it after each step. */
    volatile boolean requestsWait;
    /**
     * The store may show entries up to this index, even if its apply state does not say so yet. Set before entries are
     * applied or a snapshot is installed.
     */
    volatile long applying;

    private final List<Runnable> progressListeners = new CopyOnWriteArrayList<>();
    private final List<Consumer<Entry>> appliedListeners = new CopyOnWriteArrayList<>();
    /** The progress of the incoming snapshot; null while no snapshot is being fetched. */
    volatile @Nullable SnapshotProgress snapshotProgress;
    /** Whether the primary has offered a snapshot instead of entries, and nothing was applied or installed since. */
    volatile boolean awaitsSnapshot;
    /** Slows down writes so that a learner can catch up, when the orchestrator asks for that. */
    final WriteThrottle throttle = new WriteThrottle();
    /** The time when the current primary transfer began, by {@link #nowNanos}; 0 if there is none. */
    volatile long transferSinceNanos;

    /** The number of operations that wait to be written to the log. */
    volatile int queuedWrites;
    /** Updated by {@link StatusPublisher}. */
    final LearnerLags learnerLags = new LearnerLags();

    /** See {@link #expiryLagMillis()}. Set by {@link ExpirySweeper}. */
    volatile long expiryLagMillis;

    private final StalenessTracker staleness = new StalenessTracker();
    private final LongAdder readsServed;
    private final Semaphore commands = new Semaphore(MAX_CONCURRENT_COMMANDS);

    /** @param node the replicas of the node, which need not include this one yet */
    LocalReplica(NodeId self, PartitionId id, ActorRef<Replica.Command> actor, ReplicaStore store, LocalReplicas node) {
        this.self = self;
        this.node = node;
        this.id = id;
        this.actor = actor;
        this.store = store;
        this.clock = node.clock();
        this.stalls = node.stalls();
        this.disks = node.disks();
        this.writeMemory = node.writeMemory;
        this.removals = node.removals;
        this.heap = node.heap();
        this.cachedEntries = node.logCache.newTail();
        this.electionTicket = node.elections.newTicket(id);
        this.changes = new ChangeLog(cachedEntries);
        this.readsServed = node.readsServed;
    }

    public History history() {
        return history;
    }

    public Map<NodeId, LogIndex> laggingPeers() {
        return laggingPeers;
    }

    public ActorRef<ReplicaLog.Command> log() {
        return log;
    }

    public void setSnapshotProgress(@Nullable SnapshotProgress snapshotProgress) {
        this.snapshotProgress = snapshotProgress;
    }

    public void setExpiryLagMillis(long expiryLagMillis) {
        this.expiryLagMillis = expiryLagMillis;
    }

    public PartitionId id() {
        return id;
    }

    public NodeId node() {
        return self;
    }

    public ActorRef<Replica.Command> actor() {
        return actor;
    }

    public ReplicaStore store() {
        return store;
    }

    public WriteLoad load() {
        return load;
    }

    public ChangeLog changes() {
        return changes;
    }

    /**
     * Reads the next entries to send along with a snapshot, so that watches and incremental backups can continue on the
     * new replica. Does not block.
     *
     * @param after the index of the last entry that the receiver has received; 0 for the first call of a transfer
     * @param snapshotBytes the approximate size of the snapshot's rows
     * @return about {@link History#CHUNK_BYTES} of consecutive entries; empty if no more follow
     */
    public CompletionStage<List<Entry>> historyOfSnapshot(long after, ApplyStateRecord snapshot, long snapshotBytes) {
        long start = after > 0
                ? after
                : BinlogRetention.snapshotHistoryAfter(
                        history, snapshot.getAppliedIndex(), snapshotBytes, node.lastBackupMillis);
        return changes.oldestAfter(start, snapshot);
    }

    /** Sends an input to Raft. The input is dropped if the {@link ReplicaLog} actor has stopped. */
    public void decide(Input input) {
        log.tell(new ReplicaLog.Decide(input));
    }

    /** Sends another replica's message to Raft. It is dropped if the binlog is not open. */
    void receive(NodeId from, PeerMessage message) {
        if (message instanceof PeerMessage.Append append && !append.entries().isEmpty()) {
            appends.add(from, append).ifPresent(group -> log.tell(new ReplicaLog.ReceiveEntries(group)));
        } else {
            decide(new Input.Receive(from, message));
        }
    }

    /** @return the report on the group; empty unless this replica is the primary. The future may never complete */
    public CompletableFuture<Optional<PartitionReport>> report() {
        var response = new CompletableFuture<Optional<PartitionReport>>();
        log.tell(new ReplicaLog.Inspect(response));
        return response;
    }

    /**
     * @return the reason for declining the command; empty once the command has started. The future may never complete
     */
    public CompletableFuture<Optional<Declined>> perform(ReplicaCommand command) {
        var response = new CompletableFuture<Optional<Declined>>();
        log.tell(new ReplicaLog.Perform(command, response));
        return response;
    }

    /** The state after the last step; empty while the binlog is being replayed, or after it failed. */
    public Optional<Status> status() {
        return Optional.ofNullable(status);
    }

    public boolean isStarting() {
        return isStarting;
    }

    void publish(@Nullable Status newStatus) {
        if (isStarting) {
            isStarting = false;
        }
        boolean wasInGroup = isInGroup(status);
        boolean isNew = newStatus == null || !newStatus.equals(status);
        status = newStatus;
        if (isNew) {
            node.changes.increment();
        }
        if (wasInGroup && !isInGroup(newStatus)) {
            notifyProgress();
        }
    }

    /**
     * Whether this replica is receiving its group's committed entries. False while it is cut off, waiting for a
     * snapshot, has no open binlog or has a hung disk. In those cases it cannot tell whether it is missing any.
     */
    public boolean getsNewEntries() {
        return isInGroup(status) && !awaitsSnapshot && stalls.stall().isEmpty();
    }

    private static boolean isInGroup(@Nullable Status now) {
        return now != null && now.primary().isPresent() && now.quorumReachable();
    }

    /** Whether a replica with this status may serve strong reads. */
    private boolean isLeased(@Nullable Status now) {
        return now != null && !isSplitting && !clock.hasJumpedSince(leasedSinceNanos) && now.mayRead(clock.nanos());
    }

    /** The monotonic time of this node. */
    public long nowNanos() {
        return clock.nanos();
    }

    /** The current time in Unix milliseconds, by the clock that decides whether a key has expired. */
    public long nowMillis() {
        return clock.millis();
    }

    /** {@link #nowMillis} in microseconds. */
    long nowMicros() {
        return clock.micros();
    }

    /**
     * These listeners are called when entries were applied, and when the replica stops receiving entries or terminates.
     * They must not block.
     */
    public List<Runnable> progressListeners() {
        return progressListeners;
    }

    /** These listeners are called on the replica's thread right after each entry is applied. */
    public List<Consumer<Entry>> appliedListeners() {
        return appliedListeners;
    }

    public void notifyProgress() {
        node.changes.increment();
        progressListeners.forEach(Runnable::run);
    }

    void applied(Entry entry) {
        appliedListeners.forEach(listener -> listener.accept(entry));
        node.publications.applied(id, entry, isPrimary());
    }

    public WritePacer pacer() {
        return node.pacer();
    }

    ColdReads coldReads() {
        return node.coldReads();
    }

    /**
     * Returns a factory for trial runs of requests, which find out which rows the requests read. The trials use the
     * current apply state and time.
     */
    Trials trials() {
        return new Trials(store.applyState(), announcesExpired(), nowMillis(), clock::nanos);
    }

    /** Whether the table publishes the keyspace event {@code expired}. */
    boolean announcesExpired() {
        return node.tablesAnnouncingExpired.contains(id.table());
    }

    int clusterVersion() {
        return node.clusterVersion;
    }

    int subscribersOf(Publication message) {
        return node.publications.subscribersOf(id.table(), message);
    }

    /** Whether a snapshot of another replica is being fetched. */
    public boolean isReceivingSnapshot() {
        return snapshotProgress != null;
    }

    /** The progress of the snapshot that is being fetched, if any. */
    public Optional<SnapshotProgress> snapshotProgress() {
        return Optional.ofNullable(snapshotProgress);
    }

    /** The learner for which this primary slows down writes; empty if writes are not throttled. */
    public Optional<NodeId> slowedFor() {
        return throttle.learner(status(), nowNanos());
    }

    /** The approximate number of operations that wait to be written to the log. */
    public int queuedWrites() {
        return queuedWrites;
    }

    /** How long the oldest expired key had waited for its removal when the primary last looked; 0 on other replicas. */
    public long expiryLagMillis() {
        return expiryLagMillis;
    }

    /** The lag of each learner in milliseconds, as {@link LearnerLags} defines it; empty unless this is the primary. */
    public Map<NodeId, Long> learnerLagMillis() {
        return isPrimary() ? learnerLags.millis(nowNanos()) : Map.of();
    }

    /** The primary that this replica knows; empty while it knows none. */
    public Optional<NodeId> primary() {
        var now = status;
        return now == null ? Optional.empty() : now.primary();
    }

    /** Whether this replica is the primary of its partition. */
    public boolean isPrimary() {
        var now = status;
        return now != null && now.role() == Status.Role.PRIMARY;
    }

    /** The index up to which the log was applied. A read that starts after this call sees these entries. */
    public long appliedIndex() {
        return store.applyState().getAppliedIndex();
    }

    /** The hash slots that this replica owns according to its store. During a split, the topology may differ. */
    public SlotRange slots() {
        return SlotRanges.of(store.applyState());
    }

    /** Stores evidence of how fresh this replica is: see {@link StalenessTracker}. */
    public void offerEvidence(long index, long sentNanos) {
        staleness.offer(index, sentNanos, appliedIndex());
    }

    /**
     * Whether this replica's log has all entries that a read session has seen, so that the read only has to wait until
     * they are applied. False on the primary, and for other read levels.
     */
    public boolean isAboutToReach(ReadLevel level) {
        var now = status;
        return level instanceof ReadLevel.Session session
                && !leavesReadsToPeers()
                && now != null
                && now.role() != Status.Role.PRIMARY
                && now.primary().isPresent()
                && now.membership().contains(self)
                && now.lastIndex().value() >= session.index();
    }

    /**
     * The read level to enforce once a router has sent a read to this replica. The router has found no better replica,
     * so an eventual read without a staleness bound is served from whatever was applied, even if this replica is not a
     * member of its group.
     */
    ReadLevel asChosen(ReadLevel level) {
        return ReadLevel.EVENTUAL.equals(level) && hasApplied() ? new ReadLevel.Session(0) : level;
    }

    /**
     * Serves a read on the calling thread, which belongs to a client port. Returns empty if this replica may not serve
     * the read now, or if too many port threads are already running commands on it. The read then waits in the
     * replica's queue, so slow reads cannot use up the port threads.
     *
     * @param acceptsPart whether the result may have only the first outcomes, as that of {@link #readFirst} may
     * @throws RowReader.NotCached if the read would wait for the disk. The caller then sends the read to the replica's
     *     actor, which loads its rows
     */
    public Optional<Reading> readUnlessBusy(List<GetOperation> gets, ReadLevel level, boolean acceptsPart) {
        return coldReads()
                .withoutWaiting(() -> readOnThisThread(gets, level, acceptsPart))
                .filter(reading -> acceptsPart || reading.outcomes().size() == gets.size());
    }

    private Optional<Reading> readOnThisThread(List<GetOperation> gets, ReadLevel level, boolean acceptsPart) {
        if (gets.stream().allMatch(Queries::needsOnlyValue)) {
            return read(gets, level);
        }
        if (!commands.tryAcquire()) {
            return Optional.empty();
        }
        try {
            return acceptsPart ? readFirst(gets, level) : read(gets, level);
        } finally {
            commands.release();
        }
    }

    /**
     * Reads keys, if this replica may serve the read without asking other replicas. Returns empty otherwise.
     *
     * @throws io.aitta.kv.WrongPartition if this replica does not own all of the keys
     */
    public Optional<Reading> read(List<GetOperation> gets, ReadLevel level) {
        return readChecked(level, permission -> readApplied(gets, permission), unused -> {});
    }

    /**
     * Like {@link #read(List, ReadLevel)}, but serves only a prefix of the reads, at least one, if they are slow or
     * their results are large. Otherwise a pipeline of ZCOUNT commands would keep other clients waiting, and a pipeline
     * of XRANGE commands would fill the heap.
     */
    public Optional<Reading> readFirst(List<GetOperation> gets, ReadLevel level) {
        return gets.stream().allMatch(Queries::needsOnlyValue)
                ? read(gets, level)
                : readChecked(level, permission -> readForOneTurn(gets, permission), unused -> {});
    }

    private Reading readForOneTurn(List<GetOperation> gets, Permission permission) {
        long begun = nowNanos();
        var outcomes = new ArrayList<GetOutcome>();
        long bytes = 0;
        do {
            GetOutcome outcome;
            try {
                outcome = readApplied(List.of(gets.get(outcomes.size())), permission)
                        .outcomes()
                        .get(0);
            } catch (RowReader.NotCached cold) {
                if (outcomes.isEmpty()) {
                    throw cold;
                }
                break;
            }
            outcomes.add(outcome);
            bytes += outcome.getSerializedSize();
        } while (outcomes.size() < gets.size() && bytes < SizeLimits.FIELDS_READ && nowNanos() - begun < TURN_NANOS);
        return new Reading(outcomes, newestIndex(), permission.isLease);
    }

    /**
     * Reads if this replica may serve reads at this level without asking other replicas. This is checked again after
     * the read, because the machine may have paused meanwhile. The data could then be older than allowed, or the lease
     * could have expired.
     *
     * @param reading reads the data; its argument tells whether the leader lease is valid
     * @param otherwise receives the result if the second check fails, for example to close it
     */
    public <T> Optional<T> read(ReadLevel level, Function<Boolean, T> reading, Consumer<T> otherwise) {
        return readChecked(level, permission -> reading.apply(permission.isLease), otherwise);
    }

    private <T> Optional<T> readChecked(ReadLevel level, Function<Permission, T> reading, Consumer<T> otherwise) {
        try {
            return leavesReadsToPeers() ? Optional.empty() : readIfAllowed(level, reading, otherwise);
        } catch (StoreException failure) {
            // This may be the read that has found the corruption.
            if (leavesReadsToPeers()) {
                return Optional.empty();
            }
            throw failure;
        }
    }

    /**
     * Whether this node has corrupt data, and another replica can serve reads now or soon. If no other replica can,
     * this replica serves what it can still read: checksums keep it from returning wrong values.
     */
    public boolean leavesReadsToPeers() {
        Long since = node.corruptSinceNanos;
        if (since == null) {
            return false;
        }
        var now = status;
        if (now == null) {
            return store.applyState().getMembership().getVotersList().stream()
                    .anyMatch(voter -> !voter.equals(self.value()));
        }
        boolean awaitsTransfer = now.membership().voters().size() > 1
                && now.quorumReachable()
                && clock.nanos() - since < CORRUPT_GRACE_NANOS;
        return awaitsTransfer
                || now.primary().filter(primary -> !primary.equals(self)).isPresent();
    }

    private <T> Optional<T> readIfAllowed(ReadLevel level, Function<Permission, T> reading, Consumer<T> otherwise) {
        if (isFreshEnough(level)) {
            var read = new Permission(false, () -> isFreshEnough(level)).read(reading, otherwise);
            if (read.isPresent()) {
                return read;
            }
        }
        var before = status;
        if (before == null || !isLeased(before) || isAboutToApply(level, before)) {
            return Optional.empty();
        }
        BooleanSupplier isStillLeased = () -> {
            var after = status;
            return after != null && isLeased(after) && after.term().equals(before.term());
        };
        return new Permission(true, isStillLeased).read(reading, otherwise);
    }

    /**
     * The condition under which a read is served: a valid lease, or data that is fresh enough. The condition must still
     * hold after the read has taken its snapshot of the store.
     */
    private static final class Permission {
        final boolean isLease;
        private final BooleanSupplier holds;
        /** The result of {@link #recheck}; null if that was not called. */
        private @Nullable Boolean hasHeld;

        Permission(boolean isLease, BooleanSupplier holds) {
            this.isLease = isLease;
            this.holds = holds;
        }

        /**
         * Checks the condition again. A read calls this as soon as it has its snapshot of the store, because the rest
         * of the read may outlast the lease.
         */
        void recheck() {
            hasHeld = holds.getAsBoolean();
        }

        <T> Optional<T> read(Function<Permission, T> reading, Consumer<T> otherwise) {
            T read = reading.apply(this);
            if (hasHeld == null ? holds.getAsBoolean() : hasHeld) {
                return Optional.of(read);
            }
            otherwise.accept(read);
            return Optional.empty();
        }
    }

    /**
     * Whether a read must wait because its read session has seen the index of a FAST write that is in this log, but not
     * applied yet. If that write was lost with an earlier primary, the log may end before its index, and the read does
     * not wait.
     */
    private boolean isAboutToApply(ReadLevel level, Status now) {
        return level instanceof ReadLevel.Session session
                && session.index() > appliedIndex()
                && session.index() <= Math.max(now.lastIndex().value(), applying);
    }

    /** The rejection of a read when the store fails, for example because a block is corrupt. */
    public Rejection unreadable(RuntimeException failure) {
        return new Rejection(
                ErrorReason.NO_PRIMARY,
                "the replica of " + id + " on " + self + " could not be read: " + failure.getMessage());
    }

    /** Whether this replica has applied enough for a read level. It need not be primary. */
    private boolean isFreshEnough(ReadLevel level) {
        if (level instanceof ReadLevel.Session session) {
            return session.index() <= appliedIndex() && hasApplied();
        }
        if (level instanceof ReadLevel.Live live) {
            return live.index() <= appliedIndex() && hasApplied() && getsNewEntries();
        }
        return level instanceof ReadLevel.Eventual eventual
                && isMember()
                && hasApplied()
                && (eventual.maxStalenessMillis() == 0 || isWithin(eventual.maxStalenessMillis()));
    }

    /**
     * Whether the replica's data is at most this old. False if the machine may have paused in that time, because the age is then
     * unknown.
     */
    private boolean isWithin(long maxStalenessMillis) {
        long nanos = TimeUnit.MILLISECONDS.toNanos(maxStalenessMillis);
        long now = clock.nanos();
        return staleness.isWithin(nanos, appliedIndex(), now) && !clock.hasJumpedSince(now - nanos);
    }

    /** Whether anything was applied. Otherwise the replica may be about to receive a snapshot. */
    private boolean hasApplied() {
        return appliedIndex() > 0;
    }

    /** Whether the replica belongs to its group. If not, it may lag far behind without knowing. */
    private boolean isMember() {
        var now = status;
        return now != null && now.membership().contains(self);
    }

    private Reading readApplied(List<GetOperation> gets, Permission permission) {
        var outcomes = store.get(gets, nowMillis(), permission::recheck);
        readsServed.add(outcomes.size());
        return new Reading(outcomes, newestIndex(), permission.isLease);
    }

    /** An upper bound for the log index of the data that a read has seen. Call it after the read. */
    public long newestIndex() {
        return Math.max(applying, appliedIndex());
    }
}
