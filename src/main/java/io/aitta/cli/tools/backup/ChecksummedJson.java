package io.aitta.cli.tools.backup;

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
import com.fasterxml.jackson.databind.module.SimpleModule;
import com.google.protobuf.util.JsonFormat;
import io.aitta.cli.tools.backup.BackupException.Corrupt;
import io.aitta.config.DurableFile;
import io.aitta.proto.v1.TableOptions;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.zip.CRC32C;

/**
 * A small JSON file with the version of its format and a checksum: {@code {"format":3,"crc32c":"..","content":{..}}}.
 * Writing is atomic: there is never a half-written file.
 */
final class ChecksummedJson {
    private static final int FORMAT = 3;
    private static final ObjectMapper MAPPER = new ObjectMapper()
            .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
            .registerModule(new SimpleModule()
                    .addSerializer(TableOptions.class, new OptionsWriter())
                    .addDeserializer(TableOptions.class, new OptionsReader()));

    /** Protobuf prints the options, so that a backup has every one without naming it. */
    private static final class OptionsWriter extends JsonSerializer<TableOptions> {
        @Override
        public void serialize(TableOptions options, JsonGenerator out, SerializerProvider unused) throws IOException {
            out.writeTree(MAPPER.readTree(JsonFormat.printer().print(options)));
        }
    }

    private static final class OptionsReader extends JsonDeserializer<TableOptions> {
        @Override
        public TableOptions deserialize(JsonParser in, DeserializationContext context) throws IOException {
            var options = TableOptions.newBuilder();
            JsonFormat.parser().merge(context.readTree(in).toString(), options);
            return options.build();
        }
    }

    private ChecksummedJson() {}

    static void write(Path file, Object content) throws IOException {
        JsonNode tree = MAPPER.valueToTree(content);
        var whole = MAPPER.createObjectNode();
        whole.put("format", FORMAT);
        whole.put("crc32c", checksum(tree));
        whole.set("content", tree);
        DurableFile.replace(file, MAPPER.writerWithDefaultPrettyPrinter().writeValueAsBytes(whole));
    }

    /** @throws Corrupt if the file is missing or corrupt */
    static <T> T read(Path file, Class<T> type) throws IOException {
        try {
            JsonNode whole = MAPPER.readTree(Files.readAllBytes(file));
            int format = whole.path("format").asInt();
            if (format != FORMAT) {
                throw new Corrupt("'" + file + "' has format " + format + "; this release knows " + FORMAT);
            }
            JsonNode content = whole.path("content");
            if (!checksum(content).equals(whole.path("crc32c").asText())) {
                throw new Corrupt("'" + file + "' is corrupt: its checksum is wrong");
            }
            return MAPPER.treeToValue(content, type);
        } catch (NoSuchFileException e) {
            throw new Corrupt("'" + file + "' is missing", e);
        } catch (JsonProcessingException e) {
            throw new Corrupt("'" + file + "' is corrupt: " + e.getOriginalMessage(), e);
        }
    }

    private static String checksum(JsonNode content) throws JsonProcessingException {
        var crc = new CRC32C();
        crc.update(MAPPER.writeValueAsBytes(content));
        return Long.toHexString(crc.getValue());
    }
}
