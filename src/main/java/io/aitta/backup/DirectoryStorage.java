package io.aitta.backup;

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.TRUNCATE_EXISTING;
import static java.nio.file.StandardOpenOption.WRITE;
import static java.util.Objects.requireNonNull;

import io.aitta.config.DataDirectory;
import io.aitta.config.Directories;
import io.aitta.config.DurableFile;
import io.aitta.config.FileLocks;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * Stores backups in a local directory. Checking that a name is free and creating the file are two steps, so files must
 * only be created while a {@link #lock} is held.
 */
record DirectoryStorage(Path root) implements BackupStorage {
    DirectoryStorage {
        root = root.toAbsolutePath().normalize();
    }

    @Override
    public String locate(String name) {
        return root.resolve(name).toString();
    }

    @Override
    public List<String> list(String directory) throws IOException {
        if (!Files.isDirectory(root.resolve(directory))) {
            return List.of();
        }
        try (var children = Files.list(root.resolve(directory))) {
            return children.map(child -> child.getFileName().toString()).toList();
        }
    }

    @Override
    public boolean exists(String name) {
        return Files.exists(root.resolve(name));
    }

    @Override
    public InputStream read(String name) throws IOException {
        return Files.newInputStream(root.resolve(name));
    }

    @Override
    public Upload create(String name) throws IOException {
        Path file = root.resolve(name);
        Path part = root.resolve(name + ".part");
        Files.createDirectories(file.getParent(), DataDirectory.OF_OWNER);
        var out = FileChannel.open(part, CREATE, WRITE, TRUNCATE_EXISTING);
        return new Upload() {
            @Override
            public void write(byte[] bytes) throws IOException {
                var buffer = ByteBuffer.wrap(bytes);
                while (buffer.hasRemaining()) {
                    out.write(buffer);
                }
            }

            @Override
            public boolean commit() throws IOException {
                if (Files.exists(file)) {
                    return false;
                }
                out.force(true);
                DurableFile.rename(part, file);
                // The directories above it may be new too.
                for (Path below = parentOf(file); !below.equals(root); below = parentOf(below)) {
                    DurableFile.syncParent(below);
                }
                return true;
            }

            @Override
            public void close() throws IOException {
                out.close();
                Files.deleteIfExists(part);
            }
        };
    }

    @Override
    public void delete(String name) throws IOException {
        Path file = root.resolve(name);
        Files.deleteIfExists(file);
        DurableFile.syncParent(file);
    }

    /** The parent of a path below the root. */
    private static Path parentOf(Path path) {
        return requireNonNull(path.getParent());
    }

    @Override
    public void deleteDirectory(String name) throws IOException {
        try {
            Directories.delete(root.resolve(name));
        } catch (UncheckedIOException e) {
            throw e.getCause();
        }
    }

    /**
     * Does nothing: the next attempt to create a file overwrites the {@code .part} file that an earlier attempt has
     * left.
     */
    @Override
    public void abortUploads(String directory) {}

    /** Creates the directory if it does not exist. */
    @Override
    public Optional<Closeable> lock(String name) throws IOException {
        Files.createDirectories(root, DataDirectory.OF_OWNER);
        return Optional.of(FileLocks.lock(
                root.resolve(name),
                byThisProcess ->
                        new BackupException("another backup is being made in '" + root + "'; wait for its end")));
    }

    @Override
    public void close() {}

    /** Some network file systems report no sizes. */
    @Override
    public OptionalLong freeBytes() {
        var directory = root.toFile();
        return directory.getTotalSpace() == 0 ? OptionalLong.empty() : OptionalLong.of(directory.getUsableSpace());
    }
}
