package io.aitta.storage.files;

import static java.util.Objects.requireNonNull;

import io.aitta.config.DurableFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.Arrays;
import java.util.Objects;
import java.util.regex.Pattern;

/**
 * An open descriptor of a file, which keeps the content on disk after the file has lost its name. The descriptor also
 * sees what the file's owner writes after that. Not thread-safe.
 */
final class PinnedFile implements AutoCloseable {
    /** No file of the store or the journal begins with this many zeros. */
    private static final int HEAD_BYTES = 64;

    /** Segments, SST files and RocksDB's manifest never change their first {@link #FIXED_BYTES}. */
    private static final Pattern APPEND_ONLY = Pattern.compile(".*\\.(seg|log|sst)|MANIFEST-[0-9]+");

    private static final int FIXED_BYTES = 16;

    private final Path path;
    private final FileChannel channel;

    /** The first bytes of the file; empty if its owner may rewrite them. */
    private final byte[] fixedHead;

    /** The attributes at the last check. Their file key identifies the inode, and never changes. */
    private BasicFileAttributes seen;

    /** @param source {@code path}, or the link to another descriptor of the file */
    PinnedFile(Path path, Path source) throws IOException {
        this.path = path;
        seen = Files.readAttributes(source, BasicFileAttributes.class);
        channel = FileChannel.open(source);
        boolean isAppendOnly =
                APPEND_ONLY.matcher(String.valueOf(path.getFileName())).matches();
        try {
            fixedHead = isAppendOnly && seen.size() >= FIXED_BYTES ? Arrays.copyOf(head(), FIXED_BYTES) : new byte[0];
        } catch (IOException e) {
            channel.close();
            throw e;
        }
    }

    /**
     * Whether the path still names this file, and the file has not been overwritten. False if access is denied, because the path
     * may then name another user's copy.
     */
    boolean isIntact() throws IOException {
        BasicFileAttributes now;
        try {
            now = Files.readAttributes(path, BasicFileAttributes.class);
        } catch (NoSuchFileException | AccessDeniedException e) {
            return false;
        }
        boolean isModified =
                now.size() != seen.size() || !now.lastModifiedTime().equals(seen.lastModifiedTime());
        if (!Objects.equals(now.fileKey(), seen.fileKey()) || isModified && isOverwritten()) {
            return false;
        }
        seen = now;
        return true;
    }

    /**
     * Whether the file was overwritten in place or truncated, as by logrotate's {@code copytruncate} or by {@code echo >}. The
     * size does not show that, because the owner's next write extends the file again, with a hole.
     */
    boolean isOverwritten() throws IOException {
        byte[] head = head();
        boolean isBlank = (head[0] == 0 || head[0] == '\n')
                && Arrays.equals(head, 1, HEAD_BYTES, new byte[HEAD_BYTES], 1, HEAD_BYTES);
        return isBlank || !Arrays.equals(head, 0, fixedHead.length, fixedHead, 0, fixedHead.length);
    }

    private byte[] head() throws IOException {
        var head = new byte[HEAD_BYTES];
        channel.read(ByteBuffer.wrap(head), 0);
        return head;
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
