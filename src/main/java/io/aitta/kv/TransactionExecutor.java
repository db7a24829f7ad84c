package io.aitta.kv;

import io.aitta.common.SizeLimits;
import io.aitta.proto.record.v1.TransactionOperation;
import io.aitta.proto.record.v1.TransactionOutcome;
import io.aitta.proto.record.v1.TransactionWrite;
import io.aitta.proto.record.v1.WriteResult;
import java.util.List;

/**
 * Runs a transaction: first its comparisons, then its writes. Each write sees the earlier ones, and all have the same
 * version. If one of the writes is rejected, the whole transaction is undone.
 */
final class TransactionExecutor {

    private final KeySpace keys;
    private final KeyWrites writes;
    
    private final TransactionOutcome.Builder outcome = TransactionOutcome.newBuilder();
    private long resultBytes;

    TransactionExecutor(KeySpace keys, KeyWrites writes) {
        this.keys = keys;
        this.writes = writes;
        
    }

    TransactionOutcome run(TransactionOperation transaction) throws Rejected {
        boolean succeeded = true;
        for (var compare : transaction.getComparesList()) {
            succeeded &= Conditions.holds(compare, keys.get(compare.getKey()));
        }
        outcome.setSucceeded(succeeded);
        if (succeeded) {
            write(transaction.getThenWritesList(), "then");
            
        } else {
            write(transaction.getElseWritesList(), "else");
        }
        if (keys.hasWritten()) {
            outcome.setVersion(keys.version());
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



    private void requireCapacity(int moreResultBytes) throws Rejected {
        resultBytes += moreResultBytes;
        if (resultBytes > SizeLimits.OUTCOME) {
            throw Rejected.resultsTooLarge();
        }
    }

    private WriteResult write(TransactionWrite write) throws Rejected {
        var key = OperationKeys.keyOf(write);
        var before = keys.get(key);
        var result = WriteResult.newBuilder().setExisted(before.isPresent());
        switch (write.getKindCase()) {
            case SET -> writes.set(write.getSet());
            case DELETE -> keys.delete(key);
            case APPEND -> result.setLength(writes.append(write.getAppend()).getLength());
            case INCREMENT ->
                result.setNumber(writes.increment(write.getIncrement()).getValue());
            case EXPIRE -> writes.expire(write.getExpire());
            case GET -> {
                Strings.valueOf(before);
                before.ifPresent(result::setValue);
            }
            case KIND_NOT_SET -> throw new AssertionError("a write without a kind is rejected earlier");
        }
        return result.setVersion(keys.versionOf(key)).build();
    }
}
