package io.aitta.partition.routing;

import com.google.protobuf.ByteString;
import io.aitta.partition.replica.PartitionAccess.Write;
import io.aitta.partition.replica.PartitionAccess.WriteReply;
import io.aitta.proto.record.v1.Deliveries;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Wait;
import io.aitta.proto.record.v1.Waiting;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * The blocking commands that a {@link Lane} has sent to its primary. One long poll, beside the lane's batches, fetches their
 * results. It is routed like any write, so it also finds a new primary, whose new epoch makes the waiters register again.
 * That primary looks in the lane's mailbox first, so no waiter is served twice.
 */
final class LaneWaiters {
    /** A poll at a primary that was deposed without noticing ends after this long. */
    private static final long POLL_NANOS = TimeUnit.SECONDS.toNanos(3);

    private final Lane lane;
    private final TableLanes table;
    private final ByteString id;
    private final Map<Integer, QueuedWait> waiters = new LinkedHashMap<>();

    /** It wraps around within days in a busy lane. It begins just before that, so that tests see it too. */
    private int lastId = -8;

    private long epoch;
    private long deliveredBelow = 1;

    /** The primary has forgotten the deliveries below this one. */
    private long acknowledgedBelow = 1;

    private boolean isAcknowledging;
    private boolean isPolling;

    LaneWaiters(Lane lane, TableLanes table) {
        this.lane = lane;
        this.table = table;
        this.id = table.node.newId();
    }

    Wait.Builder identity() {
        return Wait.newBuilder().setLane(id).setNode(table.node.self.value()).setDeliveredBelow(deliveredBelow);
    }

    Collection<QueuedWait> all() {
        return waiters.values();
    }

    /** Called before a waiter is sent. */
    void bind(QueuedWait waiter) {
        if (waiter.home == null) {
            do {
                lastId++;
                // 0 is for acknowledgements.
            } while (lastId == 0 || waiters.containsKey(lastId));
            waiter.id = lastId;
            waiter.home = this;
            waiters.put(lastId, waiter);
        }
    }

    /** Called when the primary is known not to have the waiter. */
    void release(QueuedWait waiter) {
        waiter.home = null;
        waiter.epoch = 0;
        waiters.remove(waiter.id);
    }

    void requeue(QueuedWait waiter) {
        if (waiter.isWaiting()) {
            waiter.onRequeued();
            lane.add(waiter);
        }
    }

    /** If this is the response to a cancellation, the waiter was served before, and its delivery follows. */
    void registered(QueuedWait waiter, Waiting waiting) {
        boolean mustSendAgain = waiter.onWaiting(waiting);
        acknowledgedBelow = Math.max(acknowledgedBelow, waiter.acknowledgesBelow);
        learn(waiting.getEpoch());
        if (mustSendAgain || waiter.epoch < epoch) {
            requeue(waiter);
        }
        poll();
    }

    private void learn(long newer) {
        if (newer > epoch) {
            epoch = newer;
            waiters.values().stream().filter(waiter -> waiter.epoch < epoch).forEach(this::requeue);
        }
    }

    void sweep(long nowNanos) {
        waiters.values().stream().filter(QueuedWait::isWaiting).forEach(waiter -> lane.expire(waiter, nowNanos));
        if (acknowledgedBelow < deliveredBelow && !isAcknowledging) {
            acknowledge(deliveredBelow, nowNanos);
        }
        poll();
    }

    /** See {@link Lane#isIdle}. */
    boolean isIdle() {
        return waiters.isEmpty() && acknowledgedBelow >= deliveredBelow;
    }

    /** No further waiter has carried the acknowledgement. Canceling one that never existed does. */
    private void acknowledge(long below, long nowNanos) {
        isAcknowledging = true;
        byte[] cancel = Operation.newBuilder().setCancel(identity()).build().toByteArray();
        var call = new QueuedWrite.Call(
                false,
                true,
                0,
                response -> table.change(() -> {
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
            table.later(() -> table.node.sender.send(attempt, replies -> table.change(() -> polled(replies.get(0)))));
        }
    }

    /** After any other reply, the lane's next sweep polls again. */
    private void polled(WriteReply reply) {
        isPolling = false;
        if (reply instanceof WriteReply.Done done) {
            var outcome = done.decode();
            if (outcome.hasDeliveries()) {
                take(outcome.getDeliveries(), done.index());
                poll();
            }
        }
    }

    private void take(Deliveries deliveries, long index) {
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
        learn(deliveries.getEpoch());
    }

    void end(QueuedWait waiter, WriteReply reply) {
        release(waiter);
        waiter.end(reply, table);
        lane.complete(waiter, reply);
    }
}
