package io.aitta.partition.routing;

import static java.util.Objects.requireNonNull;

import io.aitta.common.Invariant;
import io.aitta.kv.CommandTable;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.requests.Response;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Waiting;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A blocking command, such as BLPOP, in a {@link Lane}: a <em>waiter</em>. It passes through the lane's queue to
 * register at the primary, to register again whenever the primary has forgotten it, and to cancel its registration.
 *
 * <p>A waiter that may be registered stays in its lane until the primary has ended it, even if the caller was already
 * told that the outcome is unknown. Otherwise the primary would pop elements that nobody receives.
 *
 * <p>Two state machines describe a waiter: {@link State} is its exchange with the primary, and {@link Intent} is what
 * its caller wants. They are independent, because the caller may cancel at any time, even after the wait has ended.
 */
final class QueuedWait extends QueuedWrite {
    /**
     * How far the exchange with the primary has come. A new waiter is {@link #QUEUED}.
     *
     * <pre>
     * from              event                                            to
     * QUEUED, sent      the waiter joins a batch                         CANCELING if mustCancel(), else REGISTERING
     * sent              a poll brings the request to register again      RETRY_PENDING
     * sent              the primary responds "waiting"                   WAITING
     * WAITING           the waiter must register again, or be canceled   QUEUED
     * all but ENDED     the final response, or the table is dropped      ENDED
     * </pre>
     *
     * <p>"Sent" stands for REGISTERING, CANCELING and RETRY_PENDING. If the waiter's batch returns to the queue, the
     * waiter keeps such a state until it joins the next batch. A waiter that no primary has, and whose caller has a
     * response (for example, because its deadline has passed), is dropped from the queue without reaching ENDED.
     */
    private enum State {
        /** In the lane's queue. Whether a registration or a cancellation is sent is decided when it joins a batch. */
        QUEUED,

        /** Sent as a registration: the primary runs the command, and keeps the waiter if the command finds nothing. */
        REGISTERING,

        /** Sent as a cancellation. */
        CANCELING,

        /**
         * Sent, and a poll has since brought the primary's request to register again. The poll may have overtaken the
         * response to the batch, so the waiter is queued again if that response is "waiting".
         */
        RETRY_PENDING,

        /** In no queue and no batch. The primary has responded "waiting", and a poll will bring the result. */
        WAITING,

        /** The wait is over, and the waiter is never sent again. */
        ENDED
    }

    /** What the caller wants. It only moves forward: from WAIT to CANCEL, and from either of them to ABANDON. */
    private enum Intent {
        /** The caller waits for a result. */
        WAIT,

        /** The caller wants the wait to end, for example at its timeout, but accepts a result that came first. */
        CANCEL,

        /** The caller wants the wait to end, and no client will get a result, so popped elements must be put back. */
        ABANDON
    }

    /** Whether this waiter is an {@link #orphan}. */
    final boolean isOrphan;

    /** Identifies this waiter to the primary. Unique within its {@link #home}, which assigns it. */
    int id;

    /**
     * The waiters of the lane that has sent this command to its primary. Null whenever no primary can have the command:
     * before it is sent, after an attempt that is known to have left no registration, and after the wait has ended.
     */
    @Nullable
    LaneWaiters home;

    private State state = State.QUEUED;
    private Intent intent = Intent.WAIT;

    /**
     * The primary's result, kept so that its elements can be put back if the caller abandons it later. Null before the
     * result arrives, and after the put-back.
     */
    private WriteReply.@Nullable Done result;

    /**
     * The {@code Wait.delivered_below} with which this waiter was last sent. The response "waiting" shows that the
     * primary has received this acknowledgement of the lane's earlier deliveries.
     */
    long acknowledgesBelow;

    /**
     * The waiter epoch in which the primary last registered this waiter; 0 if none. That epoch grows whenever the
     * primary has lost this node's waiters, for example after a failover, and older waiters must then register again.
     */
    long epoch;

    /**
     * The position in the log at which the command began to wait; 0 until its first attempt has found nothing. The
     * primary serves waiters in this order, so sending it again keeps the waiter's place after a failover or split.
     */
    volatile long since;

    QueuedWait(CommandTable commands, Write write, long deadlineNanos, Consumer<Response> observer) {
        this(commands, write, deadlineNanos, observer, false);
    }

    private QueuedWait(
            CommandTable commands, Write write, long deadlineNanos, Consumer<Response> observer, boolean isOrphan) {
        super(Call.ofLane(commands, observer), 0, write, deadlineNanos);
        this.isOrphan = isOrphan;
    }

    /**
     * A new waiter that only cancels this one at the primary, after this one's lane was aborted. If the primary has
     * served the command meanwhile, the popped elements are put back.
     */
    QueuedWait orphan() {
        var orphan = new QueuedWait(call.commands, write, deadlineNanos, response -> {}, true);
        orphan.id = id;
        orphan.isComplete = true;
        return orphan;
    }

