package io.aitta.platform.time;

import io.aitta.common.NodeId;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Decides what time it is, from the clocks of a cluster's nodes. This is the pure core of {@link NodeClock}. Each clock is
 * given as its <em>offset</em>: its Unix time minus this node's monotonic time, in milliseconds. So whatever is stored here
 * is carried forward by the monotonic clock.
 *
 * <ol>
 *   <li>A time is <em>confirmed</em> when the wall clocks of a majority of the members agree on it. While they agree, the
 *       confirmed time follows their drift. When they do not, it is carried forward.
 *   <li>A node that starts takes the confirmed time of a node that has kept running, whatever its own wall clock says.
 *   <li>If a majority of the wall clocks step, they may have been corrected, or set wrong, or the machines were suspended.
 *       The confirmed time follows only when the step has lasted for a while. A single node is its own majority.
 *   <li>A node follows at once if another node has confirmed the new time. That is how a suspended node catches up.
 *   <li>Whenever several times are possible, the estimate is the earliest one, and its {@link Estimate#doubtMillis} reach
 *       to the latest one.
 * </ol>
 *
 * Not thread-safe.
 */
final class ClusterTime {
    /** Wall clocks agree if they differ by at most this. */
    static final long AGREEMENT_MILLIS = 1_000;

    /** A larger difference between two times is a step. Each of them may be {@link #AGREEMENT_MILLIS} from the median. */
    static final long STEP_MILLIS = 2 * AGREEMENT_MILLIS;

    /** A node that is silent for this long no longer votes: its clock may have been set since. */
    static final long SILENCE_MILLIS = 30_000;

    /**
     * @param offset that of the earliest time that may be right
     * @param doubtMillis how much later it may be; 0 if the time is known
     * @param confirmed the offset of this node's confirmed time; null if it has none
     */
    record Estimate(long offset, long doubtMillis, @Nullable Long confirmed) {}

    /** @param confirmed null if the node has no confirmed time, or runs a release before 0.7.0 */
    private record Peer(long wall, @Nullable Long confirmed, long heardAtMillis) {}

    /** A majority of the wall clocks has had this offset, and not the confirmed one, since a monotonic time. */
    private record Step(long offset, long sinceMillis) {}

    private record Range(long low, long high) {
        static Range of(List<Long> offsets) {
            return new Range(Collections.min(offsets), Collections.max(offsets));
        }
    }

    private final long stepDelayMillis;
    private final Map<NodeId, Peer> peers = new HashMap<>();

    /** Includes this node. Empty until the node knows its cluster: it then confirms no time by itself. */
    private Set<NodeId> members = Set.of();

    /** Null until a time is confirmed. */
    private @Nullable Long confirmed;

    /** A time that is known to have passed. While nothing is confirmed, it is the earliest possible time. */
    private @Nullable Long passed;

    private @Nullable Step step;

    /** @param stepDelay how long a step of a majority of the wall clocks must last before it is followed */
    ClusterTime(Duration stepDelay) {
        stepDelayMillis = stepDelay.toMillis();
    }

    void setMembers(Set<NodeId> nodes) {
        members = Set.copyOf(nodes);
        peers.keySet().retainAll(members);
    }

    void setPassed(long offset) {
        passed = offset;
    }

    /** Whether the cluster has other nodes, but the clock of none is known. */
    boolean missesPeers() {
        return members.size() > 1 && peers.isEmpty();
    }

    /** Call this if the monotonic clock may have stood still, because the offsets of the other clocks are then too low. */
    void forgetPeers() {
        peers.clear();
    }

    /**
     * Records the clocks in another node's message. They have advanced by up to {@code delayMillis} since it was sent.
     * Within that range, they are taken to be what they were before, or else to agree with this node's wall clock. So a slow
     * message does not look like a clock that is behind.
     *
     * @return whether {@link #review} may now have another result
     */
    boolean heard(NodeId node, long wall, @Nullable Long time, long delayMillis, long ownWall, long nowMillis) {
        if (!members.isEmpty() && !members.contains(node)) {
            return false;
        }
        var before = peers.get(node);
        long expected = before == null ? ownWall : before.wall();
        long peerWall = clamp(expected, wall - 1, wall + delayMillis + 1);
        long expectedTime = before == null || before.confirmed() == null ? ownWall : before.confirmed();
        Long peerTime = time == null ? null : clamp(expectedTime, time - 1, time + delayMillis + 1);
        peers.put(node, new Peer(peerWall, peerTime, nowMillis));
        return before == null || before.wall() != peerWall || !Objects.equals(before.confirmed(), peerTime);
    }

    /**
     * @param wall the offset of this node's wall clock
     * @param nowMillis the monotonic time
     */
    Estimate review(long wall, long nowMillis) {
        peers.values().removeIf(peer -> nowMillis - peer.heardAtMillis() > SILENCE_MILLIS);
        var walls = new ArrayList<>(List.of(wall));
        var times = new ArrayList<Long>();
        for (var peer : peers.values()) {
            walls.add(peer.wall());
            if (peer.confirmed() != null) {
                times.add(peer.confirmed());
            }
        }
        Range median = medianOf(walls);
        Long agreed = median == null ? null : agreedIn(median, wall);
        if (confirmed == null) {
            confirmed = times.isEmpty() ? agreed : Collections.min(times);
        }
        if (confirmed == null) {
            return unconfirmed(median == null ? Range.of(walls) : median, wall);
        }

        long shown = agreed == null ? wall : agreed;
        boolean follows = isNear(confirmed, shown)
                ? agreed != null
                : times.stream().anyMatch(time -> isNear(time, shown)) || agreed != null && hasLasted(shown, nowMillis);
        long time = follows ? shown : confirmed;
        confirmed = time;
        if (follows || agreed == null) {
            step = null;
        }
        if (agreed != null || peers.isEmpty()) {
            // A step back causes no doubt: until it is followed, keys get their expiry times from the old time too.
            return estimate(new Range(time, Math.max(time, shown)), time);
        }
        times.add(time);
        return estimate(Range.of(times), time);
    }

    /** The range in which the median of all members' wall clocks must lie; null unless a majority is known. */
    private @Nullable Range medianOf(List<Long> walls) {
        int majority = members.size() / 2 + 1;
        if (members.isEmpty() || walls.size() < majority) {
            return null;
        }
        Collections.sort(walls);
        return new Range(walls.get(walls.size() - majority), walls.get(majority - 1));
    }

    /** This node's wall clock if it agrees with the majority, or else the majority's; null if no majority agrees. */
    private static @Nullable Long agreedIn(Range median, long wall) {
        if (median.high() - median.low() > AGREEMENT_MILLIS) {
            return null;
        }
        long nearest = clamp(wall, median.low(), median.high());
        return Math.abs(wall - nearest) <= AGREEMENT_MILLIS ? wall : nearest;
    }

    private boolean hasLasted(long offset, long nowMillis) {
        step = new Step(offset, step != null && isNear(step.offset(), offset) ? step.sinceMillis() : nowMillis);
        return nowMillis - step.sinceMillis() >= stepDelayMillis;
    }

    private Estimate unconfirmed(Range walls, long wall) {
        // A clock that is behind that time is wrong. If all are, the time was not known after all.
        var possible = passed != null && passed <= walls.high() && (passed > walls.low() || missesPeers())
                ? new Range(passed, walls.high())
                : walls;
        if (!peers.isEmpty()) {
            passed = possible.low();
        }
        return estimate(possible, clamp(wall, possible.low(), possible.high()));
    }

    /** @param own the time to use if the range is too narrow to matter */
    private Estimate estimate(Range possible, long own) {
        return isNear(possible.low(), possible.high())
                ? new Estimate(own, 0, confirmed)
                : new Estimate(possible.low(), possible.high() - possible.low(), confirmed);
    }

    private static boolean isNear(long offset, long other) {
        return Math.abs(offset - other) <= STEP_MILLIS;
    }

    private static long clamp(long value, long least, long most) {
        return Math.max(least, Math.min(most, value));
    }
}
