package io.aitta.api.redis;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;

/**
 * The steps of one connection in one partition, in the order of their commands. They are sent in groups, one group at a
 * time. A group has either reads or writes. A client that writes and then reads without waiting therefore reads what it
 * wrote. If a command has more steps after its first ones, they go before the steps of later commands. Used by the
 * connection's thread.
 */
final class PartitionQueue {
    private static final int MAX_WRITES = 512;
    /**
     * With this number of reads, a group takes no further commands. It is lower than the number of writes, because the
     * values of all reads in a group are in memory together.
     */
    private static final int MAX_READS = 32;

    /** Further steps of commands whose first steps are done. */
    private final ArrayDeque<Step> continued = new ArrayDeque<>();
    /** First steps of commands, which come after {@link #continued}. */
    private final ArrayDeque<Step> waiting = new ArrayDeque<>();

    private boolean isBusy;

    /** @param isContinued whether the command has done other steps before */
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

    /** The keys of one command are read at one point in time, unless they are more than {@link #MAX_READS}. */
    private static boolean hasCapacity(List<Step> group, Step next) {
        if (!next.isRead()) {
            return group.size() < MAX_WRITES;
        }
        if (group.size() < MAX_READS) {
            return true;
        }
        // The last command may continue, but not with more than this number of its own reads.
        return group.get(group.size() - 1).run == next.run && group.get(group.size() - MAX_READS).run != next.run;
    }

    void groupIsDone() {
        isBusy = false;
    }

    boolean isIdle() {
        return !isBusy && continued.isEmpty() && waiting.isEmpty();
    }
}
