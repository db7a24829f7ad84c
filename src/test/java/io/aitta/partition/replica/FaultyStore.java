package io.aitta.partition.replica;

import com.google.common.collect.Iterables;
import com.google.common.reflect.Reflection;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.kv.ReadTime;
import io.aitta.kv.rows.DecodedEntry;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.LockedKeys;
import io.aitta.partition.replica.retention.Checkpointer;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.StoredRequest;
import io.aitta.redis.DataCommands;
import io.aitta.storage.rocksdb.Planted;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.Store;
import java.lang.reflect.InvocationTargetException;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;

/** The store as replicas see it if a planted bug breaks one rule of splits or checkpoints. */
final class FaultyStore {
    private FaultyStore() {}

    static Store of(Store real, ShellBug planted) {
        return switch (planted) {
            case CHILD_VOTES_BEFORE_FLUSH -> withFlushes(real, real::flush, () -> {});
            case PURGES_BEFORE_WRITE_BACK -> withFlushes(real, () -> Planted.flushWithoutDirtyRows(real), real::flush);
            case CHILD_STARTS_BEFORE_SPLIT ->
                replace(Store.class, real, "find", arguments -> Optional.of(real.replica((PartitionId) arguments[0])));
            case CHILD_FORGETS_SESSIONS ->
                replace(Store.class, real, "replica", arguments -> withoutSessions(real, (PartitionId) arguments[0]));
            case CHILD_FORGETS_REQUEST_IDS ->
                replace(Store.class, real, "replica", arguments -> withoutRequests(real, (PartitionId) arguments[0]));
            case COORDINATOR_IGNORES_REQUEST_IDS ->
                replace(
                        Store.class,
                        real,
                        "replica",
                        arguments -> hidingRequestsFromCoordinator(real.replica((PartitionId) arguments[0])));
            case READS_IGNORE_LOCKS ->
                replace(
                        Store.class,
                        real,
                        "replica",
                        arguments -> ignoringLocks(real.replica((PartitionId) arguments[0])));
            case FORGETS_REJECTIONS ->
                replace(
                        Store.class,
                        real,
                        "replica",
                        arguments -> withoutRejections(real.replica((PartitionId) arguments[0])));
            case FAILOVER_LOSES_LOCKS, MOVE_LOSES_LOCKS ->
                replace(
                        Store.class,
                        real,
                        "replica",
                        arguments -> losingLocks(real.replica((PartitionId) arguments[0])));
            case READS_EXPIRE_BY_THE_CLOCK ->
                replace(
                        Store.class,
                        real,
                        "replica",
                        arguments -> ignoringLoggedTime(real.replica((PartitionId) arguments[0])));
            case TORN_SNAPSHOT ->
                replace(Store.class, real, "replica", arguments -> pinningTooEarly(real, (PartitionId) arguments[0]));
            case RANGE_MISSES_LOCKED_INSERT ->
                replace(
                        Store.class,
                        real,
                        "replica",
                        arguments -> ignoringLockedInserts(real.replica((PartitionId) arguments[0])));
            default -> real;
        };
    }

    private static Store withFlushes(Store real, Runnable ofCheckpoints, Runnable others) {
        return replace(Store.class, real, "flush", none -> {
            boolean isCheckpoint = StackWalker.getInstance()
                    .walk(frames ->
                            frames.anyMatch(frame -> frame.getClassName().equals(Checkpointer.class.getName())));
            (isCheckpoint ? ofCheckpoints : others).run();
            return null;
        });
    }

    @SuppressWarnings("unchecked")
    private static ReplicaStore ignoringLocks(ReplicaStore real) {
        return replace(
                ReplicaStore.class,
                real,
                "get",
                arguments -> real.get(
                        (List<GetOperation>) arguments[0],
                        DataCommands.TABLE,
                        (ReadTime) arguments[2],
                        LockedKeys.NONE,
                        (Runnable) arguments[4]));
    }

    @SuppressWarnings("unchecked")
    private static ReplicaStore ignoringLockedInserts(ReplicaStore real) {
        return replace(ReplicaStore.class, real, "get", arguments -> {
            var locks = ((LockedKeys) arguments[3]).message();
            var existing =
                    Iterables.filter(locks.getKeysList(), key -> real.rows().get(RowLayout.value(key)) != null);
            return real.get(
                    (List<GetOperation>) arguments[0],
                    DataCommands.TABLE,
                    (ReadTime) arguments[2],
                    new LockedKeys(
                            locks.toBuilder().clearKeys().addAllKeys(existing).build()),
                    (Runnable) arguments[4]);
        });
    }

