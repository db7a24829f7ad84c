package io.aitta.redis.port;

import static java.util.Objects.requireNonNull;

import io.aitta.common.PartitionId;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Decides which fragments of one connection may run at the same time.
 *
 * <ul>
 *   <li>A table has one {@link PartitionQueue} for all its partitions, so commands take effect in the order of the connection.
 *   <li>For a connection that {@linkplain Client#hasClusterRules knows the cluster}, or with the pipeline order {@code partition},
 *       there is a queue for each partition, and the queues run concurrently.
 *       A fragment for the coordinator shares keys with any of them. So it waits until they are empty, and later fragments for
 *       partitions wait for it.
 * </ul>
 *
 * Confined to the connection's thread.
 */
final class FragmentQueues {
    private final Map<PartitionId, PartitionQueue> queues = new HashMap<>();

    /** The queues with fragments that can start. */
    private final Set<PartitionId> ready = new LinkedHashSet<>();

    /** The fragments that wait until all queues are empty, and the fragments behind them. Invariant: empty if there is no queue. */
    private final ArrayDeque<Fragment> held = new ArrayDeque<>();

    /** Whether the current queues are those of coordinators. */
    private boolean areOfCoordinators;

    /** The id of a fragment's queue. */
    static PartitionId queueOf(Fragment fragment) {
        return fragment.table.isCoordinated()
                        && fragment.table.ordersPipelinesAcrossPartitions()
                        && !fragment.run.hasClusterRules
                ? fragment.partition.coordinator()
                : fragment.partition;
    }

    /** @param isContinued whether this is a follow-up fragment, which runs before the fragments of later commands */
    void add(Fragment fragment, boolean isContinued) {
        if (isContinued || held.isEmpty() && mayEnter(fragment)) {
            enter(fragment, isContinued);
        } else {
            held.add(fragment);
        }
    }

    private boolean mayEnter(Fragment fragment) {
        return queues.isEmpty() || queueOf(fragment).isCoordinator() == areOfCoordinators;
    }

    private void enter(Fragment fragment, boolean isContinued) {
        var id = queueOf(fragment);
        if (queues.isEmpty()) {
            areOfCoordinators = id.isCoordinator();
        }
        queues.computeIfAbsent(id, PartitionQueue::new).add(fragment, isContinued);
        ready.add(id);
    }

    boolean isEmpty() {
        return queues.isEmpty();
    }

    boolean hasReady() {
        return !ready.isEmpty();
    }

    /** Returns the queues that may have fragments to start, and forgets them. */
    List<PartitionId> takeReady() {
        var taken = List.copyOf(ready);
        ready.clear();
        return taken;
    }

    /** Takes back queues from {@link #takeReady} that were not served. */
    void keepReady(List<PartitionId> ids) {
        ready.addAll(ids);
    }

    /** See {@link PartitionQueue#next}. */
    List<Fragment> next(PartitionId id) {
        var queue = queues.get(id);
        return queue == null ? List.of() : queue.next();
    }

    /** @param addFollowUps completes the group's commands, and may {@link #add} their follow-up fragments */
    void groupIsDone(PartitionId id, List<Fragment> group, Runnable addFollowUps) {
        var queue = requireNonNull(queues.get(id));
        queue.groupIsDone(group);
        addFollowUps.run();
        if (!queue.isIdle()) {
            ready.add(id);
            return;
        }
        queues.remove(id);
        while (!held.isEmpty() && mayEnter(held.peek())) {
            enter(held.poll(), false);
        }
    }

    void clear() {
        queues.clear();
        held.clear();
    }
}
