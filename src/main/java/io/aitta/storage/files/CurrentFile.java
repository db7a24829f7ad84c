package io.aitta.storage.files;

import static java.util.Objects.requireNonNull;

import io.aitta.config.DurableFile;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * RocksDB's file {@code CURRENT}, which has the name of the manifest. It cannot be one of the {@link LiveFiles}, because
 * RocksDB replaces it with each new manifest. The numbers of manifests only grow, so the file is intact if it names a
 * manifest that is no older than one that was live before. Not thread-safe.
 */
public final class CurrentFile {
    private static final Pattern MANIFEST = Pattern.compile("MANIFEST-([0-9]{1,18})\n");

    private final Path path;
    private String content = "";

    public CurrentFile(Path storeDirectory) {
        path = storeDirectory.resolve("CURRENT");
    }

    /** Remembers the manifest among the store's live files, and returns these files. */
    public List<Path> noteManifest(List<Path> liveFiles) {
        liveFiles.stream()
                .map(file -> file.getFileName() + "\n")
                .filter(line -> line.startsWith("MANIFEST-"))
                .forEach(line -> content = line);
        return liveFiles;
    }

    /** The file's path if it is lost. */
    public Optional<Path> findLost() throws IOException {
        try {
            boolean isIntact = numberIn(Files.readString(path, StandardCharsets.ISO_8859_1)) >= numberIn(content);
            return isIntact ? Optional.empty() : Optional.of(path);
        } catch (NoSuchFileException | AccessDeniedException e) {
            return Optional.of(path);
        }
    }

    private static long numberIn(String line) {
        var match = MANIFEST.matcher(line);
        return match.matches() ? Long.parseLong(match.group(1)) : -1;
    }

    /** Writes the file again if it is lost. The store must be closed. */
    public void restore() throws IOException {
        if (findLost().isPresent()) {
            DurableFile.createDirectories(requireNonNull(path.getParent()));
            DurableFile.replace(path, content.getBytes(StandardCharsets.ISO_8859_1));
        }
    }
}
