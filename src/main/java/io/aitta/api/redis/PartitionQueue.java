package io.aitta.api.redis;

import com.google.common.collect.Lists;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;

/**
 * Queues one connection's steps for one partition, in command order. Steps are sent one group at a time, and a group
 * contains only reads or only writes, so a pipelining client reads its own writes. A command's follow-up steps run
 * before the steps of later commands. Confined to the connection's thread.
 */
final class PartitionQueue {
    private static final int MAX_WRITES = 512;
    /** Lower than for writes, because all values read by a group are in memory at once. */
    private static final int MAX_READS = 32;

    /** Follow-up steps of commands whose first steps have completed. */
    private final ArrayDeque<Step> continued = new ArrayDeque<>();
    /** First steps of commands, which come after {@link #continued}. */
    private final ArrayDeque<Step> waiting = new ArrayDeque<>();

    private boolean isBusy;

    /** @param isContinued whether this is a follow-up step */
    void add(Step step, boolean isContinued) {
        (isContinued ? continued : waiting).add(step);
    }

    /** Returns the next group of steps; empty if there is none, or while another group is in progress. */
    List<Step> next() {
        if (isBusy) {
            return List.of();
        }
        var group = new ArrayList<Step>();
        move(continued, group);
        if (continued.isEmpty()) {
            move(waiting, group);
        }
        isBusy = !group.isEmpty();
        return group;
    }

    private static void move(ArrayDeque<Step> from, List<Step> group) {
        while (!from.isEmpty()
                && hasCapacity(group, from.peek())
                && (group.isEmpty() || group.get(0).isRead() == from.peek().isRead())) {
            group.add(from.poll());
        }
    }

    private static boolean hasCapacity(List<Step> group, Step next) {
        return group.size() < (next.isRead() ? MAX_READS : MAX_WRITES);
    }

    /** Ends the group in progress. Its steps that are still pending go back to the front of the queue. */
    void groupIsDone(List<Step> group) {
        for (Step step : Lists.reverse(group)) {
            if (step.isPending()) {
                continued.addFirst(step);
            }
        }
        isBusy = false;
    }

    boolean isIdle() {
        return !isBusy && continued.isEmpty() && waiting.isEmpty();
    }
}
