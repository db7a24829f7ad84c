package io.aitta.partition.routing;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.MultimapBuilder;
import com.google.common.collect.SetMultimap;
import io.aitta.kv.Operations;
import java.util.Collection;

/**
 * Keeps the writes of a gRPC stream to one slot in order when some of them go to the coordinator, and others to the
 * slot's partition. Each lane keeps its own order, so a write must wait only for the earlier writes in other lanes that
 * have its connection and one of its slots. The write {@linkplain QueuedWrite#await waits} in its lane's queue.
 *
 * <p>A Redis connection needs none of this, because it has only one call for a slot in progress. Guarded by the lock of
 * its {@link TableLanes}.
 */
final class StreamOrder {
    private record StreamSlot(int connection, int slot) {}

    /** The writes in the coordinator's lane that have no response yet. */
    private final SetMultimap<StreamSlot, QueuedWrite> coordinated =
            MultimapBuilder.hashKeys().linkedHashSetValues(2).build();

    /** Call this for each write that joins a partition's lane. */
    void toPartition(QueuedWrite write) {
        if (coordinated.isEmpty() || !write.isOfStream()) {
            return;
        }
        if (write.coversSlots()) {
            coordinated.values().forEach(other -> awaitIfNeeded(write, other));
            return;
        }
        awaitCoordinated(write, Operations.EVERY_SLOT);
        for (int slot : write.keySlots()) {
            awaitCoordinated(write, slot);
        }
    }

    private void awaitCoordinated(QueuedWrite write, int slot) {
        coordinated.get(new StreamSlot(write.connection(), slot)).forEach(other -> awaitIfNeeded(write, other));
    }

    /** Call this for each write that joins the coordinator's lane. */
    void toCoordinator(QueuedWrite write, Collection<Lane> ofPartitions) {
        if (!write.isOfStream()) {
            return;
        }
        for (var lane : ofPartitions) {
            if (write.hasKeyIn(requireNonNull(lane.slots))) {
                lane.open.forEach(other -> awaitIfNeeded(write, other));
            }
        }
        for (int slot : write.keySlots()) {
            coordinated.put(new StreamSlot(write.connection(), slot), write);
        }
    }

    private static void awaitIfNeeded(QueuedWrite write, QueuedWrite other) {
        if (write.mustFollow(other)) {
            write.await(other);
        }
    }

    void onComplete(QueuedWrite write) {
        if (write.needsCoordinator() && write.isOfStream()) {
            for (int slot : write.keySlots()) {
                coordinated.remove(new StreamSlot(write.connection(), slot), write);
            }
        }
    }
}
