package io.aitta.partition.replica.reads;

import com.google.protobuf.ByteString;
import io.aitta.common.Exceptions;
import io.aitta.common.Invariant;
import io.aitta.common.KeyHash;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowCounter;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowRun;
import io.aitta.kv.rows.RowSink;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.LockedKeys;
import io.aitta.kv.space.WorkMemory;
import io.aitta.kv.space.WrongPartition;
import io.aitta.partition.replica.BulkReader;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.PinnedStates;
import io.aitta.partition.replica.ReadConfirmer;
import io.aitta.partition.replica.ReadGate;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.binlog.ChangeLog;
import io.aitta.partition.replica.cold.ColdReads;
import io.aitta.partition.replica.cold.IoThreads;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.partition.replica.reads.OpenScans.Snapshot;
import io.aitta.partition.replica.reads.OpenScans.Taken;
import io.aitta.partition.replica.requests.BulkReply;
import io.aitta.partition.replica.requests.ChangesReply;
import io.aitta.partition.replica.requests.CountReply;
import io.aitta.partition.replica.requests.PinnedReply;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.RunReply;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.platform.metrics.ProcessResources;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.RunRequest;
import io.aitta.proto.record.v1.RunResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.ReplicaStore.PinnedState;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves the reads of this node's replicas that take too long for the calling thread: pages of scans, counts,
 * changes, and all reads at a snapshot of the table. Requests of this node and of other nodes are treated alike. A scan or count holds a
 * snapshot while it reads, so the limit on open snapshots also limits how many wait for a thread. Thread-safe.
 */
public final class BulkReads implements BulkReader {
    /**
     * The maximum number of rows in one response, whatever was requested. With one more row of the largest size, and
     * about 30 bytes of overhead for each row, a response stays below 2 MiB.
     */
    static final int MAX_ROWS = 8192;

    static final int MAX_BYTES = 768 << 10;

    private static final Duration SWEEP = Duration.ofSeconds(1);
    private static final Logger LOG = LoggerFactory.getLogger(BulkReads.class);

    private final LocalReplicas replicas;
    private final ColdReads coldReads;
    private final OpenScans openScans;
    private final Executor executor;

    private final BulkReader searches;

    /** @param searches serves {@link Query.Search}, on threads of its own */
    public BulkReads(
            LocalReplicas replicas,
            ColdReads coldReads,
            NodeClock clock,
            StallDetector stalls,
            ScanSettings settings,
            ActorSystem<?> system,
            BulkReader searches) {
        this.searches = searches;
        var dispatcher = system.dispatchers().lookup(DispatcherSelector.fromConfig(Replica.BULK_DISPATCHER));
        this.replicas = replicas;
        this.coldReads = coldReads;
        this.openScans = new OpenScans(settings.snapshots(), settings.keep(), clock::nanos);
        this.executor = dispatcher;
        replicas.onRemoved(openScans::endAllOf);
        stalls.onChange(
                () -> replicas.all().forEach(replica -> replica.progress().notifyListeners()));
        Runnable sweep = () -> {
            openScans.endUnused();
            replicas.pinned().releaseExpired(clock.nanos());
        };
        system.scheduler().scheduleWithFixedDelay(SWEEP, SWEEP, sweep, dispatcher);
    }

    @Override
    public boolean tryStart(
            LocalReplica replica,
            Query query,
            ReadLevel level,
            long deadlineNanos,
            Consumer<Optional<BulkReply>> then) {
        if (continuesEarlierRead(query) || !replica.reads().permissions().needsConfirmation(level)) {
            return tryStartConfirmed(replica, query, level, deadlineNanos, then);
        }
        // The confirmation comes first, so that a read that gets none has opened no snapshot and no cursor.
        var primary = replica.reads().permissions().confirmable();
        if (primary == null || replica.reads().waitsForLock(query, level)) {
            return false;
        }
        Runnable retry = () -> then.accept(Optional.empty());
        Runnable start = () -> {
            if (!tryStartConfirmed(replica, query, level, deadlineNanos, then)) {
                retry.run();
            }
        };
        Consumer<Rejection> reject = rejection -> then.accept(Optional.of(rejection));
        replica.confirmer()
                .confirm(new ReadConfirmer.Read(replica, primary, null, deadlineNanos, 0, false, start, retry, reject));
        return true;
    }

