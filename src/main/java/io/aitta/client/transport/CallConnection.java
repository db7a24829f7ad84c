package io.aitta.client.transport;

import io.grpc.ManagedChannel;
import java.util.concurrent.TimeUnit;

/**
 * The connection that carries the calls to one node. A firewall can drop it without telling either side, and gRPC's
 * keepalive needs 15 s to notice. So if a call times out and nothing else arrives either, later calls use a new
 * connection. Calls in flight stay on the old one, because the node may only be slow. Thread-safe.
 */
final class CallConnection {
    /**
     * How long a connection must have been silent before a timeout replaces it. This is just below the minimum timeout
     * of an attempt, so that the first timeout is enough.
     */
    private static final long SILENCE_NANOS = TimeUnit.MILLISECONDS.toNanos(400);
    /**
     * Replaces {@link #SILENCE_NANOS} during the handshake. It is longer, because a slow handshake would otherwise be
     * restarted forever.
     */
    private static final long HANDSHAKE_NANOS = TimeUnit.SECONDS.toNanos(5);

    private final ManagedChannel channel;
    private volatile long lastReceivedNanos = System.nanoTime();
    private volatile int generation;

    CallConnection(ManagedChannel channel) {
        this.channel = channel;
    }

    ManagedChannel channel() {
        return channel;
    }

    /**
     * A counter of reconnects. Read it before starting a call, and pass it to {@link #timedOut}, so that a timeout on
     * an old connection does not replace the new one.
     */
    int generation() {
        return generation;
    }

    void received() {
        lastReceivedNanos = System.nanoTime();
    }

    /**
     * Reports a call that got no response in time, and reconnects if the connection is silent.
     *
     * @param callGeneration the {@link #generation} in which the call was started
     * @param wasConnected false if the call was still waiting for the handshake
     */
    synchronized void timedOut(int callGeneration, boolean wasConnected) {
        long now = System.nanoTime();
        if (callGeneration == generation
                && now - lastReceivedNanos >= (wasConnected ? SILENCE_NANOS : HANDSHAKE_NANOS)) {
            lastReceivedNanos = now;
            channel.enterIdle();
            generation++;
        }
    }
}
