package io.aitta.config;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * Remembers the content of the small files of a running node, such as its identity and its topology, so that the node
 * can write them again if another program deletes or changes them. {@link DurableFile#replace} writes a tracked file
 * through this class, so no write of the node is mistaken for such a change. The node must not delete or rename a
 * tracked file before {@link #close}. Thread-safe; every method may block on the disk.
 */
public final class MetadataFiles implements AutoCloseable {
    private static final Map<Path, MetadataFiles> TRACKERS = new ConcurrentHashMap<>();

    private final List<Path> files;

    @GuardedBy("this")
    private final Map<Path, byte[]> contents = new HashMap<>();

    /** The modification time at which each file last had the right content. It saves reading a large topology. */
    @GuardedBy("this")
    private final Map<Path, FileTime> verified = new HashMap<>();

    /** @param files in the order in which to restore them. They need not exist yet, and nobody may be writing them */
    public MetadataFiles(List<Path> files) throws IOException {
        this.files = List.copyOf(files);
        for (Path file : files) {
            if (Files.exists(file)) {
                contents.put(file, Files.readAllBytes(file));
            }
        }
        files.forEach(file -> TRACKERS.put(file, this));
    }

    /** Null if the file is not tracked. */
    static @Nullable MetadataFiles trackerOf(Path file) {
        return TRACKERS.get(file);
    }

    synchronized void replace(Path file, byte[] content) throws IOException {
        try {
            DurableFile.write(file, content);
        } catch (IOException e) {
            // If only the fsync of the directory has failed, the file has been replaced.
            if (Files.isReadable(file) && Arrays.equals(Files.readAllBytes(file), content)) {
                contents.put(file, content);
            }
            throw e;
        }
        contents.put(file, content);
    }

    /** The files that are missing, or differ from what the node has written. */
    public synchronized List<Path> findLost() throws IOException {
        var lost = new ArrayList<Path>();
        for (Path file : files) {
            if (contents.containsKey(file) && !isIntact(file)) {
                lost.add(file);
            }
        }
        return lost;
    }

    @GuardedBy("this")
    private boolean isIntact(Path file) throws IOException {
        try {
            var modified = Files.getLastModifiedTime(file);
            if (!modified.equals(verified.get(file)) && !Arrays.equals(Files.readAllBytes(file), contents.get(file))) {
                return false;
            }
            verified.put(file, modified);
            return true;
        } catch (NoSuchFileException | AccessDeniedException e) {
            return false;
        }
    }

    /** Writes the lost files again. Their directory must exist. */
    public synchronized void restore() throws IOException {
        for (Path file : findLost()) {
            DurableFile.write(file, requireNonNull(contents.get(file)));
        }
    }

    @Override
    public void close() {
        files.forEach(file -> TRACKERS.remove(file, this));
    }
}
