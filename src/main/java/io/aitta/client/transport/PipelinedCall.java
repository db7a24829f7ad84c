package io.aitta.client.transport;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.Message;
import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.client.Endpoint;
import io.aitta.proto.v1.CallError;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.PipelineCall;
import io.aitta.proto.v1.PipelineResult;
import java.util.concurrent.CompletableFuture;

/**
 * One attempt of a call in a streaming session. It is completed by the node's response, by its deadline or by the end
 * of the session, whichever comes first. Thread-safe.
 */
final class PipelinedCall<Q, R> extends CompletableFuture<R> {
    /** The maximum number of bytes that a PipelineRequest adds to a single request. */
    private static final int ENVELOPE_BYTES = 32;

    private final Endpoint node;
    private final KvMethod method;
    private final Q request;
    private final long deadlineNanos;
    private final boolean changes;

    /** @param method must be a method that streaming sessions support */
    PipelinedCall(Endpoint node, KvMethod method, Q request, long deadlineNanos, boolean changes) {
        this.node = node;
        this.method = method;
        this.request = request;
        this.deadlineNanos = deadlineNanos;
        this.changes = changes;
    }

    PipelineCall message(long id, long nowNanos) {
        long millis = Math.max(1, (deadlineNanos - nowNanos + 999_999) / 1_000_000);
        var call = PipelineCall.newBuilder().setId(id).setTimeoutMillis((int) Math.min(millis, Integer.MAX_VALUE));
        requireNonNull(method.call()).set(call, request);
        return call.build();
    }

    boolean isLate(long nowNanos) {
        return deadlineNanos - nowNanos <= 0;
    }

    /**
     * Completes this call with the node's response or error. The cast is safe because a method's result field has that
     * method's response type.
     */
    @SuppressWarnings("unchecked")
    void responded(PipelineResult response, Credentials credentials) {
        ProtoField expected = requireNonNull(method.response());
        if (response.getResponseCase().getNumber() == expected.number()) {
            complete((R) expected.get(response));
        } else if (response.hasError()) {
            completeExceptionally(credentials.renewAfter(Failures.of(response.getError(), changes, node, null)));
        } else {
            completeExceptionally(new OutcomeUnknown("node " + node + " sent a response of the wrong type"));
        }
    }

    /** Fails a call that was never sent. */
    void notSent(String why) {
        completeExceptionally(new Unavailable(ErrorReason.UNREACHABLE, "node " + node + " cannot be reached: " + why));
    }

    /** Fails a call that the node had not read when it closed the session with this error. */
    void notRead(CallError error, Credentials credentials) {
        boolean isCausedByOtherCalls = Failures.reasonNamed(error.getReason()) == ErrorReason.MESSAGE_TOO_LARGE
                && ((Message) request).getSerializedSize() + ENVELOPE_BYTES
                        <= Long.parseLong(error.getMetadataOrDefault("limit", "0"));
        completeExceptionally(
                isCausedByOtherCalls
                        ? new Unavailable(
                                ErrorReason.MESSAGE_TOO_LARGE,
                                "node " + node + " has rejected a message with other calls")
                        : credentials.renewAfter(Failures.of(error, false, node, null)));
    }

    /** Fails a call that was sent and will get no response. */
    void lost(ErrorReason reason, String why) {
        String message = "node " + node + " " + why;
        completeExceptionally(changes ? new OutcomeUnknown(message) : new Unavailable(reason, message));
    }
}
