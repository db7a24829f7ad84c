package io.aitta.client;

import com.google.protobuf.DescriptorProtos.MethodOptions.IdempotencyLevel;
import com.google.protobuf.Message;
import io.aitta.client.transport.Transport;
import io.aitta.proto.v1.BackupGrpc;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.protobuf.ProtoMethodDescriptorSupplier;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * Adapts the generated blocking stubs, such as that of {@code Admin}, to this client, so that their calls have routing, retries,
 * a deadline and {@link AittaException}s. Thread-safe.
 *
 * <p>{@code halfClose} sends the request and waits for the response on the calling thread. An {@link AittaException}
 * that is thrown there reaches the caller unchanged. A gRPC status would reach it as a
 * {@link io.grpc.StatusRuntimeException}.
 */
final class AdminChannel extends Channel {
    private final Transport transport;
    private final Router router;
    private final RetryingInvoker calls;
    private final Duration deadline;

    /** @param deadline the deadline of calls whose stub has none */
    AdminChannel(Transport transport, Router router, RetryingInvoker calls, Duration deadline) {
        this.transport = transport;
        this.router = router;
        this.calls = calls;
        this.deadline = deadline;
    }

    @Override
    public String authority() {
        return "aitta";
    }

    @Override
    public <Q, R> ClientCall<Q, R> newCall(MethodDescriptor<Q, R> method, CallOptions options) {
        if (method.getType() == MethodDescriptor.MethodType.UNARY) {
            return unaryCall(method, options);
        }
        if (method.getFullMethodName()
                .equals(BackupGrpc.getReadPartitionMethod().getFullMethodName())) {
            return new PartitionCall<>(transport, router, method);
        }
        throw new UnsupportedOperationException("to watch the topology, use AittaClient.watchTopology");
    }

    private <Q, R> ClientCall<Q, R> unaryCall(MethodDescriptor<Q, R> method, CallOptions options) {
        return new ClientCall<>() {
            @SuppressWarnings("NullAway.Init") // set by start
            private Listener<R> listener;

            @SuppressWarnings("NullAway.Init") // set by sendMessage
            private Q request;

            @Override
            public void start(Listener<R> listener, Metadata headers) {
                this.listener = listener;
            }

            @Override
            public void sendMessage(Q message) {
                request = message;
            }

            @Override
            public void halfClose() {
                var message = (Message) request;
                var call = new RetryableCall.Single<>(
                        method, idempotency(method, message), null, message.toBuilder(), Function.<R>identity());
                R response = calls.begin(call, timeout(options)).await();
                listener.onMessage(response);
                listener.onClose(Status.OK, new Metadata());
                if (Thread.currentThread().isInterrupted()) {
                    // The interrupt has arrived together with the response. The stub would discard the response, and
                    // throw a StatusRuntimeException.
                    throw new AittaException.OutcomeUnknown("interrupted while waiting for the response");
                }
            }

            @Override
            public void request(int messages) {}

            @Override
            public void cancel(String message, Throwable cause) {}
        };
    }

    private Duration timeout(CallOptions options) {
        return options.getDeadline() == null
                ? deadline
                : Duration.ofNanos(options.getDeadline().timeRemaining(TimeUnit.NANOSECONDS));
    }

    /** Returns the method's {@code idempotency_level} from the .proto file. A dry run has no side effects. */
    private static IdempotencyLevel idempotency(MethodDescriptor<?, ?> method, Message request) {
        var dryRun = request.getDescriptorForType().findFieldByName("dry_run");
        if (dryRun != null && (boolean) request.getField(dryRun)) {
            return IdempotencyLevel.NO_SIDE_EFFECTS;
        }
        var schema = (ProtoMethodDescriptorSupplier) method.getSchemaDescriptor();
        return schema.getMethodDescriptor().getOptions().getIdempotencyLevel();
    }
}
