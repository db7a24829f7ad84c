package io.aitta.history;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentLinkedQueue;

/**
 * Checks transactions that append to lists, or read them, for strict serializability. Each transaction appends its own
 * number, so the final lists show the order of all writes, and a read shows its place among them. The history is
 * strictly serializable if these orders and real time have no cycle. See Kingsbury and Alvaro, "Elle: Inferring Isolation
 * Anomalies from Experimental Observations", VLDB 2020. Thread-safe.
 */
public final class ListAppends {
    public enum Outcome {
        DONE,
        REJECTED,
        UNKNOWN
    }

    private interface Timed {
        long beginNanos();

        /** {@link Long#MAX_VALUE} if the transaction may take effect at any later time. */
        long endNanos();
    }

    private record Append(long number, Set<String> lists, Outcome outcome, long beginNanos, long endNanos)
            implements Timed {}

    /** Enough of a list to recognize it as a prefix of the final one. */
    private record Prefix(int size, int hash) {}

    private record Read(Map<String, Prefix> lists, long beginNanos, long endNanos) implements Timed {}

    private final Queue<Append> appends = new ConcurrentLinkedQueue<>();
    private final Queue<Read> reads = new ConcurrentLinkedQueue<>();

    public void append(long number, Set<String> lists, Outcome outcome, long beginNanos, long endNanos) {
        appends.add(
                new Append(number, lists, outcome, beginNanos, outcome == Outcome.DONE ? endNanos : Long.MAX_VALUE));
    }

    public void read(Map<String, List<Long>> lists, long beginNanos, long endNanos) {
        var prefixes = new HashMap<String, Prefix>();
        lists.forEach((name, items) -> prefixes.put(name, new Prefix(items.size(), items.hashCode())));
        reads.add(new Read(prefixes, beginNanos, endNanos));
    }

    /**
     * Returns what is wrong with the history; empty if it is strictly serializable.
     *
     * @param lists all lists, from one read after the last transaction
     */
    public List<String> check(Map<String, List<Long>> lists) {
        var problems = new ArrayList<String>();
        var committed = committedIn(lists, problems);
        if (!problems.isEmpty()) {
            return problems;
        }
        var order = new Graph();
        lists.values().forEach(items -> {
            for (int i = 1; i < items.size(); i++) {
                order.add(committed.get(items.get(i - 1)), committed.get(items.get(i)));
            }
        });
        for (Read read : reads) {
            read.lists.forEach((name, seen) -> {
                var items = lists.getOrDefault(name, List.of());
                if (seen.size > items.size() || items.subList(0, seen.size).hashCode() != seen.hash) {
                    problems.add("a read of " + seen.size + " items is no prefix of the list " + name);
                    return;
                }
                if (seen.size > 0) {
                    order.add(committed.get(items.get(seen.size - 1)), read);
                }
                if (seen.size < items.size()) {
                    order.add(read, committed.get(items.get(seen.size)));
                }
            });
        }
        var all = new ArrayList<Timed>(committed.values());
        all.addAll(reads);
        addRealTime(order, all);
        order.unordered().stream()
                .filter(Timed.class::isInstance)
                .map(Timed.class::cast)
                .sorted(Comparator.comparingLong(Timed::beginNanos))
                .limit(5)
                .forEach(timed -> problems.add("in or behind a cycle: " + timed));
        return problems;
    }

    /** Checks that each transaction is in all of its lists once, or in none, as its outcome allows. */
    private Map<Long, Append> committedIn(Map<String, List<Long>> lists, List<String> problems) {
        var found = new HashMap<Long, List<String>>();
        lists.forEach((name, items) -> items.forEach(
                item -> found.computeIfAbsent(item, first -> new ArrayList<>()).add(name)));
        var committed = new HashMap<Long, Append>();
        for (Append append : appends) {
            var in = found.remove(append.number);
            boolean isWhole = in != null && in.size() == append.lists.size() && append.lists.equals(new HashSet<>(in));
            if (isWhole && append.outcome != Outcome.REJECTED) {
                committed.put(append.number, append);
            } else if (in != null || append.outcome == Outcome.DONE) {
                problems.add(append + " is in the lists " + (in == null ? List.of() : in));
            }
        }
        found.forEach((item, in) -> problems.add("nobody has appended " + item + " to " + in));
        return committed;
    }

    /** The ends of the transactions are nodes too, in a chain, so that the number of edges is linear. */
    private static void addRealTime(Graph order, List<Timed> transactions) {
        var ends = new TreeSet<Long>();
        for (Timed transaction : transactions) {
            ends.add(transaction.endNanos());
            order.add(transaction, transaction.endNanos());
        }
        ends.stream().skip(1).forEach(end -> order.add(ends.lower(end), end));
        for (Timed transaction : transactions) {
            Long before = ends.lower(transaction.beginNanos());
            if (before != null) {
                order.add(before, transaction);
            }
        }
    }

    private static final class Graph {
        private final Map<Object, List<Object>> successors = new HashMap<>();
        private final Map<Object, Integer> predecessors = new HashMap<>();

        void add(Object earlier, Object later) {
            successors.computeIfAbsent(earlier, first -> new ArrayList<>()).add(later);
            predecessors.merge(later, 1, Integer::sum);
        }

        /** Sorts the nodes topologically, and returns those that are left. */
        Set<Object> unordered() {
            var free = new ArrayDeque<>(successors.keySet());
            free.removeIf(predecessors::containsKey);
            while (!free.isEmpty()) {
                for (Object later : successors.getOrDefault(free.remove(), List.of())) {
                    if (predecessors.compute(later, (node, count) -> count == 1 ? null : count - 1) == null) {
                        free.add(later);
                    }
                }
            }
            return predecessors.keySet();
        }
    }
}
