package io.aitta.kv;

import io.aitta.kv.space.Rejected;
import io.aitta.proto.v1.ErrorReason;

/** What one log entry does with one operation of a request. */
public sealed interface Verdict permits Verdict.Answered, Delayed {
    /**
     * The entry has the operation's outcome, and its writes if there are any.
     *
     * @param outcome a serialized {@code aitta.record.v1.Outcome}
     * @param logged the bytes that the lane's write session stores for this operation, from which a retry of the batch
     *     gets its outcome
     */
    record Answered(byte[] outcome, byte[] logged) implements Verdict {
        private static final byte[] IN_OWN_SESSION = {};

        /**
         * The reason of the rejection that an {@link #unlogged} read gets when its batch is retried. No other outcome
         * has this reason. It is stored in binlogs, so it must not change.
         */
        public static final ErrorReason RESPONSE_NOT_KEPT = ErrorReason.NO_PRIMARY;

        private static final byte[] NOT_KEPT = Rejected.outcome(
                        RESPONSE_NOT_KEPT, "the response of the table's coordinator was lost; try the read again")
                .toByteArray();

        /**
         * @param isInOwnSession whether the outcome was remembered under the operation's own session stamp. The lane's
         *     session then stores an empty placeholder instead of a second copy
         */
        public Answered(byte[] outcome, boolean isInOwnSession) {
            this(outcome, isInOwnSession ? IN_OWN_SESSION : outcome);
        }

        /**
         * The verdict for a repeatable read, whose outcome is not logged. If the batch is retried, the read gets a
         * rejection instead. The lane passes that rejection to its caller and does not repeat the read itself, because
         * the read would then run after the later operations of its batch.
         */
        public static Answered unlogged(byte[] outcome) {
            return new Answered(outcome, NOT_KEPT);
        }
    }
}
