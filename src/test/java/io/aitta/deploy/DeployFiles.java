package io.aitta.deploy;

import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.dataformat.yaml.YAMLFactory;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.List;

/** Reads the files in deploy/. Duplicate keys throw. */
final class DeployFiles {
    static final Path DEPLOY = Path.of("deploy").toAbsolutePath();

    private static final ObjectMapper YAML =
            new ObjectMapper(new YAMLFactory()).enable(JsonParser.Feature.STRICT_DUPLICATE_DETECTION);

    private DeployFiles() {}

    /** Parses one YAML document. */
    static JsonNode tree(String text) {
        return documents(text).get(0);
    }

    static List<JsonNode> documents(String text) {
        try (var parser = YAML.createParser(text)) {
            return YAML.readValues(parser, JsonNode.class).readAll();
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }
}
