package io.aitta.client.transport;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.PipelineCall;
import io.aitta.proto.v1.PipelineResult;
import io.grpc.MethodDescriptor;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * The fields of one key operation of {@code aitta.v1.Kv} that the client sets and reads in the same way for all.
 *
 * @param consistency the request's consistency field. For a write method, this and {@code maxStaleness} are null
 * @param call the field of {@link PipelineCall} for the request, which has the name of the method; null if the method
 *     cannot be used in streaming sessions
 * @param response the field of {@link PipelineResult} for the response; null if {@code call} is null
 */
public record KvMethod(
        ProtoField header,
        ProtoField table,
        @Nullable FieldDescriptor consistency,
        @Nullable FieldDescriptor maxStaleness,
        ProtoField responseHeader,
        @Nullable ProtoField call,
        @Nullable ProtoField response) {
    private static final Map<MethodDescriptor<?, ?>, KvMethod> ALL = new ConcurrentHashMap<>();

    /** Returns the fields of a key operation; null for any other method. */
    public static @Nullable KvMethod of(MethodDescriptor<?, ?> method) {
        KvMethod known = ALL.get(method);
        return known != null || !isKeyOperation(method) ? known : ALL.computeIfAbsent(method, KvMethod::find);
    }

    /** The key operations are the methods of the Kv service with a header. GetTime, for example, has none. */
    private static boolean isKeyOperation(MethodDescriptor<?, ?> method) {
        return KvGrpc.SERVICE_NAME.equals(method.getServiceName())
                && prototype(method.getRequestMarshaller())
                                .getDescriptorForType()
                                .findFieldByName("header")
                        != null;
    }

    private static KvMethod find(MethodDescriptor<?, ?> method) {
        var request = prototype(method.getRequestMarshaller());
        String name = PipelineCall.getDescriptor().getFields().stream()
                .filter(field -> field.getJsonName().equalsIgnoreCase(method.getBareMethodName()))
                .map(FieldDescriptor::getName)
                .findFirst()
                .orElse("");
        return new KvMethod(
                requireNonNull(ProtoField.of(request, "header")),
                requireNonNull(ProtoField.of(request, "table")),
                request.getDescriptorForType().findFieldByName("consistency"),
                request.getDescriptorForType().findFieldByName("max_staleness_millis"),
                requireNonNull(ProtoField.of(prototype(method.getResponseMarshaller()), "header")),
                ProtoField.of(PipelineCall.getDefaultInstance(), name),
                ProtoField.of(PipelineResult.getDefaultInstance(), name));
    }

    private static Message prototype(MethodDescriptor.Marshaller<?> marshaller) {
        return (Message) ((MethodDescriptor.PrototypeMarshaller<?>) marshaller).getMessagePrototype();
    }
}
