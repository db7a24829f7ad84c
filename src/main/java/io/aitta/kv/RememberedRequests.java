package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RequestRows;
import io.aitta.kv.space.KeyLocked;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SnapshotRow;
import io.aitta.proto.record.v1.StoredRequest;
import io.aitta.proto.v1.ErrorReason;
import java.util.Optional;

/**
 * Recognizes the retries of one operation by its request id. The outcome is one more row that the operation writes
 * ({@link RequestRows}), so the outcome is committed, rolled back and handed to a partition together with the other changes. The
 * same code therefore serves a partition and a table's coordinator, and a retry may take another path than the first attempt.
 *
 * <p>The deletion of a range has no first key. It leaves a row in each of its buckets, so that any later partition of these
 * buckets finds one.
 */
final class RememberedRequests {
    private final Operation operation;
    private final WriteView keys;
    /** Its lock orders the attempts. Empty for an operation without keys, which runs in the partition of slot 0. */
    private final ByteString firstKey;

    private final SlotRange slots;

    /** @param operation must have a request id */
    RememberedRequests(Operation operation, CommandTable commands, WriteView keys) {
        this.operation = operation;
        this.keys = keys;
        var declared = Operations.keysOf(operation, commands);
        firstKey = declared.isEmpty() ? ByteString.EMPTY : declared.get(0);
        var range = operation.getDeleteRange();
        slots = operation.hasDeleteRange()
                ? keys.slots()
                        .intersection(new KeySpan(range.getFrom(), range.getTo()).slots())
                        .orElse(keys.slots())
                : SlotRange.of(KeyHash.slotOf(firstKey.toByteArray()));
    }

    /**
     * The outcome of an earlier attempt, or the rejection of an id that belongs to another request; empty if the operation must run.
     *
     * @throws Rejected if only some buckets have the outcome
     */
    Optional<Outcome> find() throws Rejected {
        if (keys.rows().locked().contains(firstKey)) {
            // The coordinator may have committed an earlier attempt, whose row arrives with the release of this lock.
            throw new KeyLocked();
        }
        Optional<StoredRequest> found = Optional.empty();
        boolean isComplete = true;
        for (int bucket = slots.firstBucket(); bucket <= slots.lastBucket(); bucket++) {
            var stored = rowIn(bucket).map(row -> keys.rows().parse(StoredRequest.parser(), row));
            isComplete &= stored.isPresent();
            found = stored.isPresent() ? stored : found;
        }
        if (found.isEmpty()) {
            return Optional.empty();
        } else if (found.get().getFingerprint() != operation.getRequestId().getFingerprint()) {
            return Optional.of(FinalRejections.mark(Rejected.outcome(
                    ErrorReason.REQUEST_ID_REUSED,
                    "the request id was used for another request; every write needs an id of its own")));
        } else if (!isComplete) {
            throw new Rejected(
                    ErrorReason.REQUEST_ID_REUSED,
                    "an earlier attempt has removed only some of the keys, and the table was merged since");
        }
        return Optional.of(
                keys.rows().parse(Outcome.parser(), found.get().getOutcome().toByteArray()));
    }

    private Optional<byte[]> rowIn(int bucket) {
        int byClock = RequestRows.windowOf(keys.clockMillis());
        byte[] found = null;
        // Read all rows in any case, so that one trial finds all rows that the operation needs.
        for (int window : new int[] {byClock - 1, byClock, RequestRows.FIRST_WINDOW, RequestRows.SECOND_WINDOW}) {
            byte[] row = keys.requests().mayHaveRowsIn(window) ? keys.rows().get(rowKey(bucket, window)) : null;
            found = row != null ? row : found;
        }
        return Optional.ofNullable(found);
    }

    /** Reads the rows that {@link #find} needs, for a {@link Trial}, whose rows may be invented. */
    void touch() {
        for (int bucket = slots.firstBucket(); bucket <= slots.lastBucket(); bucket++) {
            var _ = rowIn(bucket);
        }
    }

    /** Adds the outcome to the changes of the current operation. */
    void remember(Outcome outcome) {
        var row = StoredRequest.newBuilder()
                .setFingerprint(operation.getRequestId().getFingerprint())
                .setOutcome(outcome.toByteString())
                .build()
                .toByteString();
        int window = keys.requests().current();
        for (int bucket = slots.firstBucket(); bucket <= slots.lastBucket(); bucket++) {
            putRequest(
                    firstKey,
                    SnapshotRow.newBuilder()
                            .setKey(ByteString.copyFrom(rowKey(bucket, window)))
                            .setRow(row));
        }
    }

    private byte[] rowKey(int bucket, int window) {
        return RequestRows.key(bucket, window, operation.getRequestId().getHash());
    }

    /** Writes one of the {@link RequestRows}. This does not count as a write. */
    private void putRequest(ByteString firstKey, SnapshotRow.Builder row) {
        var change = Change.newBuilder().setKey(firstKey).setRequest(row).build();
        keys.requests().onWrite(change);
        keys.log(change);
    }
}
