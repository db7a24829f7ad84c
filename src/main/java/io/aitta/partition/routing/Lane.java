package io.aitta.partition.routing;

import com.google.common.collect.Lists;
import io.aitta.common.PartitionId;
import io.aitta.common.Pipelining;
import io.aitta.common.SlotRange;
import io.aitta.kv.Deferral;
import io.aitta.kv.space.TimeLimit;
import io.aitta.partition.replica.requests.PartitionAccess.Rejection;
import io.aitta.partition.replica.requests.PartitionAccess.Response;
import io.aitta.partition.replica.requests.PartitionAccess.WriteReply;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * This node's writes to one partition, in order and exactly once. A lane has one batch in flight, and collects the next
 * one meanwhile, so batches grow with the load. The primary commits a prefix of a batch in one log entry, and the
 * remaining writes begin the next batch. So no write can overtake an earlier one.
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
 * <p>A write that would make the primary wait for the disk comes back {@linkplain Deferral deferred}. It then stays in
 * the queue, with all later writes of its connection, until the primary has loaded their rows. The writes of other
 * connections overtake it.
 */
final class Lane {
    private static final int MAX_OPERATIONS = 4096;

    /** The maximum size of a batch: about one log entry. The primary would leave further writes for the next batch. */
    private static final int MAX_BYTES = 500_000;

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
     * How long after its deadline a write in flight is completed with an unknown outcome. {@link PartitionRouter} waits
     * a shorter time for the primary's own rejection, so that rejection, which tells the caller more, comes first.
     */
    private static final long GRACE_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    /**
     * Deferred writes are sent again after this long, even if the primary has not reported that their rows are loaded:
     * the primary may have failed, or its report may have been lost.
     */
    private static final long LOAD_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(1);

    /**
     * The reasons that indicate an outage, in which a client should try another node. They fail a write at once, unless
     * its call has {@link QueuedWrite.Call#policy}.
     */
    private static final Set<ErrorReason> OUTAGES =
            Set.of(ErrorReason.NO_QUORUM, ErrorReason.DISK_STALLED, ErrorReason.PARTITION_NOT_FOUND);

    private static final Rejection LATE =
            new Rejection(ErrorReason.DEADLINE_EXCEEDED, "the deadline passed before the write was begun");

    private static final class Batch {
        final List<QueuedWrite> writes = new ArrayList<>();
        final List<byte[]> operations = new ArrayList<>();

        /** For each operation, its connection and whether it may be deferred; see {@link Deferral#tag}. */
        final List<Integer> tags = new ArrayList<>();

        /**
         * The connections for which the primary's report "rows loaded" has overtaken this batch's outcomes. If the
         * outcomes defer writes of these connections, those writes can be sent again at once.
         */
        final Set<Integer> loaded = new HashSet<>();

        /**
         * Why the outcome of an attempt to write this batch is unknown; null if no attempt has ended that way. Once
         * this is set, the batch is <em>in doubt</em>: it may have taken effect, even if a later attempt is rejected.
         */
        @Nullable
        String unknownReason;

        /** Whether one of the writes has a script, which may keep the primary busy beyond the deadlines. */
        boolean hasScript;

        /** Whether an earlier batch with a script was still outstanding when this batch was made. */
        boolean isBehindScript;

        long sequence;
        boolean isInFlight;

        /**
         * Whether a conditional batch may be sent behind this one. False for a full batch, for example: the primary
         * often takes only a prefix of such a batch, and would then reject the conditional one.
         */
        boolean mayBeFollowed = true;

        /** The primary's response, kept until all earlier batches have their outcomes too. Null until it arrives. */
        @Nullable
        List<WriteReply> outcomes;

        /**
         * Whether the batch uses {@code Acknowledgement.FAST}. Such a batch is never sent again: the prefix that was
         * acknowledged may be lost, and another attempt could then apply writes that the next batch has too.
         */
        boolean isFast() {
            return writes.get(0).call.isFast;
        }

        /** Whether it has no outcomes yet, and somebody still waits for them. Otherwise it is not sent again. */
        boolean needsOutcomes() {
            return outcomes == null && writes.stream().anyMatch(QueuedWrite::isNeeded);
        }
    }

    final PartitionId partition;

    /**
     * The hash slots whose writes go to this lane. Null until the parent partition's lane hands them over in a split.
     */
    @Nullable
    SlotRange slots;

