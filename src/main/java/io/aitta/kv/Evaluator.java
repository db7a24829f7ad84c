package io.aitta.kv;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.SizeLimits;
import io.aitta.proto.record.v1.Batch;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Applies a batch: its operations run one after the other, and each sees the writes of the earlier ones. A pure
 * function of the batch and the previous state, so every replica gets the same state and the same outcomes.
 *
 * <p>The time is the newest timestamp applied so far. So it does not go back when the next primary's clock is slightly
 * late, and an expired key does not return. A timestamp more than {@link #MAX_AHEAD_MILLIS} ahead of the batch came
 * from a wrong clock and is ignored. For every operation, an expired key counts as missing.
 *
 * <p>Every write increases the revision by one, and a key's version is the revision of its last write. A transaction,
 * the removal of a range and the removal of expired keys each count as one write. A delete counts even if the key is
 * missing. Operations that write nothing do not count: a failed condition, a time to live for a missing key or one that
 * it already has, a move of a missing key, a transaction with only such operations and gets, and the removal of an
 * empty range or of no expired keys.
 *
 * <p>An operation that cannot be applied changes nothing, and its outcome is a rejection, the same on every replica.
 */
public final class Evaluator {
    /**
     * The effects of a batch.
     *
     * @param outcomes one for each operation, a serialized {@code aitta.record.v1.Outcome}; not to be changed
     * @param removals spans of keys to remove, before {@code writes} are stored
     * @param writes the new values, by key; empty: the key is removed. A value that expires also gets an entry in the
     *     expiry index
     * @param fields the changes of hash fields, by key; they follow {@code removals}
     * @param unindexed entries to remove from the expiry index, before {@code writes} are stored
     * @param changes what changed, in the order in which it happened, for watchers
     * @param timestampMillis the newest timestamp applied, without those from wrong clocks
     * @param revision how many writes have been applied
     */
    public record Effects(
            List<byte[]> outcomes,
            List<KeySpan> removals,
            Map<ByteString, Optional<StoredValue>> writes,
            Map<ByteString, FieldWrites> fields,
            List<KvReader.Expiring> unindexed,
            List<Change> changes,
            long timestampMillis,
            long revision) {}

    /**
     * The changes of one key's fields.
     *
     * @param replaced number of stored fields, if all of them must be removed first; otherwise 0
     * @param writes the new values, by field name; empty: the field is removed
     */
    public record FieldWrites(long replaced, Map<ByteString, Optional<ByteString>> writes) {}

    /** The maximum difference between the clocks of two primaries. */
    public static final long MAX_AHEAD_MILLIS = 10_000;

    private final SessionTable sessions;
    private final WriteSet writeSet;
    private final OperationExecutor operations;

    private Evaluator(SessionTable sessions, WriteSet writeSet) {
        this.sessions = sessions;
        this.writeSet = writeSet;
        operations = new OperationExecutor(writeSet);
    }

    /**
     * Applies a batch. This changes the session table, which must be discarded if the effects are not stored.
     *
     * @param batch a serialized {@code aitta.record.v1.Batch}, not to be changed afterwards. If it does not decode,
     *     there is one outcome, a rejection.
     * @param timestampMillis the newest timestamp applied before
     * @param revision how many writes were applied before
     * @param reader reads a few keys at a time, and only what is needed: old values that operations depend on (plain
     *     sets do only if hashes may exist), keys that may have expired, and fields of hashes
     * @throws IllegalStateException if the batch has another record version; this node must then stop
     */
    public static Effects apply(
            byte[] batch, long timestampMillis, long revision, SessionTable sessions, KvReader reader) {
        Batch decoded;
        try {
            decoded = Batches.decode(batch);
        } catch (InvalidProtocolBufferException e) {
            var rejected = Rejected.outcome(ErrorReason.MALFORMED_OPERATION, "the batch does not decode");
            return new WriteSet(timestampMillis, revision, 0, new BatchReads(reader, timestampMillis))
                    .effects(List.of(rejected.toByteArray()));
        }
        int count = decoded.getOperationsCount();
        long now = timeOf(decoded, timestampMillis);
        var operations = new ArrayList<Optional<Operation>>(count);
        decoded.getOperationsList().forEach(bytes -> operations.add(OperationValidator.decode(bytes)));
        var reads = new BatchReads(reader, now);
        reads.read(operations);
        var writeSet = new WriteSet(now, revision, count, reads);
        sessions.forgetUnused(writeSet.timestampMillis());
        var evaluator = new Evaluator(sessions, writeSet);
        var outcomes = new ArrayList<byte[]>(count);
        operations.forEach(operation -> outcomes.add(evaluator.outcomeOf(operation)));
        return writeSet.effects(outcomes);
    }

    private static long timeOf(Batch batch, long newestMillis) {
        long aheadMillis = newestMillis - batch.getTimestampMillis();
        return aheadMillis > 0 && aheadMillis <= MAX_AHEAD_MILLIS ? newestMillis : batch.getTimestampMillis();
    }

    private byte[] outcomeOf(Optional<Operation> maybe) {
        if (maybe.isEmpty()) {
            return Rejected.outcome(ErrorReason.MALFORMED_OPERATION, "the operation does not decode, or lacks its kind, a key or a condition's kind")
                    .toByteArray();
        }
        var operation = maybe.get();
        if (!operation.hasSession()) {
            return apply(operation).toByteArray();
        }
        int keysChecksum = OperationKeys.checksum(operation);
        var response = sessions.respond(operation.getSession(), keysChecksum, writeSet.timestampMillis());
        if (response.isPresent()) {
            return response.get();
        }
        var outcome = apply(operation);
        var bytes = outcome.toByteArray();
        if (!outcome.hasRejected()) {
            sessions.remember(operation.getSession(), keysChecksum, bytes, writeSet.timestampMillis());
        }
        return bytes;
    }

    private Outcome apply(Operation operation) {
        if (writeSet.changedBytes() > SizeLimits.ENTRY_CHANGES) {
            return Rejected.outcome(ErrorReason.OVERLOADED, "earlier writes in the same log entry have changed "
                    + writeSet.changedBytes() + " bytes; try again");
        }
        if (writeSet.reads().fieldBytes() > SizeLimits.ENTRY_READS) {
            return Rejected.outcome(ErrorReason.OVERLOADED, "earlier operations in the same log entry have read "
                    + writeSet.reads().fieldBytes() + " bytes of fields; try again");
        }
        var outcome = operations.apply(operation);
        writeSet.endOperation();
        return outcome;
    }
}
