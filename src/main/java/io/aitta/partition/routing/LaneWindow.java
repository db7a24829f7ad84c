package io.aitta.partition.routing;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.common.Pipelining;
import io.aitta.kv.WriteDelay;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.SessionStamp;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The outstanding batches of a {@link Lane}, oldest first, and the write session that numbers them. A batch is
 * outstanding while it is in flight, is in doubt, or has outcomes that wait for those of earlier batches. Within a data
 * center the window holds one batch; {@link Pipelining} decides when it may hold more.
 */
final class LaneWindow implements Iterable<LaneBatch> {
    private final NodeClock clock;
    private final Pipelining pipelining;

    /**
     * Invariant: the batches belong to {@link #session}, and their sequence numbers are consecutive. There are at most
     * {@link Pipelining#MAX_IN_FLIGHT}, and a fast batch is alone.
     */
    private final List<LaneBatch> batches = new ArrayList<>(1);

    /** The client id and the start time of the write session. */
    private SessionStamp session;

    /** The newest sequence number that the session has used. No number is used for two batches. */
    private long lastSequence;

    LaneWindow(NodeClock clock, Pipelining pipelining, ByteString clientId) {
        this(clock, pipelining, newSession(clientId, clock.millis()), 0);
    }

    private LaneWindow(NodeClock clock, Pipelining pipelining, SessionStamp session, long lastSequence) {
        this.clock = clock;
        this.pipelining = pipelining;
        this.session = session;
        this.lastSequence = lastSequence;
    }

    private static SessionStamp newSession(ByteString clientId, long startedMillis) {
        return SessionStamp.newBuilder()
                .setClientId(clientId)
                .setStartedMillis(startedMillis)
                .build();
    }

    /**
     * An empty window that continues this write session. Its first batch makes the primary reject delayed copies of
     * this window's batches, so those cannot take effect after later writes.
     */
    LaneWindow successor() {
        return new LaneWindow(clock, pipelining, session, lastSequence);
    }

    /**
     * Starts a new write session. The window must be empty.
     *
     * @param notBeforeMillis the start time that the partition demands, in Unix milliseconds; 0 to use this node's
     *     clock
     */
    void beginSession(ByteString clientId, long notBeforeMillis) {
        Invariant.check(batches.isEmpty(), "a write session ends while it has outstanding batches");
        session = newSession(clientId, notBeforeMillis > 0 ? notBeforeMillis : clock.millis());
        lastSequence = 0;
    }

    @Override
    public Iterator<LaneBatch> iterator() {
        return batches.iterator();
    }

    boolean isEmpty() {
        return batches.isEmpty();
    }

    int size() {
        return batches.size();
    }

    /** The oldest batch. The window must not be empty. */
    LaneBatch first() {
        return batches.get(0);
    }

    /** The position of a batch, from 0 for the oldest one; -1 if the batch has left the window. */
    int positionOf(LaneBatch batch) {
        return batches.indexOf(batch);
    }

    /** Why no new batch may be sent now; null if one may. */
    @Nullable
    WriteDelay delayOfNextBatch() {
        if (batches.isEmpty()) {
            return null;
        }
        var last = batches.get(batches.size() - 1);
        // A conditional batch must have the sequence number after that of the last batch. That is impossible if a later
        // batch was removed from the window, because its number is never used again.
        boolean mayOverlap = last.mayBeFollowed
                && !last.isAlone
                && last.sequence == lastSequence
                && last.isInFlight()
                && pipelining.allowsAnother(batches.size(), clock.nanos());
        return mayOverlap ? null : WriteDelay.BATCH_IN_FLIGHT;
    }

    /** Appends a batch with the next sequence number. */
    LaneBatch append(LaneBatch.Builder built, boolean isForCoordinator) {
        boolean isBehindScript = false;
        for (int i = 0; i < batches.size(); i++) {
            isBehindScript |= batches.get(i).hasScript;
        }
        var batch = new LaneBatch(built, ++lastSequence, isBehindScript);
        batch.isAlone = isForCoordinator && batches.isEmpty() && !pipelining.isDistant();
        if (!batches.isEmpty()) {
            batch.hasOverlapped = true;
            long expected = first().sequence + batches.size();
            Invariant.check(batch.sequence == expected, "batch %d is sent instead of %d", batch.sequence, expected);
            Invariant.check(batches.size() < Pipelining.MAX_IN_FLIGHT, "too many batches are outstanding");
            Invariant.check(!batch.isFast() && !first().isFast(), "a fast batch overlaps with another batch");
        }
        batches.add(batch);
        return batch;
    }

    /**
     * The stamp for an attempt of a batch that is sent now. The primary recognizes a conditional batch by the fact that
     * the stamp does not acknowledge the previous batch.
     */
    SessionStamp stampAttempt(LaneBatch batch, long nowNanos) {
        pipelining.sent(nowNanos);
        return session.toBuilder()
                .setSequence(batch.sequence)
                .setAcknowledgedBelow(first().sequence)
                .setIsAlone(batch.isAlone)
                .build();
    }

    /**
     * Removes and returns the oldest batch if it is finished: it has its outcomes, or it is in doubt and none of its
     * writes is needed any more. Otherwise returns null.
     */
    @Nullable
    LaneBatch pollFinished() {
        if (batches.isEmpty() || first().isInFlight() || first().mustBeResent()) {
            return null;
        }
        Invariant.check(
                !(first().state() instanceof LaneBatch.State.Unwritten), "a rejected batch has stayed in the window");
        return batches.remove(0);
    }

    /** Removes the newest batch, and returns it so that its writes can join other batches. */
    LaneBatch dissolveLast() {
        var last = batches.remove(batches.size() - 1);
        Invariant.check(last.mayBeDissolved(), "a conditional batch has taken effect before an earlier write");
        return last;
    }

    /** Forgets all batches. Their responses are then ignored. */
    void clear() {
        batches.clear();
    }
}