    private final TableLanes table;
    private final ArrayDeque<QueuedWrite> queue = new ArrayDeque<>();

    /**
     * The connections whose deferred writes wait for the primary to load their rows, each with the monotonic time at
     * which the lane sends them again anyway.
     */
    private final Map<Integer, Long> loadingUntilNanos = new HashMap<>();

    private final LaneWaiters waiters;

    private final Pipelining pipelining = new Pipelining();

    /** Whether sending is paused because the last attempt has failed. The next {@link #sweep} resumes it. */
    private boolean isPaused;

    /**
     * The batches that are in flight, in doubt, or whose outcomes wait for those of earlier batches. Invariant: they
     * belong to the current write session, and their sequence numbers are consecutive.
     */
    private final List<Batch> batches = new ArrayList<>(1);

    /** The lane's write session, with the sequence number of the newest batch. */
    private SessionStamp session;

    /**
     * The rejection that a queued write gets if its deadline passes: the last reason why the lane made no progress,
     * such as NO_PRIMARY, or {@link #LATE} if there is no such reason.
     */
    private Rejection rejectionAtDeadline = LATE;

    Lane(TableLanes table, PartitionId partition) {
        this.table = table;
        this.partition = partition;
        this.waiters = new LaneWaiters(this, table);
        beginSession(0);
    }

    /**
     * Starts a new write session, with a new client id.
     *
     * @param notBeforeMillis the start time that the partition demands, in Unix milliseconds; 0 to use this node's
     *     clock
     */
    private void beginSession(long notBeforeMillis) {
        session = SessionStamp.newBuilder()
                .setClientId(table.node.newId())
                .setStartedMillis(notBeforeMillis > 0 ? notBeforeMillis : table.node.clock.millis())
                .build();
    }

    void add(QueuedWrite write) {
        queue.add(write);
        if (batches.isEmpty() || mayPipeline()) {
            table.markReady(this);
        }
    }

    /** Gives the caller its response once the lock is released. Does nothing if the caller already has a response. */
    void complete(QueuedWrite write, WriteReply reply) {
        if (!write.isComplete) {
            write.isComplete = true;
            var response = new Response(write.position, write.write.weight(), partition, reply);
            table.later(() -> write.call.observer.accept(response));
        }
    }

    // ---- sending ------------------------------------------------------------------------------------------------

    /**
     * Resends the batches that are in doubt, and then sends a new batch if none is outstanding or batches may overlap.
     */
    void send() {
        advance();
        if (isPaused) {
            return;
        }
        if (!batches.isEmpty() && !batches.get(0).isInFlight) {
            batches.stream()
                    .filter(batch -> !batch.isInFlight && batch.needsOutcomes())
                    .forEach(this::attempt);
        }
        var next = batches.isEmpty() || !queue.isEmpty() && mayPipeline() ? nextBatch() : null;
        if (next != null) {
            batches.add(next);
            attempt(next);
        }
    }

    private boolean mayPipeline() {
        var last = batches.get(batches.size() - 1);
        return last.mayBeFollowed
                && last.isInFlight
                && pipelining.allowsAnother(batches.size(), table.node.clock.nanos());
    }

    private void attempt(Batch batch) {
        batch.isInFlight = true;
        // Replace the writes whose callers already have a response by empty operations. This attempt may be the first
        // to reach the primary, and must not apply a write long after its deadline.
        var operations = new ArrayList<>(batch.operations);
        for (int i = 0; i < operations.size(); i++) {
            if (!batch.writes.get(i).isNeeded()) {
                operations.set(i, new byte[0]);
            }
        }
        // The primary recognizes a conditional batch by the fact that it does not acknowledge the previous one.
        var stamp = session.toBuilder()
                .setSequence(batch.sequence)
                .setAcknowledgedBelow(batches.get(0).sequence)
                .build();
        boolean isConditional = batch != batches.get(0);
        long now = table.node.clock.nanos();
        pipelining.sent(now);
        var attempt =
                new Lanes.Attempt(partition, stamp, batch.isFast(), operations, batch.tags, attemptDeadline(batch));
        table.later(() -> table.node.sender.send(
                attempt, replies -> table.change(() -> onResponse(batch, isConditional, now, replies))));
    }

