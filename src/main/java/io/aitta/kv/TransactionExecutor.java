package io.aitta.kv;

import io.aitta.common.SizeLimits;
import io.aitta.proto.record.v1.TransactionOperation;
import io.aitta.proto.record.v1.TransactionOutcome;
import io.aitta.proto.record.v1.TransactionWrite;
import io.aitta.proto.record.v1.WriteResult;
import io.aitta.proto.v1.ErrorReason;
import java.util.List;

/**
 * Runs a transaction: first its comparisons, then its writes. Each write sees the earlier ones, and all have the same
 * version. If one of the writes is rejected, the whole transaction is undone. A transaction can also contain complete
 * operations. If one of these is rejected, the others are still done.
 */
final class TransactionExecutor {
    /**
     * The maximum size of the results of all writes together. This is enough for one value of maximum size and a few
     * thousand results without a value. A session row with such an outcome still fits into one message between nodes.
     */
    static final int MAX_RESULT_BYTES = 640 << 10;

    private final WriteSet writeSet;
    private final KeyWrites writes;
    private final OperationExecutor operations;
    private final TransactionOutcome.Builder outcome = TransactionOutcome.newBuilder();
    private long resultBytes;

    TransactionExecutor(WriteSet writeSet, KeyWrites writes, OperationExecutor operations) {
        this.writeSet = writeSet;
        this.writes = writes;
        this.operations = operations;
    }

    TransactionOutcome run(TransactionOperation transaction) throws Rejected {
        boolean succeeded = true;
        for (var compare : transaction.getComparesList()) {
            succeeded &= Conditions.holds(compare, writeSet.current(compare.getKey()));
        }
        outcome.setSucceeded(succeeded);
        writeSet.begin();
        try {
            if (succeeded) {
                write(transaction.getThenWritesList(), "then");
                operate(transaction);
            } else {
                write(transaction.getElseWritesList(), "else");
            }
        } catch (Rejected rejected) {
            writeSet.rollBack();
            throw rejected;
        }
        writeSet.commit();
        if (writeSet.hasWritten()) {
            outcome.setVersion(writeSet.version());
        }
        return outcome.build();
    }

    private void write(List<TransactionWrite> chosen, String which) throws Rejected {
        for (int i = 0; i < chosen.size(); i++) {
            try {
                var result = write(chosen.get(i));
                outcome.addResults(result);
                requireCapacity(result.getSerializedSize());
            } catch (Rejected rejected) {
                throw rejected.in("operation " + i + " of the " + which + " operations");
            }
        }
    }

    private void operate(TransactionOperation transaction) throws Rejected {
        for (var operation : transaction.getOperationsList()) {
            var result = operations.apply(operation);
            outcome.addOutcomes(result);
            requireCapacity(result.getSerializedSize());
        }
    }

    private void requireCapacity(int moreResultBytes) throws Rejected {
        resultBytes += moreResultBytes;
        if (resultBytes > MAX_RESULT_BYTES) {
            throw new Rejected(
                    ErrorReason.RESPONSE_TOO_LARGE,
                    "the results of the transaction have more than " + MAX_RESULT_BYTES + " bytes; get less");
        }
        writeSet.reads().requireFewFieldBytes();
        if (writeSet.changedBytesSinceBegin() > SizeLimits.TRANSACTION_CHANGES) {
            throw new Rejected(
                    ErrorReason.REQUEST_TOO_LARGE,
                    "the transaction would write more than " + SizeLimits.TRANSACTION_CHANGES
                            + " bytes, each value counted as often as it changes; divide it");
        }
    }

    private WriteResult write(TransactionWrite write) throws Rejected {
        var key = OperationKeys.keyOf(write);
        var before = writeSet.current(key);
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
            case KIND_NOT_SET -> throw new AssertionError("a write without a kind is rejected earlier");
        }
        return result.setVersion(writeSet.versionOf(key)).build();
    }
}
