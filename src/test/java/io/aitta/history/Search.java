package io.aitta.history;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Searches for a valid order of one group's calls (Wing and Gong, 1993) and remembers the points it has tried (Lowe,
 * 2017). An open call may be left out of the order. At each point, open calls are tried only after all completed calls.
 *
 * <p>Three rules skip choices that cannot change the verdict:
 *
 * <ul>
 *   <li>If a call may come next, its response is right and a call with this response changes nothing, it is the only
 *       choice: it could be moved to the front of any order of the remaining calls.
 *   <li>An open call is placed only directly before a call that uses one of its keys, because it could be moved behind
 *       all other calls. Only other open calls may stand between the two: one transaction may see the effects of
 *       several.
 *   <li>If the next call overwrites everything that the open call changed, without reading it, the open call is left
 *       out.
 * </ul>
 */
final class Search {
    enum Verdict {
        POSSIBLE,
        IMPOSSIBLE,
        ABORTED
    }

    /** An open call in the order whose keys no later call has used yet, and the keys that it changed. */
    private record Unseen(Operation operation, Set<String> changed) {
        boolean isUsedBy(Operation next) {
            return !Collections.disjoint(next.keys(), operation.keys());
        }

        boolean isOverwrittenBy(Operation next) {
            return isUsedBy(next) && next.overwrites().containsAll(changed);
        }
    }

    /**
     * A point of the search.
     *
     * @param first index of the first completed call that is not in the order yet
     * @param ahead the completed calls after it that are in the order
     * @param open the open calls that are in the order
     * @param state the state after all calls in the order
     * @param unseen the open calls at the end of the order whose keys no later call has used
     */
    private record Point(int first, BitSet ahead, BitSet open, State state, Set<Unseen> unseen) {}

    /** One call that may come next, and the state after it. */
    private record Choice(int index, State after, Set<Unseen> unseen) {}

    /** A position in the order, and the calls that may come there. */
    private final class Frame {
        final State state;
        final Set<Unseen> unseen;
        private final List<Choice> choices = new ArrayList<>();
        private int next;
        private int taken = -1;
        /** A call may come next only if it began at this time or earlier. */
        private long limit = Long.MAX_VALUE;
        /** Whether the open calls are among the choices. */
        private boolean complete;

        Frame(State state, Set<Unseen> unseen) {
            this.state = state;
            this.unseen = unseen;
            addEnded();
        }

        /** Adds the completed calls that began before the first of the remaining calls returned. */
        private void addEnded() {
            for (int i = done.nextClearBit(0);
                    i < ended && calls.get(i).invokedNanos() <= limit;
                    i = done.nextClearBit(i + 1)) {
                limit = Math.min(limit, calls.get(i).returnedNanos());
                if (isIdle(calls.get(i)) && !outcomes(calls.get(i), state).isEmpty()) {
                    choices.clear();
                    choices.add(new Choice(i, state, Set.of()));
                    complete = true;
                    return;
                }
                add(i);
            }
        }

        private void addOpen() {
            for (int i = done.nextClearBit(ended);
                    i < calls.size() && calls.get(i).invokedNanos() <= limit;
                    i = done.nextClearBit(i + 1)) {
                add(i);
            }
            complete = true;
        }

        private void add(int index) {
            var call = calls.get(index);
            var next = call.operation();
            boolean isInVain =
                    unseen.stream().anyMatch(one -> one.isOverwrittenBy(next) || !call.isOpen() && !one.isUsedBy(next));
            if (!isInVain) {
                outcomes(call, state)
                        .forEach(after -> choices.add(new Choice(
                                index, after, call.isOpen() ? unseenAfter(call, state, after, unseen) : Set.of())));
            }
        }

        /** Undoes the previous choice and takes the next one; returns null if none is left. */
        Choice takeNext() {
            if (taken >= 0) {
                mark(taken, false);
                taken = -1;
            }
            if (next == choices.size() && !complete) {
                addOpen();
            }
            if (next == choices.size()) {
                return null;
            }
            var choice = choices.get(next++);
            taken = choice.index();
            mark(taken, true);
            return choice;
        }
    }

