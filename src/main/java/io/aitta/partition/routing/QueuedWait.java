package io.aitta.partition.routing;

import io.aitta.kv.Operations;
import io.aitta.partition.replica.PartitionAccess.Response;
import io.aitta.partition.replica.PartitionAccess.Write;
import io.aitta.partition.replica.PartitionAccess.WriteReply;
import io.aitta.proto.record.v1.Operation;
import java.util.function.Consumer;

/**
 * A blocking command. It passes through its lane's queue to register, again whenever the primary has forgotten it, and to
 * cancel. It stays until the primary has said that it is over, even if the caller was told of an unknown outcome: otherwise
 * elements would be popped for nobody.
 */
final class QueuedWait extends QueuedWrite {
    /** Unique among those of its {@link #home}. */
    int id;

    /** Those of the lane at whose primary it may be registered; null if there is none. */
    LaneWaiters home;

    /** Whether it is in a queue or a batch. */
    boolean isQueued = true;

    /** Whether the primary has said that it is over. */
    boolean isOver;

    boolean isCanceled;
    boolean wasSentAsCancel;

    /** Whether the caller has promised that no client gets the result. */
    private boolean isAbandoned;

    /** The result that the caller was given, and may still abandon; null if there is none. */
    private WriteReply.Done result;

    /** Whether the primary has told it to try again since it was last sent. */
    boolean mustTryAgain;

    /** The deliveries that it acknowledged when it was last sent. */
    long acknowledgesBelow;

    /** The epoch of its registration. */
    long epoch;

    /** See {@code Wait.since}; 0 until its first attempt has found nothing. */
    volatile long since;

    QueuedWait(Write write, long deadlineNanos, Consumer<Response> observer) {
        super(new Call(false, true, 0, observer), 0, write, deadlineNanos);
    }

    void cancel(long cancelDeadlineNanos) {
        if (!isCanceled) {
            isCanceled = true;
            deadlineNanos = cancelDeadlineNanos;
            if (home != null) {
                home.requeue(this);
            }
        }
    }

    void abandon(long cancelDeadlineNanos, TableLanes table) {
        isAbandoned = true;
        cancel(cancelDeadlineNanos);
        putBackResult(table);
    }

    /** Takes the primary's final response. Must be called before the caller gets it. */
    void end(WriteReply reply, TableLanes table) {
        isOver = true;
        result = reply instanceof WriteReply.Done done ? done : null;
        // A caller that has its response already was told that the outcome is unknown.
        if (isAbandoned || isComplete) {
            putBackResult(table);
        }
    }

    private void putBackResult(TableLanes table) {
        if (result != null) {
            Operations.putBack(write.operation(), result.decode())
                    .ifPresent(operation -> table.add(new QueuedPutBack(write, operation)));
            result = null;
        }
    }

    /** A command makes its first attempt, however short its timeout is, unless nobody wants its result. */
    boolean mustCancel() {
        return isComplete || isAbandoned || isCanceled && since != 0;
    }

    @Override
    byte[] encode() {
        var wait = home.identity().setWaiter(id).setSince(since);
        wasSentAsCancel = mustCancel();
        mustTryAgain = false;
        acknowledgesBelow = wait.getDeliveredBelow();
        return wasSentAsCancel
                ? Operation.newBuilder().setCancel(wait).build().toByteArray()
                : Operations.with(write.operation(), Operation.newBuilder().setWait(wait));
    }

    /** Only the first attempt, because a waiter that registers again must not lose its place. */
    @Override
    boolean mayBeDeferred() {
        return since == 0 && super.mayBeDeferred();
    }

    @Override
    boolean isNeeded() {
        return !isOver && (!isComplete || isBound());
    }

    /** Once it may have begun to wait, an outage only prolongs the wait. */
    @Override
    boolean hasDeadline() {
        return !isComplete && (isCanceled || since == 0 && !isBound());
    }

    @Override
    boolean isBound() {
        return home != null;
    }
}
