package io.aitta.partition.routing;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.kv.Operations;
import io.aitta.kv.StandIns;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Wait;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.RejectionCause;
import io.aitta.proto.v1.ErrorReason;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A client's blocking command. It begins as a {@link QueuedWait}, which a partition's primary serves. If its keys turn out to
 * be in several partitions, at once or after a split, it continues as a {@link SpanningWait}, whose actions this class
 * carries out in the lanes. Guarded by the lock of its {@link TableLanes}.
 */
final class BlockedCommand implements Wait, SpanningWait.Actions {
    /** The timeout of the operations that no client waits for: those of the stand-ins. */
    private static final long STAND_IN_NANOS = TimeUnit.SECONDS.toNanos(5);

    /**
     * An attempt may pop the only copy of an element. So it stays in its lane until its outcome is known, as a
     * {@link QueuedWait} does.
     */
    private final class Attempt extends QueuedWrite {
        Attempt(Write write, long deadlineNanos) {
            super(callOf(reply -> spanning().onAttempt(reply)), 0, write, deadlineNanos);
        }

        /** The deadline is for sending the first attempt. A write in the queue has had no effect. */
        @Override
        boolean hasDeadline() {
            return !isComplete && isQueued && !hasBegun;
        }
    }

    /**
     * Checks whether a command's keys are all empty, without the coordinator. So a client that blocks on empty queues
     * takes no locks.
     */
    @FunctionalInterface
    interface Precheck {
        /** Completes by the command's deadline, with true only if an attempt would have found nothing. Never fails. */
        CompletionStage<Boolean> findsNothing();
    }

    private final TableLanes table;
    private final Precheck precheck;
    private final Write command;
    private final Consumer<WriteReply> observer;
    private final QueuedWait inPartition;

    private boolean isCanceled;
    private boolean isAbandoned;

    /** The deadline for sending the first attempt, and then that of the cancellation. */
    private long deadlineNanos;

    /** Null while the command is {@link #inPartition}. */
    private @Nullable SpanningWait spanning;

    private volatile boolean hasBegun;
    private List<StandIns.StandIn> standIns = List.of();
    private @Nullable Attempt attempt;

    /** The latest registration of each stand-in, by its position. */
    private final Map<Integer, QueuedWait> registrations = new HashMap<>(0);

    BlockedCommand(
            TableLanes table, Write command, long deadlineNanos, Precheck precheck, Consumer<WriteReply> observer) {
        this.precheck = precheck;
        this.table = table;
        this.command = command;
        this.deadlineNanos = deadlineNanos;
        this.observer = observer;
        inPartition = new QueuedWait(
                table.node.commands, command, deadlineNanos, response -> onReplyOfPartition(response.reply()));
    }

    void start() {
        table.change(() -> table.add(inPartition));
    }

    private void onReplyOfPartition(WriteReply reply) {
        boolean spansPartitions = reply instanceof Rejection rejection && rejection.reason() == ErrorReason.CROSS_SLOT
                // BLMOVE touches its destination only when it is served, so it may be found misrouted after it has
                // blocked.
                || reply instanceof WriteReply.Done done && done.isMisrouted();
        if (spansPartitions && table.hasCoordinator()) {
            change(this::beginSpanning);
        } else {
            observer.accept(spansPartitions ? table.unlessGone(reply) : reply);
        }
    }

    private void beginSpanning() {
        standIns = StandIns.of(command.operation(), table.node.newId(), table.node.commands);
        var wait = new SpanningWait(this, standIns.size(), inPartition.since != 0);
        spanning = wait;
        hasBegun = wait.hasBlocked();
        wait.start();
        if (isAbandoned) {
            wait.abandon();
        } else if (isCanceled) {
            wait.cancel();
        }
    }

    private SpanningWait spanning() {
        return requireNonNull(spanning);
    }

    /** Runs an event under the lock, and arranges for the next sweep if the wait needs one. */
    private void change(Runnable event) {
        table.change(() -> {
            event.run();
            if (spanning != null) {
                hasBegun = spanning.hasBlocked();
                if (spanning.needsRetry() || spanning.isCanceling()) {
                    table.atNextSweep(this);
                }
            }
        });
    }

