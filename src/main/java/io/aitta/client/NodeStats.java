package io.aitta.client;

import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import java.util.function.LongSupplier;

/**
 * Tracks node failures and latencies. A failed node stays suspect until it responds again. Recovery is detected by
 * pings, so that calls do not have to risk another timeout. Thread-safe.
 */
final class NodeStats {
    /** The pause before a node that has failed is pinged, and between pings. */
    private static final long PING_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(1);
    /** The time after which a node's latency estimate expires, so that a slow node gets another chance. */
    private static final long FRESH_NANOS = TimeUnit.SECONDS.toNanos(2);
    /** A node is considered faster if its latency is less than half, and at least a millisecond lower. */
    private static final int FASTER_FACTOR = 2;

    private static final long FASTER_MARGIN_NANOS = TimeUnit.MILLISECONDS.toNanos(1);
    /**
     * The number of samples needed for a latency estimate. The first response is not counted, because its latency
     * includes connection setup.
     */
    private static final int MIN_SAMPLES = 8;

    /** What is known about one node. The fields are written without a lock, because a lost update is harmless. */
    private static final class NodeRecord {
        volatile boolean responding;
        /** The time of the last failed call or ping; 0 if the node has responded since. */
        volatile long failedAtNanos;

        final AtomicBoolean isPinging = new AtomicBoolean();
        /** The moving average of the node's read latency. */
        volatile long latencyNanos;
        /**
         * The number of responses since the average was reset, including the uncounted first one. It is capped at
         * {@link #MIN_SAMPLES} + 1.
         */
        volatile int responses;

        volatile long observedAtNanos;
    }

    private final LongSupplier nanos;
    private final Function<Endpoint, CompletionStage<Boolean>> ping;
    private final ConcurrentHashMap<Endpoint, NodeRecord> records = new ConcurrentHashMap<>();

    /**
     * @param nanos the monotonic clock, as {@link System#nanoTime}
     * @param ping tells whether a node responds; must not block or fail
     */
    NodeStats(LongSupplier nanos, Function<Endpoint, CompletionStage<Boolean>> ping) {
        this.nanos = nanos;
        this.ping = ping;
    }

    /** Records that the node did not respond. */
    void failed(Endpoint node) {
        NodeRecord record = record(node);
        record.responding = false;
        record.failedAtNanos = nanos.getAsLong() | 1;
    }

    void responded(Endpoint node) {
        NodeRecord record = record(node);
        if (!record.responding || record.failedAtNanos != 0) {
            record.failedAtNanos = 0;
            record.responding = true;
        }
    }

    /** Records the latency of a read that any replica could have served. */
    void took(Endpoint node, long tookNanos) {
        NodeRecord record = record(node);
        int responses = record.responses;
        record.latencyNanos =
                responses <= 1 ? tookNanos : record.latencyNanos + (tookNanos - record.latencyNanos) / responses;
        record.responses = Math.min(responses + 1, MIN_SAMPLES + 1);
        record.observedAtNanos = nanos.getAsLong();
    }

    /** Returns whether the node responded to the last call that it got. */
    boolean isResponding(Endpoint node) {
        NodeRecord record = records.get(node);
        return record != null && record.responding;
    }

    /**
     * Returns whether the node has failed and not responded since. It also starts a ping if one is due, so a node is
     * pinged only while the router considers it for calls.
     */
    boolean isSuspect(Endpoint node, long nowNanos) {
        NodeRecord record = records.get(node);
        if (record == null) {
            return false;
        }
        long failedAt = record.failedAtNanos;
        if (failedAt != 0
                && nowNanos - failedAt >= PING_INTERVAL_NANOS
                && record.isPinging.compareAndSet(false, true)) {
            ping.apply(node).thenAccept(responds -> {
                record.failedAtNanos = responds ? 0 : nanos.getAsLong() | 1;
                record.isPinging.set(false);
            });
        }
        return failedAt != 0;
    }

    boolean isClearlyFaster(Endpoint node, Endpoint other, long nowNanos) {
        long mine = latency(node, nowNanos);
        long others = latency(other, nowNanos);
        return mine != 0 && others != 0 && mine < others / FASTER_FACTOR && mine < others - FASTER_MARGIN_NANOS;
    }

    void forgetOthersThan(Set<Endpoint> nodes) {
        records.keySet().retainAll(nodes);
    }

    /** Returns the node's average latency in nanoseconds; 0 if there are too few samples, or they are too old. */
    private long latency(Endpoint node, long nowNanos) {
        NodeRecord record = records.get(node);
        if (record == null || record.responses <= MIN_SAMPLES) {
            return 0;
        }
        if (nowNanos - record.observedAtNanos > FRESH_NANOS) {
            record.responses = 1;
            return 0;
        }
        return record.latencyNanos;
    }

    private NodeRecord record(Endpoint node) {
        NodeRecord record = records.get(node);
        return record != null ? record : records.computeIfAbsent(node, n -> new NodeRecord());
    }
}
