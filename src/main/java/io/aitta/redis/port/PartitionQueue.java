package io.aitta.redis.port;

import com.google.common.collect.Iterables;
import com.google.common.collect.Iterators;
import com.google.common.collect.Lists;
import io.aitta.common.PartitionId;
import io.aitta.common.WriteRun;
import io.aitta.redis.port.Fragment.Kind;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.stream.Stream;

/**
 * Queues one connection's fragments for one partition, in command order. Fragments are sent one group at a time, and a group
 * contains only reads or only writes, so a pipelining client reads its own writes. A command's follow-up fragments run
 * before the fragments of later commands.
 *
 * <p>The queue of a table's coordinator may have the fragments of any partitions, and keeps their order too. Its groups
 * usually end where the partition changes. But a long run of writes to changing partitions forms one group, which the
 * lanes send to the coordinator. A run of strong reads forms one group too, which {@link FragmentSender} reads by watermark.
 *
 * <p>Read attempts form groups of their own. But attempts between two waiting writes become writes, because a group for each
 * would take a commit for each of those writes.
 *
 * <p>Confined to the connection's thread.
 */
final class PartitionQueue {
    private static final int MAX_WRITES = 512;
    /** Lower than for writes, because all values read by a group are in memory at once. */
    static final int MAX_READS = 32;

    /**
     * The maximum size of a group of reads of several partitions. Each partition limits the size of its own response.
     */
    private static final int MAX_READS_OF_RUN = 256;

    /** Follow-up fragments of commands whose first fragments have completed. */
    private final ArrayDeque<Fragment> continued = new ArrayDeque<>(0);
    /** First fragments of commands, which come after {@link #continued}. */
    private final ArrayDeque<Fragment> waiting = new ArrayDeque<>(1);

    private final boolean spansPartitions;

    private boolean isBusy;

    /** Whether the last group began as read attempts. */
    private boolean isAttempting;

    PartitionQueue(PartitionId partition) {
        spansPartitions = partition.isCoordinator();
    }

    /** @param isContinued whether this is a follow-up fragment */
    void add(Fragment fragment, boolean isContinued) {
        if (!isContinued && fragment.kind() == Kind.WRITE && endsWithAttemptsAfterWrite()) {
            turnIntoWrites(waiting.descendingIterator());
        }
        (isContinued ? continued : waiting).add(fragment);
    }

    /** False if one of the attempts could not share a group with writes: see {@link #areOfOneKind}. */
    private boolean endsWithAttemptsAfterWrite() {
        if (waiting.isEmpty() || !waiting.getLast().isAttempt()) {
            return false;
        }
        var before = Iterators.tryFind(waiting.descendingIterator(), fragment -> fragment.kind() != Kind.WRITE_ATTEMPT);
        return before.isPresent() && before.get().kind() == Kind.WRITE;
    }

    /** Changes the fragments up to the first one that is no read attempt. */
    private static void turnIntoWrites(Iterator<Fragment> fragments) {
        while (fragments.hasNext()) {
            var next = fragments.next();
            if (!next.isAttempt()) {
                return;
            }
            next.endAttempt();
        }
    }

    /** Returns the next group of fragments; empty if there is none, or while another group is in progress. */
    List<Fragment> next() {
        if (isBusy) {
            return List.of();
        }
        var group = new ArrayList<Fragment>();
        move(continued, group);
        if (continued.isEmpty()) {
            move(waiting, group);
            if (!group.isEmpty() && isLongRunOfWrites(group)) {
                while (!waiting.isEmpty() && group.size() < MAX_WRITES && mayJoinRun(group.get(0), waiting.peek())) {
                    group.add(waiting.poll());
                }
            }
        }
        if (spansPartitions
                && !group.isEmpty()
                && group.size() < MAX_READS
                && group.get(0).kind() == Kind.STRONG_READ) {
            extendRunOfReads(group);
        }
        isBusy = !group.isEmpty();
        if (isBusy) {
            isAttempting = group.get(0).isAttempt();
            describeRun(group);
        }
        return Collections.unmodifiableList(group);
    }

    private void extendRunOfReads(List<Fragment> group) {
        while (group.size() < MAX_READS_OF_RUN) {
            var from = continued.isEmpty() ? waiting : continued;
            if (from.isEmpty() || from.peek().kind() != Kind.STRONG_READ) {
                return;
            }
            group.add(from.poll());
        }
    }

    /** Lets the estimate of a split repeat {@link #isLongRunOfWrites} for other partitions. */
    private void describeRun(List<Fragment> group) {
        var first = group.get(0);
        if (group.size() + waiting.size() > WriteRun.MAX_GROUPS && first.usesLane() && !first.run.hasClusterRules) {
            WriteRun.of(runFrom(group).map(fragment -> fragment.slots).iterator())
                    .ifPresent(run ->
                            group.forEach(fragment -> fragment.run.context().setRun(run)));
        }
    }

    /** The writes of a group, and those that wait directly behind it. */
    private Stream<Fragment> runFrom(List<Fragment> group) {
        return Stream.concat(group.stream(), waiting.stream())
                .limit(MAX_WRITES)
                .takeWhile(fragment -> mayJoinRun(group.get(0), fragment));
    }

    private static void move(ArrayDeque<Fragment> from, List<Fragment> group) {
        while (!from.isEmpty()
                && hasCapacity(group, from.peek())
                && (group.isEmpty() || areAlike(group.get(0), from.peek()))) {
            group.add(from.poll());
        }
    }

    private static boolean areAlike(Fragment first, Fragment next) {
        return areOfOneKind(first, next) && first.partition.equals(next.partition);
    }

    /** A read-only script shares no group with writes, because its repetition would see the writes behind it. */
    private static boolean areOfOneKind(Fragment first, Fragment next) {
        return first.kind() == next.kind() || first.isRead() && next.isRead();
    }

    private static boolean mayJoinRun(Fragment first, Fragment fragment) {
        return areOfOneKind(first, fragment) && fragment.usesLane() && !fragment.needsItsPartition();
    }

    /** Whether a group and the writes that follow it change the partition so often that the coordinator is faster. */
    private boolean isLongRunOfWrites(List<Fragment> group) {
        return spansPartitions
                && !waiting.isEmpty()
                && WriteRun.needsCoordinator(
                        runFrom(group).map(fragment -> fragment.partition).iterator());
    }

    private static boolean hasCapacity(List<Fragment> group, Fragment next) {
        return group.size() < (next.usesLane() ? MAX_WRITES : MAX_READS);
    }

    /** Ends the group in progress. Its fragments that are still pending go back to the front of the queue. */
    void groupIsDone(List<Fragment> group) {
        for (Fragment fragment : Lists.reverse(group)) {
            if (fragment.isPending()) {
                continued.addFirst(fragment);
            }
        }
        if (isAttempting && !Iterables.all(group, Fragment::isAttempt)) {
            // A pipeline often repeats one script. If each call were declined by itself, each would wait for a commit.
            continued.forEach(Fragment::endAttempt);
            turnIntoWrites(waiting.iterator());
        }
        isBusy = false;
    }

    boolean isIdle() {
        return !isBusy && continued.isEmpty() && waiting.isEmpty();
    }
}
