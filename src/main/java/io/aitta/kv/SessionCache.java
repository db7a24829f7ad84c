package io.aitta.kv;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.HeapPool;
import io.aitta.common.Invariant;
import io.aitta.common.SlotRange;
import io.aitta.kv.Session.OutcomeId;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.RememberedOutcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.SessionUpdate;
import io.aitta.proto.record.v1.StoredSession;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * The sessions of a {@link SessionTable} that are on the heap, charged to the node. The heap is only a cache of the
 * session rows: {@link #find} and the counts cover all sessions of the partition, loaded or not, so the node's memory
 * has no influence on which retries are recognized.
 *
 * <p>A session may be unloaded once the store has all its updates, and is loaded again individually when it is used.
 * All sessions are read at once only when a primary starts, when a session to evict must be chosen, or when the disk is
 * slow. Not thread-safe.
 */
final class SessionCache {
    /** The approximate heap of a session, apart from its outcomes. */
    private static final int SESSION_HEAP_BYTES = 640;

    /** The approximate heap of a client id in {@link #absent}. */
    private static final int ABSENT_HEAP_BYTES = 160;

    /**
     * A session table that takes at most the node's share for sessions divided by this number stays loaded even when
     * memory is short. Unloading it would free next to nothing.
     */
    private static final int SMALL_TABLES_PER_POOL = 4096;

    private final RowReader store;
    private final SlotRange slots;
    private final int bucket;
    private final int maxAbsent;
    private final HeapPool.Charge memory;

    /** The sessions that are loaded. */
    private Map<ByteString, Session> sessions = new HashMap<>();

    /** Invariant: has the same sessions as {@link #sessions}. */
    private final TreeSet<Session> byUse = new TreeSet<>(Session.BY_USE);

    /**
     * Whether a session was unloaded since the last {@link #loadAll}. If not, {@link #sessions} is complete and the
     * store need not be read.
     */
    private boolean wasUnloaded;

    /** The number of sessions that are only in the store. */
    private int unloadedSessions;

    /**
     * A lower bound for the last-use times of the unloaded sessions, in Unix milliseconds. It tells
     * {@link #idleFor} whether one of them may have expired.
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
    // Invariant: neither total is negative.
    private int outcomes;
    private long bytes;

    /** The heap that the loaded outcomes take, including those of mailboxes. Invariant: 0 if no session is loaded. */
    private long outcomeHeapBytes;

    /** Whether the sessions were needed since the last {@link #unloadIfIdle}. */
    private boolean wasUsed = true;

    /**
     * Loads all sessions from a partition's rows. The caller must {@link #close} the cache to release its charge.
     *
     * @param maxAbsent when this many clients are known to have no session, the next miss loads all sessions instead
     */
    SessionCache(RowReader store, SlotRange slots, int maxAbsent, HeapPool pool) {
        this.store = store;
        this.slots = slots;
        this.maxAbsent = maxAbsent;
        bucket = slots.firstBucket();
        memory = pool.newCharge();
        loadAll();
    }

    // ---- finding sessions ---------------------------------------------------------------------------------------

    /** Returns a client's session, which is loaded if necessary; null if the client has none. */
    @Nullable
    Session find(ByteString client) {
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
        } else if (absent.size() < maxAbsent) {
            absent.add(copyOf(client));
        } else {
            loadAll();
        }
        charge();
        return sessions.get(client);
    }

    /** Returns a client's session if it is loaded. Does not read the store, and does not count as a use. */
    @Nullable
    Session peek(ByteString client) {
        return sessions.get(client);
    }

    /** Returns the least recently used session if it has been idle for {@code millis} or longer; otherwise null. */
    @Nullable
    Session idleFor(long millis, long timestampMillis) {
        if (unloadedSessions > 0 && timestampMillis - unloadedSinceMillis >= millis) {
            loadAll();
        }
        return !byUse.isEmpty() && timestampMillis - byUse.first().lastUsedMillis() >= millis ? byUse.first() : null;
    }

    /** All sessions, the least recently used first. The caller must have called {@link #loadUnloaded}. */
    Iterable<Session> allByUse() {
        Invariant.check(unloadedSessions == 0, "a session to evict is chosen while some sessions are not loaded");
        return byUse;
    }

    /** The number of sessions, loaded or not. */
    int sessionCount() {
        return sessions.size() + unloadedSessions;
    }

    /** The number of outcomes of all sessions except mailboxes. It may be too high until {@link #loadUnloaded}. */
    int outcomeCount() {
        return outcomes;
    }

    /** The size of the outcomes of all sessions except mailboxes. It may be too high until {@link #loadUnloaded}. */
    long outcomeBytes() {
        return bytes;
    }

    // ---- changing sessions --------------------------------------------------------------------------------------

    /** Adds an empty session for a client for which {@link #find} has returned null. */
    Session create(ByteString client, boolean isMailbox) {
        var session = new Session(copyOf(client), isMailbox);
        absent.remove(session.client());
        add(session);
        return session;
    }

    private void add(Session session) {
        Invariant.check(sessions.put(session.client(), session) == null, "a client has two sessions");
        byUse.add(session);
    }

    /** See {@link Session#use}. */
    void use(Session session, SessionStamp stamp, long timestampMillis) {
        // All operations of a log entry have the same timestamp, so most uses leave the order as it is.
        boolean moves = session.lastUsedMillis() != timestampMillis;
        if (moves) {
            removeFromOrder(session);
        }
        count(session, -1);
        session.use(stamp, timestampMillis);
        count(session, 1);
        if (moves) {
            byUse.add(session);
        }
    }

    /** See {@link Session#remember}. */
    void remember(Session session, RememberedOutcome outcome) {
        count(session, -1);
        session.remember(outcome);
        count(session, 1);
    }

    /** Removes a session for good. The caller must delete its rows. */
    void remove(Session session) {
        removeFromOrder(session);
        sessions.remove(session.client());
        if (wasUnloaded) {
            absent.add(session.client());
        }
        count(session, -1);
    }

    private void removeFromOrder(Session session) {
        Invariant.check(byUse.remove(session), "a session is used after it was unloaded or forgotten");
    }

    /** Adds a session's outcomes to the totals if {@code sign} is 1, and subtracts them if it is -1. */
    private void count(Session session, int sign) {
        outcomeHeapBytes += sign * session.outcomeHeapBytes();
        if (!session.isMailbox()) {
            outcomes += sign * session.outcomeCount();
            bytes += sign * session.rowBytes();
        }
    }

    /**
     * Copies a client id. An id from a request is a view of the whole operation's bytes, which it would keep on the
     * heap.
     */
    private static ByteString copyOf(ByteString client) {
        return UnsafeByteOperations.unsafeWrap(client.toByteArray());
    }

    // ---- loading and unloading ----------------------------------------------------------------------------------

    /** Whether some sessions are only in the store, although the node's share for sessions is not full. */
    boolean hasSessionsToLoad() {
        return unloadedSessions > 0 && memory.pool().usedBytes() < memory.pool().limitBytes();
    }

    /** Makes the cache complete and its totals exact. */
    void loadUnloaded() {
        if (wasUnloaded) {
            loadAll();
        }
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
        var stored = store.parse(StoredSession.parser(), row);
        into.computeIfAbsent(RowLayout.clientIdOf(key), client -> new Session(client, stored.getMailbox()))
                .load(RowLayout.slotOf(key), stored);
    }

    /** Adds a session to the heap, after all its rows were read. */
    private void admit(Session loaded) {
        loaded.dropAcknowledged();
        add(loaded);
        outcomeHeapBytes += loaded.outcomeHeapBytes();
    }

    /** Brings the charge up to date. Called once for each log entry, and whenever sessions are loaded or unloaded. */
    void charge() {
        Invariant.check(
                sessions.size() == byUse.size(),
                "%d sessions are loaded, but %d are ordered by use",
                sessions.size(),
                byUse.size());
        Invariant.check(outcomes >= 0 && bytes >= 0, "the sessions have %d outcomes of %d bytes", outcomes, bytes);
        Invariant.check(
                sessions.isEmpty() ? outcomeHeapBytes == 0 : outcomeHeapBytes >= 0,
                "%d loaded sessions have %d bytes of outcomes",
                sessions.size(),
                outcomeHeapBytes);
        memory.set((long) SESSION_HEAP_BYTES * sessions.size()
                + (long) ABSENT_HEAP_BYTES * absent.size()
                + outcomeHeapBytes);
    }

    void close() {
        memory.set(0);
    }

    /**
     * Unloads the sessions if none was used since the last call.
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
                kept.put(session.client(), session);
            }
        }
        for (var session : sessions.values()) {
            if (!kept.containsKey(session.client())) {
                removeFromOrder(session);
                outcomeHeapBytes -= session.outcomeHeapBytes();
                wasUnloaded = true;
                unloadedSessions++;
                unloadedSinceMillis = Math.min(unloadedSinceMillis, session.lastUsedMillis());
            }
        }
        sessions = kept;
        charge();
    }

    // ---- large outcomes, which stay in the store ----------------------------------------------------------------

    /** Reports that the store has applied an update, so that its large outcomes can leave the heap. */
    void stored(SessionUpdate update) {
        if (update.getRow().size() > Session.MAX_RESIDENT_BYTES && sessions.containsKey(update.getClientId())) {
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
     * Returns a remembered outcome with its bytes. The bytes of an outcome above {@link Session#MAX_RESIDENT_BYTES}
     * may have to be read from the store.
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
}
