package io.aitta.client.transport;

import com.google.protobuf.Descriptors.FieldDescriptor;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.PipelineAnswer;
import io.aitta.proto.v1.PipelineCall;
import io.grpc.MethodDescriptor;
import io.grpc.protobuf.ProtoMethodDescriptorSupplier;
import java.util.IdentityHashMap;
import java.util.Map;

/**
 * The fields of one method of {@code aitta.v1.Kv} that the client sets and reads in the same way for every method.
 *
 * @param consistency null for a write, and so is {@code maxStaleness}
 * @param call the field of {@link PipelineCall} for the request, which has the name of the method; null if the method cannot be
 *     used in streaming sessions
 * @param answer the field of {@link PipelineAnswer} for the response; null if {@code call} is null
 */
public record KvMethod(
        FieldDescriptor header,
        FieldDescriptor table,
        FieldDescriptor consistency,
        FieldDescriptor maxStaleness,
        FieldDescriptor responseHeader,
        FieldDescriptor call,
        FieldDescriptor answer) {
    private static final Map<MethodDescriptor<?, ?>, KvMethod> ALL = new IdentityHashMap<>();

    static {
        for (MethodDescriptor<?, ?> method : KvGrpc.getServiceDescriptor().getMethods()) {
            var schema = ((ProtoMethodDescriptorSupplier) method.getSchemaDescriptor()).getMethodDescriptor();
            var request = schema.getInputType();
            var call = PipelineCall.getDescriptor().getFields().stream()
                    .filter(field -> field.getJsonName().equalsIgnoreCase(method.getBareMethodName()))
                    .findFirst();
            ALL.put(
                    method,
                    new KvMethod(
                            request.findFieldByName("header"),
                            request.findFieldByName("table"),
                            request.findFieldByName("consistency"),
                            request.findFieldByName("max_staleness_millis"),
                            schema.getOutputType().findFieldByName("header"),
                            call.orElse(null),
                            call.map(field -> PipelineAnswer.getDescriptor().findFieldByName(field.getName()))
                                    .orElse(null)));
        }
    }

    /** Returns null for a method of another service. */
    public static KvMethod of(MethodDescriptor<?, ?> method) {
        return ALL.get(method);
    }
}
