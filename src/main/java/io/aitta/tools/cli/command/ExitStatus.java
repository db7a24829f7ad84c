package io.aitta.tools.cli.command;

import io.aitta.client.AittaException;
import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaException.Rejected;

/** The exit statuses of all commands. A higher number is worse. A command with many results returns the highest. */
public final class ExitStatus {
    public static final int DONE = 0;
    public static final int NOT_FOUND = 1;

    /**
     * The command has completed, but has left something out, which its output names. Shares its value with
     * {@link #NOT_FOUND}.
     */
    public static final int INCOMPLETE = NOT_FOUND;

    public static final int BAD_INPUT = 2;
    public static final int REJECTED_OR_UNAVAILABLE = 3;
    public static final int OUTCOME_UNKNOWN = 4;

    /** Interrupted by Ctrl-C. Shells use the same number. */
    public static final int INTERRUPTED = 130;

    /** Stopped because the program that reads the output has exited. Shells use the same number. */
    public static final int BROKEN_PIPE = 141;

    private ExitStatus() {}

    public static int of(AittaException failure) {
        if (failure instanceof OutcomeUnknown) {
            return OUTCOME_UNKNOWN;
        }
        return failure instanceof Rejected rejected && rejected.kind() == Rejected.Kind.BAD_INPUT
                ? BAD_INPUT
                : REJECTED_OR_UNAVAILABLE;
    }
}
