package io.aitta.history;

import io.aitta.common.KeyHash;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

/**
 * A client's operation on one key, or on several keys that share a hash tag, and its effect on a store that runs one
 * operation at a time.
 */
public interface Operation {
    /** The keys that are read or written: one, or several of one {@link #group}. */
    Set<String> keys();

    /** The effect of this operation on a state if it runs within the given time. */
    Transition on(State state, When when);

    /** Whether it never changes anything. */
    default boolean isRead() {
        return false;
    }

    /** The keys whose new value does not depend on the old one; empty if there are none. */
    default Set<String> overwrites() {
        return Set.of();
    }

    /** An operation may use several keys of one group. Groups are independent of each other. */
    default String group() {
        return groupOf(keys().iterator().next());
    }

    static String groupOf(String key) {
        return KeyHash.tagOf(key.getBytes(StandardCharsets.UTF_8))
                .map(tag -> new String(tag, StandardCharsets.UTF_8))
                .orElse(key);
    }

    /** The result of an operation: the state after it and its response. */
    record Transition(State state, Response response) {}

    /**
     * The time in which an operation happens.
     *
     * @param missed keys to treat as expired, of those that may or may not have expired in this time
     */
    record When(long beginNanos, long endNanos, Set<String> missed) {
        /** For states in which no key expires. */
        public static final When ANY = new When(0, 0, Set.of());

        private Optional<State.Held> find(State state, String key) {
            return state.get(key).filter(held -> !isGone(key, held));
        }

        private boolean isGone(String key, State.Held held) {
            return held.isGoneBy(beginNanos) || missed.contains(key) && held.mayBeGoneBy(endNanos);
        }

        private State.Held held(String value, long timeToLiveNanos) {
            return timeToLiveNanos == 0
                    ? State.Held.forEver(value)
                    : State.Held.between(
                            value,
                            beginNanos + timeToLiveNanos,
                            endNanos == Call.OPEN ? Call.OPEN : endNanos + timeToLiveNanos);
        }
    }

    record Get(String key) implements Operation {
        @Override
        public Set<String> keys() {
            return Set.of(key);
        }

        @Override
        public Transition on(State state, When when) {
            return new Transition(
                    state, new Response.Value(when.find(state, key).map(State.Held::value)));
        }

        @Override
        public boolean isRead() {
            return true;
        }
    }

    /** @param timeToLiveNanos 0: for ever */
    record Put(String key, String value, long timeToLiveNanos) implements Operation {
        @Override
        public Set<String> keys() {
            return Set.of(key);
        }

        @Override
        public Transition on(State state, When when) {
            return new Transition(state.with(key, when.held(value, timeToLiveNanos)), Response.NOTHING);
        }

        @Override
        public Set<String> overwrites() {
            return Set.of(key);
        }
    }

    static Operation set(String key, String value) {
        return new Put(key, value, 0);
    }

    /** The response says whether there was a value. */
    record Delete(String key) implements Operation {
        @Override
        public Set<String> keys() {
            return Set.of(key);
        }

        @Override
        public Transition on(State state, When when) {
            boolean existed = when.find(state, key).isPresent();
            return new Transition(existed ? state.without(key) : state, Response.did(existed));
        }
    }

    /** Sets {@code value} if the value is {@code expected}. The response says whether it was. */
    record Cas(String key, Optional<String> expected, String value) implements Operation {
        @Override
        public Set<String> keys() {
            return Set.of(key);
        }

        @Override
        public Transition on(State state, When when) {
            boolean holds = when.find(state, key).map(State.Held::value).equals(expected);
            return new Transition(holds ? state.with(key, State.Held.forEver(value)) : state, Response.did(holds));
        }
    }

    /** The response is the new value. The key keeps its time to live. */
    record Append(String key, String suffix) implements Operation {
        @Override
        public Set<String> keys() {
            return Set.of(key);
        }

        @Override
        public Transition on(State state, When when) {
            var held = when.find(state, key).orElse(State.Held.forEver(""));
            var longer = held.withValue(held.value() + suffix);
            return new Transition(state.with(key, longer), Response.value(longer.value()));
        }
    }

    /** The response is the new number. The key keeps its time to live; a missing key counts as 0. */
    record Increment(String key, long amount) implements Operation {
        @Override
        public Set<String> keys() {
            return Set.of(key);
        }

        @Override
        public Transition on(State state, When when) {
            var held = when.find(state, key).orElse(State.Held.forEver("0"));
            var sum = held.withValue(Long.toString(Long.parseLong(held.value()) + amount));
            return new Transition(state.with(key, sum), Response.value(sum.value()));
        }
    }

    /** Sets the time to live of an existing key; 0: for ever. The response says whether the key existed. */
    record Expire(String key, long timeToLiveNanos) implements Operation {
        @Override
        public Set<String> keys() {
            return Set.of(key);
        }

        @Override
        public Transition on(State state, When when) {
            var found = when.find(state, key);
            var after = found.map(held -> state.with(key, when.held(held.value(), timeToLiveNanos)))
                    .orElse(state);
            return new Transition(after, Response.did(found.isPresent()));
        }
    }

    /** The condition that a key has this value; empty: that it has none. */
    record Compare(String key, Optional<String> expected) {}

    /**
     * Runs the operations of {@code then} if all compares hold, else those of {@code otherwise}, atomically. The
     * response says whether the compares held, and contains the responses of the operations that ran.
     */
    record Transaction(List<Compare> compares, List<Operation> then, List<Operation> otherwise) implements Operation {
        @Override
        public Set<String> keys() {
            var keys = new TreeSet<String>();
            compares.forEach(compare -> keys.add(compare.key()));
            then.forEach(operation -> keys.addAll(operation.keys()));
            otherwise.forEach(operation -> keys.addAll(operation.keys()));
            return keys;
        }

        @Override
        public Transition on(State state, When when) {
            boolean holds = compares.stream()
                    .allMatch(compare -> when.find(state, compare.key())
                            .map(State.Held::value)
                            .equals(compare.expected()));
            var after = state;
            var responses = new ArrayList<Response>();
            for (var operation : holds ? then : otherwise) {
                var step = operation.on(after, when);
                after = step.state();
                responses.add(step.response());
            }
            return new Transition(after, new Response.Steps(holds, responses));
        }

        @Override
        public boolean isRead() {
            return then.stream().allMatch(Operation::isRead)
                    && otherwise.stream().allMatch(Operation::isRead);
        }
    }

    /** Bytes as a string, byte for byte, so that any value can be recorded. */
    static String text(byte[] bytes) {
        return new String(bytes, StandardCharsets.ISO_8859_1);
    }
}
