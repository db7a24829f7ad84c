package io.aitta.platform.config;

import static java.util.Objects.requireNonNull;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;

/**
 * Writes files that survive a power failure. A file is written under a temporary name, fsynced and then renamed, so
 * there is always either the old or the new version, and never a partial one.
 */
public final class DurableFile {
    private DurableFile() {}

    /** Writes a whole file. An existing one is replaced. */
    public static void replace(Path file, byte[] content) throws IOException {
        Path fresh = file.resolveSibling(file.getFileName() + ".new");
        try (var out = OwnerOnly.open(
                fresh, StandardOpenOption.CREATE, StandardOpenOption.WRITE, StandardOpenOption.TRUNCATE_EXISTING)) {
            var bytes = ByteBuffer.wrap(content);
            while (bytes.hasRemaining()) {
                out.write(bytes);
            }
            out.force(true);
        }
        rename(fresh, file);
    }

    /** Durably renames a file or directory within its parent. Its content must already be synced. */
    public static void rename(Path from, Path to) throws IOException {
        Files.move(from, to, StandardCopyOption.ATOMIC_MOVE);
        syncParent(to);
    }

    /** Creates a directory and its missing parents, for the owner only. Of a symbolic link, it creates the target. */
    public static void createDirectories(Path directory) throws IOException {
        if (Files.isSymbolicLink(directory) && Files.notExists(directory)) {
            createDirectories(directory.resolveSibling(Files.readSymbolicLink(directory)));
        } else if (!Files.isDirectory(directory)) {
            createDirectories(requireNonNull(directory.toAbsolutePath().getParent()));
            OwnerOnly.createDirectories(directory);
            syncParent(directory);
        }
    }

    /** Fsyncs the directory that contains a file or directory, so that its name is durable. */
    public static void syncParent(Path path) throws IOException {
        syncDirectory(requireNonNull(path.toAbsolutePath().getParent()));
    }

    /** Fsyncs a directory, so that the names of its new files are durable. */
    public static void syncDirectory(Path directory) throws IOException {
        try (var names = FileChannel.open(directory)) {
            names.force(true);
        }
    }
}
