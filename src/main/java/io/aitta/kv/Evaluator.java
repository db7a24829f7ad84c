package io.aitta.kv;

import com.google.common.collect.Iterables;
import com.google.protobuf.ByteString;
import io.aitta.common.HeapShare;
import io.aitta.common.Invariant;
import io.aitta.kv.leases.LeaseTimers;
import io.aitta.kv.leases.StoredTimers;
import io.aitta.kv.rows.DecodedEntry;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.Split;
import io.aitta.proto.record.v1.Wait;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.LongPredicate;
import org.jspecify.annotations.Nullable;

/**
 * Turns operations into log entries, on the primary. An entry holds the operations' {@link Effects}, not the
 * operations, so the other replicas apply it without reading or deciding anything ({@link RowLayout#rowsOf}).
 *
 * <p>Operations run one after the other, against the store plus the <em>pending</em> entries: those that this evaluator
 * has produced and the store has not applied yet. Therefore the caller must
 *
 * <ul>
 *   <li>create an evaluator only when the store has applied the whole log,
 *   <li>append every entry to the log, in order, and discard the evaluator when it cannot or when its term ends, and
 *   <li>release an outcome only when its entry is committed, even if the entry changes nothing.
 * </ul>
 *
 * <p>The time is that of a {@link LogClock}, which continues from the newest timestamp in the log. It steps back to
 * correct a wrong time only when every key and field that has expired is removed, so nothing that has expired returns.
 *
 * <p>Every write increases the revision by one, and a key's version is the revision of its last write. A transaction,
 * the removal of a range and the removal of expired keys each count as one write. A delete counts even if the key is
 * missing. Operations that write nothing do not count: a failed condition, a time to live for a missing key or one that
 * it already has, a move of a missing key, a transaction with only such operations and gets, and the removal of an
 * empty range or of no expired keys. A rejected operation changes nothing.
 *
 * <p>A {@link Request} is a batch of operations from one <em>lane</em>: a node's queue of writes for this partition. A
 * request is evaluated up to some operation, and is never continued in another entry. So the committed operations are
 * always a prefix of the request, and the lane can keep its writes in order. If a lane sends a request before it has
 * the outcomes of the previous request, the new request is evaluated only if no operation of the previous one has to be
 * sent again.
 *
 * <p>An operation of that prefix may be <em>deferred</em> instead of waiting for the disk: see {@link Deferral}.
 *
 * <p>An operation that needs a key which the table's coordinator has locked is set aside in the same way: see
 * {@link PartitionLocks}.
 *
 * <p>An entry ({@link EntryBuilder}) is filled in three steps: with the results of the blocked commands that are ready
 * ({@link WaiterService}), with a removal of expired keys if one is due ({@link ExpiryDebt}), and with the requests
 * ({@link RequestEvaluator}).
 *
 * <p>Pending entries are charged to {@link HeapShare#UNCOMMITTED}, apart from what their operations have claimed as
 * {@link WorkMemory}. While that share is full, an entry must claim all but its first few kilobytes. The entry ends
 * before the first operation whose claim fails. So the two shares limit the entries of any number of primaries, and
 * small writes never wait.
 *
 * <p>Not thread-safe. The store must not change during a call.
 */
public final class Evaluator {

    /**
     * The maximum tolerated difference between the clocks of two primaries. If the time in the log is further ahead of
     * the wall clock than this, {@link LogClock} steps back to the wall clock.
     */
    public static final long MAX_AHEAD_MILLIS = 10_000;

