package io.aitta.platform.metrics;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.Comparator;
import java.util.List;
import java.util.PriorityQueue;
import java.util.concurrent.ThreadLocalRandom;

/**
 * A bounded random sample of the requests of one period, by priority sampling (Duffield, Lund and Thorup). A request's
 * priority is its cost divided by a random number, and the highest priorities are kept. So sums over the sample are
 * unbiased, a rare expensive request is not missed, and light traffic is counted exactly.
 *
 * <p>The caller describes a request only if {@link #wants} says so. Any other request costs one {@link #draw} and one
 * comparison. Thread-safe.
 */
public final class Sampler<T> {
    /** The next period begins at this fraction of the threshold that would just fill it, so that it still fills. */
    private static final double HEADROOM = 0.8;

    /** @param weight how many requests the sample stands for; exactly 1 if it was certain to be sampled */
    public record Weighted<T>(T value, double cost, double weight) {}

    private record Kept<T>(T value, double cost, double priority) {}

    private final int capacity;

    @GuardedBy("this")
    private final PriorityQueue<Kept<T>> kept = new PriorityQueue<>(Comparator.comparingDouble(Kept::priority));

    /** Invariant: exactly the requests with a higher priority are kept. Written under the lock. */
    private volatile double threshold;

    public Sampler(int capacity) {
        this(capacity, 0);
    }

    private Sampler(int capacity, double threshold) {
        this.capacity = capacity;
        this.threshold = threshold;
    }

    /** The random number of one request, above 0 and at most 1. All samplers that see the request share it. */
    public static double draw() {
        return 1 - ThreadLocalRandom.current().nextDouble();
    }

    /** @param cost positive, in any unit */
    public boolean wants(double cost, double draw) {
        return cost > threshold * draw;
    }

    public synchronized void add(T value, double cost, double draw) {
        // Another thread may have raised the threshold since the caller asked.
        if (wants(cost, draw)) {
            kept.add(new Kept<>(value, cost, cost / draw));
            if (kept.size() > capacity) {
                threshold = kept.remove().priority();
            }
        }
    }

    public synchronized List<Weighted<T>> samples() {
        return kept.stream()
                .map(one -> new Weighted<>(one.value(), one.cost(), Math.max(1, threshold / one.cost())))
                .toList();
    }

    /**
     * An empty sampler for the next period. It expects similar traffic, so it wants few requests that it will drop again.
     * If the traffic falls, it has few samples, and the period after it is back to normal.
     */
    public synchronized Sampler<T> next() {
        return new Sampler<>(capacity, HEADROOM * threshold * kept.size() / capacity);
    }
}
