package io.aitta.partition.routing;

import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.common.round.Round;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The lanes of one table, and which of them has which slots. A lane gives slots to its children only while it has no batch in flight,
 * together with the writes that wait for them. So the writes to a slot keep their order across splits, whatever the callers
 * know of the topology. Its lock guards the lanes and their writes.
 */
final class TableLanes {
    private static final Logger LOG = LoggerFactory.getLogger(TableLanes.class);

    final Lanes node;

    private final PartitionId first;
    private final Map<Integer, Lane> lanes = new TreeMap<>();

    /** By their first slots. */
    private final TreeMap<Integer, Lane> owners = new TreeMap<>();

    /** The lanes that may have something to send at the end of the round. */
    private final Set<Lane> ready = new LinkedHashSet<>();

    private final Runnable flush = () -> Round.run(() -> change(this::send));

    private boolean isClosed;

    /** What to do once the lock is released. */
    private List<Runnable> effects = new ArrayList<>();

    TableLanes(Lanes node, PartitionId first) {
        this.node = node;
        this.first = first;
        own(lane(0), SlotRange.ALL);
    }

    /** Runs a change under the lock, and then its effects. */
    void change(Runnable change) {
        apply(change);
        node.sweepSoon.run();
    }

    private void apply(Runnable change) {
        List<Runnable> due = List.of();
        boolean hasReady;
        synchronized (this) {
            change.run();
            hasReady = !ready.isEmpty();
            if (!effects.isEmpty()) {
                due = effects;
                effects = new ArrayList<>();
            }
        }
        due.forEach(this::attempt);
        if (hasReady) {
            // The writes that all connections make in this round share a batch.
            Round.atEnd(flush);
        }
    }

    private void attempt(Runnable effect) {
        try {
            effect.run();
        } catch (RuntimeException e) {
            // The other writes must still get their responses.
            LOG.error("The result of a write to table {} could not be processed", first.table(), e);
        }
    }

    /** Runs an action outside of the lock, because callers take locks of their own. */
    void later(Runnable effect) {
        effects.add(effect);
    }

    void markReady(Lane lane) {
        ready.add(lane);
    }

    private void send() {
        while (!ready.isEmpty()) {
            var lane = ready.iterator().next();
            ready.remove(lane);
            lane.send();
        }
    }

    Lane lane(int partition) {
        return lanes.computeIfAbsent(partition, absent -> new Lane(this, first.sibling(partition)));
    }

    private void own(Lane lane, SlotRange slots) {
        lane.slots = slots;
        owners.put(slots.first(), lane);
    }

    /** Appends a write to the lane of its slots. */
    void add(QueuedWrite write) {
        var slots = write.write.slots();
        if (isClosed) {
            lane(0).add(write);
            lane(0).close();
            return;
        }
        if (slots == null) {
            lane(write.write.partition().partition()).add(write);
            return;
        }
        var lane = owners.floorEntry(slots.first()).getValue();
        if (lane.slots.contains(slots)) {
            lane.add(write);
        } else if (write.write.isDivisible()) {
            add(write.part(new SlotRange(slots.first(), lane.slots.last())));
            add(write.part(new SlotRange(lane.slots.last() + 1, slots.last())));
        } else {
            String message =
                    "the table '" + first.table() + "' is sharded now, so the keys of an atomic request need one"
                            + " hash slot, as keys with the same {tag} have";
            lane.complete(write, new Rejection(ErrorReason.CROSS_SLOT, message));
        }
    }

    /** Gives the slots that the topology has split off a lane to their lanes. Returns whether there were any. */
    boolean followSplits(Lane parent) {
        var partitions = node.placements.siblingsOf(first);
        int id = parent.partition.partition();
        var before = parent.slots;
        if (before == null
                || id >= partitions.size()
                || partitions.get(id).slots().last() >= before.last()) {
            return false;
        }
        partitions.stream()
                .filter(partition -> before.contains(partition.slots()))
                .forEach(partition -> own(lane(partition.id().partition()), partition.slots()));
        return true;
    }

    /** Returns false if the table was dropped, and its lanes are closed. */
    boolean sweep() {
        boolean isGone = node.placements.isGone(first);
        apply(() -> {
            isClosed = isGone;
            List.copyOf(lanes.values()).forEach(isGone ? Lane::close : Lane::sweep);
        });
        if (!isIdle()) {
            node.sweepSoon.run();
        }
        return !isGone;
    }

    private synchronized boolean isIdle() {
        return lanes.values().stream().allMatch(Lane::isIdle);
    }
}
