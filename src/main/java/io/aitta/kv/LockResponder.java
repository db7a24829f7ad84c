package io.aitta.kv;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.WorkMemory;
import io.aitta.kv.space.WrongPartition;
import io.aitta.proto.record.v1.LockOutcome;
import io.aitta.proto.record.v1.LockRequest;
import io.aitta.proto.record.v1.SnapshotRow;
import io.aitta.proto.record.v1.WatchedKey;

/** Reads what the coordinator must know about the keys that a {@link LockRequest} has locked. */
final class LockResponder {
    /** A larger row is left out. The coordinator asks for the row if an operation reads it. */
    private static final int MAX_ROW_BYTES = 32 << 10;

    /** No further row is read once the rows read so far have this size. */
    private static final int MAX_ROWS_BYTES = 256 << 10;

    private final Deduplicator retries;
    private final Deferral deferral;

    LockResponder(Deduplicator retries, Deferral deferral) {
        this.retries = retries;
        this.deferral = deferral;
    }

    /** The outcome of a lock request whose locks are held. The entry's keys must not respect these locks during the call. */
    LockOutcome.Builder grant(LockRequest request, EntryBuilder entry) {
        var keys = entry.keys();
        var outcome = LockOutcome.newBuilder().setStatus(LockOutcome.Status.GRANTED);
        keys.begin(Integer.MAX_VALUE);
        keys.tick();
        outcome.setTimeMicros(keys.readTime())
                .setRevision(keys.revision())
                .setSeal(entry.sealLevel())
                .setMayHoldCollections(keys.mayHoldCollections());
        keys.rows().growthRejection().ifPresent(outcome::setGrowthRejection);
        keys.following().ifPresent(outcome::setFollowing);
        request.getWatchedList().forEach(watched -> outcome.addChanged(mayHaveChanged(watched, keys)));
        addRows(request, keys.rows(), outcome);
        keys.rollBack();
        for (var probe : request.getSessionsList()) {
            outcome.addKnownOutcomes(retries.respond(probe.getStamp(), probe.getKeysChecksum(), entry.timestampMillis())
                    .map(UnsafeByteOperations::unsafeWrap)
                    .orElse(ByteString.EMPTY));
        }
        return outcome;
    }

    private static boolean mayHaveChanged(WatchedKey watched, WriteView keys) {
        try {
            return keys.mayHaveChanged(watched);
        } catch (MeteredRows.LimitExceeded | WorkMemory.Exhausted | WrongPartition unknown) {
            // The lock request must not fail, because it may already have applied a write set. So report the key as
            // changed, which is always safe: it only aborts the EXEC.
            return true;
        }
    }

    private void addRows(LockRequest request, MeteredRows rows, LockOutcome.Builder outcome) {
        long bytes = 0;
        for (int i = 0; i < request.getKeysCount() && bytes < MAX_ROWS_BYTES; i++) {
            byte[] rowKey = RowLayout.value(request.getKeys(i));
            byte[] row;
            try {
                row = deferral.withoutWaiting(() -> {
                    byte[] stored = rows.get(rowKey);
                    return stored == null ? new byte[0] : stored;
                });
            } catch (RowReader.NotCached cold) {
                continue;
            } catch (MeteredRows.LimitExceeded | WorkMemory.Exhausted busy) {
                // Leave out the remaining rows. They are optional: the coordinator fetches any row that it lacks.
                return;
            }
            bytes += rowKey.length + row.length;
            if (row.length <= MAX_ROW_BYTES) {
                outcome.addRows(SnapshotRow.newBuilder()
                        .setKey(UnsafeByteOperations.unsafeWrap(rowKey))
                        .setRow(UnsafeByteOperations.unsafeWrap(row)));
            }
        }
    }
}
