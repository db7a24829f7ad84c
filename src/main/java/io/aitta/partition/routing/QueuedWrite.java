package io.aitta.partition.routing;

import static java.util.Objects.requireNonNull;

import io.aitta.common.SlotRange;
import io.aitta.kv.CommandTable;
import io.aitta.kv.Operations;
import io.aitta.kv.WriteDelay;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.partition.replica.requests.Response;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.proto.record.v1.Operation;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** A write in a {@link Lane}. Guarded by the lock of the lane's {@link TableLanes}. */
class QueuedWrite extends OpenWrites.Link {
    /**
     * How often the primary may defer a write to prefetch its rows. The second time covers rows that were evicted
     * again, or that the first prefetch did not foresee. After that, the primary waits for the prefetch in progress to
     * end, and then evaluates the write even if it must wait for the disk.
     */
    private static final int MAX_DEFERRALS = 2;

    /** The state that the writes of one call of {@link Lanes#write} share. */
    static final class Call {
        private static final AtomicInteger LAST_NUMBER = new AtomicInteger();

        final int number = LAST_NUMBER.incrementAndGet();
        final CommandTable commands;
        final boolean isFast;
        final WritePolicy policy;
        final Consumer<Response> observer;

        /**
         * The time from the call until its original deadline, in nanoseconds; 0 for waiters and the lane's own writes.
         */
        final long timeoutNanos;

        /** Whether the call has filled a log entry, and its remaining writes have yielded to those of other calls. */
        boolean hasFilledEntry;

        /** Whether the call serves blocked clients: a waiter, a put-back, or another write that the lane makes itself. */
        final boolean isOfLane;

        Call(
                CommandTable commands,
                boolean isFast,
                WritePolicy policy,
                long timeoutNanos,
                Consumer<Response> observer) {
            this(commands, isFast, policy, timeoutNanos, observer, false);
        }

        static Call ofLane(CommandTable commands, Consumer<Response> observer) {
            return new Call(commands, false, WritePolicy.KEEP_TRYING, 0, observer, true);
        }

        private Call(
                CommandTable commands,
                boolean isFast,
                WritePolicy policy,
                long timeoutNanos,
                Consumer<Response> observer,
                boolean isOfLane) {
            this.commands = commands;
            this.isOfLane = isOfLane;
            this.isFast = isFast;
            this.policy = policy;
            this.timeoutNanos = timeoutNanos;
            this.observer = observer;
        }
    }

    final Call call;

    /** The index of this write in its call's list of writes. */
    final int position;

    final Write write;
    long deadlineNanos;

    /** Whether the caller has its response. */
    boolean isComplete;

    /** Whether the write is in a {@link LaneQueue}. */
    boolean isQueued;

    /** Whether the write has ever joined a batch. If not, it has certainly had no effect. */
    boolean wasSent;

    /**
     * Whether this was the oldest write that a {@link Promotion} has overtaken. While such a write is queued, there are
     * no further promotions, so that it does not starve.
     */
    boolean wasOvertaken;

    /** How often the primary has deferred this write to prefetch its rows. */
    private int deferrals;

    /** Whether the reason was a locked key when the primary last set this write aside. */
    private boolean isAtLock;

    private boolean needsCoordinator;

    /** The writes in other lanes that must have their responses before this one is sent: see {@link StreamOrder}. */
    private @Nullable List<QueuedWrite> awaited;

    /** Whether another write has begun to {@link #await} this one. */
    boolean isAwaited;

    /** Null until {@link #keySlots} is called. */
    private int @Nullable [] keySlots;

    QueuedWrite(Call call, int position, Write write, long deadlineNanos) {
        this.call = call;
        this.position = position;
        this.write = write;
        this.deadlineNanos = deadlineNanos;
        this.needsCoordinator = write.partition().isCoordinator();
    }

    /** Whether the table's coordinator can evaluate this write in place of a partition. */
    boolean mayBeCoordinated() {
        return write.slots() != null && !write.isDivisible();
    }

    /** Sends this write to the coordinator from now on, if it {@linkplain #mayBeCoordinated may go there}. */
    final void requireCoordinator() {
        needsCoordinator |= mayBeCoordinated();
    }

    final boolean needsCoordinator() {
        return needsCoordinator;
    }

    /** Whether the write is acknowledged before it is committed. The coordinator responds only after the commit. */
    final boolean isFast() {
        return call.isFast && !needsCoordinator;
    }

    /** Whether the write belongs to a gRPC stream, which may have any number of calls in progress. */
    final boolean isOfStream() {
        return !call.policy.isOwnConnection() && write.connection() != 0 && write.slots() != null;
    }

