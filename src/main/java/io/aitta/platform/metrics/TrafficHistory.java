package io.aitta.platform.metrics;

import io.aitta.proto.record.v1.NodeSample;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * The traffic of this node in the last 15 minutes, so that the dashboard has something to show when it is opened. It is
 * only in memory, and takes less than 100 KiB however many tables there are. Not thread-safe.
 */
public final class TrafficHistory {
    /** The minimum time between two samples. */
    public static final Duration INTERVAL = Duration.ofSeconds(5);

    public static final int MAX_SAMPLES = 180;

    private record Taken(long atNanos, NodeSample sample) {}

    private final Deque<Taken> oldestFirst = new ArrayDeque<>();

    /** Takes a sample if one is due. Call it about once a second. */
    public void sample(long nowNanos, Supplier<NodeSample> sample) {
        if (oldestFirst.isEmpty() || nowNanos - oldestFirst.getLast().atNanos() >= INTERVAL.toNanos()) {
            oldestFirst.addLast(new Taken(nowNanos, sample.get()));
            if (oldestFirst.size() > MAX_SAMPLES) {
                oldestFirst.removeFirst();
            }
        }
    }

    /** The samples with their ages, the oldest first. */
    public List<NodeSample> samples(long nowNanos) {
        return oldestFirst.stream()
                .map(taken -> taken.sample().toBuilder()
                        .setAgeMillis(TimeUnit.NANOSECONDS.toMillis(nowNanos - taken.atNanos()))
                        .build())
                .toList();
    }
}
