package io.aitta.partition.routing;

import com.google.common.collect.Lists;
import io.aitta.common.PartitionId;
import io.aitta.common.Pipelining;
import io.aitta.common.SlotRange;
import io.aitta.kv.Deferral;
import io.aitta.kv.TimeLimit;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.partition.replica.PartitionAccess.Response;
import io.aitta.partition.replica.PartitionAccess.WriteReply;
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

/**
 * This node's writes to one partition, in order and exactly once. It has one batch in flight, and collects the next one
 * meanwhile, so batches grow with the load. The primary commits a prefix of a batch in one entry, and the rest begins the
 * next batch. So nothing can overtake.
 *
 * <p>A batch has the next sequence number of the lane's session. If its outcome is unknown, it is sent again as it is, and
 * the primary returns the first outcomes. A later batch makes the primary reject it. The models are TigerBeetle's client
 * sessions and Oxia's batcher. The lock of its {@link TableLanes} guards it.
 *
 * <p>Over a long distance ({@link Pipelining}), further batches follow the first without waiting for its outcomes, as with
 * Kafka's idempotent producer. Such a batch is <em>conditional</em>: the primary evaluates it only if it has evaluated the
 * previous batch completely, so that none of that batch's writes returns to the queue. Therefore, whenever writes of a batch
 * return to the queue, all later batches have had no effect and never will, and return to the queue behind them.
 *
 * <p>A write that would make the primary wait for the disk comes back {@linkplain Deferral deferred}. It then stays in the
 * queue, with all later writes of its connection, until the primary has loaded their rows. Other connections pass it.
 */
final class Lane {
    private static final int MAX_OPERATIONS = 4096;

    /** About one log entry. More would only come back. */
    private static final int MAX_BYTES = 500_000;

    /** A write with a shorter deadline must not make the primary reject the whole batch again and again. */
    private static final long MIN_ATTEMPT_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    /** For a batch of waiters, which have no deadline. If it is lost, the writes behind it wait this long. */
    private static final long DEFAULT_ATTEMPT_NANOS = TimeUnit.SECONDS.toNanos(2);

    /** Longer than the sender waits for the primary's own rejection, which is better than an unknown outcome. */
    private static final long GRACE_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    /** Deferred writes are sent again after this long, because the primary or its notice may have been lost. */
    private static final long LOAD_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** Rejections after which a client had better try another node. */
    private static final Set<ErrorReason> OUTAGES =
            Set.of(ErrorReason.NO_QUORUM, ErrorReason.DISK_STALLED, ErrorReason.PARTITION_NOT_FOUND);

    private static final Rejection LATE =
            new Rejection(ErrorReason.DEADLINE_EXCEEDED, "the deadline passed before the write was begun");

    private static final class Batch {
        final List<QueuedWrite> writes = new ArrayList<>();
        final List<byte[]> operations = new ArrayList<>();
        final List<Integer> tags = new ArrayList<>();

        /** The connections whose rows were loaded before the batch's outcomes have arrived. */
        final Set<Integer> loaded = new HashSet<>();

        /** Why an attempt's outcome is unknown; null if none is. */
        String doubt;

        /** Whether one of the writes has a script, which may keep the primary busy beyond the deadlines. */
        boolean hasScript;

        /** Whether it was sent behind a batch with a script. */
        boolean isBehindScript;

        long sequence;
        boolean isInFlight;

        /** Whether a conditional batch may follow it. A full batch is often cut short, so what follows would be wasted. */
        boolean mayBeFollowed = true;

        /** The primary's response, while earlier batches still lack theirs; otherwise null. */
        List<WriteReply> outcomes;

        /**
         * Such a batch is never sent again. The prefix that was acknowledged may be lost, and another attempt could then
         * apply writes that the next batch has too.
         */
        boolean isFast() {
            return writes.get(0).call.isFast;
        }
    }

    final PartitionId partition;

    /** Null until its parent's lane has given it any. */
    SlotRange slots;

    private final TableLanes table;
    private final ArrayDeque<QueuedWrite> queue = new ArrayDeque<>();

    /** The connections whose writes wait for the primary's disk, each with the time at which it stops waiting. */
    private final Map<Integer, Long> loadingUntilNanos = new HashMap<>();

    private final LaneWaiters waiters;

    private final Pipelining pipelining = new Pipelining();

    /** Whether the last attempt has failed. The next sweep then makes another. */
    private boolean isPaused;

    /**
     * The batches that are in flight, in doubt, or whose outcomes wait for those of earlier batches. Invariant: they belong to
     * the current session, and their sequence numbers are consecutive.
     */
    private final List<Batch> batches = new ArrayList<>(1);

    /** The lane's session, with the sequence number of the last batch that was made. */
    private SessionStamp session;

