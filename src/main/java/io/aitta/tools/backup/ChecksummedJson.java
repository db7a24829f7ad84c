package io.aitta.tools.backup;

import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.DeserializationContext;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonDeserializer;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.JsonSerializer;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.SerializerProvider;
import com.fasterxml.jackson.databind.exc.ValueInstantiationException;
import com.fasterxml.jackson.databind.module.SimpleModule;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.datatype.jdk8.Jdk8Module;
import com.google.protobuf.Message;
import com.google.protobuf.util.JsonFormat;
import io.aitta.common.Exceptions;
import io.aitta.proto.v1.BackupBegin;
import io.aitta.proto.v1.BackupEnd;
import io.aitta.proto.v1.StoredScript;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.User;
import io.aitta.tools.backup.BackupException.Corrupt;
import io.aitta.tools.backup.BackupException.UploadLost;
import io.aitta.tools.backup.legacy.Format4;
import java.io.CharConversionException;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.util.zip.CRC32C;

/** A JSON file with the version of its format and a checksum: {@code {"format":5,"crc32c":"..","content":{..}}}. */
final class ChecksummedJson {
    private static final ObjectMapper MAPPER = new ObjectMapper()
            .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
            .registerModule(new Jdk8Module())
            .registerModule(new SimpleModule()
                    .addSerializer(Message.class, new MessageWriter())
                    .addDeserializer(TableOptions.class, new MessageReader<>(TableOptions.getDefaultInstance()))
                    .addDeserializer(BackupBegin.class, new MessageReader<>(BackupBegin.getDefaultInstance()))
                    .addDeserializer(BackupEnd.class, new MessageReader<>(BackupEnd.getDefaultInstance()))
                    .addDeserializer(User.class, new MessageReader<>(User.getDefaultInstance()))
                    .addDeserializer(StoredScript.class, new MessageReader<>(StoredScript.getDefaultInstance())));

    /**
     * Writes a protobuf message in protobuf's JSON mapping, so that a backup has all of the message's fields without
     * this code listing them.
     */
    private static final class MessageWriter extends JsonSerializer<Message> {
        @Override
        public void serialize(Message message, JsonGenerator out, SerializerProvider unused) throws IOException {
            out.writeTree(MAPPER.readTree(JsonFormat.printer().print(message)));
        }
    }

    private static final class MessageReader<M extends Message> extends JsonDeserializer<M> {
        private final M empty;

        MessageReader(M empty) {
            this.empty = empty;
        }

        @Override
        @SuppressWarnings("unchecked")
        public M deserialize(JsonParser in, DeserializationContext context) throws IOException {
            var message = empty.newBuilderForType();
            JsonFormat.parser().merge(context.readTree(in).toString(), message);
            return (M) message.build();
        }
    }

    /** Changes the content of a file before it is decoded. */
    @FunctionalInterface
    interface Conversion {
        void apply(ObjectNode content) throws IOException;
    }

    private ChecksummedJson() {}

    /** Returns false, and changes nothing, if the file exists. */
    static boolean create(BackupStorage storage, String name, Object content) throws IOException {
        JsonNode tree = MAPPER.valueToTree(content);
        var whole = MAPPER.createObjectNode();
        whole.put("format", BackupFormat.NUMBER);
        whole.put("crc32c", checksum(tree));
        whole.set("content", tree);
        return UploadLost.retrying(() -> {
            try (var upload = storage.create(name)) {
                upload.write(MAPPER.writerWithDefaultPrettyPrinter().writeValueAsBytes(whole));
                return upload.commit();
            }
        });
    }

    /** @throws Corrupt if the file is missing or corrupt */
    static <T> T read(BackupStorage storage, String name, Class<T> type) throws IOException {
        return read(storage, name, type, content -> {});
    }

    /** @throws Corrupt if the file is missing or corrupt */
    static <T> T read(BackupStorage storage, String name, Class<T> type, Conversion conversion) throws IOException {
        String file = storage.locate(name);
        try (var in = storage.read(name)) {
            JsonNode whole = MAPPER.readTree(in);
            int format = whole.path("format").asInt();
            if (format != BackupFormat.NUMBER && format != Format4.NUMBER) {
                throw new Corrupt("'" + file + "' has format " + format + ", which this release does not know");
            }
            JsonNode content = whole.path("content");
            if (!checksum(content).equals(whole.path("crc32c").asText())) {
                throw new Corrupt("'" + file + "' is corrupt: its checksum is wrong");
            }
            if (!(content instanceof ObjectNode object)) {
                throw new Corrupt("'" + file + "' is corrupt: it has no content");
            }
            conversion.apply(object);
            return MAPPER.treeToValue(content, type);
        } catch (NoSuchFileException e) {
            throw new Corrupt("'" + file + "' is missing", e);
        } catch (JsonProcessingException e) {
            throw new Corrupt("'" + file + "' is corrupt: " + problemOf(e), e);
        } catch (CharConversionException e) {
            throw new Corrupt("'" + file + "' is corrupt: " + e.getMessage(), e);
        }
    }

    /** The message of a failure to decode, without Jackson's names of classes and positions. */
    static String problemOf(IOException failure) {
        if (failure instanceof ValueInstantiationException
                && failure.getCause() instanceof IllegalArgumentException invalid) {
            return Exceptions.messageOf(invalid);
        }
        return failure instanceof JsonProcessingException json
                ? json.getOriginalMessage()
                : Exceptions.messageOf(failure);
    }

    /** Encodes content as plain JSON, without format and checksum, for a file that has a checksum of its own. */
    static byte[] encode(Object content) throws IOException {
        return MAPPER.writeValueAsBytes(content);
    }

    static <T> T decode(byte[] json, Class<T> type) throws IOException {
        return MAPPER.readValue(json, type);
    }

    private static String checksum(JsonNode content) throws JsonProcessingException {
        var crc = new CRC32C();
        crc.update(MAPPER.writeValueAsBytes(content));
        return Long.toHexString(crc.getValue());
    }
}