    /**
     * Takes the next batch from the queue, skipping connections that wait for rows. Null if there is nothing to send.
     */
    private @Nullable Batch nextBatch() {
        if (batches.isEmpty() && table.followSplits(this)) {
            redistribute();
        }
        var next = new Batch();
        long now = table.node.clock.nanos();
        long bytes = 0;
        var loading = new ArrayList<QueuedWrite>(0);
        for (QueuedWrite write; (write = queue.peek()) != null; queue.remove()) {
            if (!loadingUntilNanos.isEmpty() && loadingUntilNanos.containsKey(write.connection())) {
                loading.add(write);
                continue;
            }
            if (!mayJoin(write, next, bytes)) {
                next.mayBeFollowed = false;
                break;
            }
            expire(write, now);
            if (write.isNeeded()) {
                if (write instanceof QueuedWait waiter) {
                    waiters.bind(waiter);
                }
                next.writes.add(write);
                next.hasScript |= write.write.hasScript();
                next.operations.add(write.encode());
                next.tags.add(Deferral.tag(write.connection(), write.mayBeDeferred()));
                bytes += write.write.operation().length;
            }
        }
        Lists.reverse(loading).forEach(queue::addFirst);
        if (next.writes.isEmpty()) {
            return null;
        }
        next.mayBeFollowed &= !next.isFast() && bytes < MAX_BYTES;
        next.isBehindScript = batches.stream().anyMatch(earlier -> earlier.hasScript);
        next.sequence = session.getSequence() + 1;
        session = session.toBuilder().setSequence(next.sequence).build();
        return next;
    }

    /**
     * Whether a write may be appended to the batch that is being built. Apart from the size limits:
     *
     * <ul>
     *   <li>Fast and quorum writes do not share a batch, and a fast batch is never conditional.
     *   <li>A write to all keys, such as FLUSHDB, ends its batch. If it is rejected as misrouted after a split, no
     *       later write may have been applied before it.
     *   <li>A call that has {@linkplain #yieldToOtherCalls yielded} does not join the batch of the writes that it let
     *       go first. They would share its log entry, and so still wait for it.
     * </ul>
     *
     * @param bytes the size of the operations that the batch already has
     */
    private boolean mayJoin(QueuedWrite write, Batch next, long bytes) {
        if (next.writes.isEmpty()) {
            return batches.isEmpty() || !write.call.isFast;
        }
        var last = next.writes.get(next.writes.size() - 1);
        return next.writes.size() < MAX_OPERATIONS
                && bytes + write.write.operation().length <= MAX_BYTES
                && write.call.isFast == last.call.isFast
                && !last.write.isDivisible()
                && (write.call == last.call || !write.call.hasFilledEntry);
    }

    /**
     * The earliest deadline among the batch's writes, but see {@link #MIN_ATTEMPT_NANOS}. Never after the latest one.
     */
    private long attemptDeadline(Batch batch) {
        long now = table.node.clock.nanos();
        long least = Long.MAX_VALUE;
        long most = Long.MIN_VALUE;
        for (var write : batch.writes) {
            if (write.isNeeded()) {
                boolean isInOvertime = isLate(write, now) && !isOverdue(batch, write, now);
                long left = write.hasDeadline() && !isInOvertime ? write.deadlineNanos - now : DEFAULT_ATTEMPT_NANOS;
                least = Math.min(least, left);
                most = Math.max(most, left);
            }
        }
        return now + Math.min(most, Math.max(least, MIN_ATTEMPT_NANOS));
    }

    // ---- responses ----------------------------------------------------------------------------------------------