    /** Whether a query reads a state that an earlier request has chosen, and so needs no fresh replica. */
    private static boolean continuesEarlierRead(Query query) {
        return !query.snapshot().isEmpty() || query instanceof Query.AtSnapshot;
    }

    private boolean tryStartConfirmed(
            LocalReplica replica,
            Query query,
            ReadLevel level,
            long deadlineNanos,
            Consumer<Optional<BulkReply>> then) {
        return switch (query) {
            case Query.Search _ -> searches.tryStart(replica, query, level, deadlineNanos, then);
            case Query.AtSnapshot at -> {
                execute(executorForRows(), replica, () -> Optional.of(readPinned(replica, at)), then);
                yield true;
            }
            case ScanQuery _, Query.Count _, Query.Run _, Query.Changes _, Query.Release _, Query.Keys _ ->
                tryStartAtLevel(replica, query, level, deadlineNanos, then);
        };
    }

    private boolean tryStartAtLevel(
            LocalReplica replica,
            Query query,
            ReadLevel level,
            long deadlineNanos,
            Consumer<Optional<BulkReply>> then) {
        if (!query.snapshot().isEmpty()) {
            withSnapshot(replica, query, level, reopen(replica, query), then);
            return true;
        }
        var applied = replica.reads()
                .permissions()
                .read(level, leased -> replica.store().applyState(), _ -> {});
        if (applied.isEmpty() || !isRunning(replica) || replica.reads().waitsForLock(query, level)) {
            return false;
        }
        if (!(query instanceof Query.Changes changes)) {
            withSnapshot(replica, query, level, openScans.open(replica.id()), then);
        } else if (changes.longPoll() && applied.get().getAppliedIndex() <= changes.after()) {
            longPoll(replica, changes, (deadlineNanos - replica.nowNanos()) / 2, then);
        } else {
            execute(executor, replica, () -> Optional.of(changes(replica, changes, applied.get())), then);
        }
        return true;
    }

    /** The number of snapshots that scans, counts and backups have open on this node. */
    public int openScans() {
        return openScans.size();
    }

    /** Those of the {@link #openScans} that a new scan cannot evict. */
    public int scansInProgress() {
        return openScans.inProgress();
    }

    /** The number of states that this node's replicas keep for snapshots of their tables. */
    public int pinnedStates() {
        return replicas.pinned().size();
    }

    private boolean isRunning(LocalReplica replica) {
        return replicas.get(replica.id()) == replica;
    }

    /**
     * The threads for scans and counts. While the disk is slow, these are the I/O threads, so that a scan counts toward
     * the node's budget of disk reads and does not block a thread of the bulk dispatcher.
     */
    private Executor executorForRows() {
        return coldReads.isDiskSlow() ? coldReads.executor(IoThreads.Priority.BACKGROUND) : executor;
    }

    private void execute(
            Executor threads,
            LocalReplica replica,
            Supplier<Optional<BulkReply>> read,
            Consumer<Optional<BulkReply>> then) {
        try {
            // The data of a replica that has stopped may have been removed during the read.
            threads.execute(() -> then.accept(attempt(replica, read).filter(reply -> isRunning(replica))));
        } catch (RejectedExecutionException stopped) {
            then.accept(Optional.of(new Rejection(ErrorReason.STOPPING, "node " + replica.node() + " is stopping")));
        }
    }

    private static Optional<BulkReply> attempt(LocalReplica replica, Supplier<Optional<BulkReply>> read) {
        // Not the elapsed time, which would count waiting for the disk as load.
        long beginNanos = ProcessResources.threadCpuNanos();
        try {
            Optional<BulkReply> reply = read.get();
            replica.cost().worked(ProcessResources.threadCpuNanos() - beginNanos);
            return reply;
        } catch (RuntimeException failure) {
            LOG.warn("A read of {} failed", replica.id(), failure);
            return replica.reads().permissions().leavesReadsToPeers()
                    ? Optional.empty()
                    : Optional.of(replica.reads().unreadable(failure));
        }
    }

