package io.aitta.kv;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.kv.leases.LeaseWrites;
import io.aitta.kv.leases.MutexWrites;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Protos;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.DeleteRangeOutcome;
import io.aitta.proto.record.v1.LeaseOperation;
import io.aitta.proto.record.v1.MutexOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Operation.KindCase;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.RedisReply;
import java.io.IOException;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiFunction;
import java.util.function.BiPredicate;
import java.util.function.Predicate;

/**
 * What the primary knows about one kind of {@link Operation}, and the table of all kinds: each {@link GrpcWrite}, Redis
 * commands, and the internal operations of nodes, such as the removal of expired keys.
 *
 * @param keys returns the keys of an operation, which must be complete
 * @param adds whether an operation can make the data larger
 * @param isComplete whether an operation has all required fields
 */
record OperationType(
        BiFunction<Operation, CommandTable, List<ByteString>> keys,
        BiPredicate<Operation, CommandTable> adds,
        BiPredicate<Operation, CommandTable> isComplete,
        Action action) {
    /** The maximum number of entries of the expiry index that one operation may check. */
    static final int MAX_LOOKED_AT = 10_000;

    /**
     * Runs an operation and fills in its outcome. The caller must roll back after a rejection, because a transaction
     * may already have written.
     */
    @FunctionalInterface
    interface Action {
        void run(Operation operation, CommandTable commands, WriteView keys, Outcome.Builder outcome) throws Rejected;
    }

    /** Stands for the action of an operation that the evaluator handles itself, without a view of the keys. */
    private static final Action OF_EVALUATOR = (operation, commands, keys, outcome) -> {
        throw new AssertionError("the evaluator handles " + operation.getKindCase());
    };

    private static final Map<KindCase, OperationType> TYPES = new EnumMap<>(KindCase.class);

    static {
        KeyWrites.ALL.forEach(write -> TYPES.put(write.kind(), write.type()));
        TYPES.put(
                KindCase.REDIS,
                new OperationType(
                        (operation, commands) -> operation.getRedis().getCommandsList().stream()
                                .flatMap(command -> commands.keysOf(command).stream())
                                .toList(),
                        // Putting back a popped element is allowed on a nearly full disk, or the element would be lost.
                        (operation, commands) -> !operation.hasPutBack() && commands.adds(operation.getRedis()),
                        (operation, commands) -> commands.isComplete(operation.getRedis())
                                && !(operation.hasWait() && operation.getRedis().getTransaction()),
                        (operation, commands, keys, outcome) -> {
                            if (operation.hasPutBack()) {
                                putBack(operation, commands, keys, outcome);
                            } else {
                                commands.run(operation, keys, outcome);
                            }
                        }));
        TYPES.put(
                KindCase.LEASE,
                new OperationType(
                        (operation, commands) -> LeaseWrites.keysOf(operation.getLease()),
                        (operation, commands) -> operation.getLease().hasCreate()
                                || operation.getLease().hasGrant(),
                        (operation, commands) ->
                                operation.getLease().getStepCase() != LeaseOperation.StepCase.STEP_NOT_SET,
                        (operation, commands, keys, outcome) ->
                                outcome.setLease(new LeaseWrites(keys, keys.leaseTimers(), keys.writes()::onCommit)
                                        .run(operation.getLease()))));
        TYPES.put(
                KindCase.MUTEX,
                new OperationType(
                        (operation, commands) -> MutexWrites.keysOf(operation.getMutex()),
                        (operation, commands) -> operation.getMutex().getStep() == MutexOperation.Step.ACQUIRE
                                || operation.getMutex().getStep() == MutexOperation.Step.TRY_ACQUIRE,
                        (operation, commands) -> !operation.getMutex().getKey().isEmpty(),
                        (operation, commands, keys, outcome) -> outcome.setMutex(
                                new MutexWrites(keys, keys.leaseTimers(), keys.writes()::onCommit, operation.getMutex())
                                        .run())));
        // An unbounded range is valid and covers all keys.
        addKeyless(
                KindCase.DELETE_RANGE,
                operation -> true,
                (operation, commands, keys, outcome) -> deleteRange(operation, keys, outcome));
        addKeyless(
                KindCase.REMOVE_EXPIRED,
                OperationType::hasValidLimit,
                (operation, commands, keys, outcome) -> removeExpired(operation, keys, outcome));
        addKeyless(
                KindCase.MARKER,
                operation -> !operation.getMarker().isEmpty(),
                (operation, commands, keys, outcome) -> outcome.setMarker(true));
        addKeyless(
                KindCase.PIN,
                operation -> !operation.getPin().getPin().getName().isEmpty(),
                (operation, commands, keys, outcome) -> Pins.run(operation.getPin(), keys, outcome));
        addKeyless(
                KindCase.CANCEL, operation -> !operation.getCancel().getLane().isEmpty(), OF_EVALUATOR);
        addKeyless(KindCase.POLL, operation -> !operation.getPoll().getLane().isEmpty(), OF_EVALUATOR);
        addKeyless(KindCase.LOCK, operation -> operation.getLock().hasTurn(), OF_EVALUATOR);
        addKeyless(
                KindCase.UNLOCK_WANTED,
                operation -> true,
                (operation, commands, keys, outcome) -> outcome.setMarker(true));
        addKeyless(
                KindCase.WAKE_UP_USED,
                operation -> true,
                (operation, commands, keys, outcome) -> outcome.setCanceled(true));
        addKeyless(KindCase.RUN, operation -> true, OF_EVALUATOR);
        addKeyless(KindCase.SEAL, operation -> true, OF_EVALUATOR);
        TYPES.put(
                KindCase.OPEN,
                keyless(
                        (operation, commands) ->
                                operation.getOpen().getCommandsList().stream().allMatch(commands::isComplete),
                        OF_EVALUATOR));
        addKeyless(KindCase.KIND_NOT_SET, operation -> false, OF_EVALUATOR);
    }

    private static void addKeyless(KindCase kind, Predicate<Operation> isComplete, Action action) {
        TYPES.put(kind, keyless((operation, commands) -> isComplete.test(operation), action));
    }

    private static OperationType keyless(BiPredicate<Operation, CommandTable> isComplete, Action action) {
        return new OperationType(
                (operation, commands) -> List.of(), (operation, commands) -> false, isComplete, action);
    }

    static OperationType of(Operation operation) {
        return requireNonNull(TYPES.get(operation.getKindCase()));
    }

    /** Whether {@link #action} may be run. Otherwise the operation has no trial either. */
    boolean hasAction() {
        return action != OF_EVALUATOR;
    }

    /** Empty if the bytes are not a complete operation. */
    static Optional<Operation> decode(byte[] encoded, CommandTable commands) {
        return decode(encoded, commands, Operation.newBuilder());
    }

    /** @param scratch is cleared and used. A caller that decodes many operations saves a sixth of the garbage with it */
    static Optional<Operation> decode(byte[] encoded, CommandTable commands, Operation.Builder scratch) {
        try {
            Protos.merge(scratch.clear(), encoded);
        } catch (IOException malformed) {
            return Optional.empty();
        }
        var operation = scratch.build();
        return of(operation).isComplete.test(operation, commands) ? Optional.of(operation) : Optional.empty();
    }

    /**
     * Puts back elements that a blocking pop has taken but its client did not get. If the pop has emptied the key, the
     * key is created again with its former expiry time, unless that time has passed.
     */
    private static void putBack(Operation operation, CommandTable commands, WriteView keys, Outcome.Builder outcome)
            throws Rejected {
        var key = commands.keysOf(operation.getRedis().getCommands(0)).get(0);
        long expiresAtMillis = operation.getPutBack().getExpiresAtMillis();
        if (expiresAtMillis == 0 || keys.get(key).isPresent()) {
            commands.run(operation, keys, outcome);
        } else if (Expiry.hasPassed(expiresAtMillis, keys.nowMillis())) {
            outcome.setRedis(RedisReply.newBuilder().setKind(RedisReply.Kind.INTEGER));
        } else {
            commands.run(operation, keys, outcome);
            keys.expire(key, expiresAtMillis);
        }
    }

    private static void deleteRange(Operation operation, WriteView keys, Outcome.Builder outcome) {
        var span = new KeySpan(
                operation.getDeleteRange().getFrom(), operation.getDeleteRange().getTo());
        var deleted = DeleteRangeOutcome.newBuilder();
        if (!span.isEmpty()) {
            keys.deleteRange(span);
            deleted.setVersion(keys.version());
        }
        outcome.setDeleteRange(deleted);
    }

    private static boolean hasValidLimit(Operation operation) {
        int limit = operation.getRemoveExpired().getLimit();
        return limit >= 1 && limit <= MAX_LOOKED_AT;
    }

    private static void removeExpired(Operation operation, WriteView keys, Outcome.Builder outcome) {
        outcome.setRemoveExpired(
                ExpiryRemoval.run(keys, operation.getRemoveExpired().getLimit()));
    }
}
