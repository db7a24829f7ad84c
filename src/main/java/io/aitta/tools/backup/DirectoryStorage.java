package io.aitta.tools.backup;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static java.nio.file.StandardOpenOption.CREATE_NEW;
import static java.nio.file.StandardOpenOption.WRITE;
import static java.util.Objects.requireNonNull;

import io.aitta.platform.config.Directories;
import io.aitta.platform.config.DurableFile;
import io.aitta.platform.config.FileLocks;
import io.aitta.platform.config.OwnerOnly;
import io.aitta.tools.backup.BackupException.Corrupt;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * Stores backups in a local directory. Checking that a name is free and creating the file are two steps, so files must
 * only be created while a {@link #lock} is held.
 *
 * <p>Others may be able to write to the directory, so no name and no symbolic link may lead out of it: see {@link #resolve}.
 */
record DirectoryStorage(Path root) implements BackupStorage {
    DirectoryStorage {
        root = root.toAbsolutePath().normalize();
    }

    @Override
    public String locate(String name) {
        return root.resolve(name).toString();
    }

    /** @throws Corrupt if the name leaves the root, or if any part of it is a symbolic link. The root itself may be a link */
    private Path resolve(String name) {
        Path path = root.resolve(name).normalize();
        if (!path.startsWith(root)) {
            throw new Corrupt("a file in '" + root + "' refers to '" + path + "', which is outside that directory");
        }
        for (Path part = path; !part.equals(root); part = parentOf(part)) {
            if (Files.isSymbolicLink(part)) {
                throw new Corrupt("'" + part + "' is a symbolic link, which could lead out of the backup's directory;"
                        + " delete the link, or replace it with the file or directory that it refers to");
            }
        }
        return path;
    }

    @Override
    public List<String> list(String directory) throws IOException {
        Path path = resolve(directory);
        if (!isDirectory(path)) {
            return List.of();
        }
        try (var children = Files.list(path)) {
            return children.map(child -> child.getFileName().toString()).toList();
        }
    }

    @Override
    public boolean exists(String name) throws IOException {
        return attributes(resolve(name)).isPresent();
    }

    private static boolean isDirectory(Path path) throws IOException {
        return attributes(path).filter(BasicFileAttributes::isDirectory).isPresent();
    }

    /** Empty if there is no such file. {@link Files#exists} would say so after any error, such as a timeout of NFS. */
    private static Optional<BasicFileAttributes> attributes(Path path) throws IOException {
        try {
            return Optional.of(Files.readAttributes(path, BasicFileAttributes.class));
        } catch (NoSuchFileException e) {
            return Optional.empty();
        } catch (FileSystemException e) {
            // ENOTDIR has no exception of its own.
            if (path.getParent() == null || isDirectory(path.getParent())) {
                throw e;
            }
            return Optional.empty();
        }
    }

    @Override
    public InputStream read(String name) throws IOException {
        Path file = resolve(name);
        // Opening a named pipe would block for ever.
        if (Files.readAttributes(file, BasicFileAttributes.class).isOther()) {
            throw new Corrupt("'" + file + "' is not a regular file");
        }
        return Files.newInputStream(file, NOFOLLOW_LINKS);
    }

    @Override
    public Upload create(String name) throws IOException {
        Path file = resolve(name);
        Path part = resolve(name + ".part");
        OwnerOnly.createDirectories(parentOf(file));
        // An existing file is not truncated, because it may be a hard link to a file elsewhere.
        Files.deleteIfExists(part);
        var out = OwnerOnly.open(part, CREATE_NEW, WRITE);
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
                if (attributes(file).isPresent()) {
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
        Path file = resolve(name);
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
            Directories.delete(resolve(name));
        } catch (UncheckedIOException e) {
            throw e.getCause();
        }
    }

    /**
     * Does nothing: the next attempt to create a file replaces the {@code .part} file that an earlier attempt has
     * left.
     */
    @Override
    public void abortUploads(String directory) {}

    /** Creates the directory if it does not exist. */
    @Override
    public Optional<Closeable> lock(String name) throws IOException {
        OwnerOnly.createDirectories(root);
        return Optional.of(FileLocks.lock(
                resolve(name),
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
