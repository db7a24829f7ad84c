package io.aitta.storage.files;

import static java.util.Objects.requireNonNull;

import io.aitta.config.DurableFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.Arrays;
import java.util.Objects;

/**
 * An open descriptor of a file, which keeps the content on disk after the file has lost its name. The descriptor also
 * sees what the file's owner writes after that. Not thread-safe.
 */
final class PinnedFile implements AutoCloseable {
    /** No file of the store or the journal begins with this many zeros. */
    private static final int HEAD_BYTES = 64;

    private final Path path;
    private final FileChannel channel;

    /** The attributes at the last check. Their file key identifies the inode, and never changes. */
    private BasicFileAttributes seen;

    /** @param source {@code path}, or the link to another descriptor of the file */
    PinnedFile(Path path, Path source) throws IOException {
        this.path = path;
        seen = Files.readAttributes(source, BasicFileAttributes.class);
        channel = FileChannel.open(source);
    }

    /** Whether the path still names this file, and the file has not been emptied. */
    boolean isIntact() throws IOException {
        BasicFileAttributes now;
        try {
            now = Files.readAttributes(path, BasicFileAttributes.class);
        } catch (NoSuchFileException e) {
            return false;
        }
        boolean isModified =
                now.size() != seen.size() || !now.lastModifiedTime().equals(seen.lastModifiedTime());
        if (!Objects.equals(now.fileKey(), seen.fileKey()) || isModified && isEmptied()) {
            return false;
        }
        seen = now;
        return true;
    }

    /**
     * Whether the file was truncated to nothing, as by logrotate's {@code copytruncate}. The size does not show that,
     * because the owner's next write extends the file again, with a hole.
     */
    boolean isEmptied() throws IOException {
        var head = new byte[HEAD_BYTES];
        channel.read(ByteBuffer.wrap(head), 0);
        return Arrays.equals(head, new byte[HEAD_BYTES]);
    }

    Path path() {
        return path;
    }

    /** The size at the last check. */
    long bytes() {
        return seen.size();
    }

    /** Durably copies the content to the path. Another file at the path is kept as {@code replaced-NAME.bak}. */
    void restore() throws IOException {
        DurableFile.createDirectories(requireNonNull(path.getParent()));
        Path copy = path.resolveSibling("restoring");
        Files.deleteIfExists(copy);
        try (var out = FileChannel.open(copy, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            for (long at = 0; at < channel.size(); ) {
                at += channel.transferTo(at, channel.size() - at, out);
            }
            out.force(true);
        }
        if (Files.exists(path)) {
            DurableFile.rename(path, path.resolveSibling("replaced-" + path.getFileName() + ".bak"));
        }
        DurableFile.rename(copy, path);
    }

    @Override
    public void close() throws IOException {
        channel.close();
    }
}
