package io.aitta.raft;

import java.util.Locale;

/**
 * Checks that only fail if the protocol itself is broken. They stay on in production, because continuing would lose
 * data.
 */
final class Invariant {
    private Invariant() {}

    static void check(boolean holds, String what, Object... values) {
        if (!holds) {
            throw new IllegalStateException("invariant broken: " + String.format(Locale.ROOT, what, values));
        }
    }
}
