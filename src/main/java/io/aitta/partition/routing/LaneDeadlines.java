package io.aitta.partition.routing;

import io.aitta.kv.space.KeyLocked;
import io.aitta.kv.space.TimeLimit;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.RejectionCause;
import io.aitta.proto.v1.ErrorReason;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * Decides how long the writes of a {@link Lane} wait, and what their callers are told when the time is up. All times are
 * on the node's monotonic clock.
 */
final class LaneDeadlines {
    /**
     * The minimum timeout of an attempt, unless all of its writes expire sooner. Otherwise writes with very short
     * deadlines would make the primary reject the whole batch as late, again and again.
     */
    private static final long MIN_ATTEMPT_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    /**
     * The timeout of an attempt whose writes have no deadline, such as blocking commands, or are in overtime (see
     * {@link #isOverdue}). If such an attempt is lost, the writes behind it wait this long.
     */
    private static final long DEFAULT_ATTEMPT_NANOS = TimeUnit.SECONDS.toNanos(2);

    /**
     * How long after its deadline a write in flight is completed with an unknown outcome. {@link RequestSender} waits
     * a shorter time for the primary's own rejection, so that rejection, which tells the caller more, comes first.
     */
    static final long GRACE_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    /** Longer than any request may run. */
    private static final long NO_DEADLINE_NANOS = TimeUnit.DAYS.toNanos(1);

    private static final Rejection LATE =
            new Rejection(ErrorReason.DEADLINE_EXCEEDED, "the deadline passed before the write was begun");

    private static final Rejection LATE_AND_COLD = new Rejection(
            ErrorReason.DEADLINE_EXCEEDED,
            "the deadline passed while the write waited for rows from the disk, and it had no effect; try again with a"
                    + " longer deadline, or with fewer keys");

    private static final Rejection LATE_AT_LOCK =
            new Rejection(RejectionCause.LOCK_WAIT_ENDED, KeyLocked.TIMEOUT_MESSAGE);

    /** The coordinator itself meets no locks. It sets a write aside only for a partition that is down. */
    private static final Rejection LATE_FOR_PARTITION = new Rejection(
            ErrorReason.DEADLINE_EXCEEDED,
            "the deadline passed while one of the request's partitions was unavailable, and the request had no effect;"
                    + " if this persists, run `aitta check`");

    private final OpenWrites open;

    /**
     * The rejection that a queued write gets if its deadline passes: the last reason why the lane made no progress,
     * such as NO_PRIMARY, or {@link #LATE} if there is no such reason.
     */
    private Rejection rejectionAtDeadline = LATE;

    LaneDeadlines(OpenWrites open) {
        this.open = open;
    }

    /** Records why the lane makes no progress, as the explanation for the writes that expire from now on. */
    void onObstacle(Rejection rejection) {
        rejectionAtDeadline = rejection;
    }

    /** Records that the primary has given a final response, so that an earlier obstacle is gone. */
    void onProgress() {
        rejectionAtDeadline = LATE;
    }

    /**
     * Fails a write that is in no batch, if its deadline has passed. A waiter that the primary may have gets an unknown
     * outcome, and any other write gets a rejection.
     */
    void expire(QueuedWrite write, long nowNanos) {
        if (isLate(write, nowNanos)) {
            var rejection = rejectionAtDeadline.equals(LATE) ? rejectionWithoutObstacle(write) : rejectionAtDeadline;
            open.complete(write, write.isBound() ? new WriteReply.Unknown(rejection.message()) : rejection);
        }
    }

    private Rejection rejectionWithoutObstacle(QueuedWrite write) {
        if (write.isAtLock()) {
            return open.partition.isCoordinator() ? LATE_FOR_PARTITION : LATE_AT_LOCK;
        }
        return write.wasDeferred() ? LATE_AND_COLD : LATE;
    }

    static boolean isLate(QueuedWrite write, long nowNanos) {
        return write.hasDeadline() && write.deadlineNanos - nowNanos <= 0;
    }

    /**
     * Whether a write of the batch has waited long enough for a primary that does not respond.
     *
     * <p>A primary does not respond while it runs a script. So if the batch has a script, or was sent behind one, its
     * writes get <em>overtime</em>: up to {@link TimeLimit#MAX_SCRIPT_FACTOR} times their timeout in all. A write whose
     * client has chosen the deadline gets no overtime. A rejection that indicates an outage ends the overtime.
     */
    static boolean isOverdue(LaneBatch batch, QueuedWrite write, long nowNanos) {
        return isLate(write, nowNanos - overtimeNanos(batch, write));
    }

    private static long overtimeNanos(LaneBatch batch, QueuedWrite write) {
        boolean getsOvertime = (batch.hasScript || batch.isBehindScript) && write.call.policy.getsOvertime();
        return getsOvertime ? (TimeLimit.MAX_SCRIPT_FACTOR - 1) * write.call.timeoutNanos : 0;
    }

    /** For each write of a batch, the time at which it becomes {@linkplain #isOverdue overdue}. */
    static List<Long> ofWrites(LaneBatch batch, long nowNanos) {
        return batch.writes.stream()
                .map(write -> write.hasDeadline()
                        ? write.deadlineNanos + overtimeNanos(batch, write)
                        : nowNanos + NO_DEADLINE_NANOS)
                .toList();
    }

    /**
     * The deadline of an attempt: the earliest deadline among the batch's writes, but see {@link #MIN_ATTEMPT_NANOS}.
     * Never after the latest one.
     */
    static long ofAttempt(LaneBatch batch, long nowNanos) {
        long least = Long.MAX_VALUE;
        long most = Long.MIN_VALUE;
        for (var write : batch.writes) {
            if (write.isNeeded()) {
                boolean isInOvertime = isLate(write, nowNanos) && !isOverdue(batch, write, nowNanos);
                long left =
                        write.hasDeadline() && !isInOvertime ? write.deadlineNanos - nowNanos : DEFAULT_ATTEMPT_NANOS;
                least = Math.min(least, left);
                most = Math.max(most, left);
            }
        }
        return nowNanos + Math.min(most, Math.max(least, MIN_ATTEMPT_NANOS));
    }
}
