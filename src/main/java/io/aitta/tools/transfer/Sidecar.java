package io.aitta.tools.transfer;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.platform.config.DurableFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/** A JSON file next to the data that stores the progress of a transfer. */
public record Sidecar<T>(Path file, Class<T> type) {
    private static final ObjectMapper MAPPER =
            new ObjectMapper().disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES);

    /** Returns the stored progress; empty if there is none. */
    public Optional<T> read() throws IOException {
        if (!Files.exists(file)) {
            return Optional.empty();
        }
        T progress;
        try {
            progress = MAPPER.readValue(Files.readAllBytes(file), type);
        } catch (JsonProcessingException e) {
            progress = null;
        }
        if (progress == null) {
            throw corrupt();
        }
        return Optional.of(progress);
    }

    IOException corrupt() {
        return new IOException("'" + file + "' is corrupt; delete it and start again");
    }

    public void write(T progress) throws IOException {
        DurableFile.replace(file, MAPPER.writeValueAsBytes(progress));
    }

    public void delete() throws IOException {
        Files.deleteIfExists(file);
    }
}
