package io.aitta.kv;

import static io.aitta.kv.rows.RequestRows.FIRST_WINDOW;
import static io.aitta.kv.rows.RequestRows.SECOND_WINDOW;

import io.aitta.kv.rows.RequestRows;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.EffectsOrBuilder;
import io.aitta.proto.record.v1.RequestPeriod;
import io.aitta.proto.record.v1.RequestWindows;
import java.util.Optional;
import java.util.function.LongSupplier;

/**
 * Decides, for a primary, which window of {@link RequestRows} takes new rows, and when a window is deleted.
 *
 * <p>Time is divided into periods of at least {@link RequestRows#WINDOW_MILLIS}, by the monotonic clock. A period ends with
 * the deletion of the windows that it has not written to, and the next period writes to the window that is empty then. So every row lasts
 * for a whole period, whatever any wall clock shows.
 *
 * <p>The log has the age of the period from time to time, and a new primary continues from there. Otherwise a partition whose primaries
 * change within each period would never delete a row. Not thread-safe.
 */
final class RequestRetention {
    private static final long PERIOD_NANOS = RequestRows.WINDOW_MILLIS * 1_000_000;

    /** The log gets the period's age only once the age has grown by this much. */
    private static final long AGE_STEP_MILLIS = 10_000;

    private static final RequestWindows ALL =
            RequestWindows.newBuilder().setOldest(1).setNewest(SECOND_WINDOW).build();

    private final LongSupplier nanos;

    /** The windows that may have rows after the last complete entry. */
    private RequestWindows logged;

    /** The windows that this period has written to, including the open entry and operations that were rolled back. */
    private RequestWindows written = RequestWindows.getDefaultInstance();

    private int current = FIRST_WINDOW;
    private long periodBegunNanos;

    /** @param nanos a monotonic clock */
    RequestRetention(RequestWindows applied, LongSupplier nanos) {
        this.nanos = nanos;
        logged = applied;
        if (applied.hasPeriod()) {
            current = applied.getPeriod().getWindow();
            written = RequestRows.including(written, current);
            periodBegunNanos = nanos.getAsLong() - applied.getPeriod().getAgeMillis() * 1_000_000L;
        } else if (!RequestRows.isEmpty(applied)) {
            beginPeriod();
        }
    }

    /** For a coordinator or a trial, which looks into every window and deletes none. */
    static RequestRetention unknown() {
        return new RequestRetention(ALL, () -> 0);
    }

    private void beginPeriod() {
        periodBegunNanos = nanos.getAsLong();
        written = RequestWindows.getDefaultInstance();
        current = RequestRows.next(logged);
    }

    /** The window for new rows. */
    int current() {
        return current;
    }

    boolean mayHaveRows() {
        return !RequestRows.isEmpty(logged) || !RequestRows.isEmpty(written);
    }

    boolean mayHaveRowsIn(int window) {
        return RequestRows.contains(logged, window) || RequestRows.contains(written, window);
    }

    void onWrite(Change row) {
        written = RequestRows.including(written, RequestRows.windowIn(row));
    }

    /** The change that ends the period or logs its age, without its slots; empty if neither is due. */
    Optional<Change.Builder> dueChange() {
        if (RequestRows.isEmpty(logged)) {
            return Optional.empty();
        }
        long ageNanos = nanos.getAsLong() - periodBegunNanos;
        return ageNanos < PERIOD_NANOS ? newAge(Math.toIntExact(ageNanos / 1_000_000)) : Optional.of(deletion());
    }

    private Optional<Change.Builder> newAge(int millis) {
        boolean hasOnlyCurrent =
                RequestRows.isEmpty(written) || (written.getOldest() == current && written.getNewest() == current);
        if (!RequestRows.alternate(logged)
                || !hasOnlyCurrent
                || millis - logged.getPeriod().getAgeMillis() < AGE_STEP_MILLIS) {
            return Optional.empty();
        }
        var period = RequestPeriod.newBuilder().setWindow(current).setAgeMillis(millis);
        return Optional.of(Change.newBuilder().setRequestPeriod(period));
    }

    private Change.Builder deletion() {
        var change = Change.newBuilder();
        if (RequestRows.isEmpty(written)) {
            return change.setForgetsRequestsBefore(logged.getNewest() + 1);
        }
        if (RequestRows.alternate(logged) && logged.getNewest() > written.getNewest()) {
            change.setForgetsRequestsAfter(written.getNewest());
        }
        if (change.getForgetsRequestsAfter() == 0 || logged.getOldest() < written.getOldest()) {
            change.setForgetsRequestsBefore(written.getOldest());
        }
        return change;
    }

    /** Follows a complete entry. A period also begins with the first rows, and with each run of a load that brings rows. */
    void onEntry(EffectsOrBuilder effects) {
        boolean wasEmpty = RequestRows.isEmpty(logged);
        logged = RequestRows.after(logged, effects);
        if (RequestRows.isEmpty(logged)) {
            written = logged;
        } else if (wasEmpty
                || effects.hasRequestWindows()
                || effects.getChangesList().stream().anyMatch(RequestRows::forgets)) {
            beginPeriod();
        }
    }
}
