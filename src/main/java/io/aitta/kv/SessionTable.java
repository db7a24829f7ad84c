package io.aitta.kv;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RejectedOutcome;
import io.aitta.proto.record.v1.RememberedOutcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.StoredSession;
import io.aitta.proto.v1.ErrorReason;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * The sessions of one partition, with the outcomes of operations that were applied. It is part of the replicated state,
 * so it depends only on the stamps and the timestamps of batches.
 *
 * <p>Promise: an operation with a stamp is applied at most once, for ever, although memory is bounded. An operation
 * that may have been applied and forgotten is rejected ({@link ErrorReason#SESSION_EXPIRED}). Outcomes are
 * forgotten or rejected as follows:
 * <ul>
 *   <li>The client acknowledged: sequences below its watermark are rejected. The watermark is kept with the session.
 *   <li>A session has {@link Limits#outcomesPerSession()} unacknowledged outcomes, or {@link Limits#bytesPerSession()}
 *       of them: none is forgotten, the next operation is rejected ({@link ErrorReason#SESSION_FULL}) until the
 *       client acknowledges. Capacity is reserved for the first unacknowledged sequence, because the client cannot
 *       acknowledge later ones before it.
 *   <li>A session was not used for {@link #MAX_UNUSED_MILLIS}, or there are too many sessions, outcomes or bytes of
 *       them: the session that was unused for longest is removed with its watermark. Then the <em>floor</em> rises
 *       above the time at which that session began, and an unknown session that began below the floor is rejected,
 *       because it may be a forgotten one. Sequence numbers cannot show this: they are spread over partitions, so the
 *       first sequence of a new client in a partition may be 1000. Only start times are compared with one another, so
 *       the promise needs no clock to be right. Clients get their start time from a node. One that is above the floor
 *       and more than {@link #MAX_AHEAD_MILLIS} in the future is rejected, because it could raise the floor for all
 *       clients. Both rejections name a start time that is accepted.
 * </ul>
 *
 * <p>Rejections are not remembered and change nothing, so a later attempt may succeed. Not thread-safe.
 */
public final class SessionTable {
    public static final int MAX_CLIENT_ID_BYTES = 64;

    /** A session may begin at most this much later than the timestamp of the batch that has its operation. */
    public static final long MAX_AHEAD_MILLIS = 60_000;

    /** A session that has written nothing for this time, measured by the timestamps of the batches, is forgotten. */
    public static final long MAX_UNUSED_MILLIS = 24 * 3_600_000L;

    /** The maximum size of an outcome. The largest ones have a value or the results of a transaction. */
    private static final int LARGEST_OUTCOME_BYTES = TransactionExecutor.MAX_RESULT_BYTES;

    /**
     * A session may exceed its own limits by the last outcomes that were admitted, and by the reserve for its first
     * unacknowledged sequence: the outcomes of one request, and two more outcomes of maximum size.
     *
     * @param sessions maximum number of sessions
     * @param outcomesPerSession maximum unacknowledged outcomes of one session
     * @param outcomesPerRequest maximum operations of one request, whose keys may all be in this partition
     * @param outcomes maximum outcomes of all sessions, more than one session can have
     * @param bytesPerSession maximum bytes of the outcomes of one session. A session is one row of the store, which has
     *     to fit into one message between nodes (2 MiB)
     * @param bytes the same for all sessions together; more than one session can have
     */
    record Limits(
            int sessions,
            int outcomesPerSession,
            int outcomesPerRequest,
            int outcomes,
            long bytesPerSession,
            long bytes) {
        /** About 15 MB of memory for each partition that reaches these limits. */
        static final Limits DEFAULT = new Limits(1024, 4096, 10_000, 32_768, 384 << 10, 8 << 20);
    }

    private final Limits limits;
    private final Map<ByteString, Session> sessions = new HashMap<>();
    private final TreeSet<Session> byUse = new TreeSet<>(Session.BY_USE);
    private final Set<ByteString> changed = new LinkedHashSet<>();
    private int outcomes;
    private long bytes;
    private long floorMillis;

    /**
     * @param rows the sessions by client id, as {@link #takeChanges()} returned them
     * @param floorMillis the value of {@link #floorMillis()} at that time
     */
    public SessionTable(Map<ByteString, StoredSession> rows, long floorMillis) {
        this(rows, floorMillis, Limits.DEFAULT);
    }

    SessionTable(Map<ByteString, StoredSession> rows, long floorMillis, Limits limits) {
        this.limits = limits;
        this.floorMillis = floorMillis;
        rows.forEach((client, row) -> {
            var session = new Session(client, row);
            sessions.put(client, session);
            byUse.add(session);
            outcomes += session.outcomes.size();
            bytes += session.bytes;
        });
    }

    /**
     * All sessions forgotten so far began before this time; 0 if none was forgotten. Must be stored together with the
     * rows.
     */
    public long floorMillis() {
        return floorMillis;
    }

    /** The sessions that changed since the last call, by client id; empty if the session was forgotten. */
    public Map<ByteString, Optional<StoredSession>> takeChanges() {
        var rows = new LinkedHashMap<ByteString, Optional<StoredSession>>();
        for (ByteString client : changed) {
            rows.put(client, Optional.ofNullable(sessions.get(client)).map(Session::toRow));
        }
        changed.clear();
        return rows;
    }

    /**
     * Forgets the sessions that were not used for {@link #MAX_UNUSED_MILLIS}. Checks only these sessions and one more.
     */
    void forgetUnused(long timestampMillis) {
        while (!byUse.isEmpty() && timestampMillis - byUse.first().lastUsedMillis >= MAX_UNUSED_MILLIS) {
            forget(byUse.first());
        }
    }

    /**
     * The response to an operation that must not be applied: its first outcome if it was applied before, or a
     * rejection. Empty if the operation must be applied. Its outcome must then be {@link #remember remembered}.
     */
    Optional<byte[]> respond(SessionStamp stamp, int keysChecksum, long timestampMillis) {
        var rejection = rejectionOf(stamp, timestampMillis);
        if (rejection.isPresent()) {
            return rejection.map(Outcome::toByteArray);
        }
        var session = sessions.get(stamp.getClientId());
        if (session == null) {
            return Optional.empty();
        }
        var known = session.outcomes.get(Place.of(stamp));
        if (known == null) {
            return hasCapacity(session, stamp) ? Optional.empty() : Optional.of(full());
        }
        if (known.getKeysChecksum() != keysChecksum) {
            return Optional.of(Rejected.outcome(ErrorReason.SESSION_REUSED, "sequence " + stamp.getSequence() + ", item " + stamp.getItem()
                            + " was used for other keys; every operation needs its own")
                    .toByteArray());
        }
        use(session, stamp, timestampMillis);
        return Optional.of(known.getOutcome().toByteArray());
    }

    private boolean hasCapacity(Session session, SessionStamp stamp) {
        var kept = session.keptAfter(stamp.getAcknowledgedBelow());
        boolean first = stamp.getSequence() == stamp.getAcknowledgedBelow();
        return first
                ? kept.outcomes < limits.outcomesPerSession + limits.outcomesPerRequest
                        && kept.bytes < limits.bytesPerSession + LARGEST_OUTCOME_BYTES
                : kept.outcomes < limits.outcomesPerSession && kept.bytes < limits.bytesPerSession;
    }

    private byte[] full() {
        return Rejected.outcome(ErrorReason.SESSION_FULL, "the session has " + limits.outcomesPerSession
                        + " unacknowledged outcomes in this partition, or " + limits.bytesPerSession
                        + " bytes of them; raise acknowledged_below")
                .toByteArray();
    }

    /** Keeps the outcome of an operation that was applied. */
    void remember(SessionStamp stamp, int keysChecksum, byte[] outcome, long timestampMillis) {
        var session = sessions.get(stamp.getClientId());
        if (session == null) {
            // A copy: the stamp's bytes are a view of the whole batch.
            var client = ByteString.copyFrom(stamp.getClientId().toByteArray());
            session = new Session(client, StoredSession.getDefaultInstance());
            sessions.put(client, session);
            byUse.add(session);
        }
        use(session, stamp, timestampMillis);
        session.outcomes.put(
                Place.of(stamp),
                RememberedOutcome.newBuilder()
                        .setSequence(stamp.getSequence())
                        .setItem(stamp.getItem())
                        .setKeysChecksum(keysChecksum)
                        .setOutcome(UnsafeByteOperations.unsafeWrap(outcome))
                        .build());
        outcomes++;
        bytes += outcome.length;
        session.bytes += outcome.length;
        while (sessions.size() > limits.sessions || outcomes > limits.outcomes || bytes > limits.bytes) {
            forget(byUse.first() == session ? byUse.higher(session) : byUse.first());
        }
    }

    private Optional<Outcome> rejectionOf(SessionStamp stamp, long timestampMillis) {
        int idBytes = stamp.getClientId().size();
        if (idBytes == 0
                || idBytes > MAX_CLIENT_ID_BYTES
                || stamp.getSequence() < 1
                || stamp.getAcknowledgedBelow() < 0) {
            return Optional.of(Rejected.outcome(ErrorReason.INVALID_SESSION, "a session needs a client id of 1 to "
                    + MAX_CLIENT_ID_BYTES + " bytes (16 random ones) and a sequence from 1"));
        }
        if (stamp.getStartedMillis() < 0
                || stamp.getStartedMillis() > Math.max(floorMillis, timestampMillis + MAX_AHEAD_MILLIS)) {
            return rejectSession(
                    ErrorReason.SESSION_AHEAD,
                    "the session's start time is " + Long.toUnsignedString(stamp.getStartedMillis()) + " ms, but it is "
                            + timestampMillis + " ms now; begin a new session with a start time from GetTime",
                    timestampMillis);
        }
        var session = sessions.get(stamp.getClientId());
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

    /** Names the current time and not just the floor, so that other partitions accept the client's next session too. */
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
        var before = session.kept();
        session.acknowledge(stamp.getAcknowledgedBelow());
        outcomes -= before.outcomes - session.outcomes.size();
        bytes -= before.bytes - session.bytes;
        changed.add(session.client);
    }

    private void forget(Session session) {
        byUse.remove(session);
        sessions.remove(session.client);
        outcomes -= session.outcomes.size();
        bytes -= session.bytes;
        floorMillis = Math.max(floorMillis, session.startedMillis + 1);
        changed.add(session.client);
    }

    /** The number of a session's outcomes that are remembered, and their bytes. */
    private record Kept(int outcomes, long bytes) {}

    private record Place(long sequence, int item) implements Comparable<Place> {
        static Place of(SessionStamp stamp) {
            return new Place(stamp.getSequence(), stamp.getItem());
        }

        @Override
        public int compareTo(Place other) {
            int bySequence = Long.compare(sequence, other.sequence);
            return bySequence != 0 ? bySequence : Integer.compareUnsigned(item, other.item);
        }
    }

    private static final class Session {
        // The client id decides between sessions used at the same time, so that all replicas forget the same one.
        static final Comparator<Session> BY_USE = Comparator.<Session>comparingLong(session -> session.lastUsedMillis)
                .thenComparing(session -> session.client, ByteString.unsignedLexicographicalComparator());

        final ByteString client;
        final TreeMap<Place, RememberedOutcome> outcomes = new TreeMap<>();
        long lastUsedMillis;
        long acknowledgedBelow;
        long startedMillis;
        /** The size of the session's outcomes in bytes. */
        long bytes;

        Session(ByteString client, StoredSession row) {
            this.client = client;
            lastUsedMillis = row.getLastUsedMillis();
            acknowledgedBelow = row.getAcknowledgedBelow();
            startedMillis = row.getStartedMillis();
            for (RememberedOutcome outcome : row.getOutcomesList()) {
                outcomes.put(new Place(outcome.getSequence(), outcome.getItem()), outcome);
                bytes += outcome.getOutcome().size();
            }
        }

        /** Returns the number and size of the outcomes that remain once those below a sequence are acknowledged. */
        Kept keptAfter(long below) {
            if (below <= acknowledgedBelow) {
                return kept();
            }
            // This counts the outcomes that are removed, because they are usually few.
            var going = outcomes.headMap(new Place(below, 0));
            return new Kept(outcomes.size() - going.size(), bytes - bytesOf(going));
        }

        Kept kept() {
            return new Kept(outcomes.size(), bytes);
        }

        void acknowledge(long below) {
            if (below > acknowledgedBelow) {
                acknowledgedBelow = below;
                var going = outcomes.headMap(new Place(below, 0));
                bytes -= bytesOf(going);
                going.clear();
            }
        }

        private static long bytesOf(Map<Place, RememberedOutcome> outcomes) {
            long sum = 0;
            for (RememberedOutcome outcome : outcomes.values()) {
                sum += outcome.getOutcome().size();
            }
            return sum;
        }

        StoredSession toRow() {
            return StoredSession.newBuilder()
                    .setLastUsedMillis(lastUsedMillis)
                    .setAcknowledgedBelow(acknowledgedBelow)
                    .addAllOutcomes(outcomes.values())
                    .setStartedMillis(startedMillis)
                    .build();
        }
    }
}
