package io.aitta.partition.transport;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.NodeId;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/**
 * Measures the network's round-trip time to each other node. Every {@link MessageBatch} carries its send time, and echoes the
 * send time of the last batch in the other direction, plus the time since that batch arrived (as in RTCP, RFC 3550, section
 * 6.4.1). So no sample includes an fsync or a replica's queue. The result is the lowest recent sample, which also leaves out
 * the queues of the connection and waits for a CPU. Idle nodes exchange a batch each second.
 *
 * <p>Thread-safe. Times are in nanoseconds of this node's monotonic clock, unless stated otherwise.
 */
public final class RoundTrips {
    /**
     * A sample expires after one to two of these periods. Otherwise an old, low sample would hide for ever that the
     * route has become longer.
     */
    static final long PERIOD_NANOS = TimeUnit.SECONDS.toNanos(15);

    /**
     * The rates of two clocks differ, so a sample may be slightly negative. A sample below this is the echo of a time from
     * before the machine was restarted or suspended.
     */
    private static final long MIN_SAMPLE_NANOS = -TimeUnit.MILLISECONDS.toNanos(1);

    /**
     * The round-trip time is not known before there are this many samples, over at least {@link #MIN_SPAN_NANOS}. The first
     * samples may all have met the same pause, for example of a process that has just started.
     */
    private static final int MIN_SAMPLES = 8;

    private static final long MIN_SPAN_NANOS = TimeUnit.MILLISECONDS.toNanos(300);

    private static final long NO_SAMPLE = Long.MAX_VALUE;

    private static final class Peer {
        /** The send time of the last batch, by the peer's clock, minus its arrival time. */
        @GuardedBy("this")
        private long offsetNanos;

        @GuardedBy("this")
        private long samples;

        @GuardedBy("this")
        private boolean isKnown;

        @GuardedBy("this")
        private long periodBeganAtNanos;

        @GuardedBy("this")
        private long lowest = NO_SAMPLE;

        @GuardedBy("this")
        private long lowestBefore = NO_SAMPLE;

        Peer(long offsetNanos) {
            this.offsetNanos = offsetNanos;
        }

        synchronized void heard(long sentNanos, long echoNanos, long nowNanos) {
            offsetNanos = sentNanos - nowNanos;
            long sample = nowNanos - echoNanos;
            if (echoNanos == 0 || sample < MIN_SAMPLE_NANOS) {
                return;
            }
            samples++;
            isKnown |= samples >= MIN_SAMPLES && nowNanos - periodBeganAtNanos >= MIN_SPAN_NANOS;
            if (samples == 1 || nowNanos - periodBeganAtNanos >= PERIOD_NANOS) {
                periodBeganAtNanos = nowNanos;
                lowestBefore = lowest;
                lowest = NO_SAMPLE;
            }
            lowest = Math.min(lowest, Math.max(0, sample));
        }

        synchronized long echo(long nowNanos) {
            return nowNanos + offsetNanos;
        }

        synchronized long roundTripNanos() {
            return isKnown ? Math.min(lowest, lowestBefore) : 0;
        }
    }

    private final Map<NodeId, Peer> peers = new ConcurrentHashMap<>();

    /** Records the arrival of a batch. */
    public void heard(MessageBatch batch, long nowNanos) {
        peers.computeIfAbsent(batch.from(), node -> new Peer(batch.sentNanos() - nowNanos))
                .heard(batch.sentNanos(), batch.echoNanos(), nowNanos);
    }

    /** The {@link MessageBatch#echoNanos} for a batch that is sent to the node now. */
    public long echoFor(NodeId node, long nowNanos) {
        var peer = peers.get(node);
        return peer == null ? 0 : peer.echo(nowNanos);
    }

    /** The round-trip time to a node; 0 for this node, and if the time is not known. */
    public long nanosTo(NodeId node) {
        var peer = peers.get(node);
        return peer == null ? 0 : peer.roundTripNanos();
    }

    /** The round-trip time to the nearest majority of the voters; 0 if there are no voters. */
    public long nanosToMajority(List<NodeId> voters) {
        long[] nanos = new long[voters.size()];
        for (int i = 0; i < nanos.length; i++) {
            nanos[i] = nanosTo(voters.get(i));
        }
        Arrays.sort(nanos);
        return nanos.length == 0 ? 0 : nanos[nanos.length / 2];
    }

    /** Forgets the nodes that have left the cluster. */
    public void retain(Set<NodeId> members) {
        peers.keySet().retainAll(members);
    }
}
