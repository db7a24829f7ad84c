package io.aitta.sim;

import java.util.Comparator;
import java.util.PriorityQueue;

/** A clock that advances only when a test says so, and the events that are scheduled on it. Used by one thread. */
public final class VirtualTime {
    /** A scheduled action. */
    public final class Event {
        private final long atNanos;
        private final long command = lastCommand++;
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
            Comparator.<Event>comparingLong(event -> event.atNanos).thenComparingLong(event -> event.command));
    private long nowNanos;
    private long lastCommand;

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
        long end = nowNanos + nanos;
        while (!events.isEmpty() && events.peek().atNanos <= end) {
            resume();
        }
        nowNanos = Math.max(nowNanos, end);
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
