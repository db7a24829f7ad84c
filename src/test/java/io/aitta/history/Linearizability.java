package io.aitta.history;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Checks whether a history could have come from a store that runs one operation at a time, each between its call and
 * its return. Groups of keys are independent of each other, so each is checked alone (Herlihy and Wing, 1990, theorem
 * 1: locality).
 */
public final class Linearizability {
    /** Maximum steps of the search for one group. A million steps take about a second. */
    public static final long DEFAULT_MAX_STEPS = 2_000_000;

    private Linearizability() {}

    public sealed interface Result {
        record Linearizable() implements Result {}

        /**
         * There is no order that explains the responses.
         *
         * @param impossible the first call whose response no order explains: without it and all later responses there
         *     is an order
         * @param window the most relevant calls: those that ran at the same time, and the last ones that completed
         *     before
         */
        record NotLinearizable(String group, Call impossible, List<Call> window) implements Result {
            @Override
            public String toString() {
                return "keys of '" + group + "': no order explains the response of\n  " + impossible + "\namong\n  "
                        + window.stream().map(Call::toString).collect(Collectors.joining("\n  "));
            }
        }

        /** The search reached its maximum number of steps. */
        record Undecided(String group, long steps) implements Result {}

        default boolean isLinearizable() {
            return this instanceof Linearizable;
        }
    }

    public static Result check(History history) {
        return check(history.calls(), DEFAULT_MAX_STEPS);
    }

    /** @param maxSteps limit of the search for one group */
    public static Result check(List<Call> calls, long maxSteps) {
        Map<String, List<Call>> byGroup = new TreeMap<>();
        for (var call : calls) {
            byGroup.computeIfAbsent(call.operation().group(), group -> new ArrayList<>())
                    .add(call);
        }
        Result undecided = null;
        for (var entry : byGroup.entrySet()) {
            var verdict = Search.run(entry.getValue(), maxSteps);
            if (verdict == Search.Verdict.IMPOSSIBLE) {
                return explain(entry.getKey(), entry.getValue(), maxSteps);
            } else if (verdict == Search.Verdict.ABORTED) {
                undecided = new Result.Undecided(entry.getKey(), maxSteps);
            }
        }
        return undecided != null ? undecided : new Result.Linearizable();
    }

    /** A prefix of a linearizable history is linearizable, so a binary search finds the first impossible response. */
    private static Result explain(String group, List<Call> calls, long maxSteps) {
        var returns = calls.stream()
                .filter(call -> !call.isOpen())
                .sorted(Comparator.comparingLong(Call::returnedNanos))
                .toList();
        int good = 0;
        int bad = returns.size();
        while (bad - good > 1) {
            int middle = (good + bad) / 2;
            var prefix = until(calls, returns.get(middle - 1).returnedNanos());
            if (Search.run(prefix, maxSteps) == Search.Verdict.IMPOSSIBLE) {
                bad = middle;
            } else {
                good = middle;
            }
        }
        var impossible = returns.get(bad - 1);
        return new Result.NotLinearizable(
                group, impossible, window(until(calls, impossible.returnedNanos()), impossible));
    }

    /** The history as it was known at this time: calls that returned later are open. */
    private static List<Call> until(List<Call> calls, long nanos) {
        return calls.stream()
                .filter(call -> call.invokedNanos() <= nanos)
                .map(call -> call.returnedNanos() <= nanos
                        ? call
                        : new Call(call.id(), call.process(), call.operation(), call.invokedNanos(), Call.OPEN, null))
                .toList();
    }

    private static List<Call> window(List<Call> calls, Call impossible) {
        long from = impossible.invokedNanos();
        var before = calls.stream()
                .filter(call -> call.returnedNanos() < from)
                .sorted(Comparator.comparingLong(Call::returnedNanos).reversed())
                .limit(4)
                .toList();
        return calls.stream()
                .filter(call -> before.contains(call) || call.returnedNanos() >= from && !isIdleRead(call))
                .toList();
    }

    private static boolean isIdleRead(Call call) {
        return call.isOpen() && call.operation().isRead();
    }
}
