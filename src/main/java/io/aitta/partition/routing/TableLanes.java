package io.aitta.partition.routing;

import static java.util.Objects.requireNonNull;

import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.common.round.Round;
import io.aitta.partition.replica.requests.PartitionAccess.Rejection;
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
 * The lanes of one table, and the hash slots that each of them owns. After a split, the parent's lane hands slots to
 * the children's lanes only while it has no batch in flight, together with the queued writes to those slots. So the
 * writes to a slot keep their order across splits, whatever the callers know of the topology. This object's lock guards
 * the lanes and their writes.
 */
final class TableLanes {
    private static final Logger LOG = LoggerFactory.getLogger(TableLanes.class);

    final Lanes node;

    private final PartitionId first;
    private final Map<Integer, Lane> lanes = new TreeMap<>();

    /** The lanes that own slots, keyed by the first slot of their range. */
    private final TreeMap<Integer, Lane> owners = new TreeMap<>();

    /** The lanes that may have something to send at the end of the round. */
    private final Set<Lane> ready = new LinkedHashSet<>();

    @SuppressWarnings("UnnecessaryLambda") // Round.atEnd recognizes a repeated action by its identity.
    private final Runnable flush = () -> Round.run(() -> change(this::send));

    private boolean isClosed;

    /** The actions to run once the lock is released: sending batches, and passing responses to callers. */
    private List<Runnable> effects = new ArrayList<>();

    TableLanes(Lanes node, PartitionId first) {
        this.node = node;
        this.first = first;
        own(lane(0), SlotRange.ALL);
    }

    /**
     * Runs a change under the lock, then runs the actions that it has passed to {@link #later}, and schedules a sweep.
     */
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

    /** Schedules an action for when the lock is released, because callers' observers take locks of their own. */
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

    /**
     * Appends a write to the lane that owns its slots. If several lanes own them, the write is divided among those
     * lanes, or rejected if it must be atomic.
     */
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
        var owned = requireNonNull(lane.slots);
        if (owned.contains(slots)) {
            lane.add(write);
        } else if (write.write.isDivisible()) {
            add(write.part(new SlotRange(slots.first(), owned.last())));
            add(write.part(new SlotRange(owned.last() + 1, slots.last())));
        } else {
            String message =
                    "the table '" + first.table() + "' is sharded now, so the keys of an atomic request need one"
                            + " hash slot, as keys with the same {tag} have";
            lane.complete(write, new Rejection(ErrorReason.CROSS_SLOT, message));
        }
    }

    /**
     * If the topology shows that a lane's partition has split, hands the slots that it has lost to the children's
     * lanes. The parent must have no outstanding batch.
     *
     * @return whether any slots were handed over
     */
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

    /** Sweeps all lanes. If the table was dropped, closes them instead and returns false. */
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
