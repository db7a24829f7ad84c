package io.aitta.partition.agent;

import com.fasterxml.jackson.annotation.JsonTypeInfo;
import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.databind.DeserializationContext;
import com.fasterxml.jackson.databind.JsonDeserializer;
import com.fasterxml.jackson.databind.JsonSerializer;
import com.fasterxml.jackson.databind.SerializerProvider;
import com.fasterxml.jackson.databind.module.SimpleModule;
import com.google.protobuf.Any;
import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import com.google.protobuf.MessageLite;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.proto.record.v1.NodeQuery;
import io.aitta.proto.record.v1.NodeRecord;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.v1.TurnState;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.reconciler.ReplicaCommand;
import io.aitta.topology.rules.AdminRules;
import java.io.IOException;
import java.util.List;
import java.util.function.Function;

/**
 * Tells Jackson how to write the types in {@link io.aitta.platform.config.CborMessage administrative messages} that are not
 * plain records. application.conf loads it.
 */
public final class AdminMessageModule extends SimpleModule {
    private static final long serialVersionUID = 1;

    /** A Jackson mix-in for a polymorphic type: each value is written together with the name of its class. */
    @JsonTypeInfo(use = JsonTypeInfo.Id.NAME)
    private interface OneOfSeveral {}

    private interface Reader<T> {
        T read(byte[] bytes) throws IOException;
    }

    public AdminMessageModule() {
        addBytes(ByteString.class, ByteString::toByteArray, UnsafeByteOperations::unsafeWrap);
        addBytes(Message.class, command -> Any.pack(command).toByteArray(), AdminMessageModule::readCommand);
        addBytes(NodeQuery.class, MessageLite::toByteArray, NodeQuery::parseFrom);
        addBytes(NodeReport.class, MessageLite::toByteArray, NodeReport::parseFrom);
        addBytes(TurnState.class, MessageLite::toByteArray, TurnState::parseFrom);
        addBytes(
                NodeInfo.class,
                node -> node.record().toByteArray(),
                bytes -> new NodeInfo(NodeRecord.parseFrom(bytes)));
        setMixInAnnotation(ReplicaCommand.class, OneOfSeveral.class);
        registerRecords(ReplicaCommand.class);
    }

    private static Message readCommand(byte[] bytes) throws IOException {
        var packed = Any.parseFrom(bytes);
        return packed.unpack(AdminRules.types().stream()
                .filter(packed::is)
                .findFirst()
                .orElseThrow(() -> new IOException(packed.getTypeUrl() + " is no admin command")));
    }

    private void registerRecords(Class<?> type) {
        if (type.isSealed()) {
            List.of(type.getPermittedSubclasses()).forEach(this::registerRecords);
        } else {
            registerSubtypes(type);
        }
    }

    private <T> void addBytes(Class<T> type, Function<T, byte[]> toBytes, Reader<T> reader) {
        addSerializer(type, new JsonSerializer<T>() {
            @Override
            public void serialize(T value, JsonGenerator out, SerializerProvider all) throws IOException {
                out.writeBinary(toBytes.apply(value));
            }
        });
        addDeserializer(type, new JsonDeserializer<T>() {
            @Override
            public T deserialize(JsonParser in, DeserializationContext context) throws IOException {
                return reader.read(in.getBinaryValue());
            }
        });
    }
}