    /**
     * A batch of one lane.
     *
     * @param stamp the lane's write session and the sequence number of this batch. A retry with the same stamp gets the
     *     same outcomes, and a sequence number that the lane has acknowledged is rejected. If the stamp acknowledges
     *     some sequence numbers, but not that of the previous batch, the request is conditional: see
     *     {@link Deduplicator#isInOrder}. Null if the request is never sent again
     * @param operations each a serialized {@code aitta.record.v1.Operation}; must not be modified afterwards
     * @param tags one for each operation, as {@link Deferral} explains. Empty if no operation may be deferred
     * @param prefetching the positions of the operations whose rows are still being prefetched, which are deferred
     *     without an attempt
     * @param deadlines for each operation, when its client stops waiting, in nanoseconds on the clock of
     *     {@link EvaluatorSettings#timeLimit}. Empty if unknown. Only a table's coordinator uses the deadlines
     */
    public record Request(
            @Nullable SessionStamp stamp,
            List<byte[]> operations,
            List<Integer> tags,
            Set<Integer> prefetching,
            List<Long> deadlines) {
        public Request(
                @Nullable SessionStamp stamp, List<byte[]> operations, List<Integer> tags, Set<Integer> prefetching) {
            this(stamp, operations, tags, prefetching, List.of());
        }

        public Request(@Nullable SessionStamp stamp, List<byte[]> operations, List<Integer> tags) {
            this(stamp, operations, tags, Set.of());
        }

        public Request(@Nullable SessionStamp stamp, List<byte[]> operations) {
            this(stamp, operations, List.of());
        }
    }

    /**
     * How long an operation has run.
     *
     * @param operation the very array of its {@link Request}
     */
    public record Timed(byte[] operation, long nanos) {
        /** A shorter execution is not reported, so that small requests pay nothing for the reports. Reads follow this rule too. */
        public static final long MIN_NANOS = 100_000;
    }

    /**
     * The result of evaluating requests.
     *
     * @param entry the data of the log entry: see {@link EffectsCodec}
     * @param responses one list for each request that was begun, with a serialized {@code aitta.record.v1.Outcome} for
     *     each evaluated operation. These are a non-empty prefix of the request. The remaining operations did not fit,
     *     and have had no effect
     * @param deliveries the serialized responses to the lanes' polls, by lane id
     * @param bugs unexpected exceptions from operations, for the caller to log. These operations were rejected
     * @param delay why the first request without a response was not begun; empty if all requests were begun
     * @param expiredKeys the number of expired keys that the entry removes
     * @param recalled the connections whose writes have waited for locks that the entry releases. The caller tells
     *     their lanes, and need not wait for the commit
     * @param timed the operations that have run for {@link Timed#MIN_NANOS} or longer
     */
    public record Result(
            byte[] entry,
            List<List<byte[]>> responses,
            Map<ByteString, byte[]> deliveries,
            List<RuntimeException> bugs,
            Optional<WriteDelay> delay,
            int expiredKeys,
            List<LockWaits.Connection> recalled,
            List<Timed> timed) {
        /** The outcomes of the first request. */
        public List<byte[]> outcomes() {
            return responses.isEmpty() ? List.of() : responses.get(0);
        }

        /** Whether the first request without a response could not claim {@link WorkMemory}. */
        public boolean isStarved() {
            return delay.isPresent() && delay.get() == WriteDelay.NO_WORK_MEMORY;
        }
    }

    private final RowReader store;
    private final EvaluatorSettings settings;
    private final LogClock clock;
    private final RemovalHistory.OfPartition removals;
    private final PendingEntries pending;
    private final ExpiryDebt expiryDebt;
    private final SessionTable sessions;
    private final Deduplicator retries;
    private final Waiters waiters;
    private final WaiterService waiterService;
    private final PartitionLocks locks;
    private final PartitionLoad load;
    private final RequestRetention requestIds;
    private final LeaseTimers leases;

    private LogTail tail;
    private Optional<String> growthRejection = Optional.empty();

    private LongPredicate isFirstSplitWithdrawn = epoch -> false;

