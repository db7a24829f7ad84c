package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.WakeUp;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * The wake-ups that a primary has sent to blocked commands with keys in several partitions, and that have not been used yet.
 *
 * <p>No partition can serve such a command. So the command has a stand-in among the {@link Waiters} of each of its keys,
 * which is only <em>woken</em> when the key has an element. The command's node then tries the pop as a transaction. Each
 * wake-up reserves one element, so that one element wakes one waiter and not all of them. The node reports when it has used
 * the wake-up, because the command may have taken an element of another key instead, or have timed out.
 *
 * <p>A reservation holds back only other waiters, and is soft state: losing it causes a needless attempt at worst. Not
 * thread-safe.
 */
final class WakeUps {
    /** A wake-up that is not reported as used within this time is withdrawn, because its node may have died. */
    static final long TIMEOUT_MILLIS = 1_000;

    private static final class Reservation {
        final Blocking blocking;
        long ageMillis;

        Reservation(Blocking blocking) {
            this.blocking = blocking;
        }
    }

    /** By key, and then by the id of the wake-up. Invariant: no inner map is empty. */
    private final Map<ByteString, Map<ByteString, Reservation>> reservations = new LinkedHashMap<>();

    boolean isEmpty() {
        return reservations.isEmpty();
    }

    /** Reserves an element for a woken command, unless the command consumes nothing, as XREAD does. */
    void reserve(WakeUp wakeUp, Blocking blocking) {
        if (blocking.group().isPresent()) {
            reservations
                    .computeIfAbsent(wakeUp.getKey(), absent -> new LinkedHashMap<>())
                    .put(wakeUp.getId(), new Reservation(blocking));
        }
    }

    /** Ends a reservation, and returns whether it existed. */
    boolean release(WakeUp wakeUp) {
        var ofKey = reservations.get(wakeUp.getKey());
        if (ofKey == null || ofKey.remove(wakeUp.getId()) == null) {
            return false;
        }
        if (ofKey.isEmpty()) {
            reservations.remove(wakeUp.getKey());
        }
        return true;
    }

    /** How many elements of a key are reserved among those for which a command competes. */
    long reserved(ByteString key, Blocking command) {
        var ofKey = reservations.get(key);
        return ofKey == null
                ? 0
                : ofKey.values().stream()
                        .filter(each -> each.blocking.type() == command.type()
                                && each.blocking.group().equals(command.group()))
                        .count();
    }

    /** Reports the passing of time, ends the reservations that have timed out, and returns their keys. */
    List<ByteString> age(long millis) {
        var keys = new ArrayList<ByteString>(0);
        reservations.forEach((key, ofKey) -> {
            ofKey.values().forEach(each -> each.ageMillis += millis);
            if (ofKey.values().removeIf(each -> each.ageMillis > TIMEOUT_MILLIS)) {
                keys.add(key);
            }
        });
        reservations.values().removeIf(Map::isEmpty);
        return keys;
    }
}
