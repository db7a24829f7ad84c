package io.aitta.client.transport;

import com.google.protobuf.Empty;
import com.google.protobuf.StringValue;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * A connection that carries streams, such as watches. They have no deadline that would reveal a lost node or a dropped
 * connection. So it sends a health check when it has been silent for 2 s, and closes itself if another 3 s pass in
 * silence. gRPC's keepalive cannot be set below 10 s. Thread-safe.
 */
final class StreamConnection {
    private static final long IDLE_NANOS = TimeUnit.SECONDS.toNanos(2);
    private static final long TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(3);
    /**
     * The maximum number of streams on one connection: about half of the 1,024 that a node allows. At the node's limit,
     * a new stream would wait for another to end.
     */
    private static final int MAX_STREAMS = 500;

    private final ManagedChannel channel;
    private final ScheduledExecutorService timer;
    private final AtomicInteger streams = new AtomicInteger();
    private volatile long lastReceivedNanos = System.nanoTime();
    private volatile boolean hasTimedOut;

    private StreamConnection(ManagedChannel channel, ScheduledExecutorService timer) {
        this.channel = channel;
        this.timer = timer;
    }

    static StreamConnection monitor(ManagedChannel channel, ScheduledExecutorService timer) {
        var connection = new StreamConnection(channel, timer);
        connection.checkIn(IDLE_NANOS);
        return connection;
    }

    ManagedChannel channel() {
        return channel;
    }

    boolean isFull() {
        return streams.get() >= MAX_STREAMS;
    }

    void streamOpened() {
        streams.incrementAndGet();
    }

    void received() {
        lastReceivedNanos = System.nanoTime();
    }

    /** Records that a stream has ended, and returns the status to report for it, which is never OK. */
    Status streamClosed(Status status) {
        streams.decrementAndGet();
        channel.resetConnectBackoff();
        if (hasTimedOut) {
            return Status.UNAVAILABLE.withDescription("it did not respond to a health check");
        }
        return status.isOk() ? Status.UNAVAILABLE.withDescription("the stream was closed") : status;
    }

    private void checkIn(long nanos) {
        try {
            timer.schedule(this::check, nanos, TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException clientClosed) {
            channel.shutdownNow();
        }
    }

    private void check() {
        if (channel.isShutdown()) {
            return;
        }
        long lastReceived = lastReceivedNanos;
        long untilIdle = streams.get() == 0 ? IDLE_NANOS : lastReceived + IDLE_NANOS - System.nanoTime();
        if (untilIdle > 0) {
            checkIn(untilIdle);
            return;
        }
        var options = CallOptions.DEFAULT.withDeadlineAfter(TIMEOUT_NANOS, TimeUnit.NANOSECONDS);
        var call = channel.newCall(Transport.HEALTH_CHECK, options);
        Transport.start(call, new Metadata(), StringValue.getDefaultInstance(), 1, new ClientCall.Listener<Empty>() {
            @Override
            public void onClose(Status status, Metadata trailers) {
                // Only a timeout matters: any other error either came from the node or has already closed the streams.
                if (status.getCode() == Status.Code.DEADLINE_EXCEEDED && lastReceivedNanos == lastReceived) {
                    hasTimedOut = true;
                    channel.shutdownNow();
                } else {
                    checkIn(IDLE_NANOS);
                }
            }
        });
    }
}
