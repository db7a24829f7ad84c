package io.aitta.kv;

import static io.aitta.kv.SessionTable.MAX_AHEAD_MILLIS;
import static io.aitta.kv.SessionTable.MAX_CLIENT_ID_BYTES;

import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RejectedOutcome;
import io.aitta.proto.record.v1.SessionRecord;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.ErrorReason;
import java.util.Optional;

/**
 * Recognizes retries by their write sessions. A session is identified by a client id, and holds the outcomes of that
 * client's applied operations by sequence number. A lane is such a client too, with one outcome for each batch.
 *
 * <p>Guarantee: a stamped operation is never applied twice, even though the {@link SessionTable} is bounded. An
 * operation that may have been applied and forgotten is rejected ({@link ErrorReason#SESSION_EXPIRED}). Outcomes are
 * forgotten or rejected as follows:
 *
 * <ul>
 *   <li>The client acknowledged: sequences below its watermark are rejected. The watermark is kept with the session.
 *   <li>A session has as many unacknowledged outcomes or bytes as the {@link SessionTable.Limits} allow: none is
 *       forgotten, the next operation is rejected ({@link ErrorReason#SESSION_FULL}) until the client acknowledges.
 *       Capacity is reserved for the first unacknowledged sequence, because the client cannot acknowledge later ones
 *       before it.
 *   <li>The table has evicted a session with its watermark: an unknown session that started below the table's floor is
 *       rejected, because it may be the evicted one. Sequence numbers cannot show this: they are spread over
 *       partitions, so the first sequence of a new client in a partition may be 1000. Only start times are compared
 *       with one another, so the guarantee does not depend on accurate clocks. Clients get their start time from a
 *       node. A start time that is above the floor and more than {@link SessionTable#MAX_AHEAD_MILLIS} in the future is
 *       rejected, because it could raise the floor for all clients. Both rejections name a start time that is accepted.
 * </ul>
 *
 * <p>These rejections are not remembered, unlike {@link FinalRejections}. Not thread-safe.
 */
public final class Deduplicator {
    private final SessionTable sessions;
    private final SessionTable.Limits limits;

    public Deduplicator(SessionTable sessions) {
        this.sessions = sessions;
        limits = sessions.limits();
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
        var session = sessions.find(stamp.getClientId());
        if (session == null) {
            return Optional.empty();
        }
        var known = session.outcomeOf(stamp);
        if (known == null) {
            return hasCapacity(session, stamp) ? Optional.empty() : Optional.of(full());
        }
        if (known.getKeysChecksum() != keysChecksum) {
            return Optional.of(reused(stamp).toByteArray());
        }
        sessions.use(session, stamp, timestampMillis);
        return Optional.of(
                sessions.withBytes(session.client(), known).getOutcome().toByteArray());
    }

    /** The rejection of an operation whose stamp belongs to another operation. */
    public static Outcome reused(SessionStamp stamp) {
        return Rejected.outcome(
                ErrorReason.SESSION_REUSED,
                "sequence " + stamp.getSequence() + ", item " + stamp.getItem()
                        + " was used for other keys; every operation needs its own");
    }

    private boolean hasCapacity(Session session, SessionStamp stamp) {
        if (session.rowBytes() > limits.bytes()
                && session.rowBytesAfter(stamp.getAcknowledgedBelow()) > limits.bytes()) {
            // A row is freed only when all its outcomes are acknowledged. Without this check, rows that mix
            // acknowledged and unacknowledged outcomes could pile up without bound.
            return false;
        }
        var kept = session.keptAfter(stamp.getAcknowledgedBelow());
        boolean first = stamp.getSequence() == stamp.getAcknowledgedBelow();
        return first
                ? kept.outcomes() < limits.outcomesPerSession() + limits.outcomesPerRequest()
                        && kept.bytes() < limits.bytesPerSession() + Session.MAX_RESIDENT_BYTES
                : kept.outcomes() < limits.outcomesPerSession() && kept.bytes() < limits.bytesPerSession();
    }

