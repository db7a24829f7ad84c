package io.aitta.partition.replica;

import io.aitta.kv.CommandTable;
import io.aitta.kv.Evaluator;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.space.KeyLocked;
import io.aitta.kv.space.LockedKeys;
import io.aitta.partition.replica.requests.PartitionAccess.ReadLevel;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Rows;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.Collections;
import java.util.List;

/**
 * Keeps one replica's reads away from the keys that a transaction across partitions has locked. The coordinator may have
 * committed new values for such keys, and told its client, although the replica still has the old values.
 *
 * <p>Strong reads respect the locks. So do session reads: the client of a transaction has seen the index of the entry that
 * took the locks, so a replica that may serve the client's read has either the locks or the new values. Eventual reads ignore
 * the locks, and may see half a transaction. Thread-safe.
 */
final class ReadLocks {
    private static final GetOutcome UNLOCKED = GetOutcome.newBuilder()
            .setRows(Rows.newBuilder().setIsUnlocked(true))
            .build();

    private final ReplicaStore store;
    private final CommandTable commands;

    /** The locks that a read has last found in the apply state. */
    private volatile LockedKeys cached = LockedKeys.NONE;

    ReadLocks(ReplicaStore store, CommandTable commands) {
        this.store = store;
        this.commands = commands;
    }

    /** The locks as of the applied index. The store has the write sets of all earlier locks. */
    LockedKeys applied() {
        var locks = store.applyState().getLocks();
        var known = cached;
        if (!known.message().equals(locks)) {
            known = new LockedKeys(locks);
            cached = known;
        }
        return known;
    }

    private static boolean respectsLocks(ReadLevel level) {
        return level instanceof ReadLevel.Session session ? session.index() > 0 : ReadLevel.STRONG.equals(level);
    }

    /**
     * Serves reads from one snapshot of the store, as {@link ReplicaStore#get} does. The read is repeated if the locks have
     * changed before it had its snapshot. Otherwise it could see a write that has followed a transaction, and yet miss the
     * transaction.
     *
     * @param nowMillis 0 to see expired keys too
     * @throws KeyLocked if the read must wait for the release of a lock, or go to the primary
     */
    List<GetOutcome> get(List<GetOperation> gets, ReadLevel level, long nowMillis, Runnable onSnapshot) {
        boolean isForCoordinator = !gets.isEmpty() && gets.get(0).hasRows();
        if (!isForCoordinator && !respectsLocks(level)) {
            return store.get(gets, commands, nowMillis, LockedKeys.NONE, onSnapshot);
        }
        boolean isAttempt = !gets.isEmpty() && gets.get(0).hasAttempt();
        while (true) {
            var before = applied();
            if (isForCoordinator
                    && !before.permit(gets.get(0).getRows(), store.applyState().getAppliedTerm())) {
                return Collections.nCopies(gets.size(), UNLOCKED);
            }
            boolean[] hasChanged = {false};
            var outcomes = store.get(
                    gets,
                    commands,
                    nowMillis == 0 ? 0 : isAttempt ? timeAfterLog(nowMillis) : timeAfterWriteSets(nowMillis),
                    isForCoordinator ? LockedKeys.NONE : before,
                    () -> {
                        hasChanged[0] = !store.applyState().getLocks().equals(before.message());
                        onSnapshot.run();
                    });
            if (!hasChanged[0]) {
                return outcomes;
            }
        }
    }

    /**
     * A write set raises the log's time to that of the coordinator, whose clock may be ahead. A key that its transaction
     * has found expired must not reappear for a read.
     */
    long timeAfterWriteSets(long nowMillis) {
        return store.applyState().hasLocks() ? timeAfterLog(nowMillis) : nowMillis;
    }

    /** The time that the evaluator would use. The clock of an earlier primary may have been ahead of this node's. */
    private long timeAfterLog(long nowMillis) {
        long loggedMillis = store.applyState().getTimestampMillis();
        return loggedMillis - nowMillis > Evaluator.MAX_AHEAD_MILLIS ? nowMillis : Math.max(nowMillis, loggedMillis);
    }

    /** Whether a scan or a count of a state with these locks could miss a transaction that has been acknowledged. */
    static boolean holdsBack(LockedKeys locked, Selection selection, ReadLevel level) {
        return respectsLocks(level) && locked.containsAny(selection.span()::contains);
    }
}
