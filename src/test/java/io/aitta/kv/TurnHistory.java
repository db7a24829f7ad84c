package io.aitta.kv;

import java.util.BitSet;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Checks that the transactions of a {@link TurnWorld} are strictly serializable: one order of all of them must explain
 * every reply, and respect real time and the order of each connection. It searches for that order with a model of lists
 * (Wing and Gong, 1993), and knows nothing about turns or locks.
 */
final class TurnHistory {

    /** The keys are lists. An element is a number that no other command uses. */
    enum Verb {
        PUSH,
        READ,
        /** Counts which of the key and the other key exist. */
        EXISTS,
        /** Moves the first element of the key to the end of the other key. */
        MOVE,
        DELETE,
        /** Gives the key a short time to live. The model lets the key expire at any later point. */
        EXPIRE,
        PERSIST,
        /** Pushes to the key whose number is this key's length, modulo the number of keys. Only in scripts. */
        HOP,
        FLUSH,
        /** Begins the watch that the client's next transaction depends on. */
        WATCH
    }

    record Command(Verb verb, int key, int otherKey, int element) {}

    /** A transaction. Until it has {@link #replies}, it has had no effect. */
    static final class Call {
        final int client;
        final List<Command> commands;
        final boolean isWatching;
        long invokedNanos;
        long returnedNanos;

        /** A call that must come before this one if it has taken effect, although it may return later; or null. */
        Call after;

        List<String> replies;

        Call(int client, List<Command> commands, boolean isWatching) {
            this.client = client;
            this.commands = commands;
            this.isWatching = isWatching;
        }

        @Override
        public String toString() {
            return "client " + client + (isWatching ? " watching " : " ") + commands + " -> " + replies + " in "
                    + invokedNanos / 1000 + ".." + returnedNanos / 1000;
        }
    }

    /**
     * @param expiring the keys that have a time to live
     * @param watches the key that each client watches, as long as it is unchanged
     */
    private record State(Map<Integer, List<Integer>> lists, Set<Integer> expiring, Map<Integer, Integer> watches) {
        State copy() {
            return new State(new HashMap<>(lists), new HashSet<>(expiring), new HashMap<>(watches));
        }

        List<Integer> get(int key) {
            return lists.getOrDefault(key, List.of());
        }

        void set(int key, List<Integer> elements) {
            if (lists.containsKey(key) || !elements.isEmpty()) {
                watches.values().removeIf(watched -> watched == key);
            }
            lists.put(key, elements);
            if (elements.isEmpty()) {
                lists.remove(key);
                expiring.remove(key);
            }
        }

        int push(int key, int element) {
            set(key, Stream.concat(get(key).stream(), Stream.of(element)).toList());
            return get(key).size();
        }
    }

    private record Position(BitSet done, State state) {}

    private final List<Call> calls;
    private final int keys;
    private final Set<Position> visited = new HashSet<>();
    private BitSet furthest = new BitSet();

    private TurnHistory(List<Call> calls, int keys) {
        this.calls = calls;
        this.keys = keys;
    }

    static void check(List<Call> all, int keys) {
        var calls = all.stream()
                .filter(call -> call.replies != null)
                .sorted(Comparator.comparingLong(call -> call.returnedNanos))
                .toList();
        var search = new TurnHistory(calls, keys);
        if (!search.completes(new BitSet(), new State(Map.of(), Set.of(), Map.of()))) {
            throw new AssertionError("no serial order explains " + calls.get(search.furthest.nextClearBit(0)));
        }
    }

    private boolean completes(BitSet done, State state) {
        int first = done.nextClearBit(0);
        if (first == calls.size()) {
            return true;
        } else if (!visited.add(new Position(done, state))) {
            return false;
        }
        furthest = first > furthest.nextClearBit(0) ? done : furthest;
        for (int i = first; i < calls.size(); i = done.nextClearBit(i + 1)) {
            var call = calls.get(i);
            if (call.invokedNanos > calls.get(first).returnedNanos || isWaitingForEarlier(call, done)) {
                continue;
            }
            var next = state.copy();
            if (explains(call, next)) {
                var more = (BitSet) done.clone();
                more.set(i);
                if (completes(more, next)) {
                    return true;
                } else if (onlyReads(call)) {
                    // Any order could have had this read here. Trying it later would double the search for each
                    // concurrent read.
                    return false;
                }
            }
        }
        for (int key : state.expiring) {
            var next = state.copy();
            next.set(key, List.of());
            if (completes(done, next)) {
                return true;
            }
        }
        return false;
    }

    private static boolean onlyReads(Call call) {
        return !call.isWatching
                && call.commands.stream().allMatch(each -> each.verb == Verb.READ || each.verb == Verb.EXISTS);
    }

    private boolean isWaitingForEarlier(Call call, BitSet done) {
        return call.after != null && call.after.replies != null && !done.get(calls.indexOf(call.after));
    }

    private boolean explains(Call call, State state) {
        if (call.isWatching && state.watches.remove(call.client) == null) {
            return false;
        }
        for (int i = 0; i < call.commands.size(); i++) {
            if (!String.valueOf(run(call.commands.get(i), call.client, state)).equals(call.replies.get(i))) {
                return false;
            }
        }
        return true;
    }

    private Object run(Command command, int client, State state) {
        int key = command.key;
        var old = state.get(key);
        return switch (command.verb) {
            case PUSH -> state.push(key, command.element);
            case HOP -> state.push(old.size() % keys, command.element);
            case READ -> old;
            case EXISTS ->
                (old.isEmpty() ? 0 : 1) + (state.get(command.otherKey).isEmpty() ? 0 : 1);
            case MOVE -> {
                if (old.isEmpty()) {
                    yield null;
                }
                state.push(command.otherKey, old.get(0));
                state.set(key, List.copyOf(old.subList(1, old.size())));
                yield old.get(0);
            }
            case DELETE -> {
                state.set(key, List.of());
                yield old.isEmpty() ? 0 : 1;
            }
            case EXPIRE -> {
                if (!old.isEmpty()) {
                    state.expiring.add(key);
                }
                yield old.isEmpty() ? 0 : 1;
            }
            case PERSIST -> state.expiring.remove(key) ? 1 : 0;
            case FLUSH -> {
                List.copyOf(state.lists.keySet()).forEach(each -> state.set(each, List.of()));
                yield "OK";
            }
            case WATCH -> {
                state.watches.put(client, key);
                yield old;
            }
        };
    }
}
