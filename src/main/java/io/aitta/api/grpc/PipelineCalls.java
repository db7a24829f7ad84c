package io.aitta.api.grpc;

import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.MemoryBudget.Account;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.RequestContext;
import io.aitta.api.RequestIds;
import io.aitta.api.RequestRecorder;
import io.aitta.platform.config.GrpcSettings;
import io.aitta.platform.metrics.RequestMetrics;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.PipelineCall;
import io.aitta.proto.v1.PipelineCall.RequestCase;
import io.aitta.proto.v1.PipelineResult;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Executes the calls of streaming sessions. Each goes to the same method as a unary gRPC call. Thread-safe.
 */
final class PipelineCalls {
    /**
     * A method that streaming sessions can carry.
     *
     * @param request the field of {@code PipelineCall} that carries the method's request
     * @param response the field of {@code PipelineResult} that carries the method's response
     */
    private record Method(Rpc rpc, FieldDescriptor request, FieldDescriptor response) {}

    private final Map<RequestCase, Method> methods = new EnumMap<>(RequestCase.class);
    private final RequestRecorder recorder;
    private final RequestMetrics.Operation unknown;
    private final Supplier<GrpcSettings> settings;
    private final long maxNanos;

    /** @param rpcs must include the methods of the Kv service */
    PipelineCalls(List<Rpc> rpcs, Supplier<GrpcSettings> settings, RequestRecorder recorder) {
        this.recorder = recorder;
        this.unknown = recorder.unknownOperation();
        this.settings = settings;
        this.maxNanos = settings.get().maxDeadline().toNanos();
        rpcs.forEach(rpc -> PipelineCall.getDescriptor().getFields().stream()
                .filter(field -> field.getFile().equals(rpc.method.getFile())
                        && field.getJsonName().equalsIgnoreCase(rpc.method.getName()))
                .forEach(field -> methods.put(
                        RequestCase.forNumber(field.getNumber()),
                        new Method(rpc, field, PipelineResult.getDescriptor().findFieldByName(field.getName())))));
    }

    /** Creates a pending call for a request that has arrived. Its response goes to {@code onResponse}, once. */
    PendingCall open(
            PipelineCall request,
            boolean ownsId,
            long bytes,
            boolean admitted,
            RequestIds origin,
            Consumer<PendingCall> onResponse) {
        Method method = methods.get(request.getRequestCase());
        var context = new RequestContext(method == null ? unknown : method.rpc.operation, origin, System.nanoTime());
        var response = method == null ? null : method.response;
        return new PendingCall(
                request.getId(),
                ownsId,
                bytes,
                admitted ? reads(request) : 0,
                admitted,
                response,
                context,
                recorder,
                onResponse);
    }

    private static int reads(PipelineCall request) {
        return switch (request.getRequestCase()) {
            case GET, SCAN_PAGE, EXECUTE -> 1;
            case MULTI_GET -> request.getMultiGet().getKeysCount();
            default -> 0;
        };
    }

    /**
     * Starts calls in order. Each completes once, on any thread, now or later.
     *
     * @param rights the caller's identity and permissions
     * @param account the connection's memory account. Once it is closed, further calls fail without being started
     */
    void begin(List<PipelineStage.OpenedCall> calls, GrpcAuthorizer.CallerPermissions rights, Account account) {
        long now = System.nanoTime();
        for (var opened : calls) {
            rights.describeIn(opened.call().context);
            try {
                begin(
                        opened.request(),
                        new Call(
                                now + nanos(opened.request()),
                                opened.call().context,
                                Reservation.NONE,
                                rights.authenticatedCaller(),
                                System.identityHashCode(account),
                                0,
                                true),
                        opened.call(),
                        rights,
                        account);
            } catch (RuntimeException failure) {
                opened.call().fail(failure);
            }
        }
    }

    private void begin(
            PipelineCall message,
            Call call,
            PendingCall open,
            GrpcAuthorizer.CallerPermissions rights,
            Account account) {
        Method method = methods.get(message.getRequestCase());
        if (method == null) {
            throw ApiException.inField(
                    ErrorReason.BAD_PIPELINE_CALL,
                    "request",
                    "the call has no request, or one that this node does not know");
        }
        Message request = rights.admit(method.rpc.permission, (Message) message.getField(method.request));
        call.context().setTable(method.rpc.tableOf(request));
        call.context().addBytes(request.getSerializedSize());
        var memory = account.reserve();
        memory.requireOpen();
        try {
            method.rpc.callUnary(request, call.chargedTo(memory)).whenComplete((response, failure) -> {
                memory.close();
                open.complete(response, failure);
            });
        } catch (RuntimeException rejection) {
            memory.close();
            throw rejection;
        }
    }

    private long nanos(PipelineCall request) {
        long millis = Integer.toUnsignedLong(request.getTimeoutMillis());
        return millis == 0 ? settings.get().defaultDeadline().toNanos() : Math.min(millis * 1_000_000, maxNanos);
    }
}