    // ---- scans and counts ---------------------------------------------------------------------------------------

    private Taken reopen(LocalReplica replica, Query query) {
        var id = SnapshotId.parse(query.snapshot()).filter(named -> named.node().equals(replica.node()));
        if (id.isEmpty()) {
            return Taken.Gone.INSTANCE;
        }
        if (query instanceof Query.Release) {
            openScans.release(id.get().number(), replica.id());
        }
        return openScans.acquire(id.get().number(), replica.id());
    }

    private void withSnapshot(
            LocalReplica replica, Query query, ReadLevel level, Taken taken, Consumer<Optional<BulkReply>> then) {
        if (taken instanceof Taken.Acquired acquired) {
            var name = new SnapshotId(replica.node(), acquired.snapshot().number());
            Supplier<Optional<BulkReply>> read = () -> stateFor(replica, query, level, acquired.snapshot())
                    .map(state -> read(replica, query, state, replica.reads().timeOf(state.applyState(), level), name));
            execute(executorForRows(), replica, read, reply -> {
                // Release the snapshot before responding, because the request for the next page may come immediately.
                giveBack(acquired.snapshot(), query, reply.orElse(null));
                then.accept(reply);
            });
        } else if (taken == Taken.Gone.INSTANCE) {
            then.accept(Optional.of(SnapshotId.expired(replica.id(), query.snapshot())));
        } else {
            then.accept(Optional.of(new Rejection(
                    ErrorReason.OVERLOADED,
                    query.snapshot().isEmpty()
                            ? "node " + replica.node() + " has too many open scans (aitta.scan.snapshots)"
                            : "another request is using the same scan")));
        }
    }

    /**
     * Keeps or closes a snapshot after a read. It is kept if more pages follow, and for a short time after the last of
     * several pages. The snapshot of a scan with only one page is closed, because a retry can take a new snapshot.
     */
    private void giveBack(Snapshot snapshot, Query query, @Nullable BulkReply reply) {
        if (reply instanceof ScanReply.Page page && !page.snapshot().isEmpty()) {
            openScans.giveBack(snapshot);
        } else if (reply instanceof ScanReply.Page && !query.snapshot().isEmpty()) {
            openScans.finish(snapshot);
        } else {
            openScans.end(snapshot);
        }
    }

    /**
     * Pins the snapshot's state, unless an earlier page has. Empty if the query must begin again, because the replica may
     * no longer serve it, or because a key was locked while the query waited for its thread.
     */
    private static Optional<PinnedState> stateFor(
            LocalReplica replica, Query query, ReadLevel level, Snapshot snapshot) {
        if (snapshot.state() == null) {
            replica.reads()
                    .permissions()
                    .read(level, leased -> replica.store().pin(), PinnedState::close)
                    .ifPresent(snapshot::opened);
        }
        return Optional.ofNullable(snapshot.state())
                .filter(state -> !query.snapshot().isEmpty()
                        || !ReadGate.meetsLock(
                                query, level, new LockedKeys(state.applyState().getLocks())));
    }

    private BulkReply readPinned(LocalReplica replica, Query.AtSnapshot query) {
        // Read before the pins, or the entry could be applied between the two reads.
        boolean hasApplied = replica.appliedIndex() >= query.index();
        String where = "the replica of " + replica.id() + " on " + replica.node();
        return switch (replicas.pinned().find(replica.id(), query.name(), query.index(), replica.nowNanos())) {
            case PinnedStates.Found.Pinned(PinnedState state) -> {
                try (state) {
                    long nowMillis =
                            Math.max(query.timeMillis(), state.applyState().getTimestampMillis());
                    yield query.query() instanceof Query.Keys keys
                            ? get(replica, keys, state, nowMillis)
                            : read(replica, query.query(), state, nowMillis, null);
                }
            }
            case PinnedStates.Found.Declined() ->
                new Rejection(ErrorReason.TOO_MANY_SNAPSHOTS, PinnedStates.atLimit(where));
            case PinnedStates.Found.Missing()
            when hasApplied ->
                new Rejection(
                        ErrorReason.SNAPSHOT_EXPIRED,
                        "the snapshot is gone: it was closed, its lifetime is over, or all replicas of " + replica.id()
                                + " have been restarted, lost or moved since, as in a rolling restart. Take a new snapshot, and"
                                + " repeat the reads that must be of one state; a cursor of this one is not valid there");
            case PinnedStates.Found.Missing _, PinnedStates.Found.Pending _ ->
                new Rejection(ErrorReason.NO_PRIMARY, where + " has not reached the snapshot yet");
        };
    }

