package io.aitta.client;

import io.aitta.client.transport.Transport;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import org.jspecify.annotations.Nullable;

/**
 * A call of {@code aitta.v1.Backup.ReadPartition}, routed to the partition's primary and never retried. The status that
 * closes it always has an {@link AittaException} as its cause: only the records show whether the stream was complete.
 * The request must be sent before responses are requested. Not thread-safe.
 */
final class PartitionCall<Q, R> extends ClientCall<Q, R> {
    private final Transport transport;
    private final Router router;
    private final MethodDescriptor<Q, R> method;

    @SuppressWarnings("NullAway.Init") // set by start
    private Listener<R> listener;

    @SuppressWarnings("NullAway.Init") // set by sendMessage
    private Endpoint node;

    @SuppressWarnings("NullAway.Init") // set by sendMessage
    private ClientCall<Q, R> stream;

    PartitionCall(Transport transport, Router router, MethodDescriptor<Q, R> method) {
        this.transport = transport;
        this.router = router;
        this.method = method;
    }

    @Override
    public void start(Listener<R> listener, Metadata headers) {
        this.listener = listener;
    }

    @Override
    public void sendMessage(Q message) {
        var request = (ReadPartitionRequest) message;
        node = router.pick(request.getTable(), request.getPartition());
        stream = transport.open(node, method, message, new Transport.StreamObserver<R>() {
            @Override
            public void next(R record) {
                router.stats().responded(node);
                listener.onMessage(record);
            }

            @Override
            public void ended(AittaException why) {
                listener.onClose(Status.UNKNOWN.withCause(why), new Metadata());
            }
        });
    }

    @Override
    public void halfClose() {}

    @Override
    public void request(int messages) {
        stream.request(messages);
    }

    /** @param cause unless it is null or a rejection, later calls avoid the node */
    @Override
    public void cancel(@Nullable String message, @Nullable Throwable cause) {
        if (cause != null && !(cause instanceof AittaException.Rejected)) {
            router.stats().failed(node);
        }
        stream.cancel(message, cause);
    }

    /** The node's address, for error messages. */
    @Override
    public String toString() {
        return String.valueOf(node);
    }
}
