package io.aitta.partition.replica;

import io.aitta.kv.CommandTable;
import io.aitta.kv.ReadTime;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.space.KeyLocked;
import io.aitta.kv.space.LockedKeys;
import io.aitta.partition.replica.requests.ReadLevel;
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
 * the locks, and may see half a transaction. The same reads wait until an expiry is in the log: see {@link ReadTime}. Thread-safe.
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

    static boolean respectsLocks(ReadLevel level) {
        return level instanceof ReadLevel.Session session ? session.index() > 0 : level instanceof ReadLevel.Strong;
    }

    /**
     * Serves reads from one snapshot of the store, as {@link ReplicaStore#get} does. The read is repeated if the locks have
     * changed before it had its snapshot. Otherwise it could see a write that has followed a transaction, and yet miss the
     * transaction. It is also repeated if the log's time has stepped back, or new keys would look expired.
     *
     * @param nowMillis 0 to see expired keys too
     * @throws KeyLocked if the read must wait for the release of a lock or for a log entry, or go to the primary
     */
    List<GetOutcome> get(List<GetOperation> gets, ReadLevel level, long nowMillis, Runnable onSnapshot) {
        boolean isForCoordinator = !gets.isEmpty() && gets.get(0).hasRows();
        if (!isForCoordinator && !respectsLocks(level)) {
            return store.get(gets, commands, ReadTime.at(timeOf(nowMillis).millis()), LockedKeys.NONE, onSnapshot);
        }
        while (true) {
            var before = applied();
            if (isForCoordinator
                    && !before.permit(gets.get(0).getRows(), store.applyState().getAppliedTerm())) {
                return Collections.nCopies(gets.size(), UNLOCKED);
            }
            var time = timeOf(nowMillis);
            boolean[] hasChanged = {false};
            var outcomes = store.get(gets, commands, time, isForCoordinator ? LockedKeys.NONE : before, () -> {
                var state = store.applyState();
                hasChanged[0] =
                        !state.getLocks().equals(before.message()) || state.getTimestampMillis() < time.loggedMillis();
                onSnapshot.run();
            });
            if (!hasChanged[0]) {
                return outcomes;
            }
        }
    }

    /**
     * The log's time may be ahead of this node's, because it came from an earlier primary or from the table's coordinator.
     * A key that a write has found expired must not reappear for a read.
     *
     * @param nowMillis 0 to see expired keys too
     */
    ReadTime timeOf(long nowMillis) {
        long loggedMillis = nowMillis == 0 ? 0 : store.applyState().getTimestampMillis();
        return new ReadTime(Math.max(nowMillis, loggedMillis), loggedMillis);
    }

    /** Whether a scan or a count of a state with these locks could miss a transaction that has been acknowledged. */
    static boolean holdsBack(LockedKeys locked, Selection selection, ReadLevel level) {
        return respectsLocks(level) && locked.containsAny(selection.span()::contains);
    }
}
