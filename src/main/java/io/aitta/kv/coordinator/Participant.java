package io.aitta.kv.coordinator;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.common.RecoveryEpochs;
import io.aitta.common.SlotRange;
import io.aitta.kv.Pins;
import io.aitta.kv.coordinator.TurnMessage.SendLockRequest;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.proto.record.v1.LockOutcome;
import io.aitta.proto.record.v1.LockRequest;
import io.aitta.proto.record.v1.Pin;
import io.aitta.proto.record.v1.TurnWrites;
import io.aitta.proto.v1.TurnNumber;
import java.util.LinkedHashSet;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * What the coordinator's primary knows about one partition, from turn to turn. A partition has one lock request in
 * flight, so responses need no ordering. Only a release that may wait is replaced by the next request for locks, and its response is
 * then ignored. Every lock request carries the partition's write set until one is acknowledged
 * (rule 4 in docs/internals/transaction-protocol.md).
 */
final class Participant {

    /**
     * The partition is considered down. Until it responds again, operations that need it are set aside or rejected.
     *
     * @param why completes the sentence "partition 3 is unavailable: "
     */
    record Outage(long sinceNanos, String why) {}

    /** The least time for which a turn waits for a response. It covers a primary transfer, but not an election. */
    static final long MIN_WAIT_NANOS = 300_000_000;

    private static final long MAX_WAIT_NANOS = 2_000_000_000;

    /** The pause after a failure. It grows with the length of an outage, up to {@link #MAX_PAUSE_NANOS}. */
    static final long MIN_PAUSE_NANOS = 20_000_000;

    private static final long MAX_PAUSE_NANOS = 250_000_000;

    /** A larger write set does not wait for the next request for locks, which would carry it again. */
    private static final long MAX_WAITING_BYTES = 256 << 10;

    private static final long NO_LOCKS = -1;

    final int id;

    /** The newest write set, until the partition has acknowledged it. */
    private @Nullable TurnWrites writes;

    /**
     * The counter of the newest turn whose locks the partition may hold; 0 for a turn of an earlier term. Invariant:
     * not {@link #NO_LOCKS} while there are {@link #writes}.
     */
    private long lockedIn = NO_LOCKS;

    /** Every lock request closes these pins of earlier turns, until one is acknowledged. */
    private final Set<Pin> closedPins = new LinkedHashSet<>();

    /** The locks that the current turn waits for, as a lock request without a turn and a write set. */
    private @Nullable LockRequest wanted;

    /** The newest turn to which the partition has granted locks, and the recovery epoch of all its grants. */
    private @Nullable TurnNumber grantedTurn;

    private long grantEpoch;

    private @Nullable SendLockRequest inFlight;
    private long sentNanos;
    private OptionalLong pausedUntilNanos = OptionalLong.empty();
    private long roundTripNanos;

    /** Why the last lock request has failed; null if it has not. */
    private @Nullable String failure;

    private @Nullable Outage outage;

    Participant(int id) {
        this.id = id;
    }

    void want(LockRequest locks) {
        Invariant.check(wanted == null, "a turn asks for locks while it waits for others");
        wanted = locks;
    }

    /** Takes the write set of a committed turn. */
    void owe(TurnWrites committed, long counter) {
        Invariant.check(writes == null, "a partition has granted locks without acknowledging its write set");
        writes = committed;
        mayHoldLocksOf(counter);
    }

    void closePin(ByteString name) {
        closedPins.add(Pins.closing(name));
    }

    void mayHoldLocksOf(long counter) {
        lockedIn = Math.max(lockedIn, counter);
    }

    long unacknowledgedBytes() {
        return writes == null ? 0 : writes.getSerializedSize();
    }

    boolean hasUnacknowledgedWrites() {
        return writes != null;
    }

    /** Whether a lock request is in flight or due, now or after a pause. */
    boolean isBusy(TurnNumber turn) {
        return inFlight != null || wanted != null || mustRelease(turn);
    }

    private boolean mustRelease(TurnNumber turn) {
        return lockedIn != NO_LOCKS && lockedIn < turn.getCounter();
    }

    /**
     * The lock request to send now, if any. A lock request without keys only releases the locks of earlier turns (rule 3).
     *
     * @param isSteady whether further turns are likely to follow at once
     */
    Optional<SendLockRequest> nextLockRequest(TurnNumber turn, boolean isSteady, long nowNanos) {
        boolean isFree = inFlight == null || inFlight.mayWait() && wanted != null;
        if (!isFree || !isBusy(turn) || pausedUntilNanos.orElse(nowNanos) - nowNanos > 0) {
            return Optional.empty();
        }
        var lockRequest = wanted == null ? LockRequest.newBuilder() : wanted.toBuilder();
        if (wanted != null) {
            mayHoldLocksOf(turn.getCounter());
        }
        if (writes != null) {
            lockRequest.setWrites(writes);
        }
        lockRequest.addAllPins(closedPins);
        pausedUntilNanos = OptionalLong.empty();
        sentNanos = nowNanos;
        boolean mayWait = isSteady
                && wanted == null
                && failure == null
                && outage == null
                && unacknowledgedBytes() <= MAX_WAITING_BYTES;
        inFlight = new SendLockRequest(id, lockRequest.setTurn(turn).build(), mayWait);
        return Optional.of(inFlight);
    }

