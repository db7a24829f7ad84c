package io.aitta.api.redis;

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
    /**
     * A group with this many reads accepts no more commands. The limit is lower than for writes, because all values
     * read by a group are in memory at once.
     */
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

    /** The keys of one command are read at one point in time, unless there are more than {@link #MAX_READS}. */
    private static boolean hasCapacity(List<Step> group, Step next) {
        if (!next.isRead()) {
            return group.size() < MAX_WRITES;
        }
        if (group.size() < MAX_READS) {
            return true;
        }
        // The last command may overfill the group, up to MAX_READS reads of its own.
        return group.get(group.size() - 1).run == next.run && group.get(group.size() - MAX_READS).run != next.run;
    }

    void groupIsDone() {
        isBusy = false;
    }

    boolean isIdle() {
        return !isBusy && continued.isEmpty() && waiting.isEmpty();
    }
}