    /**
     * Handles the response to one attempt.
     *
     * @param wasConditional whether an earlier batch was outstanding when this attempt was sent
     * @param replies see {@link Lanes.Sender#send}
     */
    private void onResponse(Batch batch, boolean wasConditional, long sentAtNanos, List<WriteReply> replies) {
        if (!batches.contains(batch)) {
            // The batch's writes have returned to the queue with those of an earlier batch, or the lane was closed.
            return;
        }
        batch.isInFlight = false;
        var first = replies.get(0);
        boolean isBatchRejected = first instanceof WriteReply.Done done && done.is(Outcome.KindCase.BATCH_REJECTED);
        if (first instanceof WriteReply.Unknown unknown) {
            onUnknownOutcome(batch, unknown);
        } else if (wasConditional && (isBatchRejected || first instanceof Rejection)) {
            // A conditional batch may be rejected only because of the batch before it. So the reason is ignored: if it
            // also applies to these writes, it will reject them again when they are first in the lane.
            if (batch.unknownReason == null) {
                requeueBatchesFrom(batches.indexOf(batch));
            }
        } else if (first instanceof Rejection rejection) {
            onRejection(batch, rejection);
        } else if (isBatchRejected) {
            var rejected = ((WriteReply.Done) first).decode().getBatchRejected();
            beginSession(rejected.getSessionsFromMillis());
            if (batch.unknownReason != null) {
                completeAsUnknown(
                        (any, write) -> true, "the partition has forgotten the session in which the write was sent");
            }
            requeueBatchesFrom(0);
        } else {
            if (!batch.isFast()) {
                pipelining.completed(sentAtNanos, table.node.clock.nanos());
            }
            batch.outcomes = replies;
            advance();
        }
        table.markReady(this);
    }

    /**
     * Removes finished batches from the front, and processes their outcomes in order. A batch that is not in flight is
     * finished if it has its outcomes, or if none of its writes is needed any more.
     */
    private void advance() {
        while (!batches.isEmpty() && !batches.get(0).isInFlight) {
            var first = batches.get(0);
            if (first.needsOutcomes()) {
                return;
            }
            batches.remove(0);
            if (first.outcomes != null) {
                processOutcomes(first, first.outcomes);
            }
        }
    }

    private void onUnknownOutcome(Batch batch, WriteReply.Unknown unknown) {
        isPaused |= batch.unknownReason != null && batch == batches.get(0);
        batch.unknownReason = unknown.message();
        long now = table.node.clock.nanos();
        completeAsUnknown(
                (owner, write) -> owner == batch && (batch.isFast() || isOverdue(batch, write, now)),
                batch.unknownReason);
    }

    /**
     * Handles the rejection of a whole attempt. Most rejections are temporary, so the writes are retried after a pause.
     *
     * @param batch the oldest outstanding batch. If it is in doubt, the later batches are too
     */
    private void onRejection(Batch batch, Rejection rejection) {
        boolean isFinal = rejection.reason() == ErrorReason.DISK_FULL;
        Predicate<QueuedWrite> fails = write -> !write.call.policy.waitsOutOutage() && OUTAGES.contains(rejection.reason());
        if (rejection.reason() != ErrorReason.DEADLINE_EXCEEDED) {
            rejectionAtDeadline = isFinal ? LATE : rejection;
            isPaused = !isFinal || batch.unknownReason != null;
        }
        long now = table.node.clock.nanos();
        if (batch.unknownReason != null) {
            // The rejection proves only that this attempt had no effect. An earlier attempt may have had one, so the
            // writes that fail now get an unknown outcome.
            boolean isLate = rejection.reason() == ErrorReason.DEADLINE_EXCEEDED;
            completeAsUnknown(
                    (owner, write) -> fails.test(write) || (isLate ? isOverdue(owner, write, now) : isLate(write, now)),
                    isLate ? batch.unknownReason : rejection.message());
        } else {
            batch.writes.stream().filter(write -> isFinal).forEach(write -> complete(write, rejection));
            requeueBatchesFrom(0);
        }
        queue.stream().filter(fails).forEach(write -> complete(write, rejection));
    }

    /**
     * Removes the batches from index {@code position} on, and returns their writes to the front of the queue, in order.
     *
     * <p>Precondition: either the batch at that index has had no effect and never will, which then holds for the later
     * batches too, or the callers of all these writes already have their responses.
     */
    private void requeueBatchesFrom(int position) {
        while (batches.size() > position) {
            var writes = batches.remove(batches.size() - 1).writes;
            releaseNewWaiters(writes);
            putBack(writes);
        }
        if (position > 0) {
            // The removed batches have used up sequence numbers, so a new conditional batch would leave a gap.
            batches.get(position - 1).mayBeFollowed = false;
        }
    }

    /**
     * Among writes that have had no effect, unbinds the waiters that were never registered. Their deadline then applies
     * again, and they may follow a split to another lane.
     */
    private void releaseNewWaiters(List<QueuedWrite> unwritten) {
        for (var write : unwritten) {
            if (write instanceof QueuedWait waiter && waiter.epoch == 0 && !waiter.isComplete) {
                waiters.release(waiter);
            }
        }
    }

