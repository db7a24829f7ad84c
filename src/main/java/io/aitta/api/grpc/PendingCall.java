package io.aitta.api.grpc;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.RequestContext;
import io.aitta.api.RequestRecorder;
import io.aitta.proto.v1.PipelineResult;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A call in a streaming session that is waiting for its response. If two responses arrive, the first one wins.
 * Thread-safe.
 */
final class PendingCall extends AtomicReference<@Nullable PipelineResult> {
    private static final long serialVersionUID = 1L;

    final long id;
    /** Whether this call has reserved its id in the streaming session. False if the id was 0 or already in use. */
    final boolean ownsId;
    /** The approximate heap size of the call. */
    final long bytes;
    /**
     * The number of reads that the call counts as in the {@link PipelineWindow}: the number of keys for a MultiGet, 1
     * for a Get, a ScanPage or an Execute, and 0 for all other calls.
     */
    final int reads;
    /** Whether the call is counted among the node's requests in flight. */
    final boolean admitted;

    final transient RequestContext context;

    /** The {@code PipelineResult} field for the response; null if this node does not recognize the request type. */
    private final transient @Nullable FieldDescriptor response;

    private final transient RequestRecorder recorder;
    /** Called when the call has its response, on the thread that completes it. Must not block. */
    private final transient Consumer<PendingCall> responded;

    PendingCall(
            long id,
            boolean ownsId,
            long bytes,
            int reads,
            boolean admitted,
            @Nullable FieldDescriptor response,
            RequestContext context,
            RequestRecorder recorder,
            Consumer<PendingCall> responded) {
        this.id = id;
        this.ownsId = ownsId;
        this.bytes = bytes;
        this.reads = reads;
        this.admitted = admitted;
        this.response = response;
        this.context = context;
        this.recorder = recorder;
        this.responded = responded;
    }

    PipelineResult result() {
        return requireNonNull(get(), "the call has no response yet");
    }

    void respond(Message message) {
        var reply = PipelineResult.newBuilder().setId(id).setField(response, message);
        if (compareAndSet(null, reply.build())) {
            context.addBytes(message.getSerializedSize());
            recorder.done(context);
            responded.accept(this);
        }
    }

    void fail(Throwable failure) {
        var error = ApiException.of(failure);
        var reply = PipelineResult.newBuilder()
                .setId(id)
                .setError(error.ofRequest(context.requestId()).toCallError());
        if (compareAndSet(null, reply.build())) {
            recorder.failed(context, error);
            responded.accept(this);
        }
    }

    void complete(@Nullable Message message, @Nullable Throwable failure) {
        if (failure == null) {
            respond(requireNonNull(message));
        } else {
            fail(failure);
        }
    }
}
