package io.aitta.partition.replica;

import com.google.common.collect.Iterables;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SizeLimits;
import io.aitta.kv.AppliedRemovals;
import io.aitta.kv.CommandTable;
import io.aitta.kv.Evaluator;
import io.aitta.kv.Queries;
import io.aitta.kv.ReadAttempts;
import io.aitta.kv.ReadTime;
import io.aitta.kv.RemovalHistory;
import io.aitta.kv.WatermarkCheck;
import io.aitta.kv.leases.LeaseReads;
import io.aitta.kv.leases.LeaseTimers;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.KeyLocked;
import io.aitta.kv.space.LockedKeys;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.space.RequestWatch;
import io.aitta.partition.replica.ReadPermissions.Permission;
import io.aitta.partition.replica.cold.ColdReads;
import io.aitta.partition.replica.flow.ReplicaCost;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.RejectionCause;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.raft.Status;
import io.aitta.storage.rocksdb.ReadBugs;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.StoreException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Runs the reads that a replica's {@link ReadPermissions} allow, on the calling thread. So a strong read needs no message to an
 * actor. Its caller holds the result back until the {@link ReadConfirmer} has confirmed the primary. A read that meets a locked key
 * waits: see {@link ReadLocks}. Thread-safe.
 */
public final class ReadGate {
    /**
     * The result of a read.
     *
     * @param index no value that was read is newer than the log entry at this index
     * @param strong whether the replica has read as the primary
     * @param unconfirmed the primary's status, which a majority must confirm before anybody sees the outcomes; null if the
     *     read needs no confirmation
     */
    public record Result(
            List<GetOutcome> outcomes,
            long index,
            boolean strong,
            @Nullable Status unconfirmed) {
        public long bytes() {
            long bytes = 0;
            for (var outcome : outcomes) {
                bytes += outcome.getSerializedSize();
            }
            return bytes;
        }
    }

    /** {@link #readFirst} begins no further read after this much time. */
    private static final long TIME_SLICE_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

    /**
     * The maximum number of threads of the client ports that run Redis read commands on this replica at once. Further
     * reads wait in the replica's queue, so that slow reads cannot occupy all threads. The Redis port has this many
     * workers by default, and starts more only while some of them are busy with slow reads.
     */
    private static final int MAX_CONCURRENT_COMMANDS =
            Math.max(2, Math.min(16, Runtime.getRuntime().availableProcessors()));

    final AppliedRemovals removals;
    final ReplicaCost cost;

    /** Those of the primary's evaluator; null while there is none. */
    volatile @Nullable LeaseTimers leases;

    private final NodeId self;
    private final PartitionId id;
    private final ReplicaStore store;
    private final CommandTable commands;
    private final ReadLocks locks;
    private final ReplicaProgress progress;
    private final NodeClock clock;
    private final ColdReads coldReads;
    private final RequestWatch watch;
    private final LongAdder readsServed;
    private final ReadPermissions permissions;
    private final Semaphore commandPermits = new Semaphore(MAX_CONCURRENT_COMMANDS);

    /** @param corruptSinceNanos when corrupt data was found on this node; empty if none was found */
    ReadGate(
            NodeId self,
            PartitionId id,
            ReplicaStore store,
            CommandTable commands,
            ReplicaProgress progress,
            Generation generation,
            NodeClock clock,
            ColdReads coldReads,
            RequestWatch watch,
            RemovalHistory removals,
            LongAdder readsServed,
            Supplier<OptionalLong> corruptSinceNanos,
            ReadConfirmer confirmer,
            Supplier<ClusterFacts> cluster) {
        this.self = self;
        this.id = id;
        this.store = store;
        this.commands = commands;
        this.cost = new ReplicaCost(commands);
        this.locks = new ReadLocks(store, commands);
        this.removals = new AppliedRemovals(removals, store.applyState().getRevision());
        this.progress = progress;
        this.permissions = new ReadPermissions(
                self, id, store, progress, generation, clock, corruptSinceNanos, confirmer, cluster);
        this.clock = clock;
        this.coldReads = coldReads;
        this.watch = watch;
        this.readsServed = readsServed;
    }