    /**
     * Loads the partition's write sessions and leases from the store. The caller must {@link #close} the evaluator.
     *
     * @param store reads the newest rows of the store
     * @throws RowReader.Failure if the store cannot be read
     */
    public Evaluator(RowReader store, ApplyStateRecord applied, EvaluatorSettings settings) {
        this.store = store;
        this.settings = settings;
        var heap = settings.heap();
        tail = LogTail.of(applied, settings.recoveryEpoch());
        requestIds = new RequestRetention(
                applied.getRequestWindows(), settings.timeLimit().clock());
        clock = new LogClock(applied.getTimestampMillis());
        removals = settings.removals().begin(tail.revision());
        pending = new PendingEntries(heap.pool(HeapShare.UNCOMMITTED));
        expiryDebt = new ExpiryDebt(settings.deferral());
        sessions = new SessionTable(
                store,
                tail.slots(),
                applied.getSessionFloorMillis(),
                settings.sessionLimits(),
                heap.pool(HeapShare.SESSIONS));
        retries = new Deduplicator(sessions);
        waiters = new Waiters(heap.pool(HeapShare.WAITERS));
        waiterService = new WaiterService(waiters, new Mailboxes(sessions), settings.ownNode());
        locks = new PartitionLocks(applied.getLocks(), retries, waiterService, settings);
        leases = new LeaseTimers(settings.timeLimit().clock(), heap.pool(HeapShare.WAITERS), settings.recoveryEpoch());
        load = new PartitionLoad(applied, sessions, leases, () -> loadLeases(true));
        try {
            loadLeases(applied.getMayHoldLeases());
        } catch (RuntimeException failure) {
            close();
            throw failure;
        }
    }

    private void loadLeases(boolean mayHoldLeases) {
        StoredTimers.load(leases, pending.over(store), tail.slots(), mayHoldLeases);
    }

    /** The deadlines of the partition's leases and mutexes, as of the newest entry. Unlike this class, they are thread-safe. */
    public LeaseTimers leases() {
        return leases;
    }

    // ---- entries ------------------------------------------------------------------------------------------------

    /** Like {@link #evaluate(List, long, long, int)}, for a single request without a session stamp. */
    public Result evaluate(List<byte[]> operations, long nowMillis, long maxBytes) {
        return evaluate(List.of(new Request(null, operations)), nowMillis, maxBytes, Integer.MAX_VALUE);
    }

    /**
     * Like {@link #evaluate(List, long, long, int)}, but with the time in Unix microseconds, the precision of
     * Redis's TIME.
     *
     * @param monotonicMillis the clock for the timeouts of lanes and locks
     */
    public Result evaluateAtMicros(
            List<Request> requests, long nowMicros, long monotonicMillis, long maxBytes, int maxOperations) {
        long nowMillis = LogClock.millisOf(nowMicros);
        if (!clock.stepsBackTo(nowMillis)) {
            clock.advanceToMicros(nowMicros);
        }
        return evaluate(requests, nowMillis, monotonicMillis, new EntryBuilder.Capacity(maxBytes, maxOperations));
    }

    /**
     * Evaluates as many operations as fit into one log entry, which then becomes pending.
     *
     * @param nowMillis the primary's time, in Unix milliseconds. It also serves as the monotonic clock
     * @param maxBytes the target entry size. Only a single large operation, and a waiter that it serves, can exceed it
     *     significantly
     * @throws RowReader.Failure if the store cannot be read. The evaluator must then be discarded
     * @throws Invariant.Broken if Aitta has a bug that is not confined to one operation. The evaluator must then be
     *     discarded
     */
    public Result evaluate(List<Request> requests, long nowMillis, long maxBytes, int maxOperations) {
        return evaluate(requests, nowMillis, nowMillis, new EntryBuilder.Capacity(maxBytes, maxOperations));
    }

    private Result evaluate(
            List<Request> requests, long nowMillis, long monotonicMillis, EntryBuilder.Capacity capacity) {
        advanceTime(nowMillis);
        waiterService.advanceTo(monotonicMillis);
        locks.advanceTo(monotonicMillis);
        sessions.evictUnused(clock.millis(), settings.timeLimit().clock().getAsLong());
        var entry = beginEntry(capacity);
        try {
            return fill(entry, requests);
        } catch (RuntimeException | Error failure) {
            entry.abandon();
            throw failure;
        }
    }

    /** Returns the entry for a split. The evaluator must be discarded afterwards, because its slots are outdated. */
    public byte[] split(Split split) {
        Invariant.check(!holdsLocks(), "a partition splits while it has locked keys");
        var entry = beginEntry(new EntryBuilder.Capacity(0, 0));
        entry.effects().setSplit(split);
        return finish(entry);
    }

