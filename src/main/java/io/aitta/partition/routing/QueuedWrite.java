package io.aitta.partition.routing;

import io.aitta.common.SlotRange;
import io.aitta.kv.Operations;
import io.aitta.kv.SlotRanges;
import io.aitta.partition.replica.PartitionAccess.Response;
import io.aitta.partition.replica.PartitionAccess.Write;
import io.aitta.proto.record.v1.Operation;
import java.util.function.Consumer;

/** A write in a {@link Lane}. The lock of its {@link TableLanes} guards it. */
class QueuedWrite {
    /** What the writes of one call share. */
    static final class Call {
        final boolean isFast;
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

    QueuedWrite(Call call, int position, Write write, long deadlineNanos) {
        this.call = call;
        this.position = position;
        this.write = write;
        this.deadlineNanos = deadlineNanos;
    }

    /** The same write for some of its slots. */
    QueuedWrite part(SlotRange slots) {
        return new QueuedWrite(
                call, position, Write.toAllKeys(write.partition(), slots, write.operation()), deadlineNanos);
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
