package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.AppendRequest;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.IncrementRequest;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.TransactionRequest;

/** Encodes requests of the gRPC API as a node sends them to the primary. A session may be null. */
public final class TestOperations {
    private TestOperations() {}

    /** @param condition null: none */
    public static byte[] set(
            ByteString key,
            ByteString value,
            long timeToLiveMillis,
            Condition condition,
            boolean returnPrevious,
            SessionStamp session) {
        var set = SetRequest.newBuilder()
                .setKey(key)
                .setValue(value)
                .setTimeToLiveMillis(timeToLiveMillis)
                .setReturnPrevious(returnPrevious);
        return Operations.encode(
                Operation.newBuilder().setSet(condition == null ? set : set.setCondition(condition)), session);
    }

    public static byte[] append(
            ByteString key, ByteString value, long defaultTimeToLiveMillis, int maxValueBytes, SessionStamp session) {
        var append = AppendRequest.newBuilder().setKey(key).setValue(value);
        return Operations.encode(inTable(defaultTimeToLiveMillis, maxValueBytes).setAppend(append), session);
    }

    public static byte[] increment(ByteString key, long amount, long defaultTimeToLiveMillis, SessionStamp session) {
        var increment = IncrementRequest.newBuilder().setKey(key).setAmount(amount);
        return Operations.encode(inTable(defaultTimeToLiveMillis, 0).setIncrement(increment), session);
    }

    /** @param timeToLiveMillis 0: the request is Persist */
    public static byte[] expire(ByteString key, long timeToLiveMillis, SessionStamp session) {
        var operation = Operation.newBuilder();
        if (timeToLiveMillis == 0) {
            operation.getPersistBuilder().setKey(key);
        } else {
            operation.getExpireBuilder().setKey(key).setTimeToLiveMillis(timeToLiveMillis);
        }
        return Operations.encode(operation, session);
    }

    static byte[] transaction(int maxValueBytes, TransactionRequest transaction) {
        return Operations.encode(inTable(0, maxValueBytes).setTransaction(transaction), null);
    }

    private static Operation.Builder inTable(long defaultTimeToLiveMillis, int maxValueBytes) {
        return Operation.newBuilder()
                .setTable(TableSettings.newBuilder()
                        .setDefaultTimeToLiveMillis(defaultTimeToLiveMillis)
                        .setMaxValueBytes(maxValueBytes));
    }
}
