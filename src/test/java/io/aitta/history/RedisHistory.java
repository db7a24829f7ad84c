package io.aitta.history;

import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Checks that a single Redis could have produced a history, and finds the order with the fewest needless aborts.
 *
 * <p>The check reads the history once, and keeps every state that the replies so far allow (just-in-time linearization:
 * Lowe, 2017). Each connection has one call at a time, so there are few such states, and the work is proportional to the
 * length of the history. {@link Search} would not do: to explain an abort at the end of a long history, it would have to
 * backtrack through all of it, in case an earlier abort was avoidable.
 */
public final class RedisHistory {
    /** How many calls an error shows before the impossible one. */
    private static final int SHOWN_CALLS = 20;

    /** Which scripts must see {@code TIME} increase strictly. */
    public enum Clocks {
        /** All scripts, as in Redis and in a table of one partition. */
        ONE,
        /** The scripts of the same key. Each partition of a split table has its own clock. */
        PER_KEY
    }

    /** @param ahead a bit for each connection whose running call has already taken effect */
    private record Point(Map<String, List<String>> state, int ahead) {}

    private RedisHistory() {}

    /**
     * Returns the least number of aborts that no write to a watched key and no flush explains.
     *
     * @throws AssertionError if no order of the calls explains their replies
     */
    static int check(Collection<RedisOperation> calls, Clocks clocks) {
        var byReturn = calls.stream()
                .sorted(Comparator.comparingLong(RedisOperation::returnedNanos))
                .toList();
        var remaining = new HashMap<Integer, Queue<RedisOperation>>();
        byReturn.forEach(call -> remaining
                .computeIfAbsent(call.connection(), connection -> new ArrayDeque<>())
                .add(call));

        Map<Point, Integer> aborts = Map.of(new Point(Map.of(), 0), 0);
        for (int i = 0; i < byReturn.size(); i++) {
            var call = byReturn.get(i);
            var running = remaining.values().stream()
                    .map(Queue::peek)
                    .filter(Objects::nonNull)
                    .filter(next -> next.invokedNanos() <= call.returnedNanos())
                    .toList();
            aborts = after(call, running, aborts, clocks);
            if (aborts.isEmpty()) {
                throw impossible(call, byReturn.subList(Math.max(0, i - SHOWN_CALLS), i), running);
            }
            remaining.get(call.connection()).remove();
        }
        return Collections.min(aborts.values());
    }

    /** The points that are possible when a call returns, each with its least number of needless aborts. */
    private static Map<Point, Integer> after(
            RedisOperation returning, List<RedisOperation> running, Map<Point, Integer> before, Clocks clocks) {
        var after = new HashMap<Point, Integer>();
        for (var points = before; !points.isEmpty(); ) {
            var longer = new HashMap<Point, Integer>();
            points.forEach((point, aborts) -> {
                if ((point.ahead() & bit(returning)) != 0) {
                    after.merge(new Point(point.state(), point.ahead() & ~bit(returning)), aborts, Math::min);
                    return;
                }
                for (var next : running) {
                    if ((point.ahead() & bit(next)) == 0) {
                        next.on(point.state(), clocks)
                                .ifPresent(effect -> longer.merge(
                                        new Point(effect.state(), point.ahead() | bit(next)),
                                        aborts + (effect.isNeedlessAbort() ? 1 : 0),
                                        Math::min));
                    }
                }
            });
            points = longer;
        }
        return after;
    }

    private static int bit(RedisOperation call) {
        return 1 << call.connection();
    }

    private static AssertionError impossible(
            RedisOperation call, List<RedisOperation> returned, List<RedisOperation> running) {
        return new AssertionError("no order explains the reply of " + call + "\namong\n  "
                + Stream.concat(returned.stream(), running.stream())
                        .sorted(Comparator.comparingLong(RedisOperation::invokedNanos))
                        .map(RedisOperation::toString)
                        .collect(Collectors.joining("\n  ")));
    }
}
