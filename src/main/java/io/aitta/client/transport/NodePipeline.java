package io.aitta.client.transport;

import io.aitta.client.Endpoint;
import io.aitta.proto.v1.CallError;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.PipelineRequest;
import io.aitta.proto.v1.PipelineResponse;
import io.aitta.proto.v1.PipelineResult;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/**
 * The streaming session with one node. It is opened on demand, and reopened after a failure or reconnect. If no other
 * call is in flight, a call is sent immediately on the caller's thread. Calls that arrive while the writer is busy are
 * sent together in one message. Nothing is written while the connection is not ready for more.
 *
 * <p>Every call is completed once: by the node's response, by {@link #sweep} at its deadline, or when the stream closes.
 * Thread-safe.
 */
final class NodePipeline {
    /**
     * Soft limits for one message. Its last call may exceed them, which is fine because nodes accept 1 MiB more than the largest request.
     */
    private static final int MESSAGE_CALLS = 1024;

    private static final int MESSAGE_BYTES = 256 << 10;
    /** The number of response messages that a node may send before the first is handled. */
    private static final int MESSAGES_AHEAD = 4;

    /**
     * The pipelines to flush after this thread has handled the current response message, so that calls made from
     * callbacks are batched. Null if the thread is not handling a response.
     */
    private static final ThreadLocal<@Nullable List<NodePipeline>> GATHERING = new ThreadLocal<>();

    private final Endpoint node;
    private final Transport transport;
    private final Executor executor;
    private final Queue<PipelinedCall<?, ?>> waiting = new ConcurrentLinkedQueue<>();
    /**
     * Elects the single writing thread. It counts the invocations of {@link #write} that this thread has yet to serve,
     * and is 0 if no thread is writing.
     */
    private final AtomicInteger writing = new AtomicInteger();

    private final AtomicBoolean scheduled = new AtomicBoolean();
    private volatile @Nullable Session session;
    /**
     * Streaming sessions whose connection or token was replaced. They get no new calls, and are cancelled when their last call
     * has completed.
     */
    private final Queue<Session> draining = new ConcurrentLinkedQueue<>();

    NodePipeline(Endpoint node, Transport transport, Executor executor) {
        this.node = node;
        this.transport = transport;
        this.executor = executor;
    }

    void submit(PipelinedCall<?, ?> call) {
        waiting.add(call);
        List<NodePipeline> gathering = GATHERING.get();
        Session open = session;
        if (gathering != null) {
            if (!gathering.contains(this)) {
                gathering.add(this);
            }
        } else if (open == null || open.calls.isEmpty()) {
            write();
        } else if (scheduled.compareAndSet(false, true)) {
            executor.execute(this::writeScheduled);
        }
    }

    /**
     * Fails the calls that have reached their deadline.
     *
     * @return whether other calls are waiting or in flight
     */
    @SuppressWarnings("ModifyCollectionInEnhancedForLoop") // concurrent queues allow removal during iteration
    boolean sweep(long nowNanos) {
        Session open = session;
        for (PipelinedCall<?, ?> call : waiting) {
            // The removal fails if the writing thread has taken the call meanwhile.
            if (call.isLate(nowNanos) && waiting.remove(call)) {
                if (open != null) {
                    open.timedOut();
                }
                call.notSent("it did not take the call in time");
            }
        }
        if (open != null) {
            open.sweep(nowNanos);
            if (open.isOutdated()) {
                write();
            }
        }
        for (Session old : draining) {
            old.sweep(nowNanos);
            if (old.calls.isEmpty() && draining.remove(old)) {
                old.stream.cancel("the connection was replaced", null);
            }
        }
        // A call moves from the queue to the writer, then to the calls in flight. Checking these places in the same
        // order cannot miss a call.
        if (!waiting.isEmpty() || writing.get() != 0) {
            return true;
        }
        Session now = session;
        return now != null && !now.calls.isEmpty() || !draining.isEmpty();
    }

    private void writeScheduled() {
        scheduled.set(false);
        write();
    }

    /** Writes the waiting calls. If another thread is writing, that thread writes them. */
    private void write() {
        if (writing.getAndIncrement() != 0) {
            return;
        }
        int seen = 1;
        do {
            writeAll();
            seen = writing.addAndGet(-seen);
        } while (seen != 0);
    }

    private void writeAll() {
        if (waiting.isEmpty()) {
            return;
        }
        Session open = session;
        boolean isReplaced = open != null && open.closeReason == null && open.isOutdated();
        if (isReplaced) {
            draining.add(open);
        }
        if (open == null || open.closeReason != null || isReplaced) {
            open = new Session();
            session = open;
            open.start();
        }
        while (open.isReady() && !waiting.isEmpty()) {
            open.send();
        }
    }

