package io.aitta.partition.replica;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Predicate;

/**
 * Checks that calls on many keys are strictly serializable: that one sorted map gives all their results, in an order in which
 * no call precedes one that had ended before it began. The search is that of Wing and Gong, with Lowe's cache of visited
 * configurations. Unlike {@code Linearizability}, it cannot treat each key alone, so it suits only a few clients.
 */
final class RangeHistory {
    /** @param replay applies the call to a map, and returns whether the map gives the call's result */
    private record Call(long beginNanos, long endNanos, String text, Predicate<SortedMap<String, String>> replay) {}

    private record Configuration(BitSet done, SortedMap<String, String> keys) {}

    private final List<Call> calls = new ArrayList<>();
    private final Set<Configuration> visited = new HashSet<>();
    private Configuration furthest = new Configuration(new BitSet(), new TreeMap<>());

    /** Adds a call whose outcome is known. A write must be retried until it is. */
    void add(long beginNanos, long endNanos, String text, Predicate<SortedMap<String, String>> replay) {
        calls.add(new Call(beginNanos, endNanos, text, replay));
    }

    /** @throws AssertionError with the calls at which the longest order ends */
    void check() {
        calls.sort(Comparator.comparingLong(Call::beginNanos));
        if (!completes(furthest)) {
            var stuck = candidates(furthest.done).stream()
                    .map(calls::get)
                    .map(call ->
                            "%n  %.3f to %.3f ms: %s".formatted(call.beginNanos / 1e6, call.endNanos / 1e6, call.text));
            throw new AssertionError(
                    "not strictly serializable: no order continues from " + furthest.keys + " with " + stuck.toList());
        }
    }

    private boolean completes(Configuration from) {
        if (from.done.cardinality() > furthest.done.cardinality()) {
            furthest = from;
        }
        for (int next : candidates(from.done)) {
            var to = new Configuration((BitSet) from.done.clone(), new TreeMap<>(from.keys));
            to.done.set(next);
            if (calls.get(next).replay.test(to.keys) && visited.add(to) && completes(to)) {
                return true;
            }
        }
        return from.done.cardinality() == calls.size();
    }

    /** The remaining calls that began before any remaining call had ended. */
    private List<Integer> candidates(BitSet done) {
        var found = new ArrayList<Integer>();
        long firstEnd = Long.MAX_VALUE;
        for (int i = done.nextClearBit(0);
                i < calls.size() && calls.get(i).beginNanos <= firstEnd;
                i = done.nextClearBit(i + 1)) {
            found.add(i);
            firstEnd = Math.min(firstEnd, calls.get(i).endNanos);
        }
        return found;
    }
}