    /** Partition 0 pins correctly, so that the snapshot is torn, and not only stale. */
    private static ReplicaStore pinningTooEarly(Store store, PartitionId id) {
        var real = store.replica(id);
        var early = new ArrayDeque<ReplicaStore.PinnedState>();
        var applying = replace(ReplicaStore.class, real, "apply", arguments -> {
            var entry = (DecodedEntry) arguments[2];
            var effects = entry.effects();
            if (effects.hasAppliedWrites()
                    && effects.getPinsList().stream().anyMatch(pin -> pin.getLifetimeMillis() > 0)
                    && early.isEmpty()) {
                early.add(real.pin());
            }
            real.apply((Long) arguments[0], (Long) arguments[1], entry);
            return null;
        });
        return id.partition() == 0
                ? real
                : replace(ReplicaStore.class, applying, "pin", none -> early.isEmpty() ? real.pin() : early.remove());
    }

    @SuppressWarnings("unchecked")
    private static ReplicaStore ignoringLoggedTime(ReplicaStore real) {
        return replace(
                ReplicaStore.class,
                real,
                "get",
                arguments -> real.get(
                        (List<GetOperation>) arguments[0],
                        DataCommands.TABLE,
                        ReadTime.at(((ReadTime) arguments[2]).millis()),
                        (LockedKeys) arguments[3],
                        (Runnable) arguments[4]));
    }

    /** The locks are hidden only from the {@link Proposer}, which reads the apply state when it begins a term. */
    private static ReplicaStore losingLocks(ReplicaStore real) {
        return replace(ReplicaStore.class, real, "applyState", none -> {
            var state = real.applyState();
            boolean isNewPrimary = LockedKeys.holdsAny(state.getLocks())
                    && StackWalker.getInstance()
                            .walk(frames -> frames.limit(8)
                                    .anyMatch(frame -> frame.getMethodName().equals("evaluatorFor")));
            return isNewPrimary ? state.toBuilder().clearLocks().build() : state;
        });
    }

    private static ReplicaStore withoutSessions(Store store, PartitionId id) {
        var real = store.replica(id);
        return id.partition() == 0
                ? real
                : replace(ReplicaStore.class, real, "rows", none -> hideSessions(real.rows()));
    }

    private static ReplicaStore withoutRequests(Store store, PartitionId id) {
        var real = store.replica(id);
        return id.partition() == 0
                ? real
                : replace(ReplicaStore.class, real, "rows", none -> hideRequests(real.rows()));
    }

    private static ReplicaStore withoutRejections(ReplicaStore real) {
        return replace(ReplicaStore.class, real, "rows", none -> {
            var rows = real.rows();
            return replace(RowReader.class, rows, "get", arguments -> {
                byte[] key = (byte[]) arguments[0];
                byte[] row = rows.get(key);
                boolean isRejection = row != null
                        && RowLayout.typeOf(key) == RowLayout.REQUEST
                        && Operations.isRejection(rows.parse(StoredRequest.parser(), row)
                                .getOutcome()
                                .toByteArray());
                return isRejection ? null : row;
            });
        });
    }

    private static RowReader hideRequests(RowReader rows) {
        return replace(RowReader.class, rows, "get", arguments -> {
            byte[] key = (byte[]) arguments[0];
            return RowLayout.typeOf(key) == RowLayout.REQUEST ? null : rows.get(key);
        });
    }

    @SuppressWarnings("unchecked")
    private static ReplicaStore hidingRequestsFromCoordinator(ReplicaStore real) {
        return replace(
                ReplicaStore.class,
                real,
                "get",
                arguments -> real.get(
                        ((List<GetOperation>) arguments[0])
                                .stream().map(FaultyStore::withOtherRequests).toList(),
                        DataCommands.TABLE,
                        (ReadTime) arguments[2],
                        (LockedKeys) arguments[3],
                        (Runnable) arguments[4]));
    }

    private static GetOperation withOtherRequests(GetOperation get) {
        var other = get.toBuilder();
        for (int i = 0; i < get.getRows().getKeysCount(); i++) {
            var key = get.getRows().getKeys(i);
            if (RowLayout.typeOf(key.toByteArray()) == RowLayout.REQUEST) {
                other.getRowsBuilder().setKeys(i, key.concat(key));
            }
        }
        return other.build();
    }

    private static RowReader hideSessions(RowReader rows) {
        return Reflection.newProxy(
                RowReader.class,
                (proxy, method, arguments) ->
                        method.getName().equals("visit") && RowLayout.typeOf((byte[]) arguments[0]) == RowLayout.SESSION
                                ? false
                                : method.invoke(rows, arguments));
    }

    static <T> T replace(Class<T> type, T real, String name, Function<Object[], Object> replacement) {
        return Reflection.newProxy(type, (proxy, method, arguments) -> {
            try {
                return method.getName().equals(name) ? replacement.apply(arguments) : method.invoke(real, arguments);
            } catch (InvocationTargetException failure) {
                throw failure.getCause();
            }
        });
    }
}