    private void advanceTime(long nowMillis) {
        if (clock.stepsBackTo(nowMillis) && storesExpiredKeys()) {
            clock.waitAt(nowMillis);
        } else {
            clock.advanceToMillis(nowMillis);
        }
    }

    /** False during a live import, which removes no key by its own time: see {@link LiveImportState}. */
    private boolean storesExpiredKeys() {
        return tail.following().isEmpty()
                && !new DueEntries(pending.over(store), tail.slots(), clock.millis())
                        .take(1)
                        .isEmpty();
    }

    /**
     * Says how much later than the given time it may be in the following entries. That much is added to each time to live, so
     * that the key does not expire early if the later time proves right.
     */
    public void doubtTime(long millis) {
        clock.doubt(millis);
    }

    private EntryBuilder beginEntry(EntryBuilder.Capacity capacity) {
        var claim = settings.workMemory().claim();
        boolean claimsEarly = pending.isPoolFull() && !settings.isEssential();
        var rows = MeteredRows.ofEntry(
                pending.over(store), tail.slots(), settings.timeLimit(), claim, claimsEarly, growthRejection);
        var keys =
                WriteView.ofEntry(rows, tail, clock, removals, settings.events().get(), settings.subscribers());
        keys.respect(locks.locked());
        keys.continueRequests(requestIds);
        keys.timeLeasesBy(leases);
        keys.withdrawFirstSplits(isFirstSplitWithdrawn);
        var runner = new OperationRunner(
                settings.commands(),
                keys,
                settings.deferral(),
                tail.nextPosition(),
                growthRejection.isPresent(),
                load::sealLevel);
        return new EntryBuilder(tail, capacity, keys, claim, runner, waiters);
    }

    private Result fill(EntryBuilder entry, List<Request> requests) {
        waiterService.serve(entry);
        var admission = expiryDebt.payInto(entry);
        var operations =
                new RequestEvaluator(entry, admission, retries, waiterService, locks, load, settings.pinRejection());
        var evaluated = operations.evaluate(requests, settings.timeLimit().clock());
        var end = evaluated.end();
        // Stop evaluating requests until the owed removals are done, if the next operation writes expiry times or is
        // too large to share an entry with a removal. Otherwise each entry would evaluate that operation and roll it
        // back.
        if (admission == ExpiryDebt.Admission.WITHOUT_EXPIRY_TIMES
                && end.isPresent()
                && (end.get() == WriteDelay.EXPIRY_DEBT || !entry.hasOutcomes())) {
            expiryDebt.postponeRequests();
        }
        var deliveries = waiterService.respondToPolls();
        byte[] data = finish(entry);
        return new Result(
                data,
                evaluated.responses(),
                deliveries,
                entry.bugs(),
                evaluated.delayOfNext(),
                expiredKeysIn(entry.changes()),
                locks.waits().takeNotices(),
                operations.timed());
    }

    /** Completes an entry, which becomes pending, and returns its data. */
    private byte[] finish(EntryBuilder entry) {
        tail = entry.build(sessions, clock.millis()).tail();
        requestIds.onEntry(entry.effects());
        expiryDebt.incur(entry.changes());
        var added = entry.toPending();
        pending.add(added);
        sessions.unloadIfMemoryIsShort(pending.sessionUpdates());
        return added.data();
    }

    private static int expiredKeysIn(List<Change> changes) {
        int expired = 0;
        for (var change : changes) {
            expired += change.getKind() == Change.Kind.EXPIRED ? 1 : 0;
        }
        return expired;
    }

    /**
     * Makes the following entries reject operations that add data, or accept them again.
     *
     * @param reason the message of the {@code DISK_FULL} rejection; empty to accept such operations
     */
    public void rejectGrowth(Optional<String> reason) {
        growthRejection = reason;
    }

    /** Makes the following entries ignore some seals: see {@link Seals#levelOf}. */
    public void withdrawSeals(LongPredicate isWithdrawn) {
        load.withdrawSeals(isWithdrawn);
    }

