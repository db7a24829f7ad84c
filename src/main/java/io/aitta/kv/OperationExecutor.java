package io.aitta.kv;

import io.aitta.common.SizeLimits;
import io.aitta.proto.record.v1.DeleteOperation;
import io.aitta.proto.record.v1.DeleteOutcome;
import io.aitta.proto.record.v1.DeleteRangeOperation;
import io.aitta.proto.record.v1.DeleteRangeOutcome;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RemoveExpiredOperation;
import io.aitta.proto.record.v1.RemoveExpiredOutcome;
import io.aitta.proto.record.v1.SetOperation;
import io.aitta.proto.record.v1.SetOutcome;
import io.aitta.proto.v1.ErrorReason;

/** Applies one operation, by itself or as part of a transaction. */
final class OperationExecutor {
    private final WriteSet writeSet;
    private final KeyWrites writes;

    OperationExecutor(WriteSet writeSet) {
        this.writeSet = writeSet;
        writes = new KeyWrites(writeSet);
    }

    /** Applies an operation to the write set. If the outcome is a rejection, the write set stays as it was. */
    Outcome apply(Operation operation) {
        var outcome = Outcome.newBuilder();
        try {
            writeSet.reads().requireValues(operation);
            switch (operation.getKindCase()) {
                case SET -> outcome.setSet(set(operation.getSet()));
                case DELETE -> outcome.setDelete(delete(operation.getDelete()));
                case TRANSACTION ->
                    outcome.setTransaction(
                            new TransactionExecutor(writeSet, writes, this).run(operation.getTransaction()));
                case APPEND -> outcome.setAppend(writes.append(operation.getAppend()));
                case INCREMENT -> outcome.setIncrement(writes.increment(operation.getIncrement()));
                case EXPIRE -> outcome.setExpire(writes.expire(operation.getExpire()));
                case DELETE_RANGE -> outcome.setDeleteRange(deleteRange(operation.getDeleteRange()));
                case REMOVE_EXPIRED -> outcome.setRemoveExpired(removeExpired(operation.getRemoveExpired()));
                case HASH_SET -> outcome.setHashSet(writes.setFields(operation.getHashSet()));
                case HASH_DELETE -> outcome.setHashDelete(writes.deleteFields(operation.getHashDelete()));
                case MOVE -> outcome.setMove(writes.move(operation.getMove()));
                case GET -> outcome.setGet(get(operation.getGet()));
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
            var current = writeSet.current(set.getKey());
            if (set.getReturnPrevious()) {
                KeyWrites.valueOf(current);
                current.ifPresent(outcome::setPrevious);
            }
            if (set.hasCondition() && !Conditions.holds(set.getCondition(), current)) {
                return outcome.setNotApplied(true)
                        .setVersion(Conditions.versionOf(current))
                        .build();
            }
        }
        writes.set(set);
        return outcome.setVersion(writeSet.version()).build();
    }

    private DeleteOutcome delete(DeleteOperation delete) throws Rejected {
        var current = writeSet.current(delete.getKey());
        var outcome = DeleteOutcome.newBuilder().setExisted(current.isPresent());
        if (delete.getReturnPrevious()) {
            KeyWrites.valueOf(current);
            current.ifPresent(outcome::setPrevious);
        }
        if (!delete.hasCondition() || Conditions.holds(delete.getCondition(), current)) {
            writes.delete(delete.getKey());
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
        writeSet.removeRange(span);
        return DeleteRangeOutcome.newBuilder().setVersion(writeSet.version()).build();
    }

    private RemoveExpiredOutcome removeExpired(RemoveExpiredOperation removeExpired) {
        int mostLookedAt = Math.min(removeExpired.getLimit(), writeSet.due());
        int lookedAt = 0;
        int removed = 0;
        while (lookedAt < mostLookedAt && writeSet.changedBytes() <= SizeLimits.ENTRY_CHANGES) {
            lookedAt++;
            if (writeSet.removeNextDue()) {
                removed++;
            }
        }
        return RemoveExpiredOutcome.newBuilder()
                .setRemoved(removed)
                .setLookedAt(lookedAt)
                .build();
    }

    private GetOutcome get(GetOperation get) throws Rejected {
        var outcome = writeSet.current(get.getKey())
                .map(value -> FieldReads.outcome(get, value, writeSet.fields(get.getKey())))
                .orElse(GetOutcome.getDefaultInstance());
        if (outcome.getSerializedSize() > TransactionExecutor.MAX_RESULT_BYTES) {
            throw new Rejected(
                    ErrorReason.RESPONSE_TOO_LARGE,
                    "the fields have more than " + TransactionExecutor.MAX_RESULT_BYTES + " bytes; get fewer");
        }
        return outcome;
    }
}
