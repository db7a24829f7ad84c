package io.aitta.kv;

/** What one log entry does with one operation of a request. */
public sealed interface Verdict permits Verdict.Answered, Delayed {
    /**
     * The entry has the operation's outcome, and its writes if there are any.
     *
     * @param outcome a serialized {@code aitta.record.v1.Outcome}
     * @param isInOwnSession whether the outcome was remembered under the operation's own session stamp. The lane's
     *     session then stores an empty placeholder instead of a second copy
     */
    record Answered(byte[] outcome, boolean isInOwnSession) implements Verdict {}
}
