package io.aitta.tools.cli.command;

import io.aitta.common.KeyHash;
import org.jspecify.annotations.Nullable;

/** Validates user-supplied numbers and durations before anything is sent to the cluster. */
public final class Numbers {
    public static final int MAX_PARTITIONS = KeyHash.BUCKETS;
    public static final int MAX_REPLICAS = 7;

    private Numbers() {}

    /**
     * Checks the bounds of a number.
     *
     * @param name the name of the number in the error message, such as {@code --limit}
     * @throws CommandException if the number is below {@code least} or above {@code most}
     */
    public static void checkWithin(String name, long number, long least, long most) {
        if (number < least || number > most) {
            throw CommandException.badInput(name + " must be " + least + " to " + most + ", not " + number);
        }
    }

    /** @param limit the value of --limit; null if none was given */
    public static void checkLimit(@Nullable Long limit) {
        if (limit != null && limit < 1) {
            throw CommandException.badInput("--limit must be at least 1, not " + limit);
        }
    }
}
