package io.aitta.kv;

import io.aitta.common.Exceptions;
import io.aitta.common.Invariant;
import io.aitta.kv.redis.scripts.ScriptCall;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.KeyLocked;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.NeedsEvaluator;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.space.WorkMemory;
import io.aitta.kv.space.WrongPartition;
import io.aitta.lua.Limits;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.ReadAttempt;
import io.aitta.proto.record.v1.RedisRequest;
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

    /** Whether a complete request is a script or a transaction that may turn out to be a read. */
    public static boolean isPossible(RedisRequest request) {
        if (!request.getTransaction() && !request.getCommands(0).hasScript()) {
            return false;
        }
        for (var watched : request.getWatchedList()) {
            if (watched.getVersion() == 0) {
                // Only the evaluator's RemovalHistory knows whether a key that was missing at WATCH has existed since.
                return false;
            }
        }
        for (var command : request.getCommandsList()) {
            var definition = DataCommands.definitionOf(command);
            if (!command.hasScript()
                    && (!definition.isRead() || definition.name().equals("time"))) {
                return false;
            }
        }
        return true;
    }

    /**
     * Whether the caller's read level applies to a complete request. Otherwise the request must see the newest state: WATCH
     * compares with that state, and a script that may write decides by what it reads.
     */
    public static boolean mayBeStale(RedisRequest request) {
        if (request.getWatchedCount() > 0) {
            return false;
        }
        for (var command : request.getCommandsList()) {
            var definition = DataCommands.definitionOf(command);
            if (!definition.isRead() && !ScriptCall.isReadOnly(definition, command)) {
                return false;
            }
        }
        return true;
    }

    /**
     * @param operation a Redis request for which an attempt {@link #isPossible}, or a gRPC transaction that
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
            ReadAttempt attempt, MeteredRows rows, long revision, long nowMillis, Consumer<RuntimeException> onBug) {
        try {
            return completed(
                    run(attempt.getOperation(), new ReadView(rows, revision, nowMillis, attempt.getIsStrong())));
        } catch (NeedsEvaluator needed) {
            return declined(needed.mayRecur());
        } catch (WrongPartition foreignKey) {
            return declined(true);
        } catch (Rejected rejected) {
            return completed(rejected.outcome());
        } catch (MeteredRows.LimitExceeded exceeded) {
            return completed(Rejected.outcome(exceeded.reason, exceeded.getMessage()));
        } catch (Limits.Exceeded exceeded) {
            return completed(Rejected.outcome(ErrorReason.REQUEST_TOO_LARGE, Exceptions.messageOf(exceeded)));
        } catch (RowReader.Failure | KeyLocked | WorkMemory.Exhausted | Invariant.Broken failure) {
            throw failure;
        } catch (RuntimeException bug) {
            onBug.accept(bug);
            return completed(Rejected.outcome(ErrorReason.INTERNAL, "the operation failed and had no effect: " + bug));
        }
    }

    private static Outcome run(Operation operation, KeySpace keys) throws Rejected {
        if (!OperationType.of(operation).isComplete().test(operation)) {
            throw new Rejected(ErrorReason.MALFORMED_OPERATION, "the replica does not know the operation");
        }
        if (operation.hasSlots()) {
            WrongPartition.check(SlotRanges.decode(operation.getSlots()), keys.slots());
        }
        var outcome = Outcome.newBuilder();
        if (operation.hasRedis()) {
            OperationType.redis(operation, keys, outcome);
        } else {
            var writes = new KeyWrites(keys, operation.getTable());
            outcome.setTransaction(Transactions.run(writes, operation.getTransaction()));
        }
        return outcome.build();
    }

    private static GetOutcome declined(boolean mayRecur) {
        return GetOutcome.newBuilder().setDeclineMayRecur(mayRecur).build();
    }
}