    /** What a write is told at its deadline. */
    private Rejection obstacle = LATE;

    Lane(TableLanes table, PartitionId partition) {
        this.table = table;
        this.partition = partition;
        this.waiters = new LaneWaiters(this, table);
        beginSession(0);
    }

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

    void complete(QueuedWrite write, WriteReply reply) {
        if (!write.isComplete) {
            write.isComplete = true;
            var response = new Response(write.position, write.write.weight(), partition, reply);
            table.later(() -> write.call.observer.accept(response));
        }
    }

    // ---- sending ------------------------------------------------------------------------------------------------

    /** Sends the batches that are in doubt, and then a new one if it may. */
    void send() {
        advance();
        if (isPaused) {
            return;
        }
        if (!batches.isEmpty() && !batches.get(0).isInFlight) {
            batches.stream()
                    .filter(batch -> !batch.isInFlight && batch.outcomes == null)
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
                && pipelining.allowsAnother(batches.size(), table.node.clock.nanos())
                && table.node.allowsConditionalBatches.getAsBoolean();
    }

    private void attempt(Batch batch) {
        batch.isInFlight = true;
        // The primary may see the batch for the first time, long after the deadlines of some of its writes.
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
                attempt, replies -> table.change(() -> take(batch, isConditional, now, replies))));
    }

    /** Null if there is nothing to send. */
    private Batch nextBatch() {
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
     * A write to all keys ends its batch: if it comes back after a split, later writes must not have been applied. The
     * writes that were let ahead of a slow call do not share its entry, or they would still wait for it.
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

    /** @param wasConditional whether the batch was behind another one when this attempt was sent */
    private void take(Batch batch, boolean wasConditional, long sentAtNanos, List<WriteReply> replies) {
        if (!batches.contains(batch)) {
            // Its writes have returned to the queue with those of an earlier batch, or the lane was closed.
            return;
        }
        batch.isInFlight = false;
        var first = replies.get(0);
        boolean isBatchRejected = first instanceof WriteReply.Done done && done.is(Outcome.KindCase.BATCH_REJECTED);
        if (first instanceof WriteReply.Unknown unknown) {
            takeUnknown(batch, unknown);
        } else if (wasConditional && (isBatchRejected || first instanceof Rejection)) {
            // Whatever the reason is, it counts only if it also rejects these writes when they are first in the lane.
            if (batch.doubt == null) {
                dissolveFrom(batches.indexOf(batch));
            }
        } else if (first instanceof Rejection rejection) {
            takeRejection(batch, rejection);
        } else if (isBatchRejected) {
            var rejected = ((WriteReply.Done) first).decode().getBatchRejected();
            beginSession(rejected.getSessionsFromMillis());
            if (batch.doubt != null) {
                giveUp((any, write) -> true, "the partition has forgotten the session in which the write was sent");
            }
            dissolveFrom(0);
        } else {
            if (!batch.isFast()) {
                pipelining.completed(sentAtNanos, table.node.clock.nanos());
            }
            batch.outcomes = replies;
            advance();
        }
        table.markReady(this);
    }

    /** Removes the first batches, as far as they have their outcomes, or nobody waits for them any more. */
    private void advance() {
        while (!batches.isEmpty() && !batches.get(0).isInFlight) {
            var first = batches.get(0);
            if (first.outcomes == null && first.writes.stream().anyMatch(QueuedWrite::isNeeded)) {
                return;
            }
            batches.remove(0);
            if (first.outcomes != null) {
                takeOutcomes(first, first.outcomes);
            }
        }
    }

    private void takeUnknown(Batch batch, WriteReply.Unknown unknown) {
        isPaused |= batch.doubt != null && batch == batches.get(0);
        batch.doubt = unknown.message();
        long now = table.node.clock.nanos();
        giveUp((its, write) -> its == batch && (batch.isFast() || isOverdue(batch, write, now)), batch.doubt);
    }

    /** @param batch the first one. If it is in doubt, the later ones are too */
    private void takeRejection(Batch batch, Rejection rejection) {
        boolean isFinal = rejection.reason() == ErrorReason.DISK_FULL;
        Predicate<QueuedWrite> fails = write -> !write.call.isPatient && OUTAGES.contains(rejection.reason());
        if (rejection.reason() != ErrorReason.DEADLINE_EXCEEDED) {
            obstacle = isFinal ? LATE : rejection;
            isPaused = !isFinal || batch.doubt != null;
        }
        long now = table.node.clock.nanos();
        if (batch.doubt != null) {
            // "Not begun before the deadline" holds for this attempt only.
            boolean isLate = rejection.reason() == ErrorReason.DEADLINE_EXCEEDED;
            giveUp(
                    (its, write) -> fails.test(write) || (isLate ? isOverdue(its, write, now) : isLate(write, now)),
                    isLate ? batch.doubt : rejection.message());
        } else {
            batch.writes.stream().filter(write -> isFinal).forEach(write -> complete(write, rejection));
            dissolveFrom(0);
        }
        queue.stream().filter(fails).forEach(write -> complete(write, rejection));
    }

    /**
     * Returns the writes of the batches from a position on to the queue. The batch at that position must have had no effect
     * and never have any, which then holds for the later ones too. Otherwise all their writes must be complete.
     */
    private void dissolveFrom(int position) {
        while (batches.size() > position) {
            var writes = batches.remove(batches.size() - 1).writes;
            releaseNewWaiters(writes);
            putBack(writes);
        }
        if (position > 0) {
            // The next sequence number would leave a gap.
            batches.get(position - 1).mayBeFollowed = false;
        }
    }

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

    /** @param batch has just been removed from the front of {@link #batches} */
    private void takeOutcomes(Batch batch, List<WriteReply> replies) {
        obstacle = LATE;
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
                take(waiter, (WriteReply.Done) reply);
            } else {
                complete(write, reply);
            }
        }
        var rest = writes.subList(replies.size(), writes.size());
        if (!rest.isEmpty() || !deferred.isEmpty() || !misrouted.isEmpty()) {
            dissolveFrom(0);
        }
        releaseNewWaiters(rest);
        putBack(rest);
        var lastCall = writes.get(replies.size() - 1).call;
        if (misrouted.isEmpty() && deferred.stream().noneMatch(write -> write.call == lastCall)) {
            takeTurns(lastCall);
        }
        // Within a connection, the misrouted writes precede the deferred ones, and those precede the rest.
        awaitRows(deferred, loaded);
        if (!misrouted.isEmpty()) {
            redirect(misrouted);
        }
    }

    /** @param loaded the connections that need not wait */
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

    /** Takes the primary's notice. One that is late or repeated only makes writes be sent too early. */
    void loaded(int connection) {
        if (loadingUntilNanos.remove(connection) == null) {
            batches.forEach(batch -> batch.loaded.add(connection));
        } else {
            table.markReady(this);
        }
    }

    private void take(QueuedWait waiter, WriteReply.Done done) {
        if (done.is(Outcome.KindCase.WAITING)) {
            waiters.registered(waiter, done.decode().getWaiting());
        } else {
            waiters.end(waiter, done);
        }
    }

    /**
     * Lets other clients go before the rest of a call that has filled an entry, such as a pipeline of slow scripts. The
     * call is making progress, so the rest gets a new deadline.
     */
    private void takeTurns(QueuedWrite.Call call) {
        if (call.isPatient && !queue.isEmpty() && queue.peek().call == call) {
            call.hasFilledEntry = true;
            var rest = queue.stream().filter(write -> write.call == call).toList();
            queue.removeIf(write -> write.call == call);
            queue.addAll(rest);
            long now = table.node.clock.nanos();
            rest.forEach(write -> write.renewDeadline(now));
        }
    }

    /** The primary has split. The writes go first when this node's topology shows where. */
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
            obstacle = new Rejection(
                    ErrorReason.WRONG_PARTITION,
                    "a partition of table '" + partition.table()
                            + "' is being split, and the request could not be redirected before its deadline");
        }
    }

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

    void sweep() {
        long now = table.node.clock.nanos();
        queue.forEach(write -> expire(write, now));
        queue.removeIf(write -> !write.isNeeded());
        if (!batches.isEmpty()) {
            long before = batches.get(0).isInFlight ? now - GRACE_NANOS : now;
            giveUp(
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
     * with {@link QueuedWrite.Call#isPatient} get overtime; the others have a deadline that their client chose.
     */
    private static boolean isOverdue(Batch batch, QueuedWrite write, long nowNanos) {
        boolean getsOvertime = (batch.hasScript || batch.isBehindScript) && write.call.isPatient;
        long overtimeNanos = getsOvertime ? (TimeLimit.MAX_SCRIPT_FACTOR - 1) * write.call.timeoutNanos : 0;
        return isLate(write, nowNanos - overtimeNanos);
    }

    /** Completes a write that is in no batch, if it is late. */
    void expire(QueuedWrite write, long nowNanos) {
        if (isLate(write, nowNanos)) {
            complete(write, write.isBound() ? new WriteReply.Unknown(obstacle.message()) : obstacle);
        }
    }

    /** Tells writes of the batches that their outcome is unknown. */
    private void giveUp(BiPredicate<Batch, QueuedWrite> which, String why) {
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
        giveUp((batch, write) -> true, gone.message());
        batches.clear();
    }
}
