package io.aitta.history;

import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * The values of the keys of one group. Immutable.
 *
 * <p>The exact time at which a value expires is unknown, because the store did the write at an unknown time between its
 * call and its return. So each operation between {@link Held#mayBeGoneNanos} and {@link Held#goneNanos} may find the
 * value or miss it. This accepts slightly more histories than a single expiry time would. It has to: the store decides
 * whether a write finds a value when it orders the write, and reads see the write only later.
 */
public record State(Map<String, Held> byKey) {
    public static final State EMPTY = new State(Map.of());

    /** Tolerance for the difference between clocks and for their resolution. */
    static final long CLOCKS_NANOS = TimeUnit.MILLISECONDS.toNanos(20);

    /**
     * A value and when it expires.
     *
     * @param mayBeGoneNanos an operation that completed before this time must find the value
     * @param goneNanos an operation that began after this time must not find it
     */
    record Held(String value, long mayBeGoneNanos, long goneNanos) {
        static Held forEver(String value) {
            return new Held(value, Call.OPEN, Call.OPEN);
        }

        /** @param latestNanos {@link Call#OPEN} if unknown */
        static Held between(String value, long earliestNanos, long latestNanos) {
            return new Held(
                    value,
                    earliestNanos - CLOCKS_NANOS,
                    latestNanos == Call.OPEN ? Call.OPEN : latestNanos + CLOCKS_NANOS);
        }

        Held withValue(String another) {
            return new Held(another, mayBeGoneNanos, goneNanos);
        }

        boolean expires() {
            return mayBeGoneNanos != Call.OPEN;
        }

        boolean mayBeGoneBy(long nanos) {
            return expires() && nanos >= mayBeGoneNanos;
        }

        boolean isGoneBy(long nanos) {
            return expires() && nanos > goneNanos;
        }
    }

    Optional<Held> get(String key) {
        return Optional.ofNullable(byKey.get(key));
    }

    /** The value of a key, even if it has expired. */
    public Optional<String> valueOf(String key) {
        return get(key).map(Held::value);
    }

    State with(String key, Held held) {
        var changed = new HashMap<>(byKey);
        changed.put(key, held);
        return new State(Map.copyOf(changed));
    }

    State without(String key) {
        var changed = new HashMap<>(byKey);
        changed.remove(key);
        return new State(Map.copyOf(changed));
    }
}
