package io.aitta.kv.space;

import io.aitta.proto.record.v1.Locks;
import io.aitta.proto.v1.TurnNumber;
import io.aitta.proto.v1.TurnState;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Finds the turns that a forced recovery may leave in only some partitions of a table. A partition that loses the end of
 * its log still has all turns before its newest one. A coordinator that loses the end of its log loses only write sets
 * whose locks are still held.
 */
public final class AffectedTurns {
    /**
     * What a partition continues with.
     *
     * @param state null if it is unknown
     * @param isComplete whether the partition loses no committed entry
     */
    public record Survivor(@Nullable TurnState state, boolean isComplete) {}

    private AffectedTurns() {}

    public static TurnState stateOf(Locks locks) {
        return TurnState.newBuilder()
                .setNewestTurn(locks.getTurn())
                .setLocked(LockedKeys.holdsAny(locks))
                .build();
    }

    /** The first turn that may be incomplete; {@link Turns#NONE} if any turn may be, and empty if all are whole. */
    public static Optional<TurnNumber> first(List<Survivor> partitions, boolean isCoordinatorComplete) {
        return partitions.stream()
                .filter(kept ->
                        !kept.isComplete || !isCoordinatorComplete && (kept.state == null || kept.state.getLocked()))
                .map(kept -> kept.state == null ? Turns.NONE : kept.state.getNewestTurn())
                .min(Turns.ORDER);
    }

    /** Tells an operator which turns are affected, and what to do. The text begins with the word "table". */
    public static String warning(String table, TurnNumber first) {
        return "table '" + table + "' may hold parts of transactions across partitions: those of "
                + (first.equals(Turns.NONE)
                        ? "any turn"
                        : "turn " + first.getTerm() + "." + first.getCounter() + " and of later turns")
                + " before the recovery. Check their keys (see docs/operating/recovery.md), or restore a backup from before the"
                + " recovery: aitta restore LOCATION --table " + table + " --overwrite";
    }
}
