package io.aitta.partition.routing;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.kv.WriteDelay;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.Deliveries;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Wait;
import io.aitta.proto.record.v1.Waiting;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * The blocking commands, or <em>waiters</em>, that a {@link Lane} has sent to its primary.
 *
 * <p>When the primary serves a waiter, it puts the result, a <em>delivery</em>, into the lane's replicated mailbox. One
 * long poll, sent beside the lane's batches, fetches the deliveries. They have sequence numbers, and the primary keeps
 * each until the lane has acknowledged it.
 *
 * <p>Registrations are not replicated. The primary reports a <em>waiter epoch</em>, which grows whenever it has
 * forgotten the lane's waiters, for example after a failover; they then register again. The poll is routed like any
 * write, so it also finds a new primary. That primary looks in the mailbox first, so no waiter is served twice.
 */
final class LaneWaiters {
    /** The timeout of a poll. It bounds the wait at a primary that was deposed without noticing. */
    private static final long POLL_NANOS = TimeUnit.SECONDS.toNanos(3);

    private final Lane lane;
    private final TableLanes table;

    /**
     * Identifies the lane and its mailbox to the primary. Unlike the id of the lane's write session, it never changes.
     */
    private final ByteString id;

    /** By id. Invariant: exactly the waiters whose {@link QueuedWait#home} is this object. */
    private final Map<Integer, QueuedWait> waiters = new LinkedHashMap<>();

    /**
     * The last waiter id that was assigned. In a busy lane, ids wrap around through 0 within days. They start just
     * below 0, so that tests exercise the wrap-around too.
     */
    private int lastId = -8;

    /** The newest waiter epoch that a primary has reported; 0 before the first registration. */
    private long epoch;

    /** The lane has received all deliveries whose sequence numbers are below this one. */
    private long deliveredBelow = 1;

    /**
     * The highest {@link #deliveredBelow} that the primary is known to have received, so that it can free the mailbox.
     */
    private long acknowledgedBelow = 1;

    private boolean isAcknowledging;
    private boolean isPolling;

    /** @param aborted the waiters of the lane that this lane replaces, whose mailbox it takes over; null if none */
    LaneWaiters(Lane lane, TableLanes table, @Nullable LaneWaiters aborted) {
        this.lane = lane;
        this.table = table;
        this.id = aborted == null ? table.node.newId() : aborted.id;
        if (aborted != null) {
            lastId = aborted.lastId;
            deliveredBelow = aborted.deliveredBelow;
            acknowledgedBelow = aborted.acknowledgedBelow;
        }
    }

    /** The fields that every registration, cancellation and poll of this lane has. */
    Wait.Builder identity() {
        return Wait.newBuilder().setLane(id).setNode(table.node.self.value()).setDeliveredBelow(deliveredBelow);
    }

    /** Gives a waiter an id and ties it to this lane, unless it is tied already. Called before the waiter is sent. */
    void bind(QueuedWait waiter) {
        if (waiter.home == null) {
            do {
                lastId++;
                // The id 0 is reserved for acknowledge().
            } while (lastId == 0 || waiters.containsKey(lastId));
            waiter.id = lastId;
            waiter.home = this;
            waiters.put(lastId, waiter);
        }
        Invariant.check(waiter.home == this, "a waiter is sent by one lane while another lane's primary may have it");
    }

    /** Reverses {@link #bind}. Called when the primary is known not to have the waiter. */
    void release(QueuedWait waiter) {
        Invariant.check(waiter.home == this, "a lane releases a waiter that it does not have");
        waiter.home = null;
        waiter.epoch = 0;
        waiters.remove(waiter.id);
    }

    /**
     * After an attempt that has had no effect, unbinds a waiter that was never registered. Its deadline then applies
     * again, and it may follow a split to another lane.
     */
    void releaseIfNew(QueuedWait waiter) {
        if (waiter.isBound() && waiter.epoch == 0 && !waiter.isComplete) {
            release(waiter);
        }
    }

    /** Queues a waiter to be sent again. Does nothing if it is already in the queue or in a batch. */
    void requeue(QueuedWait waiter) {
        if (waiter.isWaiting()) {
            waiter.onRequeued();
            if (waiter.mustCancel()) {
                lane.add(waiter);
            } else {
                lane.requeue(waiter, WriteDelay.WAITER_DROPPED);
                lane.sendSoon();
            }
        }
    }