    private byte[] full() {
        return Rejected.outcome(
                        ErrorReason.SESSION_FULL,
                        "the session has " + limits.outcomesPerSession()
                                + " unacknowledged outcomes in this partition, or " + limits.bytesPerSession()
                                + " bytes of them; raise acknowledged_below")
                .toByteArray();
    }

    /**
     * Whether a lane's batch that has no outcome yet may be evaluated. That is always the case if its stamp
     * acknowledges the previous batch, or acknowledges nothing at all. Otherwise the batch is <em>conditional</em>: the
     * lane sent it before it had the outcomes of the previous batch, which must then have been
     * {@linkplain #markComplete marked} as complete.
     */
    boolean isInOrder(SessionStamp stamp) {
        if (stamp.getAcknowledgedBelow() == stamp.getSequence() || stamp.getAcknowledgedBelow() == 0) {
            return true;
        }
        var session = sessions.find(stamp.getClientId());
        return session != null && session.isLastComplete(stamp.getSequence() - 1);
    }

    /**
     * Marks a batch as complete: all its operations have final outcomes, so the lane will not send any of them again.
     * The batch must have just been {@link #remember remembered}. The mark is not stored: without it, a conditional
     * batch is rejected, which is always safe.
     */
    void markComplete(SessionStamp stamp) {
        var session = sessions.peek(stamp.getClientId());
        if (session != null) {
            session.markComplete(stamp.getSequence());
        }
    }

    /** See {@link SessionTable#overheadOf}. */
    int overheadOf(SessionStamp stamp) {
        return sessions.overheadOf(stamp);
    }

    /**
     * Keeps the outcome of an operation that was applied. Its session may have been evicted since {@link #respond}, by
     * the sessions and mailboxes that the same batch has used. The session then stays expired and the outcome is
     * dropped: a new session under that id would lack the earlier outcomes, and apply their operations again.
     */
    void remember(SessionStamp stamp, int keysChecksum, byte[] outcome, long timestampMillis) {
        var session = sessions.find(stamp.getClientId());
        if (session == null) {
            if (stamp.getStartedMillis() < sessions.floorMillis()) {
                return;
            }
            session = sessions.create(stamp.getClientId(), false);
        }
        sessions.remember(session, stamp, keysChecksum, outcome, timestampMillis);
    }

    /**
     * Like {@link #remember}, for an operation that the table's coordinator has applied. Its client may have given the
     * operation up and acknowledged it meanwhile, or a faulty client may have used the stamp for other keys. The outcome is
     * then dropped, because a retry is rejected anyway.
     */
    void rememberCommitted(SessionRecord applied, long timestampMillis) {
        var stamp = applied.getStamp();
        var session = sessions.find(stamp.getClientId());
        if (session == null || stamp.getSequence() >= session.acknowledgedBelow() && session.outcomeOf(stamp) == null) {
            remember(stamp, applied.getKeysChecksum(), applied.getOutcome().toByteArray(), timestampMillis);
        }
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
        var session = sessions.find(stamp.getClientId());
        // A session that was accepted once keeps its outcomes, even if the clock has been set back since.
        long acceptedMillis = Math.max(sessions.floorMillis(), session == null ? 0 : session.startedMillis());
        if (stamp.getStartedMillis() < 0
                || stamp.getStartedMillis() > Math.max(acceptedMillis, timestampMillis + MAX_AHEAD_MILLIS)) {
            return rejectSession(
                    ErrorReason.SESSION_AHEAD,
                    "the session's start time is " + Long.toUnsignedString(stamp.getStartedMillis()) + " ms, but it is "
                            + timestampMillis + " ms now; begin a new session with a start time from GetTime",
                    timestampMillis);
        }
        if (session == null && stamp.getStartedMillis() < sessions.floorMillis()) {
            return rejectSession(
                    ErrorReason.SESSION_EXPIRED,
                    "the session may have been forgotten; begin a new one under a new client id",
                    timestampMillis);
        }
        long acknowledgedBelow = session == null ? 0 : session.acknowledgedBelow();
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
                .setSessionsFromMillis(Math.max(sessions.floorMillis(), timestampMillis));
        return Optional.of(Outcome.newBuilder().setRejected(rejected).build());
    }
}
