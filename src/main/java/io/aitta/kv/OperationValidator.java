package io.aitta.kv;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.kv.redis.DataCommands;
import io.aitta.proto.record.v1.Compare;
import io.aitta.proto.record.v1.Condition;
import io.aitta.proto.record.v1.HashField;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.RemoveExpiredOperation;
import io.aitta.proto.record.v1.TransactionOperation;
import io.aitta.proto.record.v1.TransactionWrite;
import java.util.Optional;

/** Checks whether bytes are an operation that can be applied: they decode, and no required field is missing. */
final class OperationValidator {
    /** The maximum number of entries of the expiry index that one operation may check. */
    static final int MAX_LOOKED_AT = 10_000;

    private OperationValidator() {}

    /** Empty if the bytes are not an operation that can be applied. */
    static Optional<Operation> decode(ByteString bytes) {
        try {
            return Optional.of(Protos.parse(Operation.parser(), bytes)).filter(OperationValidator::isComplete);
        } catch (InvalidProtocolBufferException e) {
            return Optional.empty();
        }
    }

    private static boolean isComplete(Operation operation) {
        boolean hasKey = !OperationKeys.keyOf(operation).isEmpty();
        return switch (operation.getKindCase()) {
            case SET -> {
                var set = operation.getSet();
                yield hasKey && (!set.hasCondition() || isComplete(set.getCondition()));
            }
            case DELETE -> {
                var delete = operation.getDelete();
                yield hasKey && (!delete.hasCondition() || isComplete(delete.getCondition()));
            }
            case TRANSACTION -> isComplete(operation.getTransaction());
            case APPEND, INCREMENT, EXPIRE -> hasKey;
            // A range without limits has all keys.
            case DELETE_RANGE -> true;
            case REMOVE_EXPIRED -> isComplete(operation.getRemoveExpired());
            case REDIS -> DataCommands.isComplete(operation.getRedis());
            case HASH_SET ->
                hasKey
                        && operation.getHashSet().getFieldsCount() > 0
                        && operation.getHashSet().getFieldsList().stream().allMatch(HashField::hasValue);
            
            case MARKER -> !operation.getMarker().isEmpty();
            case KIND_NOT_SET -> false;
        };
    }

    private static boolean isComplete(Condition condition) {
        return condition.getKindCase() != Condition.KindCase.KIND_NOT_SET;
    }

    private static boolean isComplete(RemoveExpiredOperation removeExpired) {
        return removeExpired.getLimit() >= 1 && removeExpired.getLimit() <= MAX_LOOKED_AT;
    }

    private static boolean isComplete(TransactionOperation transaction) {
        return transaction.getComparesList().stream()
                        .allMatch(compare -> !compare.getKey().isEmpty()
                                && compare.getExpectedCase() != Compare.ExpectedCase.EXPECTED_NOT_SET)
                && transaction.getThenWritesList().stream().allMatch(OperationValidator::isComplete)
                && transaction.getElseWritesList().stream().allMatch(OperationValidator::isComplete);
    }



    private static boolean isComplete(TransactionWrite write) {
        return !OperationKeys.keyOf(write).isEmpty();
    }
}