    // ---- events from the caller ---------------------------------------------------------------------------------

    /** See {@link io.aitta.partition.replica.requests.Wait#cancel}. Only the first call has an effect. */
    void cancel(long cancelDeadlineNanos) {
        if (intent == Intent.WAIT) {
            intent = Intent.CANCEL;
            deadlineNanos = cancelDeadlineNanos;
            if (home != null) {
                home.requeue(this);
            }
        }
    }

    /** See {@link io.aitta.partition.replica.requests.Wait#abandon}. */
    void abandon(long cancelDeadlineNanos, TableLanes table) {
        cancel(cancelDeadlineNanos);
        intent = Intent.ABANDON;
        putBackResult(table);
    }

    // ---- events from the lane and the primary -------------------------------------------------------------------

    /** Whether the state is {@link State#WAITING}, the only one from which a waiter may be queued again. */
    boolean isWaiting() {
        return state == State.WAITING;
    }

    /** Records that the waiter, which must be {@linkplain #isWaiting waiting}, is added to its lane's queue again. */
    void onRequeued() {
        Invariant.check(state == State.WAITING, "a waiter is queued again while it is in a queue or a batch");
        state = State.QUEUED;
    }

    /**
     * Handles the response "waiting" to this waiter's registration or cancellation.
     *
     * @return whether the waiter must be queued again at once, because a retry or a cancellation became due while it
     *     was in flight
     */
    boolean onWaiting(Waiting waiting) {
        var previous = state;
        Invariant.check(
                previous == State.REGISTERING || previous == State.CANCELING || previous == State.RETRY_PENDING,
                "a waiter that was not sent gets a response");
        state = State.WAITING;
        epoch = waiting.getEpoch();
        since = since == 0 ? waiting.getSince() : since;
        return previous == State.RETRY_PENDING || previous != State.CANCELING && mustCancel();
    }

    /** Remembers the primary's request to register again, if the waiter is in flight and so cannot be queued now. */
    void onRetryRequested() {
        if (state == State.REGISTERING || state == State.CANCELING) {
            state = State.RETRY_PENDING;
        }
    }

    /** Handles the final response. Must be called before the caller gets that response. */
    void end(WriteReply reply, TableLanes table) {
        state = State.ENDED;
        result = reply instanceof WriteReply.Done done ? done : null;
        // If the caller already has a response, it was told that the outcome is unknown, and will not see this result.
        if (intent == Intent.ABANDON || isComplete) {
            putBackResult(table);
        }
    }

    private void putBackResult(TableLanes table) {
        if (result != null) {
            Operations.putBack(write.operation(), result.decode(), call.commands)
                    .ifPresent(operation -> table.add(new QueuedPutBack(write, operation, call.commands)));
            result = null;
        }
    }

    /**
     * Whether the next operation to send is a cancellation. A canceled command still makes its first attempt, so that a
     * BLPOP with a very short timeout gets an element that is already there, unless no client would get the result.
     */
    boolean mustCancel() {
        return isComplete || intent == Intent.ABANDON || intent == Intent.CANCEL && since != 0;
    }

    /** Returns a registration or a cancellation, and enters the matching state. Called each time it joins a batch. */
    @Override
    byte[] encode() {
        var wait = requireNonNull(home, "the waiter is not bound")
                .identity()
                .setWaiter(id)
                .setSince(since);
        state = mustCancel() ? State.CANCELING : State.REGISTERING;
        acknowledgesBelow = wait.getDeliveredBelow();
        return state == State.CANCELING
                ? Operation.newBuilder().setCancel(wait).build().toByteArray()
                : Operations.with(write.operation(), Operation.newBuilder().setWait(wait));
    }

    /** A waiter never goes to the coordinator, which cannot keep blocked commands. */
    @Override
    boolean mayBeCoordinated() {
        return false;
    }

    /** Only the first attempt may be deferred. Younger waiters would overtake one that is registering again. */
    @Override
    boolean mayBeDeferred() {
        return since == 0 && super.mayBeDeferred();
    }

    /** A waiter that the primary may have is needed even after its caller has a response: it must still be canceled. */
    @Override
    boolean isNeeded() {
        return state != State.ENDED && (!isComplete || isBound());
    }

    /**
     * A deadline applies to sending the first attempt, and to a cancellation. In between, the command may be waiting at
     * the primary, and an outage only prolongs the wait.
     */
    @Override
    boolean hasDeadline() {
        return !isComplete && (intent != Intent.WAIT || since == 0 && !isBound());
    }

    @Override
    boolean isBound() {
        return home != null;
    }
}
