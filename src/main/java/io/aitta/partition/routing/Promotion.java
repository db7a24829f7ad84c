package io.aitta.partition.routing;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;

/**
 * Shares a batch between connections when a {@link LaneQueue} holds more than one batch: the connections with the
 * smallest backlogs move to the front, for up to half of the batch. The rest of the batch goes to the oldest writes.
 *
 * <ul>
 *   <li><b>Each connection keeps its order</b>, because its whole backlog moves or stays.
 *   <li><b>No write starves.</b> The oldest write that a promotion overtakes suspends further promotions until the
 *       primary has taken it. So the guarantee also holds if that write cannot join the batch, or the primary cuts the
 *       batch short.
 *   <li><b>The {@linkplain QueuedWrite.Call#isOfLane lane's own writes} are never overtaken.</b> They are promoted
 *       together, before any connection. So blocked clients keep their order, and no pop overtakes a put-back.
 * </ul>
 *
 * <p>A promotion takes two passes over the queue, whose length admission control limits.
 */
final class Promotion {
    /** The part of a batch that promoted writes may take. */
    private static final double MAX_SHARE = 0.5;

    /**
     * The part of a batch above which a backlog of several writes is not promoted. Promoting the smaller connections of a
     * flood would only delay its neighbors.
     */
    private static final double MAX_PIPELINE_SHARE = 1.0 / 16;

    /** The queued writes of one connection. */
    private static final class Backlog {
        int count;
        long bytes;
        boolean hasYielded;
        boolean isPromoted;

        double share() {
            return LaneBatch.shareOf(count, bytes);
        }

        /** A call that has yielded has just had a log entry, and may be small but slow. */
        boolean isEligible() {
            return !hasYielded && (count == 1 || share() <= MAX_PIPELINE_SHARE);
        }
    }

    private Promotion() {}

    /** @param isHeld selects the writes that cannot join the next batch anyway */
    static void reorder(ArrayDeque<QueuedWrite> queue, Predicate<QueuedWrite> isHeld) {
        var ofLane = new Backlog();
        var ofHeld = new Backlog();
        Map<Integer, Backlog> ofConnections = new HashMap<>();
        var byAge = new ArrayList<Backlog>();
        var owners = new ArrayList<Backlog>(queue.size());
        for (var write : queue) {
            Backlog owner;
            if (isHeld.test(write)) {
                owner = ofHeld;
            } else if (write.wasOvertaken) {
                return;
            } else {
                owner = write.call.isOfLane
                        ? ofLane
                        : ofConnections.computeIfAbsent(write.connection(), absent -> new Backlog());
                if (owner.count == 0 && owner != ofLane) {
                    byAge.add(owner);
                }
            }
            owner.count++;
            owner.bytes += write.write.operation().length;
            owner.hasYielded |= write.call.hasFilledEntry;
            owners.add(owner);
        }
        if (ofLane.share() <= MAX_SHARE) {
            ofLane.isPromoted = true;
            choose(byAge, MAX_SHARE - ofLane.share());
            moveToFront(queue, owners, ofHeld);
        }
    }

    /** The sort is stable, so the older of two equal backlogs is chosen first. */
    private static void choose(List<Backlog> backlogs, double freeShare) {
        backlogs.removeIf(backlog -> !backlog.isEligible());
        backlogs.sort(Comparator.comparingDouble(Backlog::share));
        for (var backlog : backlogs) {
            freeShare -= backlog.share();
            backlog.isPromoted = freeShare >= 0;
        }
    }

    /** @param owners the backlog of each write of the queue */
    private static void moveToFront(ArrayDeque<QueuedWrite> queue, List<Backlog> owners, Backlog ofHeld) {
        var others = new ArrayList<QueuedWrite>(owners.size());
        QueuedWrite oldest = null;
        for (var owner : owners) {
            var write = queue.removeFirst();
            if (owner.isPromoted) {
                queue.addLast(write);
                if (oldest != null) {
                    oldest.wasOvertaken = true;
                }
            } else {
                others.add(write);
                if (oldest == null && owner != ofHeld) {
                    oldest = write;
                }
            }
        }
        queue.addAll(others);
    }
}
