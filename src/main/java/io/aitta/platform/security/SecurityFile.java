package io.aitta.platform.security;

import io.aitta.common.ByteOrderMark;
import io.aitta.platform.config.ConfigException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;

/** Reads the files of this package. Throws a {@link ConfigException} that names the file if it is invalid. */
final class SecurityFile {
    private static final long MAX_BYTES = 1 << 20;

    private SecurityFile() {}

    /**
     * Reads a whole file.
     *
     * @param kind what the file is, for error messages, such as {@code token file}
     */
    static byte[] read(Path file, String kind) {
        try {
            if (Files.size(file) > MAX_BYTES) {
                throw new ConfigException(file + ": a " + kind + " has at most " + MAX_BYTES + " bytes");
            }
            return Files.readAllBytes(file);
        } catch (IOException failure) {
            throw new ConfigException("the " + kind + " " + file + " cannot be read: " + failure, failure);
        }
    }

    static List<String> lines(Path file, String kind) {
        return new String(read(file, kind), StandardCharsets.UTF_8).lines().toList();
    }

    /**
     * Passes each line to {@code reader}, skipping lines that are blank or start with #.
     *
     * @param file the file's name, for error messages
     * @param reader throws an {@link IllegalArgumentException} if the line is invalid; the error then has the line's
     *     number
     */
    static void forEachEntry(List<String> lines, String file, Consumer<String> reader) {
        for (int i = 0; i < lines.size(); i++) {
            String line = ByteOrderMark.strip(lines.get(i)).strip();
            if (!line.isEmpty() && !line.startsWith("#")) {
                try {
                    reader.accept(line);
                } catch (IllegalArgumentException | com.typesafe.config.ConfigException wrong) {
                    throw new ConfigException(file + ":" + (i + 1) + ": " + wrong.getMessage(), wrong);
                }
            }
        }
    }
}
