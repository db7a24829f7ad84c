package io.aitta.core.kv;

import io.aitta.core.Sizes;
import io.aitta.proto.record.v1.TransactionOperation;
import io.aitta.proto.record.v1.TransactionOutcome;
import io.aitta.proto.record.v1.TransactionWrite;
import io.aitta.proto.record.v1.WriteResult;
import java.util.List;

/**
 * Runs a transaction: first its comparisons, then its writes. Each write sees the earlier ones, and all have the same version. If
 * one of the writes is refused, the whole transaction is undone. A transaction can also contain complete operations. If one of
 * these is refused, the others are still done.
 */
final class TransactionRun {
    /**
     * The maximum size of the results of all writes together. This is enough for one value of maximum size and a few thousand
     * results without a value. A session row with such an outcome still fits into one message between nodes.
     */
    static final int MAX_RESULT_BYTES = 640 << 10;

    private final Draft draft;
    private final KeyWrites writes;
    private final OperationRun operations;
    private final TransactionOutcome.Builder outcome = TransactionOutcome.newBuilder();
    private long resultBytes;

    TransactionRun(Draft draft, KeyWrites writes, OperationRun operations) {
        this.draft = draft;
        this.writes = writes;
        this.operations = operations;
    }

    TransactionOutcome run(TransactionOperation transaction) throws Refused {
        boolean succeeded = true;
        for (var compare : transaction.getComparesList()) {
            succeeded &= Conditions.holds(compare, draft.current(compare.getKey()));
        }
        outcome.setSucceeded(succeeded);
        draft.begin();
        try {
            if (succeeded) {
                write(transaction.getThenWritesList(), "then");
                operate(transaction);
            } else {
                write(transaction.getElseWritesList(), "else");
            }
        } catch (Refused refused) {
            draft.rollBack();
            throw refused;
        }
        draft.commit();
        if (draft.hasWritten()) {
            outcome.setVersion(draft.version());
        }
        return outcome.build();
    }

    private void write(List<TransactionWrite> chosen, String which) throws Refused {
        for (int i = 0; i < chosen.size(); i++) {
            try {
                var result = write(chosen.get(i));
                outcome.addResults(result);
                requireRoom(result.getSerializedSize());
            } catch (Refused refused) {
                throw refused.in("operation " + i + " of the " + which + " operations");
            }
        }
    }

    private void operate(TransactionOperation transaction) throws Refused {
        for (var operation : transaction.getOperationsList()) {
            var became = operations.apply(operation);
            outcome.addOutcomes(became);
            requireRoom(became.getSerializedSize());
        }
    }

    private void requireRoom(int moreResultBytes) throws Refused {
        resultBytes += moreResultBytes;
        if (resultBytes > MAX_RESULT_BYTES) {
            throw new Refused(
                    RefusalReason.RESPONSE_TOO_LARGE,
                    "the results of the transaction have more than " + MAX_RESULT_BYTES + " bytes; get less");
        }
        draft.reads().requireFewFieldBytes();
        if (draft.changedBytesSinceBegin() > Sizes.TRANSACTION_CHANGES) {
            throw new Refused(
                    RefusalReason.REQUEST_TOO_LARGE,
                    "the transaction would write more than " + Sizes.TRANSACTION_CHANGES
                            + " bytes, each value counted as often as it changes; divide it");
        }
    }

    private WriteResult write(TransactionWrite write) throws Refused {
        var key = OperationKeys.keyOf(write);
        var before = draft.current(key);
        var result = WriteResult.newBuilder().setExisted(before.isPresent());
        switch (write.getKindCase()) {
            case SET -> writes.set(write.getSet());
            case DELETE -> writes.delete(key);
            case APPEND -> result.setLength(writes.append(write.getAppend()).getLength());
            case INCREMENT ->
                result.setNumber(writes.increment(write.getIncrement()).getValue());
            case EXPIRE -> writes.expire(write.getExpire());
            case GET -> {
                KeyWrites.valueOf(before);
                before.ifPresent(result::setValue);
            }
            case KIND_NOT_SET -> throw new AssertionError("a write without a kind is refused before");
        }
        return result.setVersion(draft.versionOf(key)).build();
    }
}
