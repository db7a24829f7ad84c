package io.aitta.api;

import io.aitta.api.RoutingTable.TableRoutes;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.common.round.Round;
import io.aitta.partition.replica.PartitionAccess;
import io.aitta.partition.replica.PartitionAccess.Acknowledgement;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.partition.replica.PartitionAccess.WriteReply;
import io.aitta.proto.v1.ErrorReason;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Sends the writes of one table to the owners of their slots, and keeps their order across splits. A write that the
 * parent is about to reject must not be overtaken by a later one that goes straight to the child. So each partition has
 * a lane, which closes at the first sign of a split. When its writes in flight have returned, the misrouted and the
 * waiting ones continue in their original order, with the same session stamps. Thread-safe.
 */
public final class WriteLanes {
    /** Is called once, by any thread, with the partition that has responded. Must not block. */
    @FunctionalInterface
    public interface Observer {
        void responded(PartitionId partition, WriteReply reply);
    }

    /** @param slot see {@link SlotRule} */
    public record Write(
            PartitionAccess partitions,
            int slot,
            byte[] operation,
            Acknowledgement acknowledgement,
            long deadlineNanos,
            Observer observer) {}

    private enum State {
        OPEN,
        /** A new child gets one batch first. Until it has a primary, writes would take different ways to it. */
        STARTING,
        CLOSED
    }

    /** @param timeout completes at the write's deadline, unless it is canceled */
    private record Held(Write write, CompletableFuture<Void> timeout) {}

    private static final class Lane {
        final TableRoutes table;
        final PartitionId partition;
        final SlotRange slots;
        /** By their sequence numbers. */
        final SortedMap<Long, Held> held = new TreeMap<>();

        State state;
        int inFlight;

        Lane(TableRoutes table, int partition, State state) {
            this.table = table;
            this.partition = table.id(partition);
            this.slots = table.slotsOf(partition);
            this.state = state;
        }

        boolean isSplitIn(TableRoutes other) {
            return other.partitions() > table.partitions()
                    && !other.slotsOf(partition.partition()).equals(slots);
        }
    }

    private final Routing routing;
    /** By their first slots. */
    private final TreeMap<Integer, Lane> lanes = new TreeMap<>();

    private long lastSequence;

    WriteLanes(Routing routing, TableRoutes table) {
        this.routing = routing;
        table.slots().partitions().forEach(partition -> add(new Lane(table, partition, State.OPEN)));
    }

    /** @param table the routes that the caller knows */
    void send(TableRoutes table, Write write) {
        Lane lane;
        long sequence;
        boolean isHeld;
        boolean isDrained = false;
        synchronized (this) {
            lane = laneOf(write);
            sequence = ++lastSequence;
            if (lane.state != State.CLOSED && lane.isSplitIn(table)) {
                lane.state = State.CLOSED;
                isDrained = lane.inFlight == 0;
            }
            isHeld = lane.state == State.CLOSED || lane.state == State.STARTING && lane.inFlight > 0;
            if (isHeld) {
                hold(lane, sequence, write);
            } else {
                lane.inFlight++;
            }
        }
        if (isDrained) {
            reroute(lane);
        } else if (!isHeld) {
            transmit(lane, sequence, write);
        }
    }

    private void add(Lane lane) {
        lanes.put(lane.slots.first(), lane);
    }

    private Lane laneOf(Write write) {
        return lanes.floorEntry(Math.max(0, write.slot)).getValue();
    }

    private void transmit(Lane lane, long sequence, Write write) {
        if (write.slot == SlotRule.SEVERAL && lane.table.partitions() > 1) {
            returned(lane, sequence, write, new Rejection(ErrorReason.CROSS_SLOT, SlotRule.explanation(lane.table)));
        } else {
            write.partitions.writeAll(
                    lane.partition,
                    List.of(write.operation),
                    write.acknowledgement,
                    write.deadlineNanos,
                    (position, reply) -> returned(lane, sequence, write, reply));
        }
    }

    private void returned(Lane lane, long sequence, Write write, WriteReply reply) {
        boolean isMisrouted = Routing.isMisrouted(reply);
        State drained = State.OPEN;
        synchronized (this) {
            if (isMisrouted) {
                lane.state = State.CLOSED;
                hold(lane, sequence, write);
            }
            if (--lane.inFlight == 0 && lane.state != State.OPEN) {
                drained = lane.state;
                lane.state = State.CLOSED;
            }
        }
        switch (drained) {
            case OPEN -> {}
            case STARTING -> Round.run(() -> replace(lane, lane.table));
            case CLOSED -> reroute(lane);
        }
        if (!isMisrouted) {
            write.observer.responded(lane.partition, reply);
        }
    }

    private void hold(Lane lane, long sequence, Write write) {
        var timeout = new CompletableFuture<Void>();
        lane.held.put(sequence, new Held(write, timeout));
        timeout.thenRun(() -> {
            synchronized (this) {
                lane.held.remove(sequence);
            }
            write.observer.responded(lane.partition, Routing.notRedirected(lane.table));
        });
        timeout.completeOnTimeout(null, write.deadlineNanos - System.nanoTime(), TimeUnit.NANOSECONDS);
    }

    /** If the table was dropped, the writes find that out by their old route. */
    private void reroute(Lane lane) {
        routing.refresh(lane.table, System.nanoTime() + TimeUnit.MINUTES.toNanos(1))
                .exceptionally(dropped -> lane.table)
                .thenAccept(newer -> Round.run(() -> replace(lane, newer)));
    }

    /** Must run in a round, so that the writes are only queued while the lock is held. */
    private synchronized void replace(Lane drained, TableRoutes table) {
        int parent = drained.partition.partition();
        table.partitionsIn(drained.slots)
                .forEach(id -> add(new Lane(table, id, id == parent ? State.OPEN : State.STARTING)));
        drained.held.values().removeIf(held -> !held.timeout.cancel(false));
        // Counted first, or a write that returns at once would drain its lane ahead of the others.
        drained.held.values().forEach(held -> laneOf(held.write).inFlight++);
        drained.held.forEach((sequence, held) -> transmit(laneOf(held.write), sequence, held.write));
        drained.held.clear();
    }
}
