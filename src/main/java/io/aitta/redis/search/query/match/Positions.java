package io.aitta.redis.search.query.match;

import io.aitta.redis.search.query.syntax.Node.Proximity;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.LongConsumer;

/** The positions at which a part of a query matches one document. */
final class Positions {

    private final LongConsumer memory;
    private int[] positions = new int[8];
    private int size;

    /** The index of the position that {@link #areClose} considers. */
    private int current;

    /** @param memory is told how many bytes are about to be allocated */
    Positions(LongConsumer memory) {
        this.memory = memory;
    }

    void clear() {
        size = 0;
    }

    void add(int position) {
        if (size == positions.length) {
            memory.accept((long) Integer.BYTES * size);
            positions = Arrays.copyOf(positions, 2 * size);
        }
        positions[size++] = position;
    }

    void addAll(Positions other) {
        for (int i = 0; i < other.size; i++) {
            add(other.positions[i]);
        }
    }

    boolean isEmpty() {
        return size == 0;
    }

    /** The smallest distance between a position of this list and one of another. Sorts both lists. */
    int distanceTo(Positions other) {
        Arrays.sort(positions, 0, size);
        Arrays.sort(other.positions, 0, other.size);
        int distance = Integer.MAX_VALUE;
        for (int i = 0, j = 0; i < size && j < other.size; ) {
            distance = Math.min(distance, Math.abs(positions[i] - other.positions[j]));
            if (positions[i] < other.positions[j]) {
                i++;
            } else {
                j++;
            }
        }
        return distance;
    }

    /** Whether one position can be chosen from each list that has any, so that the chosen ones have a proximity. */
    static boolean areClose(List<Positions> all, Proximity proximity) {
        var lists = new ArrayList<Positions>(all.size());
        for (var list : all) {
            if (list.size > 0) {
                Arrays.sort(list.positions, 0, list.size);
                list.current = 0;
                lists.add(list);
            }
        }
        long maxSpan = (long) proximity.slop() + lists.size() - 1;
        return lists.size() < 2 || (proximity.inOrder() ? inOrder(lists, maxSpan) : inAnyOrder(lists, maxSpan));
    }

    /** For each start, the earliest following position in each further list gives the shortest span. */
    private static boolean inOrder(List<Positions> lists, long maxSpan) {
        for (var first = lists.get(0); first.current < first.size; first.current++) {
            int last = first.position();
            for (int i = 1; i < lists.size() && last - first.position() <= maxSpan; i++) {
                var list = lists.get(i);
                while (list.position() <= last) {
                    if (++list.current == list.size) {
                        return false;
                    }
                }
                last = list.position();
            }
            if (last - first.position() <= maxSpan) {
                return true;
            }
        }
        return false;
    }

    /** Moves a window over the lists: only advancing the lowest position can shorten the span. */
    private static boolean inAnyOrder(List<Positions> lists, long maxSpan) {
        while (true) {
            var lowest = lists.get(0);
            int highest = 0;
            for (var list : lists) {
                lowest = list.position() < lowest.position() ? list : lowest;
                highest = Math.max(highest, list.position());
            }
            if (highest - lowest.position() <= maxSpan) {
                return true;
            }
            if (++lowest.current == lowest.size) {
                return false;
            }
        }
    }

    private int position() {
        return positions[current];
    }
}
