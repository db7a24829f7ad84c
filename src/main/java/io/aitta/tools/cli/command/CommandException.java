package io.aitta.tools.cli.command;

import io.aitta.client.AittaException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Fails a command with an exit status and one sentence for the user, which says what is wrong and how to correct it.
 */
public final class CommandException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final int status;
    private final boolean hasLines;

    /** The sentence is nullable only so that the message of another exception can be passed on. */
    public CommandException(int status, @Nullable String sentence) {
        this(status, sentence, false);
    }

    private CommandException(int status, @Nullable String message, boolean hasLines) {
        super(message);
        this.status = status;
        this.hasLines = hasLines;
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

    /** Like {@link #rejected}, for a message whose line breaks are its own, and not those of outside text. */
    public static CommandException rejectedWithLines(String message) {
        return new CommandException(ExitStatus.REJECTED_OR_UNAVAILABLE, message, true);
    }

    /** Describes a failure of the cluster in one sentence, with its reason. */
    public static String describe(AittaException failure) {
        String kind = failure instanceof AittaException.Unavailable
                ? "unavailable: "
                : failure instanceof AittaException.OutcomeUnknown ? "outcome unknown: " : "";
        return kind + failure.messageWithReason();
    }

    /** The message as the lines to print. Each may still contain line breaks of outside text. */
    public List<String> lines() {
        String message = String.valueOf(getMessage());
        return hasLines ? message.lines().toList() : List.of(message);
    }

    public int status() {
        return status;
    }
}
