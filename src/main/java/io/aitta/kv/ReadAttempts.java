package io.aitta.kv;

import io.aitta.common.Invariant;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.KeyLocked;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.NeedsEvaluator;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.space.WorkMemory;
import io.aitta.kv.space.WrongPartition;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.ReadAttempt;
import io.aitta.proto.v1.ErrorReason;
import java.util.function.Consumer;

/**
 * Runs a script or transaction of one partition as a read: on one snapshot, outside the partition's serial thread, and without
 * a log entry. The replica <em>declines</em> such a read attempt if the request turns out to need the evaluator. The client's node
 * then sends the same operation, with the same random seed, as a write. An attempt is declined if the request
 *
 * <ul>
 *   <li>calls a write command or PUBLISH;
 *   <li>reads TIME, because only a log entry keeps the next primary from showing the same time again;
 *   <li>uses a key of another partition, which takes the coordinator, or the routes after a split;
 *   <li>meets an expired key or field that is still stored. A write that renews the expiry time may be evaluated but not
 *       applied yet, and the key would vanish and then reappear.
 * </ul>
 *
 * <p>An operation that may write must not be attempted once it has been sent as a write, not even by a client's retry. The
 * attempt could report that nothing happened, although the write has taken effect, or still will. Thread-safe.
 */
public final class ReadAttempts {
    private ReadAttempts() {}

    /**
     * @param operation a Redis request that may turn out to be a read, or a gRPC transaction that
     *     {@linkplain Operations#onlyReads only reads}
     * @param isStrong whether the caller sends the attempt as a strong read
     */
    public static GetOperation of(Operation.Builder operation, boolean isStrong) {
        return GetOperation.newBuilder()
                .setAttempt(ReadAttempt.newBuilder().setOperation(operation).setIsStrong(isStrong))
                .build();
    }

    /** The result of an attempt that has run, or was rejected, as the same operation would be as a write. */
    public static GetOutcome completed(Outcome outcome) {
        return GetOutcome.newBuilder().setAttempt(outcome).build();
    }

    /** See {@link Queries}, whose rules for exceptions apply. */
    static GetOutcome serve(
            ReadAttempt attempt,
            CommandTable commands,
            MeteredRows rows,
            long revision,
            ReadTime time,
            Consumer<RuntimeException> onBug) {
        try {
            return completed(
                    run(attempt.getOperation(), commands, new ReadView(rows, revision, time, attempt.getIsStrong())));
        } catch (NeedsEvaluator needed) {
            return declined(needed.mayRecur());
        } catch (WrongPartition foreignKey) {
            return declined(true);
        } catch (Rejected rejected) {
            return completed(rejected.outcome());
        } catch (MeteredRows.LimitExceeded exceeded) {
            return completed(Rejected.outcome(exceeded.reason, exceeded.getMessage()));
        } catch (RowReader.Failure | KeyLocked | WorkMemory.Exhausted | Invariant.Broken failure) {
            throw failure;
        } catch (RuntimeException bug) {
            onBug.accept(bug);
            return completed(Rejected.outcome(ErrorReason.INTERNAL, "the operation failed and had no effect: " + bug));
        }
    }

    private static Outcome run(Operation operation, CommandTable commands, KeySpace keys) throws Rejected {
        if (!OperationType.of(operation).isComplete().test(operation, commands)) {
            throw new Rejected(ErrorReason.MALFORMED_OPERATION, "the replica does not know the operation");
        }
        if (operation.hasSlots()) {
            WrongPartition.check(SlotRanges.decode(operation.getSlots()), keys.slots());
        }
        var outcome = Outcome.newBuilder();
        if (operation.hasRedis()) {
            commands.run(operation, keys, outcome);
        } else {
            var writes = new KeyWrites(keys, operation.getTable(), commands);
            outcome.setTransaction(Transactions.run(writes, operation.getTransaction()));
        }
        return outcome.build();
    }

    private static GetOutcome declined(boolean mayRecur) {
        return GetOutcome.newBuilder().setDeclineMayRecur(mayRecur).build();
    }
}
