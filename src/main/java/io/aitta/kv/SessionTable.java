package io.aitta.kv;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.HeapPool;
import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RejectedOutcome;
import io.aitta.proto.record.v1.RememberedOutcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.SessionUpdate;
import io.aitta.proto.record.v1.StoredSession;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.PriorityQueue;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * The write sessions of one partition, which deduplicate retries. A session is identified by a client id, and holds the
 * outcomes of that client's applied operations by sequence number. Only the primary has this table in memory. Each log
 * entry writes one row for each session that it uses, with the new outcomes alone, so a write costs a few bytes however
 * many outcomes are unacknowledged. A row's slot (its number within the session, not a hash slot) is reused once all
 * its outcomes are acknowledged, which leaves the store neither tombstones nor garbage to compact.
 *
 * <p>Guarantee: a stamped operation is never applied twice, even though memory is bounded. An operation
 * that may have been applied and forgotten is rejected ({@link ErrorReason#SESSION_EXPIRED}). Outcomes are
 * forgotten or rejected as follows:
 * <ul>
 *   <li>The client acknowledged: sequences below its watermark are rejected. The watermark is kept with the session.
 *   <li>A session has {@link Limits#outcomesPerSession()} unacknowledged outcomes, or {@link Limits#bytesPerSession()}
 *       of them: none is forgotten, the next operation is rejected ({@link ErrorReason#SESSION_FULL}) until the
 *       client acknowledges. Capacity is reserved for the first unacknowledged sequence, because the client cannot
 *       acknowledge later ones before it.
 *   <li>A session was not used for {@link #MAX_UNUSED_MILLIS}, or there are too many sessions, outcomes or bytes of
 *       them: the least recently used session is evicted with its watermark. Then the <em>floor</em> rises above the
 *       time at which that session started, and an unknown session that started below the floor is rejected, because it
 *       may be a forgotten one. Sequence numbers cannot show this: they are spread over partitions, so the first
 *       sequence of a new client in a partition may be 1000. Only start times are compared with one another, so the
 *       guarantee does not depend on accurate clocks. Clients get their start time from a node. A start time that is
 *       above the floor and more than {@link #MAX_AHEAD_MILLIS} in the future is rejected, because it could raise the
 *       floor for all clients. Both rejections name a start time that is accepted.
 * </ul>
 *
 * <p>A <em>mailbox</em> is a session whose sequence numbers the primary assigns: it keeps the results of a lane's
 * waiters until the lane has received them. A mailbox is not evicted to free space while it holds results, so a missing
 * mailbox is equivalent to an empty one. Mailboxes have a size limit of their own. Otherwise the undelivered results of
 * a node that has died would evict all other sessions for a day.
 *
 * <p>The {@link Limits} bound what the partition stores, and so which retries it recognizes. They do not depend on the
 * heap, which holds only a cache of those rows and is charged to the node. A session may be unloaded once the store has
 * all its updates, and is loaded again individually when it is used. All sessions are read at once only when a primary
 * starts, or when a session to evict must be chosen.
 *
 * <p>Rejections are not remembered and change nothing, so a later attempt may succeed. Not thread-safe.
 */
public final class SessionTable {
    public static final int MAX_CLIENT_ID_BYTES = 64;

    /** How far a session's start time may be ahead of the timestamp of the batch that contains its operation. */
    public static final long MAX_AHEAD_MILLIS = 60_000;

    /** A session expires after this long without a write, as measured by batch timestamps. */
    public static final long MAX_UNUSED_MILLIS = 24 * 3_600_000L;

    /** The maximum log entry overhead in bytes, per outcome and per session. */
    static final int OUTCOME_OVERHEAD = 32;

    private static final int UPDATE_OVERHEAD = 48;

    // The approximate heap of a session and of an outcome, apart from the outcome's bytes.
    private static final int SESSION_HEAP_BYTES = 640;
    private static final int OUTCOME_HEAP_BYTES = 192;

    /** The approximate heap of a client id in {@link #absent}. */
    private static final int ABSENT_HEAP_BYTES = 160;

    /**
     * A session table that takes at most the node's share for sessions divided by this number stays loaded even when
     * memory is short. Unloading it would free next to nothing.
     */
    private static final int SMALL_TABLES_PER_POOL = 4096;

    /**
     * An outcome above this size is dropped from the heap once the store has its row, and is read from there when
     * needed. It counts as only this many bytes towards the {@link Limits}.
     */
    static final int MAX_RESIDENT_BYTES = SizeLimits.BATCH;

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
    record Limits(
            int sessions,
            int outcomesPerSession,
            int outcomesPerRequest,
            int outcomes,
            long bytesPerSession,
            long bytes) {
        /** A partition that reaches these limits takes about 15 MB of memory while it is loaded. */
        static final Limits DEFAULT = new Limits(1024, 4096, 10_000, 32_768, 384 << 10, 8 << 20);
    }

    private final Limits limits;
    private final RowReader store;
    private final SlotRange slots;
    private final int bucket;

    /** The sessions that are loaded. */
    private Map<ByteString, Session> sessions = new HashMap<>();

    private final TreeSet<Session> byUse = new TreeSet<>(Session.BY_USE);
    private final Set<Session> changed = new LinkedHashSet<>();
    private final List<SessionUpdate> updates = new ArrayList<>();
    private long floorMillis;

    /**
     * Whether a session was unloaded since the last {@link #loadAll}. If not, {@link #sessions} is complete and the
     * store need not be read.
     */
    private boolean wasUnloaded;

    /** The number of sessions that are only in the store. */
    private int unloadedSessions;

    /**
     * A lower bound for the last-use times of the unloaded sessions, in Unix milliseconds. It tells
     * {@link #forgetUnused} whether one of them may have expired.
     */
    private long unloadedSinceMillis = Long.MAX_VALUE;

    /**
     * The ids of clients that are known to have no session, which saves reading the store. While {@link #wasUnloaded}
     * is true, the set includes every forgotten session whose rows the store may still have, so that such a session is
     * not loaded again.
     */
    private Set<ByteString> absent = new HashSet<>();

    // The number and the size of the outcomes of all sessions except mailboxes, loaded or not. These totals may be too
    // high until loadAll() counts again, because loading a session frees its acknowledged rows.
    private int outcomes;
    private long bytes;

    private HeapPool.Charge memory = new HeapPool(Long.MAX_VALUE).newCharge();

    /** The heap that the loaded outcomes take, including those of mailboxes. */
    private long outcomeHeapBytes;

    /** Whether the sessions were needed since the last {@link #unloadIfIdle}. */
    private boolean wasUsed = true;

    /** Loads the sessions from a partition's rows. {@code floorMillis} is {@link #floorMillis()} as of these rows. */
    SessionTable(RowReader rows, SlotRange slots, long floorMillis, Limits limits) {
        this.limits = limits;
        this.floorMillis = floorMillis;
        store = rows;
        this.slots = slots;
        bucket = slots.firstBucket();
        loadAll();
    }

    /** Returns a client's session, which is loaded if necessary; null if the client has none. */
    private @Nullable Session find(ByteString client) {
        wasUsed = true;
        var session = sessions.get(client);
        if (session != null || unloadedSessions == 0 || absent.contains(client)) {
            return session;
        }
        var found = new HashMap<ByteString, Session>();
        RowLayout.visitSession(store, bucket, client, (key, row) -> loadRow(key, row, found));
        var loaded = found.get(client);
        if (loaded != null) {
            admit(loaded);
            unloadedSessions--;
        } else if (absent.size() < limits.sessions) {
            absent.add(copyOf(client));
        } else {
            loadAll();
        }
        charge();
        return sessions.get(client);
    }

    /** Reads the sessions that are only in the store, and counts the totals again. */
    private void loadAll() {
        var found = new HashMap<ByteString, Session>();
        RowLayout.visitSessions(store, slots, (key, row) -> {
            var client = RowLayout.clientIdOf(key);
            boolean isStale = sessions.containsKey(client) || absent.contains(client);
            if (!isStale) {
                loadRow(key, row, found);
            }
        });
        found.values().forEach(this::admit);
        wasUnloaded = false;
        unloadedSessions = 0;
        unloadedSinceMillis = Long.MAX_VALUE;
        absent = new HashSet<>();
        outcomes = 0;
        bytes = 0;
        outcomeHeapBytes = 0;
        sessions.values().forEach(session -> count(session, 1));
        charge();
    }

    private void loadRow(byte[] key, byte[] row, Map<ByteString, Session> into) {
        var session = into.computeIfAbsent(RowLayout.clientIdOf(key), Session::new);
        var stored = store.parse(StoredSession.parser(), row);
        session.load(RowLayout.slotOf(key), stored);
        session.keepOnDisk(RowLayout.slotOf(key), stored);
    }

    /** Adds a session to the heap, after all its rows were read. */
    private void admit(Session loaded) {
        loaded.acknowledge(0);
        sessions.put(loaded.client, loaded);
        byUse.add(loaded);
        outcomeHeapBytes += loaded.outcomeHeapBytes();
    }

    /**
     * Copies a client id. An id from a request is a view of the whole operation's bytes, which it would keep on the
     * heap.
     */
    private static ByteString copyOf(ByteString client) {
        return UnsafeByteOperations.unsafeWrap(client.toByteArray());
    }

    /**
     * Charges the loaded sessions to a pool. Must be called before the first update. The caller must then
     * {@link #close} this table.
     */
    void chargeTo(HeapPool pool) {
        memory = pool.newCharge();
        charge();
        unloadIfMemoryIsShort(List.of());
    }

    private void charge() {
        memory.set((long) SESSION_HEAP_BYTES * sessions.size()
                + (long) ABSENT_HEAP_BYTES * absent.size()
                + outcomeHeapBytes);
    }

    void close() {
        memory.set(0);
    }

    /**
     * Unloads the sessions if none was used since the last call. Must not be called before {@link #takeUpdates} has returned
     * all changes.
     *
     * @param pending the updates that the store has not applied; their sessions stay loaded
     */
    void unloadIfIdle(Iterable<SessionUpdate> pending) {
        if (!wasUsed) {
            unload(pending);
        }
        wasUsed = false;
    }

    /**
     * Unloads the sessions as {@link #unloadIfIdle} does, but only if the sessions of other partitions alone fill the
     * node's share. So a partition never unloads because of its own size.
     */
    void unloadIfMemoryIsShort(Iterable<SessionUpdate> pending) {
        var pool = memory.pool();
        if (memory.bytes() > pool.limitBytes() / SMALL_TABLES_PER_POOL
                && pool.usedBytes() - memory.bytes() >= pool.limitBytes()) {
            unload(pending);
        }
    }

    private void unload(Iterable<SessionUpdate> pending) {
        // New collections, because cleared ones would keep their capacity.
        var kept = new HashMap<ByteString, Session>();
        absent = new HashSet<>();
        for (var update : pending) {
            var session = sessions.get(update.getClientId());
            if (session == null) {
                absent.add(update.getClientId());
            } else {
                kept.put(session.client, session);
            }
        }
        for (var session : sessions.values()) {
            if (!kept.containsKey(session.client)) {
                byUse.remove(session);
                outcomeHeapBytes -= session.outcomeHeapBytes();
                wasUnloaded = true;
                unloadedSessions++;
                unloadedSinceMillis = Math.min(unloadedSinceMillis, session.lastUsedMillis);
            }
        }
        sessions = kept;
        charge();
    }

    /** Adds a session's outcomes to the totals if {@code sign} is 1, and subtracts them if it is -1. */
    private void count(Session session, int sign) {
        outcomeHeapBytes += sign * session.outcomeHeapBytes();
        if (!session.isMailbox) {
            outcomes += sign * session.outcomes.size();
            bytes += sign * session.rowBytes;
        }
    }

    /**
     * The floor, in Unix milliseconds: all sessions forgotten so far started before this time. 0 if no session was
     * forgotten. The caller must store it atomically with the session rows.
     */
    long floorMillis() {
        return floorMillis;
    }

    /** Returns the row updates accumulated since the last call. */
    List<SessionUpdate> takeUpdates() {
        changed.forEach(session -> updates.add(session.takeUpdate()));
        var taken = List.copyOf(updates);
        changed.clear();
        updates.clear();
        charge();
        return taken;
    }

    /** Reports that the store has applied one of the {@link #takeUpdates updates}. */
    void stored(SessionUpdate update) {
        if (update.getRow().size() > MAX_RESIDENT_BYTES && sessions.containsKey(update.getClientId())) {
            sessions.get(update.getClientId())
                    .keepOnDisk(update.getSlot(), row(update.getClientId(), update.getSlot()));
        }
    }

    private StoredSession row(ByteString client, int slot) {
        byte[] row = store.get(RowLayout.session(bucket, client, slot));
        if (row == null) {
            throw store.corrupt("a row of a session is missing");
        }
        return store.parse(StoredSession.parser(), row);
    }

    /**
     * Returns a remembered outcome with its bytes. The bytes of an outcome above {@link #MAX_RESIDENT_BYTES} may have
     * to be read from the store.
     */
    RememberedOutcome withBytes(ByteString client, RememberedOutcome outcome) {
        if (!outcome.hasSlot()) {
            return outcome;
        }
        return row(client, outcome.getSlot()).getOutcomesList().stream()
                .filter(stored -> OutcomeId.of(stored).equals(OutcomeId.of(outcome)))
                .findAny()
                .orElseThrow(() -> store.corrupt("a row of a session lacks an outcome"));
    }

    private static int sizeOf(RememberedOutcome outcome) {
        return outcome.hasSlot()
                ? MAX_RESIDENT_BYTES
                : Math.min(outcome.getOutcome().size(), MAX_RESIDENT_BYTES);
    }

    /** The bytes that remembering an outcome adds to the next log entry, apart from the outcome itself. */
    int overheadOf(SessionStamp stamp) {
        boolean hasUpdate = changed.contains(sessions.get(stamp.getClientId()));
        return OUTCOME_OVERHEAD
                + (hasUpdate ? 0 : UPDATE_OVERHEAD + stamp.getClientId().size());
    }

    /**
     * Expires the sessions that have been idle for {@link #MAX_UNUSED_MILLIS}. Sessions are checked in the order of
     * their last use.
     */
    void forgetUnused(long timestampMillis) {
        if (unloadedSessions > 0 && timestampMillis - unloadedSinceMillis >= MAX_UNUSED_MILLIS) {
            loadAll();
        }
        while (!byUse.isEmpty() && timestampMillis - byUse.first().lastUsedMillis >= MAX_UNUSED_MILLIS) {
            forget(byUse.first());
        }
    }

    /**
     * Checks a stamped operation before it is applied. If it must not be applied, returns the serialized outcome to
     * respond with: the original outcome for a retry, or a rejection. If the result is empty, the caller applies the
     * operation and must then {@link #remember remember} its outcome.
     */
    Optional<byte[]> respond(SessionStamp stamp, int keysChecksum, long timestampMillis) {
        var rejection = rejectionOf(stamp, timestampMillis);
        if (rejection.isPresent()) {
            return rejection.map(Outcome::toByteArray);
        }
        var session = find(stamp.getClientId());
        if (session == null) {
            return Optional.empty();
        }
        var known = session.outcomes.get(OutcomeId.of(stamp));
        if (known == null) {
            return hasCapacity(session, stamp) ? Optional.empty() : Optional.of(full());
        }
        if (known.getKeysChecksum() != keysChecksum) {
            return Optional.of(Rejected.outcome(
                            ErrorReason.SESSION_REUSED,
                            "sequence " + stamp.getSequence() + ", item " + stamp.getItem()
                                    + " was used for other keys; every operation needs its own")
                    .toByteArray());
        }
        use(session, stamp, timestampMillis);
        return Optional.of(withBytes(session.client, known).getOutcome().toByteArray());
    }

    private boolean hasCapacity(Session session, SessionStamp stamp) {
        if (session.rowBytes > limits.bytes && session.rowBytesAfter(stamp.getAcknowledgedBelow()) > limits.bytes) {
            // A row is freed only when all its outcomes are acknowledged. Without this check, rows that mix
            // acknowledged and unacknowledged outcomes could pile up without bound.
            return false;
        }
        var kept = session.keptAfter(stamp.getAcknowledgedBelow());
        boolean first = stamp.getSequence() == stamp.getAcknowledgedBelow();
        return first
                ? kept.outcomes < limits.outcomesPerSession + limits.outcomesPerRequest
                        && kept.bytes < limits.bytesPerSession + MAX_RESIDENT_BYTES
                : kept.outcomes < limits.outcomesPerSession && kept.bytes < limits.bytesPerSession;
    }

    private byte[] full() {
        return Rejected.outcome(
                        ErrorReason.SESSION_FULL,
                        "the session has " + limits.outcomesPerSession
                                + " unacknowledged outcomes in this partition, or " + limits.bytesPerSession
                                + " bytes of them; raise acknowledged_below")
                .toByteArray();
    }

    /**
     * Whether a lane's batch that has no outcome yet may be evaluated. That is always the case if its stamp
     * acknowledges the previous batch, or acknowledges nothing at all. Otherwise the batch is <em>conditional</em>: the
     * lane sent it before it had the outcomes of the previous batch, which must then have been
     * {@linkplain #markComplete marked} as complete.
     */
    boolean isInTurn(SessionStamp stamp) {
        if (stamp.getAcknowledgedBelow() == stamp.getSequence() || stamp.getAcknowledgedBelow() == 0) {
            return true;
        }
        var session = find(stamp.getClientId());
        return session != null && session.completeSequence == stamp.getSequence() - 1;
    }

    /**
     * Marks a batch as complete: all its operations have final outcomes, so the lane will not send any of them again.
     * The batch must have just been {@link #remember remembered}. The mark is not stored: without it, a conditional
     * batch is rejected, which is always safe.
     */
    void markComplete(SessionStamp stamp) {
        var session = sessions.get(stamp.getClientId());
        if (session != null) {
            session.completeSequence = stamp.getSequence();
        }
    }

    /**
     * Keeps the outcome of an operation that was applied. Its session may have been evicted since {@link #respond}, by
     * the sessions and mailboxes that the same batch has used. The session then stays expired and the outcome is
     * dropped: a new session under that id would lack the earlier outcomes, and apply their operations again.
     */
    void remember(SessionStamp stamp, int keysChecksum, byte[] outcome, long timestampMillis) {
        if (stamp.getStartedMillis() >= floorMillis || find(stamp.getClientId()) != null) {
            remember(stamp, keysChecksum, outcome, timestampMillis, false);
        }
    }

    /**
     * Puts the result of a waiter into its lane's mailbox.
     *
     * @param leastSequence the lowest sequence number to assign, so that the numbering continues if the mailbox was
     *     evicted
     */
    void deliver(ByteString lane, long leastSequence, int waiter, byte[] outcome, long timestampMillis) {
        var mailbox = find(lane);
        long next = mailbox == null || mailbox.outcomes.isEmpty() ? 1 : mailbox.outcomes.lastKey().sequence + 1;
        var stamp = SessionStamp.newBuilder()
                .setClientId(lane)
                .setSequence(Math.max(next, Math.max(leastSequence, mailbox == null ? 0 : mailbox.acknowledgedBelow)))
                .setItem(waiter);
        remember(stamp.build(), 0, outcome, timestampMillis, true);
    }

    boolean isMailboxFull(ByteString lane) {
        var mailbox = find(lane);
        return mailbox != null && mailbox.bytes >= limits.bytes;
    }

    /** A view of the deliveries in a lane's mailbox from a sequence number on, in order. */
    Collection<RememberedOutcome> deliveries(ByteString lane, long from) {
        var mailbox = find(lane);
        return mailbox == null
                ? List.of()
                : mailbox.outcomes.tailMap(new OutcomeId(from, 0)).values();
    }

    void forgetDeliveries(ByteString lane, long below, long timestampMillis) {
        var mailbox = find(lane);
        if (mailbox != null && below > mailbox.acknowledgedBelow) {
            use(mailbox, SessionStamp.newBuilder().setAcknowledgedBelow(below).build(), timestampMillis);
        }
    }

    private void remember(
            SessionStamp stamp, int keysChecksum, byte[] outcome, long timestampMillis, boolean isMailbox) {
        var session = find(stamp.getClientId());
        if (session == null) {
            var client = copyOf(stamp.getClientId());
            absent.remove(client);
            session = new Session(client);
            session.isMailbox = isMailbox;
            sessions.put(client, session);
            byUse.add(session);
        }
        use(session, stamp, timestampMillis);
        count(session, -1);
        session.add(RememberedOutcome.newBuilder()
                .setSequence(stamp.getSequence())
                .setItem(stamp.getItem())
                .setKeysChecksum(keysChecksum)
                .setOutcome(UnsafeByteOperations.unsafeWrap(outcome))
                .build());
        count(session, 1);
        evictAllBut(session);
    }

    private void evictAllBut(Session kept) {
        if (exceedsLimits() && wasUnloaded) {
            loadAll();
        }
        while (exceedsLimits()) {
            var oldest = byUse.stream()
                    .filter(session -> session != kept && !(session.isMailbox && !session.outcomes.isEmpty()))
                    .findFirst();
            if (oldest.isEmpty()) {
                return;
            }
            forget(oldest.get());
        }
    }

    private boolean exceedsLimits() {
        return sessions.size() + unloadedSessions > limits.sessions
                || outcomes > limits.outcomes
                || bytes > limits.bytes;
    }

    private Optional<Outcome> rejectionOf(SessionStamp stamp, long timestampMillis) {
        int idBytes = stamp.getClientId().size();
        if (idBytes == 0
                || idBytes > MAX_CLIENT_ID_BYTES
                || stamp.getSequence() < 1
                || stamp.getAcknowledgedBelow() < 0) {
            return Optional.of(Rejected.outcome(
                    ErrorReason.INVALID_SESSION,
                    "a session needs a client id of 1 to " + MAX_CLIENT_ID_BYTES
                            + " bytes (16 random ones) and a sequence from 1"));
        }
        if (stamp.getStartedMillis() < 0
                || stamp.getStartedMillis() > Math.max(floorMillis, timestampMillis + MAX_AHEAD_MILLIS)) {
            return rejectSession(
                    ErrorReason.SESSION_AHEAD,
                    "the session's start time is " + Long.toUnsignedString(stamp.getStartedMillis()) + " ms, but it is "
                            + timestampMillis + " ms now; begin a new session with a start time from GetTime",
                    timestampMillis);
        }
        var session = find(stamp.getClientId());
        if (session == null && stamp.getStartedMillis() < floorMillis) {
            return rejectSession(
                    ErrorReason.SESSION_EXPIRED,
                    "the session may have been forgotten; begin a new one under a new client id",
                    timestampMillis);
        }
        long acknowledgedBelow = session == null ? 0 : session.acknowledgedBelow;
        if (stamp.getSequence() < Math.max(acknowledgedBelow, stamp.getAcknowledgedBelow())) {
            return rejectSession(
                    ErrorReason.SESSION_EXPIRED,
                    "the client has acknowledged sequence " + stamp.getSequence() + ", and its outcome was forgotten",
                    timestampMillis);
        }
        return Optional.empty();
    }

    /**
     * Rejects a session, and suggests a start time for the client's next session. The suggestion is at least the
     * current time, not just this partition's floor, so that other partitions accept it too.
     */
    private Optional<Outcome> rejectSession(ErrorReason reason, String message, long timestampMillis) {
        var rejected = RejectedOutcome.newBuilder()
                .setReason(reason)
                .setMessage(message)
                .setSessionsFromMillis(Math.max(floorMillis, timestampMillis));
        return Optional.of(Outcome.newBuilder().setRejected(rejected).build());
    }

    private void use(Session session, SessionStamp stamp, long timestampMillis) {
        // All operations of a batch have the same timestamp.
        if (session.lastUsedMillis != timestampMillis) {
            byUse.remove(session);
            session.lastUsedMillis = timestampMillis;
            byUse.add(session);
        }
        session.startedMillis = Math.max(session.startedMillis, stamp.getStartedMillis());
        count(session, -1);
        session.acknowledge(stamp.getAcknowledgedBelow());
        count(session, 1);
        changed.add(session);
    }

    private void forget(Session session) {
        byUse.remove(session);
        sessions.remove(session.client);
        if (wasUnloaded) {
            absent.add(session.client);
        }
        count(session, -1);
        floorMillis = Math.max(floorMillis, session.startedMillis + 1);
        changed.remove(session);
        updates.add(session.deletion());
    }

    /** The number of a session's outcomes that are remembered, and their bytes. */
    private record Kept(int outcomes, long bytes) {}

    private record OutcomeId(long sequence, int item) implements Comparable<OutcomeId> {
        static OutcomeId of(SessionStamp stamp) {
            return new OutcomeId(stamp.getSequence(), stamp.getItem());
        }

        static OutcomeId of(RememberedOutcome outcome) {
            return new OutcomeId(outcome.getSequence(), outcome.getItem());
        }

        @Override
        public int compareTo(OutcomeId other) {
            int bySequence = Long.compare(sequence, other.sequence);
            return bySequence != 0 ? bySequence : Integer.compareUnsigned(item, other.item);
        }
    }

    /**
     * One of a session's rows in the store. Its slot becomes free when the client has acknowledged
     * {@code lastSequence}, the highest sequence number in the row.
     */
    private record Row(int slot, long lastSequence, long bytes) {}

    private static final class Session {
        static final Comparator<Session> BY_USE = Comparator.<Session>comparingLong(session -> session.lastUsedMillis)
                .thenComparing(session -> session.client, ByteString.unsignedLexicographicalComparator());

        final ByteString client;
        final TreeMap<OutcomeId, RememberedOutcome> outcomes = new TreeMap<>();
        long lastUsedMillis;
        long acknowledgedBelow;
        long startedMillis;
        boolean isMailbox;
        /**
         * The sequence number of the last batch that {@link SessionTable#markComplete} has marked; 0 if no batch was
         * marked since the session was loaded.
         */
        long completeSequence;
        /** The size of the session's outcomes in bytes. */
        long bytes;

        /** The rows that are in use, the next one to become free first. */
        private final PriorityQueue<Row> rows = new PriorityQueue<>(Comparator.comparingLong(Row::lastSequence));

        private final BitSet usedSlots = new BitSet();

        /** Slots whose rows have become free, but are still in the store. */
        private final BitSet freedSlots = new BitSet();

        /** The outcomes that have not been written to a row yet. */
        private final List<RememberedOutcome> unwritten = new ArrayList<>();

        /** The size of the outcomes in {@link #rows} and {@link #unwritten}, acknowledged or not. */
        long rowBytes;

        Session(ByteString client) {
            this.client = client;
        }

        void load(int slot, StoredSession row) {
            lastUsedMillis = Math.max(lastUsedMillis, row.getLastUsedMillis());
            acknowledgedBelow = Math.max(acknowledgedBelow, row.getAcknowledgedBelow());
            startedMillis = Math.max(startedMillis, row.getStartedMillis());
            isMailbox = row.getMailbox();
            row.getOutcomesList().forEach(this::add);
            assignUnwritten(slot);
        }

        /**
         * Drops the bytes of a row's large outcomes from the heap, keeping only the row's slot. Small outcomes are
         * copied, because as views they would keep the whole row on the heap.
         */
        void keepOnDisk(int slot, StoredSession row) {
            for (var outcome : row.getOutcomesList()) {
                var kept = outcome.getOutcome().size() > MAX_RESIDENT_BYTES
                        ? outcome.toBuilder().clearOutcome().setSlot(slot)
                        : outcome.toBuilder()
                                .setOutcome(
                                        ByteString.copyFrom(outcome.getOutcome().asReadOnlyByteBuffer()));
                outcomes.replace(OutcomeId.of(outcome), kept.build());
            }
        }

        void add(RememberedOutcome outcome) {
            outcomes.put(OutcomeId.of(outcome), outcome);
            unwritten.add(outcome);
            bytes += sizeOf(outcome);
            rowBytes += sizeOf(outcome);
        }

        private void assignUnwritten(int slot) {
            // A row without outcomes only records a use of the session, for example by a retry. With -1 it counts as
            // acknowledged, so the next update reuses its slot.
            long lastSequence = -1;
            long size = 0;
            for (var outcome : unwritten) {
                lastSequence = Math.max(lastSequence, outcome.getSequence());
                size += sizeOf(outcome);
            }
            rows.add(new Row(slot, lastSequence, size));
            usedSlots.set(slot);
            unwritten.clear();
        }

        long outcomeHeapBytes() {
            return bytes + (long) OUTCOME_HEAP_BYTES * outcomes.size();
        }

        long rowBytesAfter(long below) {
            return rowBytes
                    - rows.stream()
                            .filter(row -> row.lastSequence < below)
                            .mapToLong(Row::bytes)
                            .sum();
        }

        /** Returns the number and size of the outcomes that remain once those below a sequence are acknowledged. */
        Kept keptAfter(long below) {
            if (below <= acknowledgedBelow) {
                return kept();
            }
            // Count the removed outcomes rather than the remaining ones, because there are usually few.
            var going = outcomes.headMap(new OutcomeId(below, 0));
            return new Kept(outcomes.size() - going.size(), bytes - bytesOf(going));
        }

        Kept kept() {
            return new Kept(outcomes.size(), bytes);
        }

        void acknowledge(long below) {
            acknowledgedBelow = Math.max(acknowledgedBelow, below);
            var acknowledged = outcomes.headMap(new OutcomeId(acknowledgedBelow, 0));
            bytes -= bytesOf(acknowledged);
            acknowledged.clear();
            while (!rows.isEmpty() && rows.peek().lastSequence < acknowledgedBelow) {
                var free = rows.remove();
                usedSlots.clear(free.slot);
                freedSlots.set(free.slot);
                rowBytes -= free.bytes;
            }
        }

        private static long bytesOf(Map<OutcomeId, RememberedOutcome> outcomes) {
            long sum = 0;
            for (RememberedOutcome outcome : outcomes.values()) {
                sum += sizeOf(outcome);
            }
            return sum;
        }

        SessionUpdate takeUpdate() {
            int slot = freedSlots.isEmpty() ? usedSlots.nextClearBit(0) : freedSlots.nextSetBit(0);
            freedSlots.clear(slot);
            var row = StoredSession.newBuilder()
                    .setLastUsedMillis(lastUsedMillis)
                    .setAcknowledgedBelow(acknowledgedBelow)
                    .setStartedMillis(startedMillis)
                    .setMailbox(isMailbox)
                    .addAllOutcomes(unwritten);
            assignUnwritten(slot);
            return deleteFreed()
                    .setSlot(slot)
                    .setRow(row.build().toByteString())
                    .build();
        }

        /** Deletes all rows. The session must not be used afterwards. */
        SessionUpdate deletion() {
            freedSlots.or(usedSlots);
            return deleteFreed().build();
        }

        private SessionUpdate.Builder deleteFreed() {
            var update = SessionUpdate.newBuilder().setClientId(client);
            freedSlots.stream().forEach(update::addDeletedSlots);
            freedSlots.clear();
            return update;
        }
    }
}
