package io.aitta.kv;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Iterables;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.Exceptions;
import io.aitta.common.HeapBudget;
import io.aitta.common.HeapPool;
import io.aitta.common.HeapShare;
import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.kv.redis.Blocking;
import io.aitta.kv.redis.DataCommands;
import io.aitta.kv.rows.ApplyStates;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.RowBatch;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.types.Expiry;
import io.aitta.kv.types.HashValue;
import io.aitta.lua.Limits;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.BatchOutcome;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Deliveries;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.Following;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Publication;
import io.aitta.proto.record.v1.Published;
import io.aitta.proto.record.v1.RememberedOutcome;
import io.aitta.proto.record.v1.RemoveExpiredOperation;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.SessionUpdate;
import io.aitta.proto.record.v1.Split;
import io.aitta.proto.record.v1.Wait;
import io.aitta.proto.record.v1.Waiting;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.ToIntFunction;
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
 * <p>The time is that of a {@link LogClock}, which continues from the newest timestamp in the log.
 *
 * <p>Every write increases the revision by one, and a key's version is the revision of its last write. A transaction,
 * the removal of a range and the removal of expired keys each count as one write. A delete counts even if the key is
 * missing. Operations that write nothing do not count: a failed condition, a time to live for a missing key or one that
 * it already has, a move of a missing key, a transaction with only such operations and gets, and the removal of an
 * empty range or of no expired keys. A rejected operation changes nothing.
 *
 * <p>Writers pay for expiry: for each key or field that they give an expiry time, the following entries remove two
 * expired keys or fields, if there are any, before they accept further operations that write expiry times. So no write
 * rate can make expired keys pile up. Operations that write no expiry time can go into the same entries as the
 * removals, unless they are queued behind an operation that has to wait.
 *
 * <p>A {@link Request} is a batch of operations from one <em>lane</em>: a node's queue of writes for this partition. A
 * request is evaluated up to some operation, and is never continued in another entry. So the committed operations are
 * always a prefix of the request, and the lane can keep its writes in order. If a lane sends a request before it has
 * the outcomes of the previous request, the new request is evaluated only if no operation of the previous one has to be
 * sent again.
 *
 * <p>An operation of that prefix may be <em>deferred</em> instead of waiting for the disk: see {@link Deferral}.
 *
 * <p>A blocking command that finds nothing becomes one of the {@link Waiters}. The operation that makes an element
 * available serves the oldest of them in the same entry, unless the waiter's node must first show that it is alive. The
 * result stays in a mailbox ({@link SessionTable}) until the waiter's lane has polled it.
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
     * How many expired keys must be removed for each expiry time that is written. More than one, so that a backlog of
     * expired keys shrinks while clients write.
     */
    private static final int REMOVALS_PER_WRITE = 2;

    /**
     * A removal of expired keys runs only when this many are owed, and then checks up to this many. Removals are
     * batched because each search for expired keys visits all buckets.
     */
    private static final int REMOVALS_AT_ONCE = 2_000;

    /**
     * While the rows of the expired keys are being loaded, writes of expiry times continue until {@link #owedRemovals}
     * reaches this number. The removal then runs, even if it has to wait for the disk.
     */
    private static final int MAX_OWED_REMOVALS = 10 * REMOVALS_AT_ONCE;

    /**
     * If a removal of expired keys still misses rows after this many background loads in a row, it waits for the disk.
     */
    private static final int MAX_REMOVAL_LOADS = 2;

    private static final Outcome DEFERRED =
            Outcome.newBuilder().setDeferred(true).build();

    private static final Operation REMOVAL = Operation.newBuilder()
            .setRemoveExpired(RemoveExpiredOperation.newBuilder().setLimit(REMOVALS_AT_ONCE))
            .build();

    /**
     * The outcome that a waiter gets instead of a result while its lane's mailbox or the node's memory is full. For
     * example, one large stream entry can wake thousands of readers. The waiters register again, and get their results
     * batch by batch.
     */
    private static final byte[] TRY_AGAIN = Outcome.newBuilder()
            .setWaiting(Waiting.getDefaultInstance())
            .build()
            .toByteArray();

    private static final Outcome OUT_OF_TURN =
            Rejected.outcome(ErrorReason.INVALID_SESSION, "the previous batch of the session is not complete");

    private static final int INDEX_BITS = 44;

    /** A lane that has not been heard from for this long is considered gone, and its waiters are forgotten. */
    private static final long LANE_TIMEOUT_MILLIS = 30_000;

    /**
     * A batch of one lane.
     *
     * @param stamp the lane's write session and the sequence number of this batch. A retry with the same stamp gets the
     *     same outcomes, and a sequence number that the lane has acknowledged is rejected. If the stamp acknowledges
     *     some sequence numbers, but not that of the previous batch, the request is conditional: see
     *     {@link SessionTable#isInTurn}. Null if the request is never sent again
     * @param operations each a serialized {@code aitta.record.v1.Operation}; must not be modified afterwards
     * @param tags one for each operation, as {@link Deferral} explains. Empty if no operation may be deferred
     */
    public record Request(@Nullable SessionStamp stamp, List<byte[]> operations, List<Integer> tags) {
        public Request(@Nullable SessionStamp stamp, List<byte[]> operations) {
            this(stamp, operations, List.of());
        }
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
     * @param isStarved whether the first request without a response could not claim {@link WorkMemory}, so that the
     *     caller should submit it again later
     * @param expiredKeys the number of expired keys that the entry removes
     */
    public record Result(
            byte[] entry,
            List<List<byte[]>> responses,
            Map<ByteString, byte[]> deliveries,
            List<RuntimeException> bugs,
            boolean isStarved,
            int expiredKeys) {
        /** The outcomes of the first request. */
        public List<byte[]> outcomes() {
            return responses.isEmpty() ? List.of() : responses.get(0);
        }
    }

    private final RowReader store;
    private final TimeLimit timeLimit;
    private final SessionTable sessions;
    private final Waiters waiters = new Waiters();

    /** The entries that this evaluator has produced and the store has not applied yet, the oldest first. */
    private final ArrayDeque<Pending> pending = new ArrayDeque<>();

    private final SlotRange slots;
    private final LogClock clock;
    private long timestampMillis;
    private long revision;

    /**
     * The primary's wall clock when it last evaluated or was polled, in Unix milliseconds. Unlike
     * {@link #timestampMillis}, it keeps advancing while the time in the log is ahead of the wall clock.
     */
    private long wallClockMillis;

    /** The primary's own node, whose lanes are never asked whether they are alive. */
    private String ownNode = "";

    /**
     * The number of the newest entry. It orders waiters and published messages, and supplies the waiter epochs of
     * {@link Waiters}. It begins at the applied log index, so it only grows from one primary to the next. The bits
     * above {@link #INDEX_BITS} hold the recovery epoch, because a forced recovery can shorten the log.
     */
    private long position;

    private boolean mayHoldCollections;
    private Optional<Following> following;
    private BooleanSupplier announcesExpired = () -> false;

    private Optional<String> growthRejection = Optional.empty();

    /** How many expired keys or fields must still be removed to pay for the expiry times that have been written. */
    private long owedRemovals;

    /**
     * Whether an operation was postponed until the owed removals are done. Until then, entries contain no requests, so
     * that the operation is not evaluated again and again.
     */
    private boolean isWriterWaiting;

    /**
     * How many background loads were started for the next removal of expired keys. {@link #isRemovalLoaded} tells
     * whether the last load has finished.
     */
    private int removalLoads;

    private BooleanSupplier isRemovalLoaded = () -> true;
    private Deferral deferral = Deferral.NEVER;

    private WorkMemory memory = new WorkMemory(Long.MAX_VALUE);
    private HeapPool.Charge uncommitted = new HeapPool(Long.MAX_VALUE).newCharge();
    private boolean isEssential;
    private ToIntFunction<Publication> subscribers = message -> 0;
    private RemovalHistory history = new RemovalHistory(Long.MAX_VALUE);

    /**
     * This partition's part of {@link #history}. Null until the first entry, because it starts at the current revision,
     * which {@link #inRecoveryEpoch} may raise before then.
     */
    private RemovalHistory.@Nullable OfPartition removals;

    private record Pending(RowBatch rows, long bytes, WorkMemory.Claim memory, List<SessionUpdate> sessions) {
        long unclaimedBytes() {
            return Math.max(0, bytes - memory.bytes());
        }
    }

    /**
     * Loads the partition's write sessions from the store.
     *
     * @param store reads the newest rows of the store
     * @throws RowReader.Failure if the store cannot be read
     */
    public Evaluator(RowReader store, ApplyStateRecord applied, TimeLimit timeLimit) {
        this(store, applied, timeLimit, SessionTable.Limits.DEFAULT);
    }

    Evaluator(RowReader store, ApplyStateRecord applied, TimeLimit timeLimit, SessionTable.Limits limits) {
        this.timeLimit = timeLimit;
        this.store = store;
        slots = SlotRanges.of(applied);
        sessions = new SessionTable(store, slots, applied.getSessionFloorMillis(), limits);
        timestampMillis = applied.getTimestampMillis();
        clock = new LogClock(timestampMillis);
        revision = applied.getRevision();
        position = applied.getAppliedIndex();
        mayHoldCollections = applied.getMayHoldCollections();
        following = ApplyStates.followingOf(applied);
    }

    /** Like {@link #evaluate(List, long, long, int)}, for a single request without a session stamp. */
    public Result evaluate(List<byte[]> operations, long nowMillis, long maxBytes) {
        return evaluate(List.of(new Request(null, operations)), nowMillis, maxBytes, Integer.MAX_VALUE);
    }

    /**
     * Like {@link #evaluate(List, long, long, int)}, but with the wall clock in Unix microseconds, the precision of
     * Redis's TIME.
     */
    public Result evaluateAtMicros(List<Request> requests, long nowMicros, long maxBytes, int maxOperations) {
        clock.advanceToMicros(nowMicros);
        return evaluate(requests, LogClock.millisOf(nowMicros), maxBytes, maxOperations);
    }

    /**
     * Evaluates as many operations as fit into one log entry, which then becomes pending.
     *
     * @param nowMillis the primary's wall clock, in Unix milliseconds
     * @param maxBytes the target entry size. Only a single large operation, and a waiter that it serves, can exceed it
     *     significantly
     * @throws RowReader.Failure if the store cannot be read. The evaluator must then be discarded
     */
    public Result evaluate(List<Request> requests, long nowMillis, long maxBytes, int maxOperations) {
        advanceTime(nowMillis);
        sessions.forgetUnused(timestampMillis);
        var batch = new Batch(maxBytes, maxOperations);
        try {
            return fill(batch, requests);
        } catch (RuntimeException | Error failure) {
            batch.claim.close();
            throw failure;
        }
    }

    private Result fill(Batch batch, List<Request> requests) {
        batch.serveWaiters();
        if (isRemovalDue() && !batch.hasServedWaiter) {
            batch.removeExpired();
        }
        batch.admitsExpiryTimes = !isRemovalDue();
        isWriterWaiting &= !batch.admitsExpiryTimes;
        if (batch.admitsExpiryTimes || batch.hasRemoved && !isWriterWaiting) {
            for (var request : requests) {
                if (!batch.add(request)) {
                    // The first operation did not fit into the entry beside the removal. Postpone it until all owed
                    // removals are done, or it would be evaluated in vain with each of them.
                    isWriterWaiting |= !batch.admitsExpiryTimes && !batch.hasOutcomes();
                    break;
                }
            }
        }
        return batch.finish();
    }

    private static long expiryTimesIn(List<Change> changes) {
        long times = 0;
        for (var change : changes) {
            times += (change.getExpiresAtMillis() == 0 ? 0 : 1) + HashValue.timesIn(change);
        }
        return times;
    }

    private boolean isRemovalDue() {
        return owedRemovals >= MAX_OWED_REMOVALS || owedRemovals >= REMOVALS_AT_ONCE && isRemovalLoaded.getAsBoolean();
    }

    private void advanceTime(long nowMillis) {
        clock.advanceToMillis(nowMillis);
        timestampMillis = clock.millis();
        wallClockMillis = nowMillis;
        waiters.removeIf(lane -> nowMillis - lane.heardMillis > LANE_TIMEOUT_MILLIS);
    }

    /**
     * Registers a lane's long poll for the results of its waiters. The response is in the {@link Result#deliveries} of
     * the first entry that has news for the lane: a result, a liveness check, or a changed waiter epoch.
     */
    public void poll(Wait poll, long nowMillis) {
        advanceTime(nowMillis);
        waiters.heardFrom(poll, position + 1, wallClockMillis).polledEpoch = poll.getEpoch();
        waiters.resumeQueues();
    }

    /** Whether an entry is needed even without requests, to respond to a poll or to serve a waiter. */
    public boolean hasNews() {
        return waiters.next() != null || Iterables.any(waiters.lanes(), this::hasNewsFor);
    }

    private boolean hasNewsFor(Waiters.Lane lane) {
        return lane.polledEpoch >= 0
                && (lane.isAsked || !undelivered(lane).isEmpty() || lane.polledEpoch != lane.epoch);
    }

    private Collection<RememberedOutcome> undelivered(Waiters.Lane lane) {
        return sessions.deliveries(lane.id, lane.deliveredBelow);
    }

    /** Forgets the waiters of a node that may have died, so that no elements are popped for them. */
    public void forgetWaitersOf(String node) {
        waiters.removeIf(lane -> lane.node.equals(node));
    }

    /**
     * Whether some lane has not yet responded to a liveness check (see {@link Waiters}). While this is true, the caller
     * must call {@link #countSilence} periodically.
     */
    public boolean hasAskedLane() {
        return waiters.hasAskedLane();
    }

    /**
     * Reports the passing of time, and forgets the lanes whose liveness check has timed out. The caller must then check
     * {@link #hasNews}, because other waiters may now get the elements that were held for those lanes.
     *
     * @param millis the period of the caller's timer, not the time that has really passed: a lane is not to blame if the
     *     primary itself was paused
     */
    public void countSilence(long millis) {
        waiters.countSilence(millis);
    }

    /** Whether an element must not be popped for a lane before it has shown that its node is alive. */
    private boolean isStale(Waiters.Lane lane) {
        return !lane.node.equals(ownNode) && Math.abs(wallClockMillis - lane.heardMillis) > Waiters.FRESH_MILLIS;
    }

    /** Whether a lane has polled or registered a waiter, and has not been forgotten since. */
    public boolean hasLane(ByteString id) {
        return Iterables.any(waiters.lanes(), lane -> lane.id.equals(id));
    }

    /** Returns the entry for a split. The evaluator must be discarded afterwards, because its slots are outdated. */
    public byte[] split(Split split) {
        var batch = new Batch(0, 0);
        batch.effects.setSplit(split);
        return batch.finish().entry();
    }

    /**
     * Must be called before the first entry, if the partition has had forced recoveries, which the recovery epoch
     * counts. Revisions then continue above the revision of any write that a recovery has lost, so that no version or
     * fencing token is issued twice.
     */
    public Evaluator inRecoveryEpoch(long recoveryEpoch) {
        position += recoveryEpoch << INDEX_BITS;
        revision = Math.max(revision, recoveryEpoch << INDEX_BITS);
        return this;
    }

    /** Names the primary's own node, whose waiters are served at once. */
    public Evaluator onNode(String node) {
        ownNode = node;
        return this;
    }

    static long recoveryEpochOf(long revision) {
        return revision >>> INDEX_BITS;
    }

    /**
     * Records removed keys in the node's shared history. Must be called before the first entry. By default, the
     * evaluator has a private history.
     */
    public Evaluator recordingRemovalsIn(RemovalHistory shared) {
        history = shared;
        return this;
    }

    /**
     * Makes large operations claim their memory from a limit that all partitions of the node share. The caller must
     * then {@link #close} this evaluator, to release the claims.
     */
    public Evaluator sharing(WorkMemory shared) {
        memory = shared;
        return this;
    }

    /**
     * @param announces whether the table currently publishes the keyspace event {@code expired}; called for each entry
     */
    public Evaluator announcingExpired(BooleanSupplier announces) {
        announcesExpired = announces;
        return this;
    }

    /**
     * Allows operations to be deferred when their rows are not in memory. By default, every operation waits for the
     * disk.
     */
    public Evaluator deferring(Deferral coldOperations) {
        deferral = coldOperations;
        return this;
    }

    /**
     * Charges the pending entries, waiters and sessions to a node's budget. The caller must then {@link #close} this
     * evaluator.
     */
    public Evaluator chargedTo(HeapBudget heap) {
        waiters.chargeTo(heap.pool(HeapShare.WAITERS));
        sessions.chargeTo(heap.pool(HeapShare.SESSIONS));
        uncommitted = heap.pool(HeapShare.UNCOMMITTED).newCharge();
        return this;
    }

    /**
     * @param essential whether this partition is exempt from the stricter memory limit that applies to entries while
     *     {@link HeapShare#UNCOMMITTED} is full
     */
    public Evaluator essential(boolean essential) {
        isEssential = essential;
        return this;
    }

    /**
     * Unloads the write sessions from the heap if none was used since the last call. They are loaded again when needed.
     */
    public void evictIdleSessions() {
        sessions.unloadIfIdle(pendingSessionUpdates());
    }

    private Iterable<SessionUpdate> pendingSessionUpdates() {
        return Iterables.concat(Iterables.transform(pending, Pending::sessions));
    }

    /** @param counter counts the subscribers of a message, which is the reply of PUBLISH. By default the reply is 0 */
    public Evaluator countingSubscribers(ToIntFunction<Publication> counter) {
        subscribers = counter;
        return this;
    }

    /** Releases the memory of the pending entries, the waiters and the sessions. */
    public void close() {
        pending.forEach(entry -> entry.memory().close());
        uncommitted.set(0);
        waiters.close();
        sessions.close();
    }

    /**
     * Makes the following entries reject operations that add data, or accept them again.
     *
     * @param reason the message of the {@code DISK_FULL} rejection; empty to accept such operations
     */
    public void rejectGrowth(Optional<String> reason) {
        growthRejection = reason;
    }

    /** Reports that the store has applied the oldest pending entry. */
    public void applied() {
        var entry = pending.removeFirst();
        uncommitted.set(uncommitted.bytes() - entry.unclaimedBytes());
        entry.memory().close();
        entry.sessions().forEach(sessions::stored);
        sessions.unloadIfMemoryIsShort(pendingSessionUpdates());
    }

    /** Whether the node has memory for another entry before the pending ones are applied. */
    public boolean mayOverlap() {
        long bytes = 0;
        for (var entry : pending) {
            bytes += entry.bytes();
        }
        return bytes < uncommitted.pool().limitBytes() && !uncommitted.pool().isFull();
    }

    private RowReader rowsWithPending() {
        var rows = store;
        for (var entry : pending) {
            rows = entry.rows().over(rows);
        }
        return rows;
    }

    /** The entry that is being filled. */
    private final class Batch {
        private final long maxBytes;
        private final int maxOperations;
        private final WorkMemory.Claim claim = memory.claim();
        private final MeteredRows rows = new MeteredRows(rowsWithPending(), slots, timeLimit, claim);
        private final KeySpace keys = new KeySpace(rows, slots, timestampMillis, revision, mayHoldCollections);
        private final Effects.Builder effects = Effects.newBuilder();
        private final List<List<byte[]>> responses = new ArrayList<>();
        private final List<RuntimeException> bugs = new ArrayList<>(0);

        private int operations;
        private boolean hasServedWaiter;

        /**
         * The size of this entry's outcomes, which stay in memory until the commit, plus the overhead of its session
         * records.
         */
        private long outcomeBytes;

        private boolean hasRemoved;
        private boolean admitsExpiryTimes;
        private boolean isStarved;

        /**
         * Whether the last operation had a session stamp of its own, under which its outcome was remembered. The lane's
         * session then stores an empty placeholder instead of a second copy.
         */
        private boolean isInOwnSession;

        Batch(long maxBytes, int maxOperations) {
            this.maxBytes = maxBytes;
            this.maxOperations = maxOperations;
            if (uncommitted.pool().isFull() && !isEssential) {
                rows.claimEarly();
            }
            rows.rejectGrowth(growthRejection);
            keys.countSubscribersWith(subscribers);
            keys.announceExpired(announcesExpired.getAsBoolean());
            keys.startFollowingAt(following);
            position++;
            if (removals == null) {
                removals = history.begin(revision);
            }
            keys.onPrimary(clock, removals);
            keys.seed(position);
        }

        void removeExpired() {
            var outcome = execute(REMOVAL, removalLoads < MAX_REMOVAL_LOADS && owedRemovals < MAX_OWED_REMOVALS);
            if (outcome == null) {
                return;
            }
            if (outcome.hasDeferred()) {
                removalLoads++;
                isRemovalLoaded = deferral.loadInBackground(REMOVAL.toByteArray());
                return;
            }
            removalLoads = 0;
            int lookedAt = outcome.getRemoveExpired().getLookedAt();
            boolean mayBeMore = lookedAt == REMOVALS_AT_ONCE || lookedAt > 0 && keys.shouldYield();
            owedRemovals = mayBeMore ? owedRemovals - lookedAt : 0;
            if (!outcome.hasRejected()) {
                commit();
                hasRemoved = lookedAt > 0;
            }
        }

        private boolean isEmpty() {
            return !hasOutcomes() && !hasRemoved;
        }

        private boolean hasOutcomes() {
            return operations > 0 || hasServedWaiter;
        }

        /**
         * Evaluates as many operations of a request as fit. Returns false if some did not fit, so that the entry must
         * end.
         */
        boolean add(Request request) {
            var stamp = request.stamp();
            var known = stamp == null ? Optional.<byte[]>empty() : sessions.respond(stamp, 0, timestampMillis);
            if (known.isPresent()) {
                return responses.add(replay(request, rows.parse(Outcome.parser(), known.get())));
            }
            if (stamp != null && !sessions.isInTurn(stamp)) {
                return responses.add(replay(request, OUT_OF_TURN));
            }
            var outcomes = new ArrayList<byte[]>(request.operations().size());
            var kept = BatchOutcome.newBuilder();
            var deferredConnections = new HashSet<Integer>();
            for (byte[] operation : request.operations()) {
                int tag = request.tags().isEmpty() ? 0 : request.tags().get(outcomes.size());
                // End the entry if it is full, or if a waiter is ready but did not fit: a later operation must not take
                // that waiter's element.
                byte[] outcome = hasOutcomes() && isFull() || !isEmpty() && waiters.next() != null
                        ? null
                        : addInOrder(operation, tag, deferredConnections);
                if (outcome == null) {
                    break;
                }
                outcomes.add(outcome);
                kept.addOutcomes(isInOwnSession ? ByteString.EMPTY : UnsafeByteOperations.unsafeWrap(outcome));
                serveWaiters();
            }
            if (!outcomes.isEmpty()) {
                responses.add(outcomes);
                if (stamp != null) {
                    outcomeBytes += sessions.overheadOf(stamp);
                    sessions.remember(
                            stamp,
                            0,
                            Outcome.newBuilder().setBatch(kept).build().toByteArray(),
                            timestampMillis);
                    if (outcomes.size() == request.operations().size()
                            && outcomes.stream().noneMatch(this::mustBeSentAgain)) {
                        sessions.markComplete(stamp);
                    }
                }
            }
            isStarved &= outcomes.isEmpty();
            return outcomes.size() == request.operations().size();
        }

        /**
         * Whether the lane will send the operation with this outcome again. This must be true for every outcome after
         * which a lane returns the operation to its queue.
         */
        private boolean mustBeSentAgain(byte[] outcome) {
            var kind = Operations.kindOf(outcome);
            return kind == Outcome.KindCase.DEFERRED
                    || kind == Outcome.KindCase.REJECTED
                            && rows.parse(Outcome.parser(), outcome)
                                            .getRejected()
                                            .getReason()
                                    == ErrorReason.WRONG_PARTITION;
        }

        /**
         * Evaluates an operation, or defers it if an earlier operation of the same connection was deferred, so that it
         * does not overtake that operation. Returns null if the operation has to wait for another entry.
         */
        private byte @Nullable [] addInOrder(byte[] operation, int tag, Set<Integer> deferredConnections) {
            isInOwnSession = false;
            if (!deferredConnections.isEmpty() && deferredConnections.contains(Deferral.connectionOf(tag))) {
                return admit(DEFERRED);
            }
            byte[] outcome = add(operation, Deferral.mayDefer(tag));
            if (outcome != null && Deferral.isDeferred(outcome)) {
                deferredConnections.add(Deferral.connectionOf(tag));
            }
            return outcome;
        }

        private boolean isFull() {
            return operations >= maxOperations || rows.isExhausted() || rows.logBytes() + outcomeBytes > maxBytes;
        }

        private List<byte[]> replay(Request request, Outcome known) {
            if (known.hasRejected()) {
                return List.of(Outcome.newBuilder()
                        .setBatchRejected(known.getRejected())
                        .build()
                        .toByteArray());
            }
            var outcomes = new ArrayList<byte[]>();
            for (var outcome : known.getBatch().getOutcomesList()) {
                outcomes.add(
                        outcome.isEmpty()
                                ? fromOwnSession(request.operations().get(outcomes.size()))
                                : outcome.toByteArray());
            }
            return outcomes;
        }

        /**
         * For a retried batch, looks up the outcome that an operation has in its own write session. The operation was
         * applied, so if that session has expired since, the result is {@code OUTCOME_UNKNOWN} and not an error that
         * implies no effect.
         */
        private byte[] fromOwnSession(byte[] encoded) {
            return OperationType.decode(encoded)
                    .flatMap(operation ->
                            sessions.respond(operation.getSession(), Operations.checksum(operation), timestampMillis))
                    .filter(outcome -> !rows.parse(Outcome.parser(), outcome).hasRejected())
                    .orElseGet(() -> Rejected.outcome(ErrorReason.OUTCOME_UNKNOWN, "its session has been forgotten")
                            .toByteArray());
        }

        /** Returns the outcome; null if the operation has to wait for another entry. */
        private byte @Nullable [] add(byte[] encoded, boolean mayDefer) {
            var operation = OperationType.decode(encoded)
                    .filter(decoded -> !decoded.hasPoll())
                    .orElse(null);
            if (operation == null) {
                String message = "the operation does not decode, or lacks its kind, a key or a condition's kind";
                return admit(Rejected.outcome(ErrorReason.MALFORMED_OPERATION, message));
            }
            // Check the slots before looking up the session: the remembered outcome may come from an attempt that
            // covered fewer slots.
            if (operation.hasSlots() && !operation.getSlots().equals(SlotRanges.encode(slots))) {
                return admit(wrongPartition());
            }
            if (!operation.hasWait() && !operation.hasCancel()) {
                return addWrite(operation, mayDefer);
            }
            var wait = operation.hasWait() ? operation.getWait() : operation.getCancel();
            byte[] outcome = addWait(operation, wait, mayDefer);
            if (outcome != null && !Deferral.isDeferred(outcome)) {
                sessions.forgetDeliveries(wait.getLane(), wait.getDeliveredBelow(), timestampMillis);
            }
            return outcome;
        }

        private byte @Nullable [] addWrite(Operation operation, boolean mayDefer) {
            var stamp = operation.hasSession() ? operation.getSession() : null;
            int keysChecksum = stamp == null ? 0 : Operations.checksum(operation);
            var known =
                    stamp == null ? Optional.<byte[]>empty() : sessions.respond(stamp, keysChecksum, timestampMillis);
            if (known.isPresent()) {
                return admit(known.get(), 0);
            }
            var outcome = execute(operation, mayDefer);
            while (outcome != null && waiters.preempt(keys.ownChanges())) {
                keys.rollBack();
                serveWaiters();
                if (waiters.next() != null) {
                    // The entry is full.
                    return null;
                }
                outcome = execute(operation, mayDefer);
            }
            isStarved = outcome == null;
            if (outcome == null) {
                return null;
            }
            if (outcome.hasRejected() || outcome.hasDeferred()) {
                return admit(outcome);
            }
            if (!admitsExpiryTimes && !rows.isOperationSlow() && expiryTimesIn(keys.ownChanges()) > 0) {
                keys.rollBack();
                isWriterWaiting = true;
                return null;
            }
            int overhead = (stamp == null ? 0 : sessions.overheadOf(stamp))
                    + (operation.hasMarker() ? operation.getSerializedSize() : 0);
            byte[] encoded = keep(admit(outcome.toByteArray(), overhead));
            if (encoded != null && operation.hasMarker()) {
                effects.addMarkers(operation.getMarker());
            }
            if (encoded != null && stamp != null) {
                sessions.remember(stamp, keysChecksum, encoded, timestampMillis);
                isInOwnSession = true;
            }
            return encoded;
        }

        /**
         * Runs a blocking command and registers it as a waiter if it finds nothing, or cancels a waiter. Registering
         * the same waiter again has no effect. Returns null if the operation has to wait for another entry.
         */
        private byte @Nullable [] addWait(Operation operation, Wait wait, boolean mayDefer) {
            var lane = waiters.heardFrom(wait, position, wallClockMillis);
            long since = wait.getSince() == 0 ? position : wait.getSince();
            var waiting = Outcome.newBuilder()
                    .setWaiting(Waiting.newBuilder().setEpoch(lane.epoch).setSince(since))
                    .build();
            var registered = lane.waiters.get(wait.getWaiter());
            if (registered != null && operation.hasWait()
                    || Iterables.any(
                            sessions.deliveries(lane.id, wait.getDeliveredBelow()),
                            delivery -> delivery.getItem() == wait.getWaiter())) {
                return admit(waiting);
            }
            if (operation.hasCancel()) {
                if (registered != null) {
                    waiters.remove(registered);
                }
                return admit(Outcome.newBuilder().setCanceled(true).build());
            }
            // This operation shows that its lane is alive, which may release elements that were held for older waiters.
            // Serve those waiters first.
            serveWaiters();
            if (waiters.next() != null) {
                // The entry is full.
                return null;
            }
            var outcome = execute(operation, mayDefer);
            isStarved = outcome == null;
            if (outcome == null) {
                return null;
            }
            if (outcome.hasRejected() || outcome.hasDeferred()) {
                return admit(outcome);
            }
            // Only a command that has replied nil or has written is known to have valid arguments, which blocking()
            // parses.
            var blocking = foundNothing(outcome) || keys.hasWritten()
                    ? DataCommands.blocking(operation.getRedis().getCommands(0))
                    : Optional.<Blocking>empty();
            if (blocking.isPresent() && waiters.isOutOfTurn(blocking.get(), since, keys.ownChanges())) {
                keys.rollBack();
            } else if (blocking.isEmpty() || !foundNothing(outcome)) {
                return keep(admit(outcome));
            }
            if (waiters.isFull()) {
                keys.rollBack();
                return admit(Rejected.outcome(
                        ErrorReason.OVERLOADED,
                        "blocked commands have used up their share of the primary's heap; block on fewer keys"));
            }
            // Keep the writes although the command blocks: XREADGROUP may have created its consumer.
            byte[] encoded = keep(admit(waiting));
            if (encoded != null) {
                waiters.add(lane, wait.getWaiter(), operation, blocking.get(), since);
            }
            return encoded;
        }

        private static boolean foundNothing(Outcome outcome) {
            return outcome.hasRedis() && Blocking.isNil(outcome.getRedis());
        }

        /**
         * Serves the waiters whose elements are available. An entry serves at least one waiter even if it has reached
         * its target size. Waiters that do not fit are served at the start of the next entry.
         */
        void serveWaiters() {
            waiters.resumeQueues();
            for (Waiters.Waiter waiter; (waiter = waiters.next()) != null && !(hasServedWaiter && isFull()); ) {
                var outcome = sessions.isMailboxFull(waiter.lane().id) ? null : execute(waiter.operation(), false);
                if (outcome == null) {
                    deliver(waiter, TRY_AGAIN);
                    continue;
                }
                if (foundNothing(outcome)) {
                    keys.rollBack();
                    waiters.foundNothing();
                    continue;
                }
                if (keys.hasWritten() && !expiresSoon(outcome) && waiters.hold(Evaluator.this::isStale)) {
                    keys.rollBack();
                    continue;
                }
                byte[] encoded = outcome.toByteArray();
                if (!isEmpty()
                        && rows.logBytes() + outcomeBytes + encoded.length
                                > 2L * Operations.maxBytes(waiter.operation())) {
                    keys.rollBack();
                    return;
                }
                deliver(waiter, encoded);
                if (!outcome.hasRejected()) {
                    commit();
                }
            }
        }

        /** Whether the key of the popped element could expire during a liveness check of the waiter's lane. */
        private boolean expiresSoon(Outcome outcome) {
            return Expiry.hasPassed(outcome.getSourceExpiresAtMillis(), timestampMillis + Waiters.ASK_TIMEOUT_MILLIS);
        }

        private void deliver(Waiters.Waiter waiter, byte[] outcome) {
            waiters.served();
            waiters.resumeQueues();
            hasServedWaiter = true;
            outcomeBytes += outcome.length + SessionTable.OUTCOME_OVERHEAD;
            sessions.deliver(waiter.lane().id, waiter.lane().deliveredBelow, waiter.id(), outcome, timestampMillis);
        }

        /**
         * Runs an operation. Unless it is rejected or deferred, the caller must {@link #keep} its writes or roll them back.
         *
         * @return null if the node has no {@link WorkMemory} for the operation now
         */
        private @Nullable Outcome execute(Operation operation, boolean mayDefer) {
            keys.begin(Operations.maxBytes(operation));
            var outcome = mayDefer ? attemptWithoutWaiting(operation) : attempt(operation);
            if (outcome == null || outcome.hasRejected() || outcome.hasDeferred()) {
                keys.rollBack();
                if (isEmpty()) {
                    // Release the memory now, or two large operations could each hold what the other needs.
                    claim.close();
                }
            }
            return outcome;
        }

        private @Nullable Outcome attemptWithoutWaiting(Operation operation) {
            try {
                return deferral.withoutWaiting(() -> attempt(operation));
            } catch (RowReader.NotCached cold) {
                return DEFERRED;
            }
        }

        private @Nullable Outcome attempt(Operation operation) {
            try {
                if (growthRejection.isPresent() && Operations.adds(operation)) {
                    rows.requireDiskSpace();
                }
                var outcome = Outcome.newBuilder();
                OperationType.of(operation).action().run(operation, keys, outcome);
                if (operation.hasWait() && !keys.ownChanges().isEmpty()) {
                    // The last change is that of the source key. If the pop has deleted the key, the change has the
                    // key's expiry time only as the time of the stale expiry index entry.
                    var source = requireNonNull(Iterables.getLast(keys.ownChanges()));
                    outcome.setSourceExpiresAtMillis(
                            Math.max(source.getExpiresAtMillis(), source.getStaleExpiryMillis()));
                }
                return outcome.setPublishedIn(keys.hasPublished() ? position : 0)
                        .build();
            } catch (Rejected rejected) {
                return rejected.outcome();
            } catch (MeteredRows.LimitExceeded exceeded) {
                return Rejected.outcome(exceeded.reason, exceeded.getMessage());
            } catch (Limits.Exceeded exceeded) {
                return Rejected.outcome(ErrorReason.REQUEST_TOO_LARGE, Exceptions.messageOf(exceeded));
            } catch (WorkMemory.Exhausted busy) {
                return null;
            } catch (WrongPartition foreignKey) {
                return wrongPartition();
            } catch (RowReader.Failure failure) {
                throw failure;
            } catch (RuntimeException bug) {
                bugs.add(bug);
                return Rejected.outcome(ErrorReason.INTERNAL, "the operation failed and had no effect: " + bug);
            }
        }

        /** Keeps the writes of the current operation if its outcome was admitted, and undoes them otherwise. */
        private byte @Nullable [] keep(byte @Nullable [] admitted) {
            if (admitted == null) {
                keys.rollBack();
            } else {
                commit();
            }
            return admitted;
        }

        private void commit() {
            waiters.changed(keys.ownChanges());
            keys.commit();
        }

        private Outcome wrongPartition() {
            return Rejected.outcome(ErrorReason.WRONG_PARTITION, WrongPartition.describe(slots));
        }

        private byte @Nullable [] admit(Outcome outcome) {
            return admit(outcome.toByteArray(), 0);
        }

        /**
         * Adds an outcome's size to the entry and returns the outcome; null if the entry would become too large. The
         * operation of an otherwise empty entry always fits.
         */
        private byte @Nullable [] admit(byte[] outcome, int overheadBytes) {
            long bytes = outcomeBytes + outcome.length + overheadBytes;
            // A slow script may exceed the target size, because its request would time out if it had to run again in
            // the next entry.
            long limit = rows.isOperationSlow() ? Math.max(maxBytes, 2L * rows.maxBytes()) : maxBytes;
            if (!isEmpty() && rows.logBytes() + bytes > limit) {
                return null;
            }
            outcomeBytes = bytes;
            operations++;
            return outcome;
        }

        private Map<ByteString, byte[]> respondToPolls() {
            var outcomes = new LinkedHashMap<ByteString, byte[]>();
            for (var lane : waiters.lanes()) {
                if (hasNewsFor(lane)) {
                    var deliveries = Deliveries.newBuilder().setEpoch(lane.epoch);
                    long bytes = 0;
                    for (var next = undelivered(lane).iterator(); next.hasNext() && bytes < SizeLimits.BATCH; ) {
                        var delivery = sessions.withBytes(lane.id, next.next());
                        deliveries.addOutcomes(delivery);
                        bytes += delivery.getSerializedSize();
                    }
                    outcomes.put(
                            lane.id,
                            Outcome.newBuilder()
                                    .setDeliveries(deliveries)
                                    .build()
                                    .toByteArray());
                    lane.polledEpoch = -1;
                }
            }
            return outcomes;
        }

        Result finish() {
            var deliveries = respondToPolls();
            revision = keys.revision();
            timestampMillis = clock.millis();
            owedRemovals += expiryTimesIn(keys.changes()) * REMOVALS_PER_WRITE;
            mayHoldCollections = keys.mayHoldCollections();
            following = keys.following();
            var updates = sessions.takeUpdates();
            pending.addLast(new Pending(rows.batch(), rows.rowBytes() + outcomeBytes, claim, updates));
            uncommitted.set(uncommitted.bytes() + pending.getLast().unclaimedBytes());
            sessions.unloadIfMemoryIsShort(pendingSessionUpdates());
            effects.setTimestampMillis(timestampMillis)
                    .setRevision(revision)
                    .setSessionFloorMillis(sessions.floorMillis())
                    .addAllChanges(keys.changes())
                    .addAllSessions(updates);
            if (!keys.published().isEmpty()) {
                effects.setPublished(
                        Published.newBuilder().setSequence(position).addAllMessages(keys.published()));
            }
            int expired = 0;
            for (var change : keys.changes()) {
                expired += change.getKind() == Change.Kind.EXPIRED ? 1 : 0;
            }
            return new Result(EffectsCodec.encode(effects), responses, deliveries, bugs, isStarved, expired);
        }
    }
}
