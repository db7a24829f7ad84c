package io.aitta.platform.metrics;

import io.aitta.common.SlotRange;
import io.aitta.common.WriteRun;
import java.util.NavigableSet;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * What decides whether a request goes to the coordinator, so that the decision can be repeated for other partitions.
 *
 * @param name the operation, and the SHA-1 of its script if it has one
 * @param slots the request needs the coordinator unless one partition owns all of these
 * @param run the pipelined writes with which the request was sent; null if they cannot matter
 * @param hashTag a tag that would keep the request's keys together; empty if none suggests itself
 */
public record RoutingSample(
        String name, SlotRange slots, @Nullable WriteRun run, String hashTag) {
    private static final int COORDINATOR = -1;

    /** @param firstSlots the first slot of each partition */
    boolean crossesByKeys(NavigableSet<Integer> firstSlots) {
        return destination(slots, firstSlots) == COORDINATOR;
    }

    boolean crossesByOrder(NavigableSet<Integer> firstSlots) {
        return run != null
                && WriteRun.needsCoordinator(run.slots().stream()
                        .map(write -> destination(write, firstSlots))
                        .iterator());
    }

    private static int destination(SlotRange slots, NavigableSet<Integer> firstSlots) {
        int first = Objects.requireNonNullElse(firstSlots.floor(slots.last()), 0);
        return first <= slots.first() ? first : COORDINATOR;
    }
}