    /** The completed calls, then the open ones, each sorted by time of invocation. */
    private final List<Call> calls = new ArrayList<>();

    private final int ended;
    private final BitSet done = new BitSet();
    private final Set<Point> tried = new HashSet<>();
    private int endedDone;

    private Search(List<Call> all) {
        var byInvocation = new ArrayList<>(all);
        byInvocation.sort(Comparator.comparingLong(Call::invokedNanos));
        byInvocation.stream().filter(call -> !call.isOpen()).forEach(calls::add);
        ended = calls.size();
        byInvocation.stream()
                .filter(call -> call.isOpen() && !call.operation().isRead())
                .forEach(calls::add);
    }

    static Verdict run(List<Call> calls, long maxSteps) {
        return new Search(calls).run(maxSteps);
    }

    private Verdict run(long maxSteps) {
        var stack = new ArrayList<Frame>();
        stack.add(new Frame(State.EMPTY, Set.of()));
        for (long steps = 0; endedDone < ended; steps++) {
            if (steps >= maxSteps) {
                return Verdict.ABORTED;
            }
            var choice = stack.get(stack.size() - 1).takeNext();
            if (choice == null) {
                stack.remove(stack.size() - 1);
                if (stack.isEmpty()) {
                    return Verdict.IMPOSSIBLE;
                }
            } else if (tried.add(point(choice))) {
                stack.add(new Frame(choice.after(), choice.unseen()));
            }
        }
        return Verdict.POSSIBLE;
    }

    private void mark(int index, boolean in) {
        done.set(index, in);
        if (index < ended) {
            endedDone += in ? 1 : -1;
        }
    }

    private Point point(Choice choice) {
        int first = done.nextClearBit(0);
        var ahead = first < ended ? done.get(first, ended) : new BitSet();
        return new Point(first, ahead, done.get(ended, calls.size()), choice.after(), choice.unseen());
    }

    private static Set<Unseen> unseenAfter(Call open, State before, State after, Set<Unseen> unseenBefore) {
        var changed = open.operation().keys().stream()
                .filter(key -> !before.get(key).equals(after.get(key)))
                .collect(Collectors.toSet());
        var unseen = unseenBefore.stream()
                .filter(one -> !one.isUsedBy(open.operation()))
                .collect(Collectors.toSet());
        // The search keeps up to a point for each step, and immutable copies take a fraction of the memory.
        unseen.add(new Unseen(open.operation(), Set.copyOf(changed)));
        return Set.copyOf(unseen);
    }

    /**
     * The possible states after a call; none if its response contradicts the state, or if an open call changes nothing.
     */
    private static Set<State> outcomes(Call call, State state) {
        var result = new HashSet<State>();
        for (var missed : subsets(expiring(call, state))) {
            var when = new Operation.When(call.invokedNanos(), call.returnedNanos(), missed);
            var transition = call.operation().on(state, when);
            boolean fits = call.isOpen()
                    ? !transition.state().equals(state)
                    : call.response().agreesWith(transition.response());
            if (fits) {
                result.add(transition.state());
            }
        }
        return result;
    }

    /** The keys that may expire during the call, so that it may or may not find them. */
    private static List<String> expiring(Call call, State state) {
        return call.operation().keys().stream()
                .filter(key -> state.get(key)
                        .filter(held -> held.mayBeGoneBy(call.returnedNanos()) && !held.isGoneBy(call.invokedNanos()))
                        .isPresent())
                .toList();
    }

    private static List<Set<String>> subsets(List<String> keys) {
        var result = new ArrayList<Set<String>>();
        result.add(Set.of());
        for (var key : keys) {
            for (var smaller : List.copyOf(result)) {
                var larger = new HashSet<>(smaller);
                larger.add(key);
                result.add(larger);
            }
        }
        return result;
    }

    /** Whether the call changes nothing in any state in which its response is right. */
    private static boolean isIdle(Call call) {
        if (call.operation() instanceof Operation.Transaction transaction
                && call.response() instanceof Response.Steps steps) {
            var doneThen = steps.held() ? transaction.then() : transaction.otherwise();
            return doneThen.stream().allMatch(Operation::isRead);
        }
        return call.operation().isRead() || call.response().equals(Response.did(false));
    }
}
