package io.aitta.client;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Wakes the {@link Renewals} of all leases and locks of a client with one timer task, and sends those that are due together.
 * Times are those of {@link LeaseClock}. Thread-safe. It calls no {@code Renewals} under its own lock.
 */
final class RenewalSchedule {
    /** Timers stand still while the machine is suspended, so this bounds how late a loss is reported afterwards. */
    private static final long MAX_SLEEP_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final RetryingInvoker calls;
    private final ScheduledExecutorService timer;

    /** Invariant: no set is empty. */
    @GuardedBy("this")
    private final NavigableMap<Long, Set<Renewals>> byWakeTime = new TreeMap<>();

    /** The next run of {@link #tick}; null if none is scheduled. */
    @GuardedBy("this")
    private @Nullable Future<?> nextTick;

    @GuardedBy("this")
    private long nextTickNanos;

    RenewalSchedule(RetryingInvoker calls, ScheduledExecutorService timer) {
        this.calls = calls;
        this.timer = timer;
    }

    /** Calls {@link Renewals#wake} once, at this time. */
    synchronized void add(Renewals renewals, long wakeNanos, long now) {
        byWakeTime.computeIfAbsent(wakeNanos, _ -> new HashSet<>()).add(renewals);
        tickBy(wakeNanos, now);
    }

    synchronized void remove(Renewals renewals, long wakeNanos) {
        Set<Renewals> waiting = byWakeTime.get(wakeNanos);
        if (waiting != null && waiting.remove(renewals) && waiting.isEmpty()) {
            byWakeTime.remove(wakeNanos);
        }
    }

    @GuardedBy("this")
    private void tickBy(long wakeNanos, long now) {
        if (nextTick != null) {
            if (nextTickNanos <= wakeNanos) {
                return;
            }
            nextTick.cancel(false);
        }
        nextTickNanos = Math.min(wakeNanos, now + MAX_SLEEP_NANOS);
        try {
            nextTick = timer.schedule(this::tick, nextTickNanos - LeaseClock.SYSTEM.nanos(), TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException clientClosed) {
            nextTick = null; // closing the client has ended all leases
        }
    }

    private void tick() {
        long now = LeaseClock.SYSTEM.nanos();
        Map<String, List<Renewals>> dueByTable = new HashMap<>();
        for (Renewals renewals : takeUntil(now)) {
            if (renewals.wake(now)) {
                dueByTable.computeIfAbsent(renewals.place().table(), _ -> new ArrayList<>()).add(renewals);
            }
        }
        dueByTable.values().forEach(due -> RenewAllCall.send(calls, due, now));
    }

    private synchronized List<Renewals> takeUntil(long now) {
        var reached = byWakeTime.headMap(now, true);
        var taken = reached.values().stream().flatMap(Set::stream).toList();
        reached.clear();
        if (nextTick != null) {
            nextTick.cancel(false); // this run, or one that was scheduled since it began
            nextTick = null;
        }
        if (!byWakeTime.isEmpty()) {
            tickBy(byWakeTime.firstKey(), now);
        }
        return taken;
    }
}
