package io.aitta.kv;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.space.WorkMemory;
import io.aitta.kv.turns.TurnRows;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SessionRecord;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.ErrorReason;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Runs the operations of one turn over the {@link TurnRows}, each completely or not at all. An operation that misses a
 * lock or a row is rolled back, and runs again when the row has arrived. The operations before it stay valid, because the
 * turn keeps its locks.
 *
 * <p>Not thread-safe.
 */
final class TurnRunner {

    /**
     * How long operations wait for a partition that is down, which covers its election of a primary. After that they
     * are rejected at once, until the partition responds again.
     */
    static final long OUTAGE_GRACE_NANOS = 5_000_000_000L;

    /** The heap for the rows of a turn that needs no claim of {@link WorkMemory}. */
    private static final long UNCLAIMED_BYTES = 256 << 10;

    /** What has become of one run of an operation. */
    sealed interface Result {
        /** @param outcome a serialized {@code aitta.record.v1.Outcome}, which the entry has admitted */
        record Answered(byte[] outcome) implements Result {}

        /** The operation needs a partition that is down. It has had no effect, and its lane sends it again. */
        record SetAside() implements Result {}

        /** The operation needs locks or rows, which are recorded as needed. */
        record Stalled() implements Result {}

        /** The entry must end before the operation. */
        record Cut(WriteDelay reason) implements Result {}
    }

    /** Identifies an operation among the attempts in one turn. */
    private record SessionItem(ByteString client, long sequence, int item) {
        SessionItem(SessionStamp stamp) {
            this(stamp.getClientId(), stamp.getSequence(), stamp.getItem());
        }
    }

    /** An outcome for the write session in the partition of {@code firstKey}. */
    record Remembered(ByteString firstKey, SessionRecord record) {}

    private final EntryBuilder entry;
    private final TurnRows rows;
    private final WorkMemory.Claim claim;
    private final Set<ByteString> writtenKeys = new HashSet<>();
    private final Map<SessionItem, Remembered> remembered = new LinkedHashMap<>();

    /** The part of the {@link #claim} that covers the {@link #rows}. */
    private long claimedForRows;

    /** @param claim the claim of the entry. A second claim could wait for the first for ever */
    TurnRunner(EntryBuilder entry, TurnRows rows, WorkMemory.Claim claim) {
        this.entry = entry;
        this.rows = rows;
        this.claim = claim;
    }

    Collection<Remembered> remembered() {
        return remembered.values();
    }

    Result run(TurnOperation operation, long nowNanos) {
        rows.beginOperation();
        if (!operation.need(rows)) {
            return stalled(nowNanos);
        }
        var known = knownOutcome(operation);
        if (!known.isEmpty()) {
            return answer(known.toByteArray());
        }
        if (!claimRows()) {
            return new Result.Cut(WriteDelay.NO_WORK_MEMORY);
        }
        var execution = execute(operation);
        if (execution instanceof Execution.Ran ran) {
            return keep(operation, ran.outcome(), nowNanos);
        } else if (execution instanceof Delayed delayed) {
            return delayed.reason() == WriteDelay.COLD_ROWS ? stalled(nowNanos) : new Result.Cut(delayed.reason());
        }
        return answer(((Execution.Failed) execution).rejection().toByteArray());
    }

    private Execution execute(TurnOperation operation) {
        var compared = operation.withComparedWatches(
                watched -> rows.hasChanged(watched) || writtenKeys.contains(watched.getKey()));
        try {
            return entry.execute(compared, true);
        } catch (RowReader.Failure corrupt) {
            // The row comes from a partition's store, so the coordinator's own replica is sound.
            entry.rollBack();
            return new Execution.Failed(Rejected.outcome(
                    ErrorReason.INTERNAL, "the operation failed and had no effect: " + corrupt.getMessage()));
        }
    }

