package io.aitta.partition.routing;

import static io.aitta.partition.routing.LaneDeadlines.isLate;
import static io.aitta.partition.routing.LaneDeadlines.isOverdue;

import com.google.common.collect.Iterables;
import com.google.common.collect.Lists;
import io.aitta.common.Invariant;
import io.aitta.common.PartitionId;
import io.aitta.common.Pipelining;
import io.aitta.common.SlotRange;
import io.aitta.kv.Seals;
import io.aitta.kv.WriteDelay;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.partition.routing.LaneBatch.State;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * This node's writes to one partition, in order and exactly once. A lane has one batch in flight ({@link LaneWindow}),
 * and collects the next one meanwhile ({@link LaneQueue}), so batches grow with the traffic. The primary commits a
 * prefix of a batch in one log entry, and the remaining writes begin the next batch. So no write can overtake an
 * earlier one.
 *
 * <p>A batch has the next sequence number of the lane's write session (a client id and sequence numbers). If the
 * outcome of a batch is unknown, the batch is sent again unchanged, and the primary returns the outcomes of the attempt
 * that took effect. Once the primary has seen a later batch, it rejects delayed copies of the earlier one. The models
 * are TigerBeetle's client sessions and Oxia's batcher. A lane is guarded by the lock of its {@link TableLanes}.
 *
 * <p>Over a long distance ({@link Pipelining}), further batches follow the first without waiting for its outcomes, as with
 * Kafka's idempotent producer. Such a batch is <em>conditional</em>: the primary evaluates it only if it has evaluated the
 * previous batch completely, so that none of that batch's writes returns to the queue. Therefore, whenever writes of a batch
 * return to the queue, all later batches have had no effect and never will, and return to the queue behind them.
 *
 * <p>Every write that returns to the queue passes through {@link #requeue}, with a {@link WriteDelay} that says where the
 * write waits and what resumes it. A lane that breaks an invariant is {@linkplain #abort replaced}.
 */
final class Lane {
    /** A write that waits for a notice from the primary. */
    private record SetAside(QueuedWrite write, WriteDelay delay) {}

    final PartitionId partition;

    /**
     * The hash slots whose writes go to this lane. Null until the parent partition's lane hands them over in a split.
     * Invariant: the lane loses slots only while its window is empty.
     */
    @Nullable
    SlotRange slots;

    /** Invariant: each of these writes is in the queue or in a batch of the window, or waits at the primary. */
    final OpenWrites open;

    final LaneDeadlines deadlines;

    private final TableLanes table;
    private final LaneQueue queue = new LaneQueue();
    private final LaneWindow window;
    private final LaneWaiters waiters;

    /** Why nothing is sent until the next {@link #sweep}; null unless the lane is paused. */
    private @Nullable WriteDelay pausedFor;

    /** @param aborted the lane that this one replaces; null for the first lane of a partition */
    Lane(TableLanes table, PartitionId partition, @Nullable Lane aborted) {
        this.table = table;
        this.partition = partition;
        this.open = new OpenWrites(table, partition);
        this.deadlines = new LaneDeadlines(open);
        this.waiters = new LaneWaiters(this, table, aborted == null ? null : aborted.waiters);
        this.window = aborted == null
                ? new LaneWindow(table.node.clock, table.node.pipeliningFor(partition), table.node.newId())
                : aborted.window.successor();
    }

    void add(QueuedWrite write) {
        open.add(write);
        queue.addLast(write);
        sendSoon();
    }

    /** Sends the queued writes at the end of the round, unless they have to wait for a response. */
    void sendSoon() {
        if (window.delayOfNextBatch() == null) {
            table.markReady(this);
        }
    }

    // ---- sending ------------------------------------------------------------------------------------------------

    /**
     * Resends the batches that are in doubt, and then sends a new batch if none is outstanding or batches may overlap.
     */
    void send() {
        advance();
        if (pausedFor != null) {
            return;
        }
        if (window.isEmpty()) {
            if (followSplits()) {
                redistribute();
            }
        } else if (!window.first().isInFlight()) {
            for (var batch : window) {
                if (batch.mustBeResent()) {
                    attempt(batch);
                }
            }
        }
        if (!queue.isEmpty() && window.delayOfNextBatch() == null) {
            var next = new LaneBatch.Builder(!window.isEmpty());
            long now = table.node.clock.nanos();
            queue.fill(next, write -> prepare(write, now));
            if (!next.isEmpty()) {
                var batch = window.append(next, partition.isCoordinator());
                if (batch.hasOverlapped) {
                    table.node.counters.batchesOverlapped().increment();
                }
                attempt(batch);
            }
        }
    }

    /** Prepares a write for its batch, and returns whether it still has to be sent. */
    private boolean prepare(QueuedWrite write, long nowNanos) {
        deadlines.expire(write, nowNanos);
        if (!write.isNeeded()) {
            return false;
        }
        if (write instanceof QueuedWait waiter) {
            waiters.bind(waiter);
        }
        return true;
    }

    private void attempt(LaneBatch batch) {
        boolean isConditional = batch != window.first();
        long now = table.node.clock.nanos();
        var attempt = new Lanes.Attempt(
                partition,
                window.stampAttempt(batch, now),
                batch.isFast(),
                batch.beginAttempt(),
                batch.tags,
                partition.isCoordinator() ? LaneDeadlines.ofWrites(batch, now) : List.of(),
                LaneDeadlines.ofAttempt(batch, now));
        table.later(() -> table.node.sender.send(
                attempt, replies -> table.change(this, () -> onResponse(batch, isConditional, replies))));
    }

    // ---- delays -------------------------------------------------------------------------------------------------

    /** Returns a write to the queue, where it waits for the event that ends its delay ({@link WriteDelay.Resumer}). */
    void requeue(QueuedWrite write, WriteDelay delay) {
        switch (delay.resumer()) {
            case NEXT_BATCH, SWEEP -> queue.addFirst(write);
            case LATER_BATCH -> queue.addLast(write);
            case NOTICE -> {
                queue.addFirst(write);
                queue.hold(write.connection(), table.node.clock.nanos());
            }
            default -> throw Invariant.broken("a lane cannot resume a write after %s", delay);
        }
        pauseIfNeeded(delay);
    }

    /** Pauses the lane if only a sweep ends the delay. Any other delay lets the lane send again at once. */
    private void pauseIfNeeded(WriteDelay delay) {
        if (delay.resumer() == WriteDelay.Resumer.SWEEP) {
            pausedFor = delay;
        }
    }

    /** Returns a write of a batch to the front of the queue. Its attempt has had no effect. */
    private void requeueUnwritten(QueuedWrite write, WriteDelay delay) {
        if (write instanceof QueuedWait waiter) {
            waiters.releaseIfNew(waiter);
        }
        requeue(write, delay);
    }

    /**
     * Removes the batches from {@code position} on, and returns their writes to the front of the queue, in order.
     *
     * <p>Precondition: either the batch at that position has had no effect and never will, which then holds for the
     * later batches too, or the callers of all these writes already have their responses.
     */
    private void requeueBatchesFrom(int position, WriteDelay delay) {
        while (window.size() > position) {
            var dissolved = window.dissolveLast();
            if (dissolved.hasOverlapped) {
                table.node.counters.batchesVoided().increment();
            }
            Lists.reverse(dissolved.writes).forEach(write -> requeueUnwritten(write, delay));
        }
    }

    /**
     * Handles the primary's notice that a connection's writes may be sent again, because their rows are prefetched or
     * their keys unlocked. A late or repeated notice is harmless: writes are only sent too early, and may be set aside
     * again.
     */
    void onNotice(int connection) {
        if (queue.release(connection)) {
            table.markReady(this);
        } else {
            window.forEach(batch -> batch.earlyNotices.add(connection));
        }
    }

    // ---- responses ----------------------------------------------------------------------------------------------

    /**
     * Handles the response to one attempt.
     *
     * @param wasConditional whether an earlier batch was outstanding when this attempt was sent
     * @param replies see {@link Lanes.Sender#send}
     */
    private void onResponse(LaneBatch batch, boolean wasConditional, List<WriteReply> replies) {
        int position = window.positionOf(batch);
        if (position < 0) {
            // The batch's writes have returned to the queue with those of an earlier batch, or the lane has ended.
            return;
        }
        Invariant.check(wasConditional || position == 0, "an unconditional batch is not the oldest one");
        var first = replies.get(0);
        if (first instanceof WriteReply.Unknown unknown) {
            onUnknownOutcome(batch, unknown.message());
        } else if (first instanceof Rejection
                || first instanceof WriteReply.Done done && done.is(Outcome.KindCase.BATCH_REJECTED)) {
            batch.onRejected();
            if (wasConditional) {
                onConditionalRejected(batch, position);
            } else if (first instanceof Rejection rejection) {
                onRejection(batch, rejection);
            } else {
                onSessionLost(batch, ((WriteReply.Done) first).decode());
            }
        } else {
            Invariant.checkKind(first, first instanceof WriteReply.Done || first instanceof WriteReply.Ordered);
            batch.onOutcomes(replies);
            advance();
        }
        table.markReady(this);
    }

    private void onUnknownOutcome(LaneBatch batch, String why) {
        boolean isRepeated = batch.state() instanceof State.Resent && batch == window.first();
        batch.onUnknownOutcome(why);
        pauseIfNeeded(isRepeated ? WriteDelay.STILL_IN_DOUBT : WriteDelay.IN_DOUBT);
        long now = table.node.clock.nanos();
        completeAsUnknown((owner, write) -> owner == batch && (batch.isFast() || isOverdue(batch, write, now)), why);
    }

    /**
     * Handles the rejection of a conditional batch. The cause may lie in the batch before it, so the reason is ignored,
     * and the writes return to the queue. If the reason also applies to these writes, the primary rejects them again
     * when they are first in the lane.
     */
    private void onConditionalRejected(LaneBatch batch, int position) {
        if (batch.state() instanceof State.Unwritten) {
            requeueBatchesFrom(position, WriteDelay.OUT_OF_ORDER);
        }
    }

    private void onSessionLost(LaneBatch oldest, Outcome rejected) {
        if (oldest.state() instanceof State.InDoubt) {
            completeAsUnknown(
                    (any, write) -> true, "the partition has forgotten the session in which the write was sent");
        }
        requeueBatchesFrom(0, WriteDelay.SESSION_LOST);
        window.beginSession(table.node.newId(), rejected.getBatchRejected().getSessionsFromMillis());
    }

    /**
     * Handles the rejection of a whole attempt. Most rejections are temporary, so the writes are retried after a pause.
     *
     * @param oldest if this batch is in doubt, the later batches are too
     */
    private void onRejection(LaneBatch oldest, Rejection rejection) {
        var delay = WriteDelay.ofRejection(rejection.reason());
        boolean wasLate = delay == WriteDelay.ATTEMPT_LATE;
        if (delay == null) {
            deadlines.onProgress();
        } else if (!wasLate) {
            deadlines.onObstacle(rejection);
        }
        Predicate<QueuedWrite> fails = write -> delay == WriteDelay.OUTAGE && !write.call.policy.waitsOutOutage();
        if (oldest.state() instanceof State.InDoubt doubt) {
            // The rejection proves only that this attempt had no effect. An earlier attempt may have had one, so the
            // writes that fail now get an unknown outcome.
            long now = table.node.clock.nanos();
            completeAsUnknown(
                    (owner, write) ->
                            fails.test(write) || (wasLate ? isOverdue(owner, write, now) : isLate(write, now)),
                    wasLate ? doubt.why() : rejection.message());
            pauseIfNeeded(wasLate ? WriteDelay.ATTEMPT_LATE : WriteDelay.STILL_IN_DOUBT);
        } else if (delay == null) {
            oldest.writes.forEach(write -> open.complete(write, rejection));
            requeueBatchesFrom(0, WriteDelay.OUT_OF_ORDER);
        } else {
            requeueBatchesFrom(0, delay);
        }
        for (var write : queue) {
            if (fails.test(write)) {
                open.complete(write, rejection);
            }
        }
    }

    /** Removes finished batches from the front of the window, and processes their outcomes in order. */
    private void advance() {
        for (LaneBatch batch; (batch = window.pollFinished()) != null; ) {
            if (batch.state() instanceof State.Evaluated evaluated) {
                processOutcomes(batch, evaluated.outcomes());
            }
        }
    }

    /**
     * Completes the writes that the primary has evaluated, and returns the others to the queue: those beyond the prefix
     * that it took, those that it has set aside, and those whose slots a split has moved.
     *
     * @param batch has just been removed from the front of the window
     */
    private void processOutcomes(LaneBatch batch, List<WriteReply> replies) {
        deadlines.onProgress();
        var misrouted = new ArrayList<QueuedWrite>(0);
        var setAside = new ArrayList<SetAside>(0);
        for (int i = 0; i < replies.size(); i++) {
            var write = batch.writes.get(i);
            var reply = replies.get(i);
            if (!write.isNeeded()) {
                continue;
            }
            var delay = reply instanceof WriteReply.Done done ? WriteDelay.ofOutcome(done.outcome()) : null;
            if (delay != null && delay.resumer() == WriteDelay.Resumer.NOTICE) {
                setAside.add(new SetAside(write, delay));
            } else if (delay == WriteDelay.MISROUTED && write.write.slots() != null) {
                misrouted.add(write);
            } else if (!(write instanceof QueuedWait waiter)) {
                open.complete(write, reply);
            } else if (delay == WriteDelay.BLOCKED) {
                waiters.registered(waiter, ((WriteReply.Done) reply).decode().getWaiting());
            } else {
                waiters.end(waiter, reply);
            }
        }
        if (replies.size() < batch.writes.size() || !setAside.isEmpty() || !misrouted.isEmpty()) {
            requeueBatchesFrom(0, WriteDelay.OUT_OF_ORDER);
        }
        // Within a connection, misrouted writes precede the writes that were set aside, which precede the writes that
        // the primary did not take. Each write is put at the front of the queue, so the last write goes in first.
        for (int i = batch.writes.size() - 1; i >= replies.size(); i--) {
            requeueUnwritten(batch.writes.get(i), WriteDelay.BATCH_CUT);
        }
        var lastCall = batch.writes.get(replies.size() - 1).call;
        if (misrouted.isEmpty() && !Iterables.any(setAside, aside -> aside.write().call == lastCall)) {
            yieldToOtherCalls(lastCall);
        }
        if (!setAside.isEmpty()) {
            awaitNotices(setAside, batch);
        }
        if (!misrouted.isEmpty()) {
            redirect(misrouted);
        }
    }

    private void awaitNotices(List<SetAside> writes, LaneBatch batch) {
        var prefetching = new HashSet<QueuedWrite.Call>();
        for (var aside : Lists.reverse(writes)) {
            var write = aside.write();
            write.onSetAside(aside.delay());
            requeueUnwritten(write, aside.delay());
            if (write.waitsForLongPrefetch() && write.call.policy.getsOvertime()) {
                prefetching.add(write.call);
            }
        }
        if (!prefetching.isEmpty()) {
            long now = table.node.clock.nanos();
            for (var write : queue) {
                if (prefetching.contains(write.call)) {
                    write.renewDeadline(now);
                }
            }
        }
        batch.earlyNotices.forEach(queue::release);
    }

    /**
     * If a call has filled a log entry and has writes left, such as a pipeline of slow scripts, moves those writes to
     * the back of the queue, so that other clients go first. The call is making progress, so its writes get a new
     * deadline.
     */
    private void yieldToOtherCalls(QueuedWrite.Call call) {
        if (call.policy.yieldsAfterFullEntry() && queue.beginsWith(call)) {
            call.hasFilledEntry = true;
            long now = table.node.clock.nanos();
            for (var write : queue.removeAll(queued -> queued.call == call)) {
                write.renewDeadline(now);
                requeue(write, WriteDelay.YIELDED);
            }
        }
    }

    // ---- splits -------------------------------------------------------------------------------------------------

    /**
     * Reroutes writes that the primary has rejected because a split has moved their slots, or because a script has left
     * the partition. If this node's topology does not show the split yet, the writes stay at the front of the queue, and the lane pauses until the next sweep.
     */
    private void redirect(List<QueuedWrite> misrouted) {
        for (var write : Lists.reverse(misrouted)) {
            if (write instanceof QueuedWait waiter) {
                waiters.release(waiter);
            }
            requeue(write, WriteDelay.MISROUTED);
        }
        if (!followSplits()) {
            // After the first misrouted write of a connection, the primary rejects that connection's later writes
            // without running them, to keep their order. So only the first one may have left the partition.
            var connections = new HashSet<Integer>();
            misrouted.stream()
                    .filter(write -> write.connection() == 0 || connections.add(write.connection()))
                    .forEach(table::onLeftPartition);
        }
        redistribute();
        if (queue.contains(misrouted.get(0))) {
            pauseIfNeeded(WriteDelay.SPLIT_UNKNOWN);
            deadlines.onObstacle(new Rejection(
                    ErrorReason.WRONG_PARTITION,
                    "a partition of table '" + partition.table()
                            + "' is being split, and the request could not be redirected before its deadline"));
        }
    }

    private boolean followSplits() {
        Invariant.check(window.isEmpty(), "a lane hands over slots while it has outstanding batches");
        return table.followSplits(this);
    }

    /**
     * Moves each queued write to the lane that now owns its slots. A blocked command stays in this lane if this
     * partition's primary may have registered it.
     */
    private void redistribute() {
        var movable = queue.removeAll(write -> !write.isBound());
        movable.removeIf(write -> !write.isNeeded());
        table.addAll(movable);
    }

    // ---- time, and the end --------------------------------------------------------------------------------------

    /** Completes the writes whose deadlines have passed, and ends a pause and the holds that have timed out. */
    void sweep() {
        if (!isIdle()) {
            expireAndResume();
        }
        Invariant.check(!isIdle() || open.isEmpty(), "a write has left its lane without a response");
    }

    private void expireAndResume() {
        long now = table.node.clock.nanos();
        queue.forEach(write -> deadlines.expire(write, now));
        queue.removeAll(write -> !write.isNeeded());
        if (!window.isEmpty()) {
            long before = window.first().isInFlight() ? now - LaneDeadlines.GRACE_NANOS : now;
            completeAsUnknown(
                    (batch, write) -> isOverdue(batch, write, before),
                    "no response from partition " + partition + " before the deadline");
        }
        waiters.sweep(now);
        if (queue.releaseOverdue(now) || pausedFor != null) {
            pausedFor = null;
            table.markReady(this);
        }
    }

    /** Whether {@link #sweep} has nothing to do until the lane is changed. */
    boolean isIdle() {
        return queue.isEmpty() && window.isEmpty() && pausedFor == null && waiters.isIdle();
    }

    /** Completes the selected writes of all outstanding batches with an unknown outcome. They stay in their batches. */
    private void completeAsUnknown(BiPredicate<LaneBatch, QueuedWrite> which, String why) {
        for (var batch : window) {
            batch.writes.stream()
                    .filter(write -> which.test(batch, write))
                    .forEach(write -> open.complete(write, new WriteReply.Unknown(why)));
        }
    }

    /** Whether a batch or a poll is in flight. Its response comes shortly after its deadline at the latest. */
    boolean awaitsResponse() {
        return Iterables.any(window, LaneBatch::isInFlight) || waiters.awaitsPoll();
    }

    /** Ends all writes and waits, because the table was dropped or replaced. */
    void close() {
        var gone = table.gone();
        String why = table.isReplaced()
                ? Seals.replaced(partition.table()) + " before the response arrived"
                : gone.message();
        // If a load has replaced the table, a blocked command that is still open has an unknown outcome. The seal has
        // ended all commands that were not served. So this one may have popped an element whose response was lost, and
        // a merge would have copied the effect of that pop.
        waiters.endAll(table.isReplaced() ? new WriteReply.Unknown(why) : gone);
        queue.removeAll(any -> true).forEach(write -> open.complete(write, gone));
        completeAsUnknown((batch, write) -> true, why);
        window.clear();
    }

    /**
     * Ends this lane after a bug, and returns the empty lane that replaces it. The queue and the window cannot be
     * trusted, so no write is sent again: a write that has ever been in a batch gets an unknown outcome, and any other
     * write is rejected. The new lane cancels the waiters that the primary may still have.
     */
    Lane abort() {
        String why = "an internal error has stopped the writes of node " + table.node.self + " to " + partition;
        var unknown = new WriteReply.Unknown(why);
        var rejection = new Rejection(ErrorReason.INTERNAL, why + "; this write had no effect, so try it again");
        open.completeAll(write -> write.wasSent ? unknown : rejection);
        queue.removeAll(any -> true);
        window.clear();
        var fresh = new Lane(table, partition, this);
        waiters.handOverTo(fresh.waiters, unknown);
        return fresh;
    }
}
