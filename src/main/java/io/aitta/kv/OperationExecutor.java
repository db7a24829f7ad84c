package io.aitta.kv;

import io.aitta.kv.redis.DataCommands;
import io.aitta.proto.record.v1.DeleteRangeOperation;
import io.aitta.proto.record.v1.DeleteRangeOutcome;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RemoveExpiredOperation;
import io.aitta.proto.record.v1.RemoveExpiredOutcome;

/** Dispatches an operation to its implementation. */
final class OperationExecutor {
    private final KeySpace keys;
    private final long sequence;

    /** @param sequence the {@code Published.sequence} of the entry that is being filled */
    OperationExecutor(KeySpace keys, long sequence) {
        this.keys = keys;
        this.sequence = sequence;
    }

    /**
     * Runs an operation. The caller must roll back after a rejection, because a transaction may already have written.
     */
    Outcome apply(Operation operation) {
        var outcome = Outcome.newBuilder();
        var writes = new KeyWrites(keys, operation.getTable());
        try {
            switch (operation.getKindCase()) {
                case SET -> outcome.setSet(writes.set(operation.getSet()));
                case DELETE -> outcome.setDelete(writes.delete(operation.getDelete()));
                case APPEND -> outcome.setAppend(writes.append(operation.getAppend()));
                case INCREMENT -> outcome.setIncrement(writes.increment(operation.getIncrement()));
                case EXPIRE -> outcome.setExpire(writes.expire(operation.getExpire()));
                case PERSIST -> outcome.setPersist(writes.persist(operation.getPersist()));
                case SET_FIELDS -> outcome.setSetFields(writes.setFields(operation.getSetFields()));
                case TRANSACTION ->
                    outcome.setTransaction(new TransactionExecutor(writes).run(operation.getTransaction()));
                case REDIS -> {
                    keys.lookups().clear();
                    outcome.setRedis(DataCommands.run(operation.getRedis(), keys, null))
                            .setHits(keys.lookups().hits())
                            .setMisses(keys.lookups().misses());
                }
                case DELETE_RANGE -> outcome.setDeleteRange(deleteRange(operation.getDeleteRange()));
                case REMOVE_EXPIRED -> outcome.setRemoveExpired(removeExpired(operation.getRemoveExpired()));
                case MARKER -> outcome.setMarker(true);
                case CANCEL, POLL, KIND_NOT_SET ->
                    throw new AssertionError("the evaluator handles " + operation.getKindCase());
            }
        } catch (Rejected rejected) {
            return rejected.outcome();
        }
        return outcome.setPublishedIn(keys.hasPublished() ? sequence : 0).build();
    }

    /** See {@link KeySpace#maxBytes}. */
    static int maxBytes(Operation operation) {
        return KeySpace.maxBytes(operation.hasRedis() ? operation.getRedis().getTable() : operation.getTable());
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
            int fields = keys.deleteDueFields(entry, removeExpired.getLimit() - lookedAt);
            removed += fields == 0 && keys.deleteDue(entry) ? 1 : 0;
            lookedAt += Math.max(1, fields);
            if (lookedAt == removeExpired.getLimit() || keys.shouldYield()) {
                break;
            }
        }
        return RemoveExpiredOutcome.newBuilder()
                .setRemoved(removed)
                .setLookedAt(lookedAt)
                .build();
    }
}
