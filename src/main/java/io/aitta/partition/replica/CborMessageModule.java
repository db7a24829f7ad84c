package io.aitta.partition.replica;

import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.annotation.JsonTypeInfo;
import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.databind.DeserializationContext;
import com.fasterxml.jackson.databind.JsonDeserializer;
import com.fasterxml.jackson.databind.JsonSerializer;
import com.fasterxml.jackson.databind.SerializerProvider;
import com.fasterxml.jackson.databind.annotation.JsonDeserialize;
import com.fasterxml.jackson.databind.annotation.JsonSerialize;
import com.fasterxml.jackson.databind.module.SimpleModule;
import com.fasterxml.jackson.databind.util.StdConverter;
import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.Value;
import io.aitta.orchestrator.reconciler.ReplicaCommand;
import io.aitta.orchestrator.topology.NodeInfo;
import io.aitta.partition.replica.PartitionAccess.BulkReply;
import io.aitta.partition.replica.PartitionAccess.ReadLevel;
import io.aitta.partition.replica.PartitionAccess.WriteReply;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Broadcast;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.NodeRecord;
import io.aitta.proto.record.v1.StoredChanges;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.ValueType;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;

/**
 * Tells Jackson how to write the types of {@link io.aitta.node.config.CborMessage messages between nodes} that are not
 * plain records. application.conf loads it.
 */
public final class CborMessageModule extends SimpleModule {
    private static final long serialVersionUID = 1;

    /** Written with the name of its class. */
    @JsonTypeInfo(use = JsonTypeInfo.Id.NAME)
    private interface OneOfSeveral {}

    /** Written without the names of its fields, because one message may have thousands of them. */
    @JsonFormat(shape = JsonFormat.Shape.ARRAY)
    private interface Compact {}

    /** The times of a request. Each node has its own monotonic clock, so they are sent as differences from now. */
    private interface Timed {
        @JsonSerialize(converter = FromClock.class)
        @JsonDeserialize(converter = ToClock.class)
        long sinceNanos();

        @JsonSerialize(converter = FromClock.class)
        @JsonDeserialize(converter = ToClock.class)
        long deadlineNanos();
    }

    private static final class FromClock extends StdConverter<Long, Long> {
        @Override
        public Long convert(Long nanos) {
            return nanos - System.nanoTime();
        }
    }

    private static final class ToClock extends StdConverter<Long, Long> {
        @Override
        public Long convert(Long difference) {
            return System.nanoTime() + difference;
        }
    }

    private interface Reader<T> {
        T read(byte[] bytes) throws IOException;
    }

    public CborMessageModule() {
        addBytes(ByteString.class, ByteString::toByteArray, UnsafeByteOperations::unsafeWrap);
        addBytes(ApplyStateRecord.class, MessageLite::toByteArray, ApplyStateRecord::parseFrom);
        addBytes(StoredChanges.class, MessageLite::toByteArray, StoredChanges::parseFrom);
        addBytes(GetOperation.class, MessageLite::toByteArray, GetOperation::parseFrom);
        addBytes(Broadcast.class, MessageLite::toByteArray, Broadcast::parseFrom);
        addBytes(GetOutcome.class, MessageLite::toByteArray, GetOutcome::parseFrom);
        addBytes(TableOptions.class, MessageLite::toByteArray, TableOptions::parseFrom);
        addBytes(
                NodeInfo.class,
                node -> node.record().toByteArray(),
                bytes -> new NodeInfo(NodeRecord.parseFrom(bytes)));
        setMixInAnnotation(Replica.Request.class, Timed.class);
        setMixInAnnotation(Replica.Outcomes.class, Compact.class);
        setMixInAnnotation(Replica.Range.class, Compact.class);
        for (var type :
                List.of(ReadLevel.class, ReplicaCommand.class, WriteReply.class, Query.class, BulkReply.class)) {
            setMixInAnnotation(type, OneOfSeveral.class);
            registerRecords(type);
        }
        addSerializer(ReplicaStore.Page.class, new PageSerializer());
        addDeserializer(ReplicaStore.Page.class, new PageDeserializer());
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

    /**
     * Writes a page of a scan as one array: first {@code next}, then seven values for each row. The names of fields would need more
     * space than most rows, and writing and reading each row as an object of its own would make scans slower.
     */
    private static final class PageSerializer extends JsonSerializer<ReplicaStore.Page> {
        @Override
        public void serialize(ReplicaStore.Page page, JsonGenerator out, SerializerProvider all) throws IOException {
            out.writeStartArray();
            write(page.next(), out);
            for (var row : page.rows()) {
                write(row.key(), out);
                write(row.field(), out);
                out.writeBinary(row.value().bytes());
                out.writeNumber(row.value().version());
                out.writeNumber(row.value().expiresAtMillis());
                out.writeNumber(row.value().fields());
                out.writeNumber(row.value().type().getNumber());
            }
            out.writeEndArray();
        }

        private static void write(ByteString bytes, JsonGenerator out) throws IOException {
            if (bytes == null) {
                out.writeNull();
            } else {
                out.writeBinary(bytes.toByteArray());
            }
        }
    }

    private static final class PageDeserializer extends JsonDeserializer<ReplicaStore.Page> {
        @Override
        public ReplicaStore.Page deserialize(JsonParser in, DeserializationContext context) throws IOException {
            in.nextToken();
            var next = read(in);
            var rows = new ArrayList<ReplicaStore.Row>();
            while (in.nextToken() != JsonToken.END_ARRAY) {
                var key = read(in);
                in.nextToken();
                var field = read(in);
                in.nextToken();
                var value = new Value(
                        in.getBinaryValue(),
                        in.nextLongValue(0),
                        in.nextLongValue(0),
                        in.nextLongValue(0),
                        ValueType.forNumber(in.nextIntValue(0)));
                rows.add(new ReplicaStore.Row(key, field, value));
            }
            return new ReplicaStore.Page(rows, next);
        }

        private static ByteString read(JsonParser in) throws IOException {
            return in.currentToken() == JsonToken.VALUE_NULL
                    ? null
                    : UnsafeByteOperations.unsafeWrap(in.getBinaryValue());
        }
    }
}
