package io.aitta.partition.routing;

import com.google.common.collect.Lists;
import io.aitta.common.PartitionId;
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

    private enum State {
        READY,
        SENT,
        /** The last attempt has failed, and the next sweep makes another. */
        PAUSED
    }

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

    private State state = State.READY;

    /** Null unless it is in flight or in doubt. */
    private Batch batch;

    /** The stamp of the last batch. */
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
        if (state == State.READY) {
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

    /** Sends the batch that is in doubt, or else a new one. */
    void send() {
        if (state != State.READY) {
            return;
        }
        if (batch == null || batch.writes.stream().noneMatch(QueuedWrite::isNeeded)) {
            batch = nextBatch();
        }
        if (batch != null) {
            state = State.SENT;
            // The primary may see the batch for the first time, long after the deadlines of some of its writes.
            var operations = new ArrayList<>(batch.operations);
            for (int i = 0; i < operations.size(); i++) {
                if (!batch.writes.get(i).isNeeded()) {
                    operations.set(i, new byte[0]);
                }
            }
            var attempt =
                    new Lanes.Attempt(partition, session, batch.isFast(), operations, batch.tags, attemptDeadline());
            table.later(() -> table.node.sender.send(attempt, replies -> table.change(() -> take(replies))));
        }
    }

    /** Null if there is nothing to send. */
    private Batch nextBatch() {
        if (table.followSplits(this)) {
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
        long sequence = session.getSequence() + 1;
        session = session.toBuilder()
                .setSequence(sequence)
                .setAcknowledgedBelow(sequence)
                .build();
        return next;
    }

    /**
     * A write to all keys ends its batch: if it comes back after a split, later writes must not have been applied. The
     * writes that were let ahead of a slow call do not share its entry, or they would still wait for it.
     */
    private static boolean mayJoin(QueuedWrite write, Batch next, long bytes) {
        if (next.writes.isEmpty()) {
            return true;
        }
        var last = next.writes.get(next.writes.size() - 1);
        return next.writes.size() < MAX_OPERATIONS
                && bytes + write.write.operation().length <= MAX_BYTES
                && write.call.isFast == last.call.isFast
                && !last.write.isDivisible()
                && (write.call == last.call || !write.call.hasFilledEntry);
    }

    private long attemptDeadline() {
        long now = table.node.clock.nanos();
        long least = Long.MAX_VALUE;
        long most = Long.MIN_VALUE;
        for (var write : batch.writes) {
            if (write.isNeeded()) {
                boolean isInOvertime = isLate(write, now) && !isOverdue(write, now);
                long left = write.hasDeadline() && !isInOvertime ? write.deadlineNanos - now : DEFAULT_ATTEMPT_NANOS;
                least = Math.min(least, left);
                most = Math.max(most, left);
            }
        }
        return now + Math.min(most, Math.max(least, MIN_ATTEMPT_NANOS));
    }

    // ---- responses ----------------------------------------------------------------------------------------------

    private void take(List<WriteReply> replies) {
        if (batch == null) {
            // The lane was closed.
            return;
        }
        var first = replies.get(0);
        state = State.READY;
        if (first instanceof WriteReply.Unknown unknown) {
            takeUnknown(unknown);
        } else if (first instanceof Rejection rejection) {
            takeRejection(rejection);
        } else if (first instanceof WriteReply.Done done && done.is(Outcome.KindCase.BATCH_REJECTED)) {
            var rejected = done.decode().getBatchRejected();
            beginSession(rejected.getSessionsFromMillis());
            if (batch.doubt != null) {
                giveUp(write -> true, "the partition has forgotten the session in which the write was sent");
            }
            dissolve();
        } else {
            takeOutcomes(replies);
        }
        table.markReady(this);
    }

    private void takeUnknown(WriteReply.Unknown unknown) {
        state = batch.doubt == null ? State.READY : State.PAUSED;
        batch.doubt = unknown.message();
        long now = table.node.clock.nanos();
        giveUp(write -> batch.isFast() || isOverdue(write, now), batch.doubt);
    }

    private void takeRejection(Rejection rejection) {
        boolean isFinal = rejection.reason() == ErrorReason.DISK_FULL;
        Predicate<QueuedWrite> fails = write -> !write.call.isPatient && OUTAGES.contains(rejection.reason());
        if (rejection.reason() != ErrorReason.DEADLINE_EXCEEDED) {
            obstacle = isFinal ? LATE : rejection;
            state = isFinal && batch.doubt == null ? State.READY : State.PAUSED;
        }
        long now = table.node.clock.nanos();
        if (batch.doubt != null) {
            // "Not begun before the deadline" holds for this attempt only.
            boolean isLate = rejection.reason() == ErrorReason.DEADLINE_EXCEEDED;
            Predicate<QueuedWrite> timesOut = isLate ? write -> isOverdue(write, now) : write -> isLate(write, now);
            giveUp(fails.or(timesOut), isLate ? batch.doubt : rejection.message());
        } else {
            batch.writes.stream().filter(write -> isFinal).forEach(write -> complete(write, rejection));
            dissolve();
        }
        queue.stream().filter(fails).forEach(write -> complete(write, rejection));
    }

    /** Returns the writes of a batch that had no effect to the queue. */
    private void dissolve() {
        if (batch.doubt == null) {
            releaseNewWaiters(batch.writes);
        }
        putBack(batch.writes);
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
        batch = null;
    }

    private void takeOutcomes(List<WriteReply> replies) {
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
            if (batch != null) {
                batch.loaded.add(connection);
            }
        } else if (state == State.READY) {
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
            state = State.PAUSED;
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
        if (batch != null) {
            long before = state == State.SENT ? now - GRACE_NANOS : now;
            giveUp(
                    write -> isOverdue(write, before),
                    "no response from partition " + partition + " before the deadline");
        }
        waiters.sweep(now);
        if (loadingUntilNanos.values().removeIf(until -> until - now <= 0)) {
            table.markReady(this);
        }
        if (state == State.PAUSED) {
            state = State.READY;
            table.markReady(this);
        }
    }

    /** Whether {@link #sweep} has nothing to do until the lane is changed. */
    boolean isIdle() {
        return queue.isEmpty() && batch == null && state == State.READY && waiters.isIdle();
    }

    private static boolean isLate(QueuedWrite write, long nowNanos) {
        return write.hasDeadline() && write.deadlineNanos - nowNanos <= 0;
    }

    /**
     * Whether a write of the batch has waited long enough for a primary that is silent. A primary is silent while it runs a
     * script, so such a batch gets as much more time as the script can earn. Any sign of an outage ends it at its deadline.
     * A caller that is not patient has chosen its own deadline, and gets no more time.
     */
    private boolean isOverdue(QueuedWrite write, long nowNanos) {
        boolean getsOvertime = batch.hasScript && write.call.isPatient;
        long overtimeNanos = getsOvertime ? (TimeLimit.MAX_SCRIPT_FACTOR - 1) * write.call.timeoutNanos : 0;
        return isLate(write, nowNanos - overtimeNanos);
    }

    /** Completes a write that is in no batch, if it is late. */
    void expire(QueuedWrite write, long nowNanos) {
        if (isLate(write, nowNanos)) {
            complete(write, write.isBound() ? new WriteReply.Unknown(obstacle.message()) : obstacle);
        }
    }

    /** Tells writes of the batch that their outcome is unknown. */
    private void giveUp(Predicate<QueuedWrite> which, String why) {
        batch.writes.stream().filter(which).forEach(write -> complete(write, new WriteReply.Unknown(why)));
    }

    /** Ends all writes and waits, because the table was dropped. */
    void close() {
        var gone = new Rejection(ErrorReason.PARTITION_NOT_FOUND, "the table '" + partition.table() + "' was dropped");
        List.copyOf(waiters.all()).forEach(waiter -> waiters.end(waiter, gone));
        queue.forEach(write -> complete(write, gone));
        queue.clear();
        if (batch != null) {
            giveUp(write -> true, gone.message());
            batch = null;
        }
    }
}