    /**
     * Handles the primary's response "waiting". As the response to a cancellation, it means that the waiter was served
     * before the cancellation arrived, and that a poll will bring the result.
     */
    void registered(QueuedWait waiter, Waiting waiting) {
        boolean mustSendAgain = waiter.onWaiting(waiting);
        acknowledgedBelow = Math.max(acknowledgedBelow, waiter.acknowledgesBelow);
        adoptEpoch(waiting.getEpoch());
        if (mustSendAgain || waiter.epoch < epoch) {
            requeue(waiter);
        }
        poll();
    }

    /** Adopts a newer waiter epoch, and makes the waiters of older epochs register again. */
    private void adoptEpoch(long newer) {
        if (newer > epoch) {
            epoch = newer;
            waiters.values().stream().filter(waiter -> waiter.epoch < epoch).forEach(this::requeue);
        }
    }

    void sweep(long nowNanos) {
        waiters.values().stream()
                .filter(QueuedWait::isWaiting)
                .forEach(waiter -> lane.deadlines.expire(waiter, nowNanos));
        if (acknowledgedBelow < deliveredBelow && !isAcknowledging) {
            acknowledge(deliveredBelow, nowNanos);
        }
        poll();
    }

    boolean awaitsPoll() {
        return isPolling && !waiters.isEmpty();
    }

    /** See {@link Lane#isIdle}. */
    boolean isIdle() {
        return waiters.isEmpty() && acknowledgedBelow >= deliveredBelow;
    }

    /**
     * Acknowledges deliveries when no later registration has done so. A poll cannot acknowledge, so this sends the
     * cancellation of waiter 0, which never exists.
     */
    private void acknowledge(long below, long nowNanos) {
        isAcknowledging = true;
        byte[] cancel = Operation.newBuilder().setCancel(identity()).build().toByteArray();
        var call = QueuedWrite.Call.ofLane(
                table.node.commands,
                response -> table.change(lane, () -> {
                    isAcknowledging = false;
                    if (response.reply() instanceof WriteReply.Done) {
                        acknowledgedBelow = Math.max(acknowledgedBelow, below);
                    }
                }));
        lane.add(new QueuedWrite(call, 0, Write.toPartition(lane.partition, cancel), nowNanos + POLL_NANOS));
    }

    private void poll() {
        if (!isPolling && epoch > 0 && !waiters.isEmpty()) {
            isPolling = true;
            byte[] poll = Operation.newBuilder()
                    .setPoll(identity().setEpoch(epoch))
                    .build()
                    .toByteArray();
            var attempt = new Lanes.Attempt(
                    lane.partition, null, false, List.of(poll), table.node.clock.nanos() + POLL_NANOS);
            table.later(() -> table.node.sender.send(
                    attempt, replies -> table.change(lane, () -> onPollResponse(replies.get(0)))));
        }
    }

    /** Handles the response to a poll, and polls again. After a failed poll, the lane's next sweep polls again. */
    private void onPollResponse(WriteReply reply) {
        isPolling = false;
        if (reply instanceof WriteReply.Done done) {
            var outcome = done.decode();
            if (outcome.hasDeliveries()) {
                onDeliveries(outcome.getDeliveries(), done.index());
                poll();
            }
        }
    }

    private void onDeliveries(Deliveries deliveries, long index) {
        for (var delivery : deliveries.getOutcomesList()) {
            deliveredBelow = Math.max(deliveredBelow, delivery.getSequence() + 1);
            var waiter = waiters.get(delivery.getItem());
            if (waiter == null) {
                continue;
            }
            var reply = new WriteReply.Done(delivery.getOutcome().toByteArray(), index);
            if (reply.is(Outcome.KindCase.WAITING)) {
                waiter.onRetryRequested();
                requeue(waiter);
            } else {
                end(waiter, reply);
            }
        }
        adoptEpoch(deliveries.getEpoch());
    }

    void end(QueuedWait waiter, WriteReply reply) {
        release(waiter);
        waiter.end(reply, table);
        lane.open.complete(waiter, reply);
    }

    void endAll(WriteReply reply) {
        List.copyOf(waiters.values()).forEach(waiter -> end(waiter, reply));
    }

    /**
     * Ends all waiters of a lane that is aborted, and lets its replacement cancel them. Otherwise the primary would pop
     * elements for them that nobody receives. A waiter is handed over only once, in case it is what breaks its lanes.
     */
    void handOverTo(LaneWaiters fresh, WriteReply.Unknown reply) {
        for (var waiter : waiters.values()) {
            waiter.home = null;
            waiter.end(reply, table);
            if (!waiter.isOrphan) {
                fresh.adopt(waiter.orphan());
            }
        }
        waiters.clear();
    }

    private void adopt(QueuedWait orphan) {
        orphan.home = this;
        waiters.put(orphan.id, orphan);
        lane.add(orphan);
    }
}
