package io.aitta.api.grpc;

import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.common.Release;
import io.aitta.proto.v1.ErrorReason;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Rejects requests with fields of a newer release, as the HTTP API does. If this node ignored such a field, or forwarded
 * it to a primary that knows it, the effect of a request would depend on its route during an upgrade. Thread-safe.
 */
final class UnknownFields {
    private static final Map<Descriptor, List<FieldDescriptor>> NESTED = new ConcurrentHashMap<>();

    private UnknownFields() {}

    /** @throws ApiException if the message, or any message in it, has an unknown field */
    static void reject(Message message) {
        Descriptor type = message.getDescriptorForType();
        if (message.getUnknownFields().getSerializedSize() > 0) {
            int number = message.getUnknownFields().asMap().keySet().iterator().next();
            throw ApiException.of(
                    ErrorReason.BAD_FIELD,
                    "this node runs release " + Release.CURRENT.name() + ", whose " + type.getName() + " has no field "
                            + number + " of this type; leave it out until the cluster is upgraded");
        }
        for (FieldDescriptor field : NESTED.computeIfAbsent(type, UnknownFields::nestedIn)) {
            if (field.isRepeated()) {
                for (Object element : (List<?>) message.getField(field)) {
                    reject((Message) element);
                }
            } else if (message.hasField(field)) {
                reject((Message) message.getField(field));
            }
        }
    }

    private static List<FieldDescriptor> nestedIn(Descriptor type) {
        return type.getFields().stream()
                .filter(field -> field.getJavaType() == FieldDescriptor.JavaType.MESSAGE)
                .toList();
    }
}