    /**
     * Why a stream was closed.
     *
     * @param why a human-readable reason
     * @param callsRead the number of calls that the node had read. Calls with a higher id were certainly not executed.
     *     {@code Long.MAX_VALUE} if the number is not known
     */
    private record CloseReason(CallError error, String why, long callsRead) {
        static CloseReason of(Status status, Metadata trailers) {
            CallError error = Failures.error(status, trailers);
            String read = error.getMetadataOrDefault("calls_read", "");
            return new CloseReason(
                    error,
                    Failures.whyEnded(status),
                    read.matches("\\d{1,18}") ? Long.parseLong(read) : Long.MAX_VALUE);
        }
    }

    /** One gRPC stream to the node. When it closes, the next call opens a new one. */
    private final class Session extends ClientCall.Listener<PipelineResponse> {
        /** The calls in flight, by id. */
        private final ConcurrentHashMap<Long, PipelinedCall<?, ?>> calls = new ConcurrentHashMap<>();

        private final Transport.SentTracker connected = new Transport.SentTracker();
        private final CallConnection connection = transport.connection(node);
        private final int generation = connection.generation();
        private final String token = transport.credentials().token();
        private final ClientCall<PipelineRequest, PipelineResponse> stream = connection
                .channel()
                .newCall(KvGrpc.getPipelineMethod(), CallOptions.DEFAULT.withStreamTracerFactory(connected));
        /** The id of the last call that was sent; 0 if none. Only the writer changes it. */
        private volatile long lastId;

        /** Why the stream was closed; null while it is open. */
        private volatile @Nullable CloseReason closeReason;

        void start() {
            stream.start(this, new Metadata());
            stream.request(MESSAGES_AHEAD);
        }

        boolean isReady() {
            return closeReason == null && stream.isReady();
        }

        /** Whether the connection or the token of this session was replaced. */
        boolean isOutdated() {
            return generation != connection.generation()
                    || !token.equals(transport.credentials().token());
        }

        /**
         * Reports a timeout to the connection, which may then reconnect. Call this before failing the call, so that its
         * retry uses the new connection.
         */
        void timedOut() {
            connection.timedOut(generation, connected.get());
        }

        /** Sends one message. Only the writer may call this. */
        void send() {
            var message = PipelineRequest.newBuilder();
            long now = System.nanoTime();
            int bytes = 0;
            while (message.getCallsCount() < MESSAGE_CALLS && bytes < MESSAGE_BYTES) {
                PipelinedCall<?, ?> next = waiting.poll();
                if (next == null) {
                    break;
                }
                long id = lastId + 1;
                var call = next.message(id, now);
                bytes += call.getSerializedSize();
                calls.put(id, next);
                lastId = id;
                message.addCalls(call);
            }
            if (message.getCallsCount() > 0) {
                stream.sendMessage(message.build());
            }
            CloseReason reason = closeReason;
            if (reason != null) {
                // The stream may have closed before these calls were registered as in flight, so fail them now.
                endAll(reason);
            }
        }

        void sweep(long nowNanos) {
            calls.forEach((id, call) -> {
                if (call.isLate(nowNanos) && calls.remove(id, call)) {
                    timedOut();
                    call.lost(ErrorReason.DEADLINE_EXCEEDED, "did not respond in time");
                }
            });
        }

        @Override
        public void onReady() {
            write();
        }

        @Override
        public void onMessage(PipelineResponse message) {
            connection.received();
            List<NodePipeline> gathering = new ArrayList<>(4);
            GATHERING.set(gathering);
            try {
                for (PipelineResult response : message.getResultsList()) {
                    PipelinedCall<?, ?> call = calls.remove(response.getId());
                    if (call != null) {
                        call.responded(response, transport.credentials());
                    }
                }
            } finally {
                GATHERING.remove();
            }
            gathering.forEach(NodePipeline::write);
            stream.request(1);
        }

        @Override
        public void onClose(Status status, Metadata trailers) {
            var reason = CloseReason.of(status, trailers);
            closeReason = reason;
            if (!connected.get()) {
                Transport.prepareToReconnect(connection.channel(), status);
            }
            endAll(reason);
            if (lastId == 0 && !isOutdated()) {
                for (var call = waiting.poll(); call != null; call = waiting.poll()) {
                    end(call, 1, false, reason);
                }
            }
            write();
        }

        private void endAll(CloseReason reason) {
            for (Long id : calls.keySet()) {
                PipelinedCall<?, ?> call = calls.remove(id);
                if (call != null) {
                    end(call, id, connected.get(), reason);
                }
            }
        }

        private void end(PipelinedCall<?, ?> call, long id, boolean isSent, CloseReason reason) {
            if (id > reason.callsRead()) {
                call.notRead(reason.error(), transport.credentials());
            } else if (isSent) {
                call.lost(ErrorReason.CONNECTION_LOST, "disconnected before it responded: " + reason.why());
            } else {
                call.notSent(reason.why());
            }
        }
    }
}
