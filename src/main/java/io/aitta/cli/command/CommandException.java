package io.aitta.cli.command;

import io.aitta.client.AittaException;
import org.jspecify.annotations.Nullable;

/**
 * Fails a command with an exit status and one sentence for the user, which says what is wrong and how to correct it.
 */
public final class CommandException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final int status;

    /** The sentence is nullable only so that the message of another exception can be passed on. */
    public CommandException(int status, @Nullable String sentence) {
        super(sentence);
        this.status = status;
    }

    public static CommandException badInput(@Nullable String sentence) {
        return new CommandException(ExitStatus.BAD_INPUT, sentence);
    }

    public static CommandException notFound(String sentence) {
        return new CommandException(ExitStatus.NOT_FOUND, sentence);
    }

    /** The error for a request that was rejected, or a cluster that is unavailable. Nothing has changed. */
    public static CommandException rejected(@Nullable String sentence) {
        return new CommandException(ExitStatus.REJECTED_OR_UNAVAILABLE, sentence);
    }

    /** Describes a failure of the cluster in one sentence, with its reason. */
    public static String describe(AittaException failure) {
        String kind = failure instanceof AittaException.Unavailable
                ? "unavailable: "
                : failure instanceof AittaException.OutcomeUnknown ? "outcome unknown: " : "";
        return kind + failure.messageWithReason();
    }

    public int status() {
        return status;
    }
}
