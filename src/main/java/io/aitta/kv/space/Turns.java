package io.aitta.kv.space;

import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.TurnNumber;
import java.util.Comparator;

/**
 * The order of the turns in which a table's coordinator commits transactions across partitions.
 *
 * <p>A <i>cut</i> is a log index for each partition, up to which the partitions have all or nothing of each transaction.
 * Every partition applies turns in their order. So for any turn, the indexes just before the changes of that turn or a
 * later one are a cut, provided that the earlier turns have arrived. They have arrived in every read that begins after
 * a partition has reported that turn as its newest ({@code BackupEnd.newest_turn}). Such a turn is a <i>horizon</i>.
 */
public final class Turns {
    public static final Comparator<TurnNumber> ORDER =
            Comparator.comparingLong(TurnNumber::getTerm).thenComparingLong(TurnNumber::getCounter);

    /** Precedes all turns. It is the newest turn of a partition that no transaction across partitions has reached. */
    public static final TurnNumber NONE = TurnNumber.getDefaultInstance();

    /**
     * A turn without a log entry ends less than this long after its first lock in each partition, by the time of the log. A partition
     * whose locks a later coordinator releases raises its time accordingly, so no key that the turn has found expired reappears.
     */
    public static final long UNLOGGED_MILLIS = 20;

    private Turns() {}

    public static TurnNumber max(TurnNumber one, TurnNumber other) {
        return ORDER.compare(one, other) >= 0 ? one : other;
    }

    public static TurnNumber min(TurnNumber one, TurnNumber other) {
        return ORDER.compare(one, other) <= 0 ? one : other;
    }

    /** The lowest number above this one. */
    public static TurnNumber after(TurnNumber turn) {
        return turn.toBuilder().setCounter(turn.getCounter() + 1).build();
    }

    /** Whether a change belongs to the turn {@code horizon} or to a later one. */
    public static boolean isBeyond(Event change, TurnNumber horizon) {
        return change.hasTurn() && ORDER.compare(change.getTurn().getNumber(), horizon) >= 0;
    }
}