    /** Whether the other write is an earlier one of the same stream, and has one of this write's slots. */
    final boolean mustFollow(QueuedWrite other) {
        return isOfStream()
                && other.isOfStream()
                && connection() == other.connection()
                && (call == other.call ? position > other.position : call.number - other.call.number > 0)
                && sharesSlotWith(other);
    }

    /** See {@link Operations#slotsOf}. The write must have slots, and must not be divisible. */
    final int[] keySlots() {
        if (keySlots == null) {
            var range = requireNonNull(write.slots());
            keySlots = range.first() == range.last()
                    ? new int[] {range.first()}
                    : Operations.slotsOf(write.operation(), call.commands);
        }
        return keySlots;
    }

    /** Whether the write may use any key of its slots, and not only declared ones. The write must have slots. */
    final boolean coversSlots() {
        return write.isDivisible() || keySlots().length == 1 && keySlots()[0] == Operations.EVERY_SLOT;
    }

    final boolean hasKeyIn(SlotRange range) {
        if (!requireNonNull(write.slots()).overlaps(range)) {
            return false;
        } else if (coversSlots()) {
            return true;
        }
        int found = Arrays.binarySearch(keySlots(), range.first());
        int next = found < 0 ? -found - 1 : found;
        return next < keySlots().length && keySlots()[next] <= range.last();
    }

    private boolean sharesSlotWith(QueuedWrite other) {
        var range = requireNonNull(other.write.slots());
        return hasKeyIn(range)
                && (other.coversSlots()
                        || Arrays.stream(other.keySlots()).anyMatch(slot -> hasKeyIn(SlotRange.of(slot))));
    }

    /** Keeps this write out of all batches until an earlier write has its response. */
    final void await(QueuedWrite earlier) {
        if (awaited == null) {
            awaited = new ArrayList<>(2);
        }
        awaited.add(earlier);
        earlier.isAwaited = true;
    }

    final boolean awaitsOtherWrite() {
        if (awaited == null) {
            return false;
        }
        awaited.removeIf(earlier -> !OpenWrites.isOpen(earlier));
        return !awaited.isEmpty();
    }

    /** For a divisible write, such as FLUSHDB: returns the part that goes to the partition with these slots. */
    QueuedWrite part(SlotRange slots) {
        var part = Write.toAllKeys(write.partition(), slots, write.operation()).from(write.connection());
        return new QueuedWrite(call, position, part, deadlineNanos);
    }

    /**
     * The number, at least 0, of the connection that this write belongs to. When a write is deferred, the later writes
     * with the same number wait behind it.
     */
    final int connection() {
        return (call.policy.isOwnConnection() ? call.number : write.connection()) & Integer.MAX_VALUE;
    }

    /** Records that the primary has set this write aside until a notice. */
    void onSetAside(WriteDelay delay) {
        isAtLock = delay == WriteDelay.KEY_LOCKED;
        if (delay == WriteDelay.COLD_ROWS) {
            deferrals++;
        }
    }

    /** Whether the primary may defer this write instead of waiting for the disk. */
    boolean mayBeDeferred() {
        return deferrals < MAX_DEFERRALS;
    }

    boolean isAtLock() {
        return isAtLock;
    }

    boolean wasDeferred() {
        return deferrals > 0;
    }

    /**
     * Whether the primary has deferred this write beyond the usual number of times, because a prefetch takes seconds.
     */
    boolean waitsForLongPrefetch() {
        return deferrals > MAX_DEFERRALS;
    }

    /**
     * Restarts this write's timeout, so that the time taken by earlier writes of its call, or by a prefetch that the
     * primary limits itself, does not count against it.
     */
    void renewDeadline(long nowNanos) {
        deadlineNanos += Math.max(0, nowNanos + call.timeoutNanos - deadlineNanos);
    }

    /** The operation to send. */
    byte[] encode() {
        if (!write.isDivisible()) {
            return write.operation();
        }
        var slots = SlotRanges.encode(requireNonNull(write.slots()));
        return Operations.with(write.operation(), Operation.newBuilder().setSlots(slots));
    }

    /** Whether this write still has to reach the primary. If not, the lane drops it. */
    boolean isNeeded() {
        return !isComplete;
    }

    boolean hasDeadline() {
        return !isComplete;
    }

    /**
     * Whether this write must stay in its current lane after a split, because only that lane's primary can tell its
     * outcome. Only a {@link QueuedWait} can be bound.
     */
    boolean isBound() {
        return false;
    }
}
