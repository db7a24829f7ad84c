package io.aitta.kv;

import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import java.util.EnumSet;
import java.util.Set;

/**
 * Decides which rejections are remembered, like any other outcome, under an operation's request id and session stamp.
 *
 * <p>For example, the first attempt of an increment is delayed in the network, and its retry is rejected because the value is no
 * number. The client concludes that nothing has happened. So the first attempt must be rejected too when it arrives, even if the value
 * is a number by then.
 */
public final class FinalRejections {
    /** These ask for a retry, leave the outcome open, or come from the memory of the request id itself. */
    private static final Set<ErrorReason> OPEN = EnumSet.of(
            ErrorReason.WRONG_PARTITION,
            ErrorReason.TABLE_PAUSED,
            ErrorReason.DISK_FULL,
            ErrorReason.OVERLOADED,
            ErrorReason.NO_QUORUM,
            ErrorReason.DEADLINE_EXCEEDED,
            ErrorReason.INTERNAL,
            ErrorReason.REQUEST_ID_REUSED);

    private FinalRejections() {}

    /** Whether the rejection of an evaluated operation must be remembered now. */
    public static boolean mustRemember(Operation operation, Outcome rejection) {
        return (operation.hasRequestId() || operation.hasSession())
                && !rejection.getRejected().getIsFinal()
                && !OPEN.contains(rejection.getRejected().getReason());
    }

    static Outcome mark(Outcome rejection) {
        return rejection.toBuilder()
                .setRejected(rejection.getRejected().toBuilder().setIsFinal(true))
                .build();
    }
}