    public ReadPermissions permissions() {
        return permissions;
    }

    /**
     * Serves a read on the calling thread, which belongs to a port. Returns empty if this replica may not serve
     * the read now, or if too many port threads are already running commands on it. The read then waits in the
     * replica's queue, so slow reads cannot use up the port threads.
     *
     * @param acceptsPart whether the result may have only the first outcomes, as that of {@link #readFirst} may
     * @throws RowReader.NotCached if the read would wait for the disk. The caller then sends the read to the replica's
     *     actor, which prefetches its rows
     */
    public Optional<Result> readUnlessBusy(List<GetOperation> gets, ReadLevel level, boolean acceptsPart) {
        try {
            return coldReads
                    .withoutWaiting(() -> readOnThisThread(gets, level, acceptsPart))
                    .filter(reading -> acceptsPart || reading.outcomes().size() == gets.size());
        } catch (KeyLocked locked) {
            return Optional.empty();
        }
    }

    /** The keys that a transaction across partitions has locked, as of the applied index. */
    public LockedKeys lockedKeys() {
        return locks.applied();
    }

    /** Whether a query is the beginning of a scan or a count that must wait for the release of a lock. */
    public boolean waitsForLock(Query query, ReadLevel level) {
        return meetsLock(query, level, locks.applied());
    }

    /**
     * Whether a query is the beginning of a scan, a count or a search that must wait for a log entry. These judge expiry by the
     * time of their snapshot's last entry, so no key may have expired between that time and the query's own.
     *
     * @param nowMillis not before the query began
     */
    public boolean waitsForEntry(Query query, ReadLevel level, long nowMillis) {
        boolean usesLoggedTime = query instanceof Query.Search
                || ReadLocks.respectsLocks(level)
                        && (query instanceof Query.Count
                                || query instanceof ScanQuery scan
                                        && scan.snapshot().isEmpty()
                                        && !scan.everything());
        if (!usesLoggedTime || store.applyState().getTimestampMillis() >= nowMillis) {
            return false;
        }
        try {
            return coldReads.withoutWaiting(store::nextExpiryMillis).orElse(Long.MAX_VALUE) <= nowMillis;
        } catch (RowReader.NotCached | StoreException unknown) {
            // An entry makes the answer needless. If the store has failed, the query itself reports that.
            return true;
        }
    }

    /** The time by which a scan or a count of a snapshot decides what has expired: see {@link #waitsForEntry}. */
    public long timeOf(ApplyStateRecord snapshot, ReadLevel level) {
        long loggedMillis = snapshot.getTimestampMillis();
        return ReadLocks.respectsLocks(level) ? loggedMillis : Math.max(loggedMillis, clock.millis());
    }

    /** Like {@link #waitsForLock}, for the locks of a snapshot. */
    public static boolean meetsLock(Query query, ReadLevel level, LockedKeys locked) {
        if (query instanceof ScanQuery scan) {
            // The scan of a backup ({@code everything}) does not wait for locks. The backup completes the unfinished
            // transactions that it finds from the binlog.
            return scan.snapshot().isEmpty()
                    && !scan.everything()
                    && ReadLocks.holdsBack(locked, scan.selection(), level);
        }
        return query instanceof Query.Count count && ReadLocks.holdsBack(locked, count.selection(), level);
    }

    private Optional<Result> readOnThisThread(List<GetOperation> gets, ReadLevel level, boolean acceptsPart) {
        if (Iterables.all(gets, get -> Queries.needsOnlyValue(get) || Queries.onlyRenews(get))) {
            return read(gets, level);
        }
        if (!commandPermits.tryAcquire()) {
            return Optional.empty();
        }
        try {
            return acceptsPart ? readFirst(gets, level) : read(gets, level);
        } finally {
            commandPermits.release();
        }
    }

