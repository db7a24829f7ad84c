package io.aitta.sim;

import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;

/**
 * The links between the nodes of a {@link World}: which are cut, and the order of their messages. A link has one direction.
 * This class draws no random numbers; each world chooses the delays and losses that its protocol must survive.
 */
public final class Links<N> {
    private record Link<N>(N from, N to) {}

    private final VirtualTime time;
    private final Map<Link<N>, Long> cutUntilNanos = new HashMap<>();
    private final Map<Link<N>, Long> lastArrivalNanos = new HashMap<>();
    private final Set<N> cutOff = new HashSet<>();

    public Links(VirtualTime time) {
        this.time = time;
    }

    /** Cuts one direction for this long. */
    public void cut(N from, N to, long nanos) {
        cutUntilNanos.merge(new Link<>(from, to), time.nanos() + nanos, Math::max);
    }

    /** Cuts both directions between the two sides for this long. */
    public void split(Collection<N> side, Collection<N> otherSide, long nanos) {
        for (N one : side) {
            for (N other : otherSide) {
                cut(one, other, nanos);
                cut(other, one, nanos);
            }
        }
    }

    /** Until the next call, exactly these nodes are cut off from all other nodes. They still reach each other. */
    public void cutOff(Collection<N> nodes) {
        cutOff.clear();
        cutOff.addAll(nodes);
    }

    public boolean isCutOff(N node) {
        return cutOff.contains(node);
    }

    public boolean isCut(N from, N to) {
        return isCutOff(from) != isCutOff(to)
                || hasTimedCuts() && cutUntilNanos.getOrDefault(new Link<>(from, to), 0L) > time.nanos();
    }

    /** Whether {@link #cut} was called since the last {@link #heal}. */
    boolean hasTimedCuts() {
        return !cutUntilNanos.isEmpty();
    }

    /** Ends all cuts. */
    public void heal() {
        cutUntilNanos.clear();
        cutOff.clear();
    }

    /** Runs {@code arrival} after the delay, but not before the earlier messages on this link have arrived. */
    public void sendInOrder(N from, N to, long delayNanos, Runnable arrival) {
        long atNanos = lastArrivalNanos.merge(new Link<>(from, to), time.nanos() + delayNanos, Math::max);
        time.after(atNanos - time.nanos(), arrival);
    }
}
