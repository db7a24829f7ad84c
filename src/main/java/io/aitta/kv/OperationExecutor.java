package io.aitta.kv;

import io.aitta.kv.redis.DataCommands;
import io.aitta.proto.record.v1.DeleteOperation;
import io.aitta.proto.record.v1.DeleteOutcome;
import io.aitta.proto.record.v1.DeleteRangeOperation;
import io.aitta.proto.record.v1.DeleteRangeOutcome;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RemoveExpiredOperation;
import io.aitta.proto.record.v1.RemoveExpiredOutcome;
import io.aitta.proto.record.v1.SetOperation;
import io.aitta.proto.record.v1.SetOutcome;

/** Applies one operation. */
final class OperationExecutor {
    private final KeySpace keys;
    private final KeyWrites writes;

    OperationExecutor(KeySpace keys) {
        this.keys = keys;
        writes = new KeyWrites(keys);
    }

    /** Runs an operation. If the outcome is a rejection, only a transaction may have written: roll it back. */
    Outcome apply(Operation operation) {
        var outcome = Outcome.newBuilder();
        try {

            switch (operation.getKindCase()) {
                case SET -> outcome.setSet(set(operation.getSet()));
                case DELETE -> outcome.setDelete(delete(operation.getDelete()));
                case TRANSACTION ->
                    outcome.setTransaction(
                            new TransactionExecutor(keys, writes).run(operation.getTransaction()));
                case APPEND -> outcome.setAppend(writes.append(operation.getAppend()));
                case INCREMENT -> outcome.setIncrement(writes.increment(operation.getIncrement()));
                case EXPIRE -> outcome.setExpire(writes.expire(operation.getExpire()));
                case DELETE_RANGE -> outcome.setDeleteRange(deleteRange(operation.getDeleteRange()));
                case REMOVE_EXPIRED -> outcome.setRemoveExpired(removeExpired(operation.getRemoveExpired()));
                case HASH_SET -> outcome.setHashSet(writes.setFields(operation.getHashSet()));
                case REDIS -> outcome.setRedis(DataCommands.run(operation.getRedis(), keys));
                case MARKER -> outcome.setMarker(true);
                case KIND_NOT_SET -> throw new AssertionError("an operation without a kind is rejected earlier");
            }
        } catch (Rejected rejected) {
            return rejected.outcome();
        }
        return outcome.build();
    }

    private SetOutcome set(SetOperation set) throws Rejected {
        var outcome = SetOutcome.newBuilder();
        if (set.hasCondition() || set.getReturnPrevious()) {
            var current = keys.get(set.getKey());
            if (set.getReturnPrevious()) {
                Strings.valueOf(current);
                current.ifPresent(outcome::setPrevious);
            }
            if (set.hasCondition() && !Conditions.holds(set.getCondition(), current)) {
                return outcome.setNotApplied(true)
                        .setVersion(Conditions.versionOf(current))
                        .build();
            }
        }
        writes.set(set);
        return outcome.setVersion(keys.version()).build();
    }

    private DeleteOutcome delete(DeleteOperation delete) throws Rejected {
        var current = keys.get(delete.getKey());
        var outcome = DeleteOutcome.newBuilder().setExisted(current.isPresent());
        if (delete.getReturnPrevious()) {
            Strings.valueOf(current);
            current.ifPresent(outcome::setPrevious);
        }
        if (!delete.hasCondition() || Conditions.holds(delete.getCondition(), current)) {
            keys.delete(delete.getKey());
        } else {
            outcome.setNotApplied(true).setVersion(Conditions.versionOf(current));
        }
        return outcome.build();
    }

    private DeleteRangeOutcome deleteRange(DeleteRangeOperation deleteRange) {
        var span = new KeySpan(deleteRange.getFrom(), deleteRange.getTo());
        if (span.isEmpty()) {
            return DeleteRangeOutcome.getDefaultInstance();
        }
        keys.deleteRange(span);
        return DeleteRangeOutcome.newBuilder().setVersion(keys.version()).build();
    }

    private RemoveExpiredOutcome removeExpired(RemoveExpiredOperation removeExpired) {
        int lookedAt = 0;
        int removed = 0;
        for (var entry : keys.dueEntries(removeExpired.getLimit())) {
            lookedAt++;
            removed += keys.deleteDue(entry) ? 1 : 0;
            if (keys.shouldYield()) {
                break;
            }
        }
        return RemoveExpiredOutcome.newBuilder()
                .setRemoved(removed)
                .setLookedAt(lookedAt)
                .build();
    }


}