    private void putBack(List<QueuedWrite> writes) {
        Lists.reverse(writes).forEach(queue::addFirst);
    }

    /**
     * Completes the writes that the primary has evaluated, and returns the others to the queue: those beyond the prefix
     * that it took, the deferred ones, and those whose slots a split has moved.
     *
     * @param batch has just been removed from the front of {@link #batches}
     * @param replies the outcomes of a prefix of the batch's writes; at least one
     */
    private void processOutcomes(Batch batch, List<WriteReply> replies) {
        rejectionAtDeadline = LATE;
        var writes = batch.writes;
        var loaded = batch.loaded;
        var misrouted = new ArrayList<QueuedWrite>(0);
        var deferred = new ArrayList<QueuedWrite>(0);
        for (int i = 0; i < replies.size(); i++) {
            var write = writes.get(i);
            var reply = replies.get(i);
            if (!write.isNeeded()) {
                continue;
            }
            if (reply instanceof WriteReply.Done done && Deferral.isDeferred(done.outcome())) {
                deferred.add(write);
            } else if (write.write.slots() != null && reply instanceof WriteReply.Done done && done.isMisrouted()) {
                misrouted.add(write);
            } else if (write instanceof QueuedWait waiter) {
                onWaiterOutcome(waiter, (WriteReply.Done) reply);
            } else {
                complete(write, reply);
            }
        }
        var rest = writes.subList(replies.size(), writes.size());
        if (!rest.isEmpty() || !deferred.isEmpty() || !misrouted.isEmpty()) {
            requeueBatchesFrom(0);
        }
        releaseNewWaiters(rest);
        putBack(rest);
        var lastCall = writes.get(replies.size() - 1).call;
        if (misrouted.isEmpty() && deferred.stream().noneMatch(write -> write.call == lastCall)) {
            yieldToOtherCalls(lastCall);
        }
        // Within a connection, misrouted writes precede deferred writes, which precede the writes that the primary did
        // not take. Each group is put at the front of the queue, so the last group goes in first.
        awaitRows(deferred, loaded);
        if (!misrouted.isEmpty()) {
            redirect(misrouted);
        }
    }

    /**
     * Returns deferred writes to the queue, and holds back their connections until the primary has loaded the rows.
     *
     * @param loaded the connections whose rows the primary has already reported as loaded
     */
    private void awaitRows(List<QueuedWrite> deferred, Set<Integer> loaded) {
        for (var write : deferred) {
            write.deferrals++;
            if (!loaded.contains(write.connection())) {
                loadingUntilNanos.put(write.connection(), table.node.clock.nanos() + LOAD_TIMEOUT_NANOS);
            }
        }
        releaseNewWaiters(deferred);
        putBack(deferred);
    }

    /**
     * Handles the primary's report that it has loaded the rows for a connection's deferred writes. A late or repeated
     * report is harmless: writes are only sent too early, and may be deferred again.
     */
    void loaded(int connection) {
        if (loadingUntilNanos.remove(connection) == null) {
            batches.forEach(batch -> batch.loaded.add(connection));
        } else {
            table.markReady(this);
        }
    }

    private void onWaiterOutcome(QueuedWait waiter, WriteReply.Done done) {
        if (done.is(Outcome.KindCase.WAITING)) {
            waiters.registered(waiter, done.decode().getWaiting());
        } else {
            waiters.end(waiter, done);
        }
    }

    /**
     * If a call has filled a log entry and has writes left, such as a pipeline of slow scripts, moves those writes to
     * the back of the queue, so that other clients go first. The call is making progress, so its writes get a new
     * deadline. Applies only to calls with {@link QueuedWrite.Call#policy}.
     */
    private void yieldToOtherCalls(QueuedWrite.Call call) {
        if (call.policy.takesTurns() && !queue.isEmpty() && queue.peek().call == call) {
            call.hasFilledEntry = true;
            var rest = queue.stream().filter(write -> write.call == call).toList();
            queue.removeIf(write -> write.call == call);
            queue.addAll(rest);
            long now = table.node.clock.nanos();
            rest.forEach(write -> write.renewDeadline(now));
        }
    }

