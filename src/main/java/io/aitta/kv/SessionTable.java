package io.aitta.kv;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.HeapPool;
import io.aitta.common.Invariant;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.RememberedOutcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.SessionUpdate;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The replicated sessions of one partition, as its primary sees them: which sessions exist, which are evicted, and
 * which rows the next log entry must write for them. The table has two users: {@link Deduplicator} keeps the outcomes
 * of stamped operations in it, and {@link Mailboxes} the results of waiters. {@link SessionCache} decides which
 * sessions are on the heap.
 *
 * <p>The {@link Limits} bound what the partition stores. If a session was not used for {@link #MAX_UNUSED_MILLIS}, or
 * there are too many sessions, outcomes or bytes of them, the least recently used session is evicted. The
 * <em>floor</em> then rises above the time at which that session started, so a session that is unknown and started at
 * or above the floor has never been evicted. A mailbox is not evicted to free space while it holds results.
 *
 * <p>Not thread-safe.
 */
public final class SessionTable {
    public static final int MAX_CLIENT_ID_BYTES = 64;

    /** How far a session's start time may be ahead of the timestamp of the batch that contains its operation. */
    public static final long MAX_AHEAD_MILLIS = 60_000;

    /** A session expires after this long without a write, by the monotonic clock of one primary. */
    public static final long MAX_UNUSED_MILLIS = 24 * 3_600_000L;

    /** The maximum log entry overhead in bytes, per outcome and per session. */
    static final int OUTCOME_OVERHEAD = 32;

    private static final int UPDATE_OVERHEAD = 48;

    /**
     * A session may exceed its own limits by the last outcomes that were admitted, and by the reserve for its first
     * unacknowledged sequence: the outcomes of one request, and two more outcomes of maximum size.
     *
     * @param sessions maximum number of sessions
     * @param outcomesPerSession maximum unacknowledged outcomes of one session
     * @param outcomesPerRequest maximum operations of one request, whose keys may all be in this partition
     * @param outcomes maximum outcomes of all sessions together; must exceed what a single session can hold
     * @param bytesPerSession maximum bytes of the outcomes of one session
     * @param bytes maximum bytes of the outcomes of all sessions together; must exceed what a single session can hold.
     *     Acknowledged outcomes count until their row is free
     */
    public record Limits(
            int sessions,
            int outcomesPerSession,
            int outcomesPerRequest,
            int outcomes,
            long bytesPerSession,
            long bytes) {
        /** A partition that reaches these limits takes about 15 MB of memory while it is loaded. */
        public static final Limits DEFAULT = new Limits(1024, 4096, 10_000, 32_768, 384 << 10, 8 << 20);
    }

    private final Limits limits;
    private final SessionCache cache;

    /**
     * The sessions that need a row in the next log entry. Invariant: no session is unloaded while this set or
     * {@link #deletions} has elements, because the store would bring back the session's old state.
     */
    private final Set<Session> changed = new LinkedHashSet<>();

    /** The updates that delete the sessions which were evicted since the last {@link #takeUpdates}. */
    private final List<SessionUpdate> deletions = new ArrayList<>();

    /** Never decreases, and is above the start time of every evicted session. */
    private long floorMillis;

    /** The time of the last use of any session, in Unix milliseconds. It never goes back, so it orders the sessions by use. */
    private long useMillis;

    /** The monotonic clock and {@link #useMillis} at the first {@link #evictUnused}; null until then. */
    private @Nullable Start start;

    /** How far steps of the wall clock have moved {@link #useMillis} ahead of the monotonic clock since the {@link #start}. */
    private long skippedMillis;

    private record Start(long nanos, long millis) {}

    /**
     * Loads the sessions from a partition's rows. The caller must {@link #close} the table.
     *
     * @param floorMillis {@link #floorMillis()} as of these rows
     * @param pool is charged for the loaded sessions
     */
    public SessionTable(RowReader rows, SlotRange slots, long floorMillis, Limits limits, HeapPool pool) {
        this.limits = limits;
        this.floorMillis = floorMillis;
        cache = new SessionCache(rows, slots, limits.sessions, pool);
        cache.allByUse().forEach(session -> useMillis = Math.max(useMillis, session.lastUsedMillis()));
        cache.unloadIfMemoryIsShort(List.of());
    }

    Limits limits() {
        return limits;
    }

    /**
     * The floor, in Unix milliseconds: all sessions forgotten so far started before this time. 0 if no session was
     * forgotten. The caller must store it atomically with the session rows.
     */
    public long floorMillis() {
        return floorMillis;
    }

    /** The floor if all sessions were forgotten. It may be in the future, because start times come from the clocks of other nodes. */
    long floorAboveAll() {
        cache.loadUnloaded();
        long floor = floorMillis;
        for (var session : cache.allByUse()) {
            floor = Math.max(floor, session.startedMillis() + 1);
        }
        return floor;
    }

    /** Treats all unknown sessions that started before this time, in Unix milliseconds, as forgotten. */
    void raiseFloor(long millis) {
        floorMillis = Math.max(floorMillis, millis);
    }

    /** See {@link SessionCache#find}. */
    @Nullable
    Session find(ByteString client) {
        return cache.find(client);
    }

    /** See {@link SessionCache#peek}. */
    @Nullable
    Session peek(ByteString client) {
        return cache.peek(client);
    }

    /** See {@link SessionCache#withBytes}. */
    RememberedOutcome withBytes(ByteString client, RememberedOutcome outcome) {
        return cache.withBytes(client, outcome);
    }

    /** The bytes that remembering an outcome adds to the next log entry, apart from the outcome itself. */
    int overheadOf(SessionStamp stamp) {
        boolean hasUpdate = changed.contains(cache.peek(stamp.getClientId()));
        return OUTCOME_OVERHEAD
                + (hasUpdate ? 0 : UPDATE_OVERHEAD + stamp.getClientId().size());
    }

    /** Adds an empty session for a client for which {@link #find} has returned null. */
    Session create(ByteString client, boolean isMailbox) {
        return cache.create(client, isMailbox);
    }

    /** Renews a session, and drops the outcomes that the stamp acknowledges. */
    void use(Session session, SessionStamp stamp, long timestampMillis) {
        cache.use(session, stamp, Math.max(useMillis, timestampMillis));
        changed.add(session);
    }

    /** Adds an outcome to a session, and evicts other sessions if the table then exceeds its limits. */
    void remember(Session session, SessionStamp stamp, int keysChecksum, byte[] outcome, long timestampMillis) {
        use(session, stamp, timestampMillis);
        cache.remember(
                session,
                RememberedOutcome.newBuilder()
                        .setSequence(stamp.getSequence())
                        .setItem(stamp.getItem())
                        .setKeysChecksum(keysChecksum)
                        .setOutcome(UnsafeByteOperations.unsafeWrap(outcome))
                        .build());
        if (exceedsLimits()) {
            evictAllBut(session);
        }
    }

    // ---- eviction -----------------------------------------------------------------------------------------------

    /**
     * Advances the time, and evicts the sessions that have been idle for {@link #MAX_UNUSED_MILLIS}. Neither the time before this
     * table was loaded nor a step of the wall clock counts.
     *
     * @param nanos a monotonic clock
     */
    public void evictUnused(long timestampMillis, long nanos) {
        if (start == null) {
            start = new Start(nanos, Math.max(useMillis, timestampMillis));
        }
        long elapsedMillis = (nanos - start.nanos) / 1_000_000;
        skippedMillis = Math.max(skippedMillis, timestampMillis - start.millis - elapsedMillis);
        useMillis = start.millis + elapsedMillis + skippedMillis;
        if (elapsedMillis >= MAX_UNUSED_MILLIS) {
            for (Session idle; (idle = cache.idleFor(MAX_UNUSED_MILLIS + skippedMillis, useMillis)) != null; ) {
                evict(idle);
            }
        }
    }

    private void evictAllBut(Session kept) {
        cache.loadUnloaded();
        for (Session oldest; exceedsLimits() && (oldest = oldestEvictable(kept)) != null; ) {
            evict(oldest);
        }
    }

    private @Nullable Session oldestEvictable(Session kept) {
        for (var session : cache.allByUse()) {
            if (session != kept && !(session.isMailbox() && session.outcomeCount() > 0)) {
                return session;
            }
        }
        return null;
    }

    private boolean exceedsLimits() {
        return cache.sessionCount() > limits.sessions
                || cache.outcomeCount() > limits.outcomes
                || cache.outcomeBytes() > limits.bytes;
    }

    private void evict(Session session) {
        cache.remove(session);
        floorMillis = Math.max(floorMillis, session.startedMillis() + 1);
        changed.remove(session);
        deletions.add(session.deletion());
    }

    // ---- the log and the store ----------------------------------------------------------------------------------

    /**
     * Returns the row updates accumulated since the last call. Deletions come first, because an evicted session's id
     * may be in use again.
     */
    List<SessionUpdate> takeUpdates() {
        var updates = new ArrayList<>(deletions);
        changed.forEach(session -> updates.add(session.takeUpdate()));
        deletions.clear();
        changed.clear();
        cache.charge();
        return updates;
    }

    /** Whether changes wait for the next log entry. */
    public boolean hasUpdates() {
        return !changed.isEmpty() || !deletions.isEmpty();
    }

    /** Reports that the store has applied one of the {@link #takeUpdates updates}. */
    public void stored(SessionUpdate update) {
        cache.stored(update);
    }

    /** See {@link SessionCache#hasSessionsToLoad}. */
    boolean hasSessionsToLoad() {
        return cache.hasSessionsToLoad();
    }

    /** See {@link SessionCache#loadUnloaded}. */
    void loadUnloaded() {
        cache.loadUnloaded();
    }

    /** See {@link SessionCache#unloadIfIdle}. */
    public void unloadIfIdle(Iterable<SessionUpdate> pending) {
        checkUpdatesWereTaken();
        cache.unloadIfIdle(pending);
    }

    /** See {@link SessionCache#unloadIfMemoryIsShort}. */
    public void unloadIfMemoryIsShort(Iterable<SessionUpdate> pending) {
        checkUpdatesWereTaken();
        cache.unloadIfMemoryIsShort(pending);
    }

    private void checkUpdatesWereTaken() {
        Invariant.check(!hasUpdates(), "sessions are unloaded before their changes are in the log");
    }

    public void close() {
        cache.close();
    }
}
