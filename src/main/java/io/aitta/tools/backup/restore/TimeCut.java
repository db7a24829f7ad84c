package io.aitta.tools.backup.restore;

import static io.aitta.tools.backup.ClockPeriod.TOLERANCE_MILLIS;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.Event;
import java.util.HashSet;
import java.util.Set;

/**
 * Divides the changes of one partition at a point in time. The order of the changes is that of the log, and the result
 * is always a prefix of it. A change's timestamp is only a label, which may be wrong. So it is believed only if it fits
 * the {@link Window} in which the backup has seen the change happen.
 *
 * <p>A transaction across partitions counts at the time of its turn, which is the same in all partitions, although they
 * apply it a little later. It is the one exception to the prefix: it may follow writes from after the wanted time. Those
 * were made while its keys were locked, so they are writes to other keys. Not thread-safe.
 */
final class TimeCut {
    enum Side {
        BEFORE,
        AFTER,
        /** A clock was wrong, so it is unknown whether the change is before or after the wanted time. */
        UNKNOWN
    }

    /**
     * When some changes have happened, by the clock of the backup.
     *
     * @param hasOneClock false if the clock may have jumped meanwhile, so that no timestamp can be believed
     */
    record Window(long fromMillis, long toMillis, boolean hasOneClock) {
        boolean fits(long millis) {
            return hasOneClock && fromMillis - TOLERANCE_MILLIS <= millis && millis <= toMillis + TOLERANCE_MILLIS;
        }
    }

    /** A write can precede a turn's lock and still have a later time only if the two share a log entry. */
    private static final int MAX_LATER_KEYS = 1_000;

    private final long untilMillis;
    private boolean isClosed;

    /** Whether a turn was after the wanted time, so that all later turns are too. */
    private boolean hasExcludedTurn;

    /** The keys of the first writes after the wanted time. */
    private final Set<ByteString> laterKeys = new HashSet<>();

    TimeCut(long untilMillis) {
        this.untilMillis = untilMillis;
    }

    /** Judges the partition's next change. */
    Side next(Event change, Window window) {
        if (change.hasTurn()) {
            long millis = change.getTurn().getTimestampMillis();
            // A turn whose time is not plausible counts at the time of its log entry, like any other change.
            if (window.fits(millis)) {
                hasExcludedTurn |= millis > untilMillis || laterKeys.contains(change.getKey());
                isClosed |= hasExcludedTurn;
                return hasExcludedTurn ? Side.AFTER : Side.BEFORE;
            }
        }
        Side side = sideOf(change.getTimestampMillis(), window);
        hasExcludedTurn |= change.hasTurn() && side == Side.AFTER;
        if (isClosed && side == Side.BEFORE) {
            return Side.UNKNOWN;
        }
        isClosed |= side == Side.AFTER;
        if (side == Side.AFTER && laterKeys.size() < MAX_LATER_KEYS) {
            laterKeys.add(change.getKey());
        }
        return side;
    }

    private Side sideOf(long timestampMillis, Window window) {
        if (window.fits(timestampMillis)) {
            return timestampMillis <= untilMillis ? Side.BEFORE : Side.AFTER;
        } else if (window.toMillis() <= untilMillis) {
            return Side.BEFORE;
        }
        return window.fromMillis() >= untilMillis ? Side.AFTER : Side.UNKNOWN;
    }
}