    /** See {@link io.aitta.kv.space.KeySpace#isFirstSplitWithdrawn}. */
    public void withdrawFirstSplits(LongPredicate isWithdrawn) {
        isFirstSplitWithdrawn = isWithdrawn;
    }

    /**
     * Decodes the entry that the store applies next. That costs nothing if {@code entry} is the very array that this
     * evaluator has returned for its oldest pending entry. The caller must call {@link #applied} before it evaluates again.
     *
     * @throws IllegalArgumentException if the bytes are not an entry
     */
    public DecodedEntry decode(byte[] entry) {
        return pending.decode(entry);
    }

    /** Reports that the store has applied the oldest pending entry. */
    public void applied() {
        pending.removeOldest().forEach(sessions::stored);
        sessions.unloadIfMemoryIsShort(pending.sessionUpdates());
    }

    /** Whether the node has memory for another entry before the pending ones are applied. */
    public boolean mayOverlap() {
        return pending.hasCapacity();
    }

    // ---- locks --------------------------------------------------------------------------------------------------

    /** Whether keys are locked as of the newest entry. A partition must not {@link #split} meanwhile. */
    public boolean holdsLocks() {
        return !locks.locked().isEmpty();
    }

    /**
     * Makes the lock requests of the following entries leave a gap between the locks of two turns, or not.
     *
     * @param isWanted whether reads or a split wait for the partition to have no locks
     */
    public void yieldLocks(boolean isWanted) {
        locks.wantGap(isWanted);
    }

    // ---- blocked commands ---------------------------------------------------------------------------------------

    /**
     * Registers a lane's long poll for the results of its waiters. The response is in the {@link Result#deliveries} of
     * the first entry that has news for the lane: a result, a liveness check, or a changed waiter epoch.
     */
    public void poll(Wait poll, long monotonicMillis) {
        waiterService.advanceTo(monotonicMillis);
        waiterService.poll(poll, tail.nextPosition());
    }

    /** Whether an entry is needed even without requests, to respond to a poll or to serve a waiter. */
    public boolean hasNews() {
        return waiterService.hasNews();
    }

    /** Forgets the waiters of a node that may have died, so that no elements are popped for them. */
    public void forgetWaitersOf(String node) {
        waiters.removeIf(lane -> lane.node.equals(node));
    }

    /**
     * Whether some lane has not yet responded to a liveness check ({@link Waiters}) or a wake-up ({@link WakeUps}).
     * While this is true, the caller
     * must call {@link #countSilence} periodically.
     */
    public boolean hasAskedLane() {
        return waiterService.awaitsResponse();
    }

    /**
     * Reports the passing of time, and forgets the lanes whose liveness check has timed out. The caller must then check
     * {@link #hasNews}, because other waiters may now get the elements that were held for those lanes.
     *
     * @param millis the period of the caller's timer, not the time that has really passed: a lane is not to blame if
     *     the primary itself was paused
     */
    public void countSilence(long millis) {
        waiterService.countSilence(millis);
    }

    /** Whether a lane has polled or registered a waiter, and has not been forgotten since. */
    public boolean hasLane(ByteString id) {
        return Iterables.any(waiters.lanes(), lane -> lane.id.equals(id));
    }

    // ---- memory -------------------------------------------------------------------------------------------------

    /**
     * Unloads the write sessions from the heap if none was used since the last call. They are loaded again when needed.
     */
    public void evictIdleSessions() {
        sessions.unloadIfIdle(pending.sessionUpdates());
    }

    /** Whether some write sessions are only in the store, although the node has memory for them. */
    public boolean hasSessionsToLoad() {
        return sessions.hasSessionsToLoad();
    }

    /** Reads all write sessions into the heap, so that no request has to read its session from the store. */
    public void loadSessions() {
        sessions.loadUnloaded();
    }

    /** Releases the memory of the pending entries, the waiters, the leases and the sessions. */
    public void close() {
        pending.close();
        waiters.close();
        leases.close();
        sessions.close();
    }
}
