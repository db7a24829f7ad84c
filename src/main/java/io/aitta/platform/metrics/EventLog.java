package io.aitta.platform.metrics;

import com.google.common.collect.EvictingQueue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.ClusterEvent;
import io.aitta.proto.v1.ClusterEventKind;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.stream.Stream;

/**
 * The events that this node has seen during the time of its {@link TrafficHistory}, which the dashboard's charts mark. Events of one kind
 * within five seconds share an entry, so 4,000 elections take one or a few, and the log never has more than 720. Reports have ages
 * instead of timestamps, so the nodes' clocks need not agree. Thread-safe.
 */
public final class EventLog {
    private static final long MERGE_MILLIS = TrafficHistory.INTERVAL.toMillis();
    private static final long MAX_AGE_MILLIS = TrafficHistory.MAX_SAMPLES * MERGE_MILLIS;
    private static final int MAX_ENTRIES = TrafficHistory.MAX_SAMPLES * 4; // four kinds

    private record Entry(long atNanos, ClusterEvent.Builder event) {}

    private final String node;
    private final LongSupplier nanos;

    @GuardedBy("this")
    private final Queue<Entry> entries = EvictingQueue.create(MAX_ENTRIES);

    @GuardedBy("this")
    private final Map<ClusterEventKind, Entry> newest = new EnumMap<>(ClusterEventKind.class);

    /** @param nanos a monotonic clock */
    public EventLog(String node, LongSupplier nanos) {
        this.node = node;
        this.nanos = nanos;
    }

    void elected(PartitionId id) {
        add(ClusterEventKind.CLUSTER_EVENT_KIND_ELECTION, node + " became primary of " + id.label());
    }

    void paused(long millis) {
        add(event(ClusterEventKind.CLUSTER_EVENT_KIND_PAUSE, node + " paused for " + millis + " ms to collect garbage")
                .setPauseMillis(millis));
    }

    /** @param description every user may read it, so it must not name keys, users or files */
    public void add(ClusterEventKind kind, String description) {
        add(event(kind, description));
    }

    private static ClusterEvent.Builder event(ClusterEventKind kind, String description) {
        return ClusterEvent.newBuilder().setKind(kind).setCount(1).setDescription(description);
    }

    private synchronized void add(ClusterEvent.Builder event) {
        var entry = new Entry(nanos.getAsLong(), event);
        Entry last = newest.get(event.getKind());
        if (last != null && TimeUnit.NANOSECONDS.toMillis(entry.atNanos - last.atNanos) < MERGE_MILLIS) {
            merge(last.event, event.build());
        } else {
            entries.add(entry);
            newest.put(event.getKind(), entry);
        }
    }

    private static void merge(ClusterEvent.Builder first, ClusterEvent later) {
        first.setCount(first.getCount() + later.getCount());
        if (later.getPauseMillis() > first.getPauseMillis()) {
            first.setPauseMillis(later.getPauseMillis()).setDescription(later.getDescription());
        }
    }

    /** The events with their ages, the oldest first. */
    public synchronized List<ClusterEvent> events() {
        long now = nanos.getAsLong();
        return entries.stream()
                .map(entry -> entry.event
                        .setAgeMillis(TimeUnit.NANOSECONDS.toMillis(now - entry.atNanos))
                        .build())
                .filter(event -> event.getAgeMillis() <= MAX_AGE_MILLIS)
                .toList();
    }

    /** Merges the events of several nodes as each node merges its own, so the result does not grow with the cluster. The oldest is first. */
    public static List<ClusterEvent> combined(Stream<ClusterEvent> ofNodes) {
        var combined = new ArrayList<ClusterEvent.Builder>();
        var lastOfKind = new EnumMap<ClusterEventKind, ClusterEvent.Builder>(ClusterEventKind.class);
        for (var event : ofNodes.sorted(
                        Comparator.comparingLong(ClusterEvent::getAgeMillis).reversed())
                .toList()) {
            var last = lastOfKind.get(event.getKind());
            if (last != null && last.getAgeMillis() - event.getAgeMillis() < MERGE_MILLIS) {
                merge(last, event);
            } else {
                var first = event.toBuilder();
                combined.add(first);
                lastOfKind.put(event.getKind(), first);
            }
        }
        return combined.stream().map(ClusterEvent.Builder::build).toList();
    }
}