    /** The outcome of an earlier attempt, in this turn or before, or a rejection by the write session; else empty. */
    private ByteString knownOutcome(TurnOperation operation) {
        var session = operation.session();
        if (session == null) {
            return ByteString.EMPTY;
        }
        var earlier = remembered.get(new SessionItem(session.getStamp()));
        if (earlier == null) {
            return rows.knownOutcome(operation.firstKey(), session);
        }
        return earlier.record.getKeysChecksum() == session.getKeysChecksum()
                ? earlier.record.getOutcome()
                : Deduplicator.reused(session.getStamp()).toByteString();
    }

    private boolean claimRows() {
        // The entry releases its claim when its first operation fails.
        claimedForRows = Math.min(claimedForRows, claim.bytes());
        long more = rows.heapBytes() - UNCLAIMED_BYTES - claimedForRows;
        if (more > 0) {
            try {
                claim.add(more);
            } catch (WorkMemory.Exhausted busy) {
                return false;
            }
            claimedForRows += more;
        }
        return true;
    }

    private Result stalled(long nowNanos) {
        var down = rows.unavailable().orElse(null);
        if (down == null) {
            return new Result.Stalled();
        }
        if (nowNanos - down.sinceNanos() < OUTAGE_GRACE_NANOS) {
            return new Result.SetAside();
        }
        return reject(
                ErrorReason.NO_QUORUM,
                "the request needs partition " + down.partition() + ", which has been unavailable for "
                        + (nowNanos - down.sinceNanos()) / 1_000_000_000 + " s: " + down.why()
                        + ". The request had no effect; 'aitta check' shows what the partition lacks");
    }

    /** Keeps the writes of an operation that has run to its end, if they are locked, allowed, and fit. */
    private Result keep(TurnOperation operation, Outcome result, long nowNanos) {
        boolean isLocked = true;
        for (var change : entry.ownChanges()) {
            isLocked &= change.hasFollowing() || rows.needLocksFor(change);
        }
        if (!isLocked) {
            entry.rollBack();
            return stalled(nowNanos);
        }
        byte[] outcome =
                result.toBuilder().addAllLockedAt(rows.lockedAt()).build().toByteArray();
        var session = operation.session();
        var rejection = rejectionOf(operation, outcome);
        if (rejection != null) {
            entry.rollBack();
            return answer(rejection.toByteArray());
        }
        var keys = entry.ownChanges().stream().map(Change::getKey).toList();
        if (!entry.keep(outcome, session == null ? 0 : session.getSerializedSize() + outcome.length)) {
            return new Result.Cut(WriteDelay.ENTRY_FULL);
        }
        writtenKeys.addAll(keys);
        if (session != null) {
            var record = session.toBuilder().setOutcome(UnsafeByteOperations.unsafeWrap(outcome));
            remembered.put(new SessionItem(session.getStamp()), new Remembered(operation.firstKey(), record.build()));
        }
        return new Result.Answered(outcome);
    }

    private @Nullable Outcome rejectionOf(TurnOperation operation, byte[] outcome) {
        long changeBytes = 0;
        for (var change : entry.ownChanges()) {
            changeBytes += change.getSerializedSize();
            boolean isOfKey = !change.hasFollowing() && change.getKind() != Change.Kind.RANGE_DELETED;
            String diskFull = isOfKey ? rows.growthRejectionOf(change.getKey()) : "";
            if (!diskFull.isEmpty() && operation.addsData(change)) {
                return Rejected.outcome(ErrorReason.DISK_FULL, diskFull);
            }
        }
        // The entry has the outcome twice, for the lane's session and for the client's: see SizeLimits.ENTRY.
        boolean fits = operation.session() == null || changeBytes + 2L * outcome.length <= 2L * SizeLimits.MAX_REQUEST;
        return fits
                ? null
                : Rejected.resultsTooLarge(SizeLimits.MAX_REQUEST / 2).outcome();
    }

    Result reject(ErrorReason reason, String message) {
        return answer(Rejected.outcome(reason, message).toByteArray());
    }

    /** Admits the outcome of an operation that has no writes. */
    Result answer(byte[] outcome) {
        return entry.answer(outcome) instanceof Delayed delayed
                ? new Result.Cut(delayed.reason())
                : new Result.Answered(outcome);
    }
}
