package io.aitta.platform.config;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;

/** Directory operations that {@link Files} lacks. */
public final class Directories {
    private Directories() {}

    /**
     * Deletes a directory with its content, if it exists. Symbolic links are deleted, not followed.
     *
     * @throws UncheckedIOException if something cannot be deleted
     */
    public static void delete(Path directory) {
        if (!Files.exists(directory)) {
            return;
        }
        try (var paths = Files.walk(directory)) {
            for (Path path : paths.sorted(Comparator.reverseOrder()).toList()) {
                Files.deleteIfExists(path);
            }
        } catch (IOException e) {
            throw new UncheckedIOException("the directory " + directory + " cannot be deleted: " + e, e);
        }
    }
}
