package io.aitta.sim;

import java.util.PriorityQueue;

/**
 * The scheduler of all simulators: a clock that advances only when a test says so, and the events that are scheduled on it. Events
 * of the same time run in the order in which they were scheduled. Used by one thread.
 */
public final class VirtualTime {
    /** A scheduled action. */
    public final class Event {
        private final long atNanos;
        private final long number = scheduled++;
        private Runnable action;

        private Event(long atNanos, Runnable action) {
            this.atNanos = atNanos;
            this.action = action;
        }

        /** @return false if it has happened or was cancelled before */
        public boolean cancel() {
            boolean waited = action != null;
            action = null;
            return waited;
        }

        boolean isCancelled() {
            return action == null;
        }
    }

    private final PriorityQueue<Event> events = new PriorityQueue<>(
            (a, b) -> a.atNanos != b.atNanos ? Long.compare(a.atNanos, b.atNanos) : Long.compare(a.number, b.number));
    private long nowNanos;
    private long scheduled;

    /** Nanoseconds since the beginning. */
    public long nanos() {
        return nowNanos;
    }

    public Event after(long delayNanos, Runnable action) {
        var event = new Event(nowNanos + Math.max(0, delayNanos), action);
        events.add(event);
        return event;
    }

    /** Advances the time, and runs the events that are due. */
    public void pass(long nanos) {
        passUntil(nowNanos + nanos);
    }

    /** Advances the time to {@code end}, in nanoseconds since the beginning, and runs the events that are due. */
    public void passUntil(long end) {
        while (!events.isEmpty() && events.peek().atNanos <= end) {
            resume();
        }
        nowNanos = Math.max(nowNanos, end);
    }

    /** Whether {@link #resume} may be called. Cancelled events count until their time. */
    public boolean hasEvents() {
        return !events.isEmpty();
    }

    /** Advances to the next event and runs it. @throws IllegalStateException if there is none */
    public void resume() {
        var event = events.poll();
        if (event == null) {
            throw new IllegalStateException("nothing will ever happen again");
        }
        if (!event.isCancelled()) {
            nowNanos = Math.max(nowNanos, event.atNanos);
            var action = event.action;
            event.action = null;
            action.run();
        }
    }
}