    boolean hasReplaced(SendLockRequest sent) {
        return sent.mayWait() && sent != inFlight;
    }

    /**
     * Handles the response to the lock request in flight.
     *
     * @param slots what the partition owns according to the topology; null if the topology lacks the partition
     * @return whether the response grants the locks that the current turn waits for
     */
    boolean onOutcome(
            SendLockRequest sent, LockOutcome outcome, TurnNumber turn, @Nullable SlotRange slots, long nowNanos) {
        if (outcome.getStatus() == LockOutcome.Status.FENCED) {
            onFailure(
                    sent,
                    "it follows a coordinator of term " + outcome.getTurn().getTerm() + ", and this one has term "
                            + turn.getTerm(),
                    nowNanos);
            return false;
        }
        endAttempt(sent);
        failure = null;
        roundTripNanos = nowNanos - sentNanos;
        var lockRequest = sent.lockRequest();
        lockRequest.getPinsList().forEach(closedPins::remove);
        if (writes != null
                && lockRequest.hasWrites()
                && lockRequest.getWrites().getTurn().equals(writes.getTurn())) {
            writes = null;
        }
        boolean isForWanted = wanted != null
                && asksForLocks(lockRequest)
                && lockRequest.getTurn().equals(turn);
        if (isForWanted && outcome.getStatus() == LockOutcome.Status.MOVED
                || outage != null && !SlotRanges.decode(outcome.getSlots()).equals(slots)) {
            // markDown keeps the partition marked as locked, so it is sent empty lock requests. Their responses show
            // when the split is complete.
            markDown("it is being split", nowNanos);
            pause(nowNanos);
            return false;
        }
        outage = null;
        if (lockedIn < lockRequest.getTurn().getCounter()) {
            lockedIn = NO_LOCKS;
        }
        boolean grants = isForWanted && outcome.getStatus() == LockOutcome.Status.GRANTED;
        return grants && acceptGrant(turn, RecoveryEpochs.ofRevision(outcome.getRevision()), nowNanos);
    }

    /** A turn must not mix the rows and revisions of a partition from before and after a forced recovery. */
    private boolean acceptGrant(TurnNumber turn, long recoveryEpoch, long nowNanos) {
        if (turn.equals(grantedTurn) && recoveryEpoch != grantEpoch) {
            markDown("it went through a forced recovery during the transaction", nowNanos);
            return false;
        }
        grantedTurn = turn;
        grantEpoch = recoveryEpoch;
        wanted = null;
        return true;
    }

    private static boolean asksForLocks(LockRequest lockRequest) {
        return lockRequest.getKeysCount() > 0
                || lockRequest.hasAll()
                || lockRequest.getWatchedCount() > 0
                || lockRequest.getSessionsCount() > 0;
    }

    void onFailure(TurnMessage sent, String why, long nowNanos) {
        endAttempt(sent);
        failure = why;
        pause(nowNanos);
    }

    private void endAttempt(TurnMessage sent) {
        Invariant.check(sent == inFlight, "a lock request that is not in flight gets a response");
        inFlight = null;
    }

    private void pause(long nowNanos) {
        long downNanos = outage == null ? 0 : nowNanos - outage.sinceNanos;
        pausedUntilNanos =
                OptionalLong.of(nowNanos + Math.max(MIN_PAUSE_NANOS, Math.min(downNanos / 10, MAX_PAUSE_NANOS)));
    }

    /** How long a turn waits for this partition. A partition that is always slow or distant gets more time. */
    long waitNanos() {
        return Math.max(MIN_WAIT_NANOS, Math.min(3 * roundTripNanos, MAX_WAIT_NANOS));
    }

    /** Stops waiting for locks. The outage ends when the partition acknowledges a lock request. */
    void markDown(String why, long nowNanos) {
        wanted = null;
        mayHoldLocksOf(0);
        outage = new Outage(outage == null ? nowNanos : outage.sinceNanos, why);
    }

    /** Null unless the partition is down. */
    @Nullable
    Outage outage() {
        return outage == null || failure == null ? outage : new Outage(outage.sinceNanos, failure);
    }
}