    /**
     * Reads keys, if this replica may serve the read. Returns empty otherwise.
     *
     * @throws io.aitta.kv.space.WrongPartition if this replica does not own all of the keys
     * @throws KeyLocked if the read must wait for the release of a lock, or for a log entry
     */
    public Optional<Result> read(List<GetOperation> gets, ReadLevel level) {
        return gets.size() == 1 && isCommand(gets.get(0))
                ? readFirst(gets, level)
                : readAll(gets, level, clock.millis());
    }

    private Optional<Result> readAll(List<GetOperation> gets, ReadLevel level, long nowMillis) {
        return permissions.readChecked(level, permission -> readApplied(gets, level, permission, nowMillis), _ -> {});
    }

    /** Whether a read may run for long, so that its outcome reports its execution time. */
    private static boolean isCommand(GetOperation get) {
        return !Queries.needsOnlyValue(get) && (get.hasRedis() || get.hasAttempt());
    }

    /**
     * Like {@link #read(List, ReadLevel)}, but serves only a prefix of the reads, at least one, if they are slow or
     * their results are large. Otherwise a pipeline of ZCOUNT commands would keep other clients waiting, and a pipeline
     * of XRANGE commands would fill the heap.
     */
    public Optional<Result> readFirst(List<GetOperation> gets, ReadLevel level) {
        return readFirst(gets, level, clock.millis());
    }

    /**
     * Like {@link #readFirst(List, ReadLevel)}, as of an earlier time.
     *
     * @param nowMillis not before the read began. A read that has waited for a log entry keeps its time, or else it could
     *     wait for ever at a hash whose fields keep expiring
     */
    Optional<Result> readFirst(List<GetOperation> gets, ReadLevel level, long nowMillis) {
        return Iterables.all(gets, Queries::needsOnlyValue)
                ? readAll(gets, level, nowMillis)
                : permissions.readChecked(
                        level, permission -> readForOneTimeSlice(gets, level, permission, nowMillis), _ -> {});
    }

    private Result readForOneTimeSlice(
            List<GetOperation> gets, ReadLevel level, Permission permission, long nowMillis) {
        long begun = clock.nanos();
        long now = begun;
        var outcomes = new ArrayList<GetOutcome>();
        long bytes = 0;
        do {
            GetOutcome outcome;
            try {
                outcome = readApplied(List.of(gets.get(outcomes.size())), level, permission, nowMillis)
                        .outcomes()
                        .get(0);
            } catch (RowReader.NotCached | KeyLocked mustWait) {
                if (outcomes.isEmpty()) {
                    throw mustWait;
                }
                break;
            }
            long before = now;
            now = clock.nanos();
            if (now - before >= Evaluator.Timed.MIN_NANOS && isCommand(gets.get(outcomes.size()))) {
                outcome = outcome.toBuilder().setExecutionNanos(now - before).build();
            }
            outcomes.add(outcome);
            bytes += outcome.getSerializedSize();
            if (gets.get(outcomes.size() - 1).hasAttempt() && !outcome.hasAttempt()) {
                // The replica has declined this read attempt, because the request may write. Stop here: the later
                // requests of its connection must see that write.
                break;
            }
        } while (outcomes.size() < gets.size() && bytes < SizeLimits.FIELDS_READ && now - begun < TIME_SLICE_NANOS);
        cost.worked(now - begun);
        // A declined attempt shows no data, so its write need not wait for a confirmation.
        boolean isDeclined = gets.get(0).hasAttempt() && !outcomes.get(0).hasAttempt();
        return isDeclined ? new Result(outcomes, progress.newestIndex(), false, null) : resultOf(outcomes, permission);
    }

    private Result resultOf(List<GetOutcome> outcomes, Permission permission) {
        return new Result(outcomes, progress.newestIndex(), permission.isPrimary, permission.unconfirmed);
    }