    private static BulkReply get(LocalReplica replica, Query.Keys keys, PinnedState state, long nowMillis) {
        var applied = state.applyState();
        try {
            return new PinnedReply.Values(
                    keys.gets().isEmpty() ? List.of() : state.get(keys.gets(), replica.commands(), nowMillis),
                    applied.getAppliedIndex(),
                    applied.getTimestampMillis(),
                    SlotRanges.of(applied));
        } catch (WrongPartition wrong) {
            return new Rejection(ErrorReason.WRONG_PARTITION, Exceptions.messageOf(wrong));
        } catch (WorkMemory.Exhausted busy) {
            return new Rejection(ErrorReason.OVERLOADED, WorkMemory.Exhausted.MESSAGE);
        }
    }

    /** @param name by which a scan's next page finds the state; null if the caller has another name for it */
    private static BulkReply read(
            LocalReplica replica, Query query, PinnedState state, long nowMillis, @Nullable SnapshotId name) {
        try (var view = state.view(fillsCache(query))) {
            return switch (query) {
                case ScanQuery scan -> scan(replica, scan, view, nowMillis, name);
                case Query.Count count -> count(replica, count, view, nowMillis);
                case Query.Run run -> run(replica, run.request(), view);
                case Query.Keys _, Query.Changes _, Query.Release _, Query.Search _, Query.AtSnapshot _ ->
                    throw Invariant.unknownKind(query);
            };
        }
    }

    private static BulkReply scan(
            LocalReplica replica, ScanQuery query, ReplicaStore.View view, long nowMillis, @Nullable SnapshotId name) {
        var applied = view.applyState();
        if (!query.everything()
                && !SlotRanges.of(applied).contains(query.selection().slots())) {
            return misrouted(replica, query.selection());
        }
        int maxRows = Math.min(query.maxRows(), MAX_ROWS);
        int maxBytes = Math.min(query.maxBytes(), MAX_BYTES);
        long begunNanos = replica.nowNanos();
        var page = query.everything()
                ? view.everything(query.selection(), query.after(), maxRows, maxBytes)
                : view.scan(
                        query.selection(),
                        query.after(),
                        wanted(query.tag()),
                        maxRows,
                        maxBytes,
                        query.keysOnly(),
                        nowMillis);
        return new ScanReply.Page(
                page,
                name != null && query.keepsSnapshotAfter(page) ? name.toString() : "",
                applied.getAppliedIndex(),
                applied.getAppliedTerm(),
                applied.getTimestampMillis(),
                SlotRanges.of(applied),
                replica.nowNanos() - begunNanos);
    }

    /** A scan of a whole table reads each block once, and must not displace clients' data from the cache. */
    private static boolean fillsCache(Query query) {
        boolean readsAll = query instanceof ScanQuery scan
                && scan.selection().span().equals(KeySpan.ALL)
                && !scan.selection().ordered();
        return !readsAll && !(query instanceof Query.Run);
    }

    private static Rejection misrouted(LocalReplica replica, Selection selection) {
        return new Rejection(ErrorReason.WRONG_PARTITION, replica.id() + " does not own all of " + selection.slots());
    }

    private static Predicate<ByteString> wanted(@Nullable ByteString tag) {
        if (tag == null) {
            return key -> true;
        }
        byte[] wanted = tag.toByteArray();
        return key -> KeyHash.tagOf(key.toByteArray())
                .filter(own -> Arrays.equals(own, wanted))
                .isPresent();
    }

