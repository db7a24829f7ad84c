package io.aitta.partition.replica;

import io.aitta.kv.Operations;
import io.aitta.kv.space.LockedKeys;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.UnlockWanted;
import io.aitta.proto.v1.TurnNumber;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Asks the table's coordinator to release the locks that a primary has held for a second. A partition must never
 * release a lock by itself, because the coordinator may have committed changes for it. But the coordinator may not know
 * of the lock: its primary may have failed before the turn was committed, or the lock request may have arrived after
 * its turn had ended. Used only by the replica's actor.
 */
final class LockWatch {
    static final Duration INTERVAL = Duration.ofSeconds(1);

    private final ReplicaRoutes routes;
    private final LocalReplica local;

    /** The turn whose locks the primary held when the current interval began; null if no interval is running. */
    private @Nullable TurnNumber watched;

    LockWatch(ReplicaRoutes routes, LocalReplica local) {
        this.routes = routes;
        this.local = local;
    }

    /**
     * Begins an interval if the replica is a primary with locks, and no interval is running.
     *
     * @return whether the caller must call {@link #endInterval} after {@link #INTERVAL}
     */
    boolean beginInterval() {
        if (watched != null) {
            return false;
        }
        watched = lockingTurn().orElse(null);
        return watched != null;
    }

    /** Asks the coordinator if the locks have stayed. The request may be lost, so it is repeated after each interval. */
    void endInterval() {
        var stayed = lockingTurn().filter(turn -> turn.equals(watched));
        watched = null;
        local.gauges().setLockedMillis(stayed.isEmpty() ? 0 : local.gauges().lockedMillis() + INTERVAL.toMillis());
        stayed.ifPresent(this::askForUnlock);
    }

    private Optional<TurnNumber> lockingTurn() {
        var locks = local.store().applyState().getLocks();
        return LockedKeys.holdsAny(locks) && local.isPrimary() ? Optional.of(locks.getTurn()) : Optional.empty();
    }

    private void askForUnlock(TurnNumber turn) {
        var coordinator = local.id().coordinator();
        var wanted =
                UnlockWanted.newBuilder().setPartition(local.id().partition()).setTurn(turn);
        var operations = List.of(Operations.encode(Operation.newBuilder().setUnlockWanted(wanted), null));
        long now = local.nowNanos();
        var write = new Replica.Write(0, null, false, now, now + INTERVAL.toNanos(), response -> {}, 0, operations);
        // Every replica is asked, and forwards the request to its primary. The topology may name a former primary, or a
        // node that is reachable but has lost its replica.
        routes.all(coordinator).forEach(replica -> replica.tell(write));
    }
}