    /** The rejection of a read when the store fails, for example because a block is corrupt. */
    public Rejection unreadable(RuntimeException failure) {
        return new Rejection(
                RejectionCause.STORE_UNREADABLE,
                "the replica of " + id + " on " + self + " could not be read: " + failure.getMessage());
    }

    private Result readApplied(List<GetOperation> gets, ReadLevel level, Permission permission, long nowMillis) {
        if (!gets.isEmpty() && gets.get(0).hasLeases()) {
            return readLeases(gets, permission, nowMillis);
        } else if (gets.size() != 1 || !gets.get(0).hasSince()) {
            return readWatched(gets, level, permission, nowMillis);
        }
        var response = WatermarkCheck.serve(gets.get(0).getSince(), strongReads(permission, nowMillis), removals);
        return resultOf(List.of(GetOutcome.newBuilder().setSince(response).build()), permission);
    }

    /** Ignores the coordinator's locks. A transaction changes no holder, and a stuck one must not cost anybody a lease. */
    private Result readLeases(List<GetOperation> gets, Permission permission, long nowMillis) {
        var fromRows =
                readFromStore(gets, ReadLevel.EVENTUAL, permission, nowMillis).outcomes();
        long revision = store.applyState().getRevision();
        var outcomes = new ArrayList<GetOutcome>(fromRows.size());
        for (int i = 0; i < fromRows.size(); i++) {
            var answer = LeaseReads.withTimers(
                    gets.get(i).getLeases(), fromRows.get(i).getLeases(), leases, revision);
            outcomes.add(GetOutcome.newBuilder().setLeases(answer).build());
        }
        return resultOf(outcomes, permission);
    }

    private WatermarkCheck.Source strongReads(Permission permission, long readMillis) {
        long begun = clock.nanos();
        return new WatermarkCheck.Source() {
            @Override
            public CommandTable commands() {
                return commands;
            }

            @Override
            public ApplyStateRecord applied() {
                return store.applyState();
            }

            @Override
            public ReadTime time() {
                return locks.timeOf(readMillis);
            }

            @Override
            public List<GetOutcome> get(List<GetOperation> gets, long nowMillis) {
                return readWatched(gets, ReadLevel.STRONG, permission, nowMillis)
                        .outcomes();
            }

            @Override
            public boolean isSlow() {
                return clock.nanos() - begun >= TIME_SLICE_NANOS;
            }

            @Override
            public void onBug(RuntimeException bug) {
                ReadBugs.log(id, bug);
            }
        };
    }

    /**
     * Serves a single Redis command or read attempt under the {@link RequestWatch}, and other reads without it. A
     * replica's thread passes its commands one at a time, so that the watch can identify a command that hangs.
     */
    private Result readWatched(List<GetOperation> gets, ReadLevel level, Permission permission, long nowMillis) {
        var get = gets.size() == 1 ? gets.get(0) : GetOperation.getDefaultInstance();
        if (!get.hasRedis() && !get.hasAttempt()) {
            return readFromStore(gets, level, permission, nowMillis);
        }
        if (!watch.tryBegin(get.hasAttempt() ? get.getAttempt().getOperation() : get.getRedis())) {
            var rejected = get.hasAttempt()
                    ? ReadAttempts.completed(Rejected.outcome(ErrorReason.REQUEST_TOO_SLOW, RequestWatch.QUARANTINED))
                    : GetOutcome.newBuilder()
                            .setRedis(commands.error(ErrorReason.REQUEST_TOO_SLOW, RequestWatch.QUARANTINED))
                            .build();
            return resultOf(List.of(rejected), permission);
        }
        try {
            return readFromStore(gets, level, permission, nowMillis);
        } finally {
            watch.end();
        }
    }

    private Result readFromStore(List<GetOperation> gets, ReadLevel level, Permission permission, long nowMillis) {
        var outcomes = locks.get(gets, level, nowMillis, permission::recheck);
        readsServed.add(outcomes.size());
        cost.read(gets, outcomes.size());
        return resultOf(outcomes, permission);
    }
}
