package io.aitta.cli.tools.backup;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.cli.tools.backup.BackupException.Corrupt;
import io.aitta.config.DurableFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.zip.CRC32C;

/**
 * A small JSON file with the version of its format and a checksum: {@code {"format":1,"crc32c":"..","content":{..}}}.
 * Writing is atomic: there is never a half-written file.
 */
final class ChecksummedJson {
    private static final int FORMAT = 2;
    private static final ObjectMapper MAPPER =
            new ObjectMapper().disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES);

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
