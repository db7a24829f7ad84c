package io.aitta.common;

import com.google.errorprone.annotations.FormatMethod;
import java.util.Locale;

/**
 * Checks that fail only if Aitta itself has a bug, never because of a request or a fault. The checks stay on in
 * production, because continuing could lose data.
 *
 * <p>On the path of each request, use the overloads without varargs: those allocate nothing while the invariant holds.
 */
public final class Invariant {
    private Invariant() {}

    /**
     * An invariant does not hold, so the state of the object that checked it cannot be trusted. Code that turns other
     * exceptions into the error of a single request must let this exception pass.
     */
    public static final class Broken extends IllegalStateException {
        private static final long serialVersionUID = 1;

        private Broken(String message) {
            super("invariant broken: " + message);
        }
    }

    /**
     * @param what describes the violation
     * @throws Broken unless {@code holds}
     */
    public static void check(boolean holds, String what) {
        if (!holds) {
            throw new Broken(what);
        }
    }

    /**
     * @param what describes the violation, as a format string for the two numbers
     * @throws Broken unless {@code holds}
     */
    @FormatMethod
    public static void check(boolean holds, String what, long first, long second) {
        if (!holds) {
            throw broken(what, first, second);
        }
    }

    /**
     * @param what describes the violation, as a format string for the values
     * @throws Broken unless {@code holds}
     */
    @FormatMethod
    public static void check(boolean holds, String what, Object... values) {
        if (!holds) {
            throw broken(what, values);
        }
    }

    /** The exception for a branch that must not be reached. {@code what} is a format string for the values. */
    @FormatMethod
    public static Broken broken(String what, Object... values) {
        return new Broken(String.format(Locale.ROOT, what, values));
    }

    /**
     * The exception for the last branch of a dispatch over a sealed type. The compiler does not check that a chain of
     * {@code instanceof} is exhaustive, so a new kind would otherwise be ignored, or taken for another kind. The message has
     * only the class, because the value may hold users' data.
     */
    public static Broken unknownKind(Object value) {
        return new Broken("no branch handles the kind " + value.getClass().getName());
    }

    /**
     * Checks the kinds that share the last branch of a dispatch over a sealed type.
     *
     * @throws Broken as by {@link #unknownKind}, unless {@code isKnown}
     */
    public static void checkKind(Object value, boolean isKnown) {
        if (!isKnown) {
            throw unknownKind(value);
        }
    }
}