    /** Repeats what an outage has interrupted, and enforces the deadline of a cancellation. */
    void sweep() {
        change(() -> {
            if (!spanning().isCanceling()) {
                spanning().retry();
            } else if (table.node.clock.nanos() - deadlineNanos >= LaneDeadlines.GRACE_NANOS) {
                spanning().onCancelOverdue();
            } else {
                // The attempt may have returned to its lane's queue meanwhile.
                spanning().cancel();
            }
        });
    }

    // ---- the caller's side --------------------------------------------------------------------------------------

    @Override
    public boolean hasBegun() {
        return hasBegun || inPartition.since != 0;
    }

    @Override
    public void cancel(long cancelDeadlineNanos) {
        change(() -> {
            noteCancellation(cancelDeadlineNanos);
            if (spanning == null) {
                inPartition.cancel(cancelDeadlineNanos);
            } else {
                spanning.cancel();
            }
        });
    }

    @Override
    public void abandon(long cancelDeadlineNanos) {
        change(() -> {
            noteCancellation(cancelDeadlineNanos);
            isAbandoned = true;
            if (spanning == null) {
                inPartition.abandon(cancelDeadlineNanos, table);
            } else {
                spanning.abandon();
            }
        });
    }

    private void noteCancellation(long cancelDeadlineNanos) {
        if (!isCanceled) {
            isCanceled = true;
            deadlineNanos = cancelDeadlineNanos;
        }
    }

    // ---- the actions of a command that spans partitions ---------------------------------------------------------

    @Override
    public void precheck() {
        table.later(() -> precheck.findsNothing()
                .thenAccept(isEmpty -> change(() -> spanning().onPrecheck(isEmpty))));
    }

    @Override
    public void attempt() {
        var write = new Write(
                command.partition().coordinator(), command.slots(), false, StandIns.attemptOf(command.operation()));
        attempt = new Attempt(write, deadlineNanos);
        table.add(attempt);
    }

    @Override
    public void withdrawAttempt() {
        if (attempt != null && attempt.isQueued) {
            var withdrawn = new Rejection(RejectionCause.ATTEMPT_WITHDRAWN, "the blocking command was canceled");
            table.lane(attempt.write.partition().partition()).open.complete(attempt, withdrawn);
        }
    }

    @Override
    public void register(int position) {
        var standIn = standIns.get(position);
        var waiter = new QueuedWait(
                table.node.commands,
                toKey(standIn.key(), standIn.operation()),
                table.node.clock.nanos() + STAND_IN_NANOS,
                response -> change(() -> spanning().onStandIn(position, ofStandIn(response.reply()))));
        // A stand-in whose element has gone to somebody else keeps its place among the waiters.
        var earlier = registrations.put(position, waiter);
        waiter.since = earlier == null ? 0 : earlier.since;
        table.add(waiter);
    }

    /** A stand-in takes nothing, so its unknown outcome in a replaced table is as good as a rejection. */
    private WriteReply ofStandIn(WriteReply reply) {
        return reply instanceof WriteReply.Unknown ? table.unlessGone(reply) : reply;
    }

    @Override
    public void cancel(int position) {
        requireNonNull(registrations.get(position)).abandon(table.node.clock.nanos() + STAND_IN_NANOS, table);
    }

    /** The response is ignored: if the report is lost, the primary's reservation of the element times out. */
    @Override
    public void reportUsed(int position) {
        var standIn = standIns.get(position);
        var call = QueuedWrite.Call.ofLane(table.node.commands, response -> {});
        table.add(new QueuedWrite(
                call, 0, toKey(standIn.key(), standIn.used()), table.node.clock.nanos() + STAND_IN_NANOS));
    }

    @Override
    public void putBack(WriteReply.Done result) {
        Operations.putBack(command.operation(), result.decode(), table.node.commands)
                .ifPresent(operation -> {
                    var key = Operations.firstKeyOf(operation, table.node.commands)
                            .orElseThrow();
                    table.add(new QueuedPutBack(toKey(key, operation), operation, table.node.commands));
                });
    }

    @Override
    public void respond(WriteReply reply) {
        table.later(() -> observer.accept(reply));
    }

    private Write toKey(ByteString key, byte[] operation) {
        return Write.toKeys(command.partition().sibling(0), SlotRange.ofKey(key.toByteArray()), operation);
    }

    private QueuedWrite.Call callOf(Consumer<WriteReply> event) {
        return QueuedWrite.Call.ofLane(table.node.commands, response -> change(() -> event.accept(response.reply())));
    }
}
