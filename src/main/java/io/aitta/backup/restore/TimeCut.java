package io.aitta.backup.restore;

import static io.aitta.backup.ClockPeriod.TOLERANCE_MILLIS;

import io.aitta.proto.v1.Event;

/**
 * Divides the changes of one partition at a point in time. The order of the changes is that of the log, and the result
 * is always a prefix of it. A change's timestamp is only a label, which may be wrong. So it is believed only if it fits
 * the {@link Window} in which the backup has seen the change happen. Not thread-safe.
 */
final class TimeCut {
    enum Side {
        BEFORE,
        AFTER,
        /** A wrong clock hides on which side the change is. */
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

    private final long untilMillis;
    private boolean isClosed;

    TimeCut(long untilMillis) {
        this.untilMillis = untilMillis;
    }

    /** Judges the partition's next change. */
    Side next(Event change, Window window) {
        Side side = sideOf(change.getTimestampMillis(), window);
        if (isClosed && side == Side.BEFORE) {
            return Side.UNKNOWN;
        }
        isClosed |= side == Side.AFTER;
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