    /**
     * Reroutes writes that the primary has rejected because a split has moved their slots. If this node's topology does
     * not show the split yet, the writes stay at the front of the queue, and the lane pauses until the next sweep.
     */
    private void redirect(List<QueuedWrite> misrouted) {
        for (var write : misrouted) {
            if (write instanceof QueuedWait waiter) {
                waiters.release(waiter);
            }
        }
        putBack(misrouted);
        table.followSplits(this);
        redistribute();
        if (queue.stream().anyMatch(misrouted.get(0)::equals)) {
            isPaused = true;
            rejectionAtDeadline = new Rejection(
                    ErrorReason.WRONG_PARTITION,
                    "a partition of table '" + partition.table()
                            + "' is being split, and the request could not be redirected before its deadline");
        }
    }

    /**
     * Moves each queued write to the lane that now owns its slots. Waiters that this lane's primary may have stay here.
     */
    private void redistribute() {
        var waiting = List.copyOf(queue);
        queue.clear();
        for (var write : waiting) {
            if (write.isBound()) {
                queue.add(write);
            } else if (write.isNeeded()) {
                table.add(write);
            }
        }
    }

    // ---- time ---------------------------------------------------------------------------------------------------

    /**
     * Completes the writes whose deadlines have passed, and resumes sending after a pause or a timeout for loading
     * rows.
     */
    void sweep() {
        long now = table.node.clock.nanos();
        queue.forEach(write -> expire(write, now));
        queue.removeIf(write -> !write.isNeeded());
        if (!batches.isEmpty()) {
            long before = batches.get(0).isInFlight ? now - GRACE_NANOS : now;
            completeAsUnknown(
                    (batch, write) -> isOverdue(batch, write, before),
                    "no response from partition " + partition + " before the deadline");
        }
        waiters.sweep(now);
        if (loadingUntilNanos.values().removeIf(until -> until - now <= 0)) {
            table.markReady(this);
        }
        if (isPaused) {
            isPaused = false;
            table.markReady(this);
        }
    }

    /** Whether {@link #sweep} has nothing to do until the lane is changed. */
    boolean isIdle() {
        return queue.isEmpty() && batches.isEmpty() && !isPaused && waiters.isIdle();
    }

    private static boolean isLate(QueuedWrite write, long nowNanos) {
        return write.hasDeadline() && write.deadlineNanos - nowNanos <= 0;
    }

    /**
     * Whether a write of the batch has waited long enough for a primary that does not respond.
     *
     * <p>A primary does not respond while it runs a script. So if the batch has a script, or was sent behind one, its
     * writes get <em>overtime</em>: up to {@link TimeLimit#MAX_SCRIPT_FACTOR} times their timeout in all. Only calls
     * with {@link QueuedWrite.Call#policy} get overtime; the others have a deadline that their client chose.
     * A rejection that indicates an outage ends the overtime.
     */
    private static boolean isOverdue(Batch batch, QueuedWrite write, long nowNanos) {
        boolean getsOvertime = (batch.hasScript || batch.isBehindScript) && write.call.policy.getsOvertime();
        long overtimeNanos = getsOvertime ? (TimeLimit.MAX_SCRIPT_FACTOR - 1) * write.call.timeoutNanos : 0;
        return isLate(write, nowNanos - overtimeNanos);
    }

    /**
     * Fails a write that is in no batch, if its deadline has passed. A waiter that the primary may have gets an unknown
     * outcome, and any other write gets a rejection.
     */
    void expire(QueuedWrite write, long nowNanos) {
        if (isLate(write, nowNanos)) {
            complete(
                    write,
                    write.isBound() ? new WriteReply.Unknown(rejectionAtDeadline.message()) : rejectionAtDeadline);
        }
    }

    /** Completes the selected writes of all outstanding batches with an unknown outcome. They stay in their batches. */
    private void completeAsUnknown(BiPredicate<Batch, QueuedWrite> which, String why) {
        for (var batch : batches) {
            batch.writes.stream()
                    .filter(write -> which.test(batch, write))
                    .forEach(write -> complete(write, new WriteReply.Unknown(why)));
        }
    }

    /** Ends all writes and waits, because the table was dropped. */
    void close() {
        var gone = new Rejection(ErrorReason.PARTITION_NOT_FOUND, "the table '" + partition.table() + "' was dropped");
        List.copyOf(waiters.all()).forEach(waiter -> waiters.end(waiter, gone));
        queue.forEach(write -> complete(write, gone));
        queue.clear();
        completeAsUnknown((batch, write) -> true, gone.message());
        batches.clear();
    }
}
