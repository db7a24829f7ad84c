package io.aitta.partition.replica.requests;

/** The handle of a blocking Redis command in progress, such as BLPOP. */
public interface Wait {
    /** Whether the command is blocked: its first attempt has found no data. */
    boolean hasBegun();

    /**
     * Ends the wait. The response is then {@code Outcome.canceled}, or the command's result if a write has served
     * the command first.
     *
     * @param deadlineNanos if the primary cannot be reached by this time, the outcome is unknown
     */
    void cancel(long deadlineNanos);

    /**
     * Cancels the wait, and promises that its result has reached no client and never will. Any elements that a
     * blocking pop has removed, or removes later, are then put back. May be called before or after the response,
     * and more than once.
     *
     * @param deadlineNanos as for {@link #cancel}
     */
    void abandon(long deadlineNanos);
}
