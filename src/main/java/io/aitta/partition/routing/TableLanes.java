package io.aitta.partition.routing;

import static java.util.Objects.requireNonNull;

import io.aitta.common.Invariant;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.common.round.Round;
import io.aitta.kv.Seals;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The lanes of one table, and the hash slots that each of them owns. After a split, the parent's lane hands slots to
 * the children's lanes only while it has no batch in flight, together with the queued writes to those slots. So the
 * writes to a slot keep their order across splits, whatever the callers know of the topology. This object's lock guards
 * the lanes and their writes.
 *
 * <p>The lane of the table's coordinator owns no slots. It gets the atomic writes that no other lane can take: those whose
 * slots belong to several lanes, and scripts that have left their partition. A write changes lanes only when it is known
 * to have had no effect, so it is still applied at most once.
 *
 * <p>A bug in a lane, such as a broken invariant, never reaches the thread that has called in, which may be a replica's
 * thread or a port's event loop. The lane's writes fail, and the partition gets a fresh lane ({@link Lane#abort}).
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

    private final CrossingScripts crossingScripts = new CrossingScripts();
    private final StreamOrder streamOrder = new StreamOrder();

    /** The blocked commands that the next sweep must visit. */
    private final Set<BlockedCommand> toSweep = new LinkedHashSet<>();

    private volatile boolean isClosed;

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
        change(null, change);
    }

    /**
     * Like {@link #change(Runnable)}.
     *
     * @param subject the lane to replace if the change fails; null if the change may concern any lane
     */
    void change(@Nullable Lane subject, Runnable change) {
        apply(subject, change);
        node.sweepSoon.run();
    }

    private void apply(@Nullable Lane subject, Runnable change) {
        List<Runnable> due = List.of();
        boolean hasReady;
        synchronized (this) {
            try {
                change.run();
            } catch (RuntimeException bug) {
                if (subject != null) {
                    replace(subject, bug);
                } else if (bug instanceof Invariant.Broken) {
                    List.copyOf(lanes.values()).forEach(lane -> replace(lane, bug));
                } else {
                    // The caller's arguments are invalid.
                    throw bug;
                }
            }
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

    /** Runs an action on one lane, and replaces the lane if the action fails. */
    private void run(Lane lane, Consumer<Lane> action) {
        try {
            action.accept(lane);
        } catch (RuntimeException bug) {
            replace(lane, bug);
        }
    }

    /** Aborts a lane that a bug may have left half changed, and gives its partition and its slots to a fresh lane. */
    private void replace(Lane broken, RuntimeException bug) {
        later(() -> {
            LOG.error(
                    "The lane of {} has met a bug in Aitta, and was replaced. Its pending writes have failed, and new"
                            + " writes are accepted. Please report this error",
                    broken.partition,
                    bug);
            node.onBug.accept(bug);
        });
        int id = broken.partition.partition();
        if (lanes.get(id) == broken) {
            ready.remove(broken);
            var fresh = broken.abort();
            lanes.put(id, fresh);
            if (broken.slots != null) {
                own(fresh, broken.slots);
            }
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

    void atNextSweep(BlockedCommand command) {
        toSweep.add(command);
    }

    void markReady(Lane lane) {
        ready.add(lane);
    }

    private void send() {
        while (!ready.isEmpty()) {
            var lane = ready.iterator().next();
            ready.remove(lane);
            run(lane, Lane::send);
        }
    }

    Lane lane(int partition) {
        return lanes.computeIfAbsent(partition, absent -> new Lane(this, first.sibling(partition), null));
    }

    private void own(Lane lane, SlotRange slots) {
        lane.slots = slots;
        owners.put(slots.first(), lane);
    }

    /**
     * Like {@link #add} for each write. But if a call {@linkplain WritePolicy#keepsOrderAcrossPartitions keeps its order},
     * and no one lane can take all its writes, the coordinator's lane gets them all.
     *
     * @param writes if it has a write of a call, it must have all writes of that call that have no outcome yet
     */
    void addAll(List<QueuedWrite> writes) {
        if (writes.size() > 1 && hasCoordinator()) {
            var calls = callsInSeveralLanes(writes);
            for (var write : writes) {
                if (calls.contains(write.call)) {
                    write.requireCoordinator();
                }
            }
        }
        writes.forEach(this::add);
    }

    private Set<QueuedWrite.Call> callsInSeveralLanes(List<QueuedWrite> writes) {
        var several = new HashSet<QueuedWrite.Call>(0);
        var firstLanes = new HashMap<QueuedWrite.Call, Lane>(2);
        for (var write : writes) {
            if (write.call.policy.keepsOrderAcrossPartitions() && write.mayBeCoordinated()) {
                var lane = laneOf(write);
                if (lane == null || firstLanes.computeIfAbsent(write.call, call -> lane) != lane) {
                    several.add(write.call);
                }
            }
        }
        return several;
    }

    /** The lane that owns all slots of a write; null if there is none, or the write is known to need other keys too. */
    private @Nullable Lane laneOf(QueuedWrite write) {
        if (write.needsCoordinator()
                || write.write.hasScript() && crossingScripts.contains(write.write.scripts(), node.clock.nanos())) {
            return null;
        }
        var slots = requireNonNull(write.write.slots());
        var lane = owners.floorEntry(slots.first()).getValue();
        return requireNonNull(lane.slots).contains(slots) ? lane : null;
    }

    boolean hasCoordinator() {
        return node.placements.hasCoordinator(first);
    }

    /**
     * Reports that a partition has rejected a write as misrouted, although the topology shows no split that explains
     * this. If the write has a script, the script has probably used an undeclared key, and now needs the coordinator.
     */
    void onLeftPartition(QueuedWrite write) {
        if (write.write.hasScript() && hasCoordinator()) {
            write.requireCoordinator();
            crossingScripts.add(write.write.scripts(), node.clock.nanos());
        }
    }

    /**
     * Appends a write to the lane that owns its slots. If several lanes own them, the write is divided among those
     * lanes, or goes to the coordinator if it must be atomic.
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
        var lane = laneOf(write);
        if (lane != null) {
            streamOrder.toPartition(write);
            lane.add(write);
        } else if (write.write.isDivisible()) {
            int last = requireNonNull(owners.floorEntry(slots.first()).getValue().slots)
                    .last();
            // The caller gets the responses of the parts instead.
            OpenWrites.remove(write);
            onEnded(write);
            add(write.part(new SlotRange(slots.first(), last)));
            add(write.part(new SlotRange(last + 1, slots.last())));
        } else if (write.mayBeCoordinated() && hasCoordinator()) {
            write.requireCoordinator();
            streamOrder.toCoordinator(write, owners.values());
            lane(PartitionId.COORDINATOR).add(write);
        } else {
            String message =
                    "the keys of the request are now in several partitions of the table '" + first.table() + "'";
            lane(0).open.complete(write, unlessGone(new Rejection(ErrorReason.CROSS_SLOT, message)));
        }
    }

    /**
     * Replaces the reply to a write that has found no coordinator, if the cause is that the table was dropped or
     * replaced. Such a table loses its coordinator at once, but its lanes close only at a later sweep. In between, the
     * caller must learn that the table is gone, and not that its request is invalid.
     */
    WriteReply unlessGone(WriteReply reply) {
        return node.placements.siblingsOf(first).isEmpty() ? gone() : reply;
    }

    Rejection gone() {
        return isReplaced()
                ? new Rejection(ErrorReason.TABLE_PAUSED, Seals.replaced(first.table()) + "; try again")
                : new Rejection(ErrorReason.PARTITION_NOT_FOUND, "the table '" + first.table() + "' was dropped");
    }

    boolean isReplaced() {
        return node.placements.isReplaced(first);
    }

    /** Reports that a write has its response, or was replaced by its parts. */
    void onEnded(QueuedWrite write) {
        streamOrder.onComplete(write);
        if (write.isAwaited) {
            lanes.values().forEach(this::markReady);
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

    /**
     * Sweeps all lanes. If the table was dropped or replaced, closes them instead, and returns false once all are
     * closed. A lane of a replaced table first awaits the responses in flight, because a write may be repeated in the
     * next generation only if its response shows that it has had no effect.
     */
    boolean sweep() {
        boolean isGone = node.placements.isGone(first);
        apply(null, () -> {
            var unsettled = isGone && !isClosed && isReplaced()
                    ? lanes.values().stream().filter(Lane::awaitsResponse).toList()
                    : List.<Lane>of();
            isClosed = isGone && unsettled.isEmpty();
            toSweep.forEach(command -> later(command::sweep));
            toSweep.clear();
            List.copyOf(lanes.values())
                    .forEach(lane -> run(lane, isGone && !unsettled.contains(lane) ? Lane::close : Lane::sweep));
        });
        if (!isIdle()) {
            node.sweepSoon.run();
        }
        return !isClosed;
    }

    private synchronized boolean isIdle() {
        return lanes.values().stream().allMatch(Lane::isIdle);
    }
}
