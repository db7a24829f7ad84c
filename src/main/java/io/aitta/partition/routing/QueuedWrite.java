package io.aitta.partition.routing;

import io.aitta.common.SlotRange;
import io.aitta.kv.Operations;
import io.aitta.kv.SlotRanges;
import io.aitta.partition.replica.PartitionAccess.Response;
import io.aitta.partition.replica.PartitionAccess.Write;
import io.aitta.proto.record.v1.Operation;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/** A write in a {@link Lane}. The lock of its {@link TableLanes} guards it. */
class QueuedWrite {
    /** The second deferral covers an eviction or a wrong guess. After that the primary waits for the disk. */
    private static final int MAX_DEFERRALS = 2;

    /** What the writes of one call share. */
    static final class Call {
        private static final AtomicInteger LAST_NUMBER = new AtomicInteger();

        final int number = LAST_NUMBER.incrementAndGet();
        final boolean isFast;

        /**
         * Whether the call's writes are retried until their deadline while this node reaches no majority, instead of
         * failing at once so that the client can try another node. The Redis port sets it, because its clients have no
         * other node to try.
         *
         * <p>Such a call also yields to later calls after each log entry that it fills, gets more time behind a script,
         * and counts as a connection of its own.
         */
        final boolean isPatient;

        final Consumer<Response> observer;

        /** How long its writes had until their deadline when it was made. */
        final long timeoutNanos;

        /** Whether its writes have filled an entry, and some are left. */
        boolean hasFilledEntry;

        Call(boolean isFast, boolean isPatient, long timeoutNanos, Consumer<Response> observer) {
            this.isFast = isFast;
            this.isPatient = isPatient;
            this.timeoutNanos = timeoutNanos;
            this.observer = observer;
        }
    }

    final Call call;
    final int position;
    final Write write;
    long deadlineNanos;

    /** Whether the caller has its response. */
    boolean isComplete;

    /** How often the primary has deferred it. */
    int deferrals;

    QueuedWrite(Call call, int position, Write write, long deadlineNanos) {
        this.call = call;
        this.position = position;
        this.write = write;
        this.deadlineNanos = deadlineNanos;
    }

    /** The same write for some of its slots. */
    QueuedWrite part(SlotRange slots) {
        var part = Write.toAllKeys(write.partition(), slots, write.operation()).from(write.connection());
        return new QueuedWrite(call, position, part, deadlineNanos);
    }

    /** The writes of a connection stay in order when some are deferred. At least 0. */
    final int connection() {
        return (call.isPatient ? call.number : write.connection()) & Integer.MAX_VALUE;
    }

    /** Whether the primary may defer it instead of waiting for the disk. */
    boolean mayBeDeferred() {
        return deferrals < MAX_DEFERRALS;
    }

    /** Starts its timeout again, so that it does not pay for the time that earlier writes of its call have taken. */
    void renewDeadline(long nowNanos) {
        deadlineNanos += Math.max(0, nowNanos + call.timeoutNanos - deadlineNanos);
    }

    /** The operation to send. */
    byte[] encode() {
        return write.isDivisible()
                ? Operations.with(write.operation(), Operation.newBuilder().setSlots(SlotRanges.encode(write.slots())))
                : write.operation();
    }

    /** Whether it still has to be sent. */
    boolean isNeeded() {
        return !isComplete;
    }

    boolean hasDeadline() {
        return !isComplete;
    }

    /** Whether only its present lane can tell what became of it. */
    boolean isBound() {
        return false;
    }
}