    private static BulkReply count(LocalReplica replica, Query.Count query, ReplicaStore.View view, long nowMillis) {
        var applied = view.applyState();
        return SlotRanges.of(applied).contains(query.selection().slots())
                ? new CountReply.Counted(view.estimate(query.selection(), nowMillis), applied.getAppliedIndex())
                : misrouted(replica, query.selection());
    }

    private static BulkReply run(LocalReplica replica, RunRequest request, ReplicaStore.View view) {
        var response = RunResponse.newBuilder().setNode(replica.node().value());
        if (request.getMaxBytes() == 0) {
            // Read the progress from the store, because the view may not include the newest runs yet.
            return new RunReply.Read(
                    response.setLoad(replica.store().applyState().getLoad()).build());
        }
        byte[] from = request.getFrom().toByteArray();
        var applied = view.applyState();
        if (!SlotRanges.of(applied).contains(RowLayout.bucketOf(from) * KeyHash.SLOTS_PER_BUCKET)) {
            return new Rejection(ErrorReason.WRONG_PARTITION, replica.id() + " has been split");
        }
        var totals = new RowCounter();
        var run = new RowRun.Builder();
        RowSink sink = request.getOnlyTotals() ? totals : run;
        int endBucket = request.getEndBucket() == 0 ? KeyHash.BUCKETS : request.getEndBucket();
        byte[] next = view.copyRows(from, request.getMaxBytes(), (key, row) -> {
            if (RowLayout.bucketOf(key) < endBucket) {
                sink.put(key, row);
            }
        });
        if (request.getOnlyTotals()) {
            response.setTotals(totals.totals());
        } else {
            response.setRun(run.build());
        }
        return new RunReply.Read(response.setNext(ByteString.copyFrom(next))
                .setLoad(applied.getLoad())
                .setSeal(applied.getSeal())
                .build());
    }

    // ---- changes ------------------------------------------------------------------------------------------------

    private void longPoll(LocalReplica replica, Query.Changes query, long nanos, Consumer<Optional<BulkReply>> then) {
        var woken = new CompletableFuture<Void>();
        Runnable listener = () -> woken.complete(null);
        replica.progress().listeners().add(listener);
        if (replica.appliedIndex() > query.after() || !isRunning(replica)) {
            // The replica has applied an entry, or stopped, before the listener was registered.
            listener.run();
        } else if (replica.isPrimary() && !replica.reads().lockedKeys().isEmpty()) {
            // The release of these locks may be waiting for company.
            replica.actor().tell(Replica.Signal.WAKE);
        }
        Supplier<Optional<BulkReply>> read = () -> replica.progress().getsNewEntries()
                ? Optional.of(changes(replica, query, replica.store().applyState()))
                : Optional.empty();
        woken.completeOnTimeout(null, nanos, TimeUnit.NANOSECONDS).thenRun(() -> {
            replica.progress().listeners().remove(listener);
            execute(executor, replica, read, then);
        });
    }

    private static BulkReply changes(LocalReplica replica, Query.Changes query, ApplyStateRecord upTo) {
        long index = upTo.getAppliedIndex();
        var found = query.after() == Query.Changes.INDEX_ONLY
                ? Optional.<ChangeLog.Changes>empty()
                : replica.changes().changes(query.after(), upTo, query.span(), Math.min(query.maxBytes(), MAX_BYTES));
        if (found.isPresent()) {
            var locks = upTo.getLocks();
            return new ChangesReply.Page(
                    found.get(),
                    index,
                    upTo.getAppliedTerm(),
                    upTo.getTimestampMillis(),
                    SlotRanges.of(upTo),
                    locks.getTurn(),
                    locks.getAll() || locks.getKeysCount() > 0);
        }
        long keptAfter = replica.changes().keptAfter();
        var now = replica.store().applyState();
        return new ChangesReply.RetainedRange(
                Math.min(keptAfter, now.getAppliedIndex()), now.getAppliedIndex(), SlotRanges.of(now));
    }
}
