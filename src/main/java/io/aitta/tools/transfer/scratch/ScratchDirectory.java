package io.aitta.tools.transfer.scratch;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import io.aitta.platform.config.Directories;
import io.aitta.platform.config.FileLocks;
import io.aitta.platform.config.ResourceUnavailableException;
import io.aitta.platform.config.RocksDbLibrary;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The directory for a command's temporary database. It is locked while it is in use, so that a later command can
 * recognize and remove the directories of commands that were killed.
 */
public final class ScratchDirectory implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ScratchDirectory.class);
    private static final String PREFIX = "aitta-scratch-";
    private static final String LOCK = "lock";
    private static final String DATABASE = "partition";

    private final Path directory;
    private final FileChannel lock;

    /** A temporary directory cannot be used, or its files cannot be read or written. */
    public static final class Unusable extends UncheckedIOException {
        private static final long serialVersionUID = 1L;

        Unusable(Exception cause) {
            super(messageOf(cause), new IOException(messageOf(cause), cause));
        }

        public static String messageOf(Exception cause) {
            return "a temporary database has failed: " + cause + ". Choose another temporary directory with --temp-dir";
        }
    }

    private static final class InUse extends RuntimeException {
        private static final long serialVersionUID = 1L;
    }

    private ScratchDirectory(Path directory) throws IOException {
        this.directory = directory;
        this.lock = FileLocks.lock(directory.resolve(LOCK), byThisProcess -> new InUse());
    }

    /**
     * Creates an empty directory, and loads RocksDB.
     *
     * @throws Unusable if the temporary directory cannot be used
     */
    public static synchronized ScratchDirectory create(Path parent) {
        try {
            RocksDbLibrary.load(parent);
            var scratch = new ScratchDirectory(Files.createTempDirectory(parent, PREFIX));
            scratch.removeAbandonedSiblings();
            return scratch;
        } catch (IOException | ResourceUnavailableException e) {
            throw new Unusable(e);
        }
    }

    /** The directory for the database. It does not exist at first. */
    public Path database() {
        return directory.resolve(DATABASE);
    }

    private void removeAbandonedSiblings() {
        try (var siblings = Files.newDirectoryStream(directory.getParent(), PREFIX + "*")) {
            for (Path sibling : siblings) {
                removeIfAbandoned(sibling);
            }
        } catch (IOException e) {
            LOG.warn("The temporary files of earlier commands cannot be removed: {}", e.toString());
        }
    }

    private void removeIfAbandoned(Path sibling) throws IOException {
        try {
            // Skip a directory without a database: it may be so new that its owner has not locked it yet.
            if (Files.isDirectory(sibling, NOFOLLOW_LINKS)
                    && Files.getOwner(sibling, NOFOLLOW_LINKS).equals(Files.getOwner(directory))
                    && Files.exists(sibling.resolve(DATABASE))) {
                new ScratchDirectory(sibling).close();
            }
        } catch (InUse | NoSuchFileException ofARunningCommand) {
            LOG.debug("{} belongs to another command", sibling);
        }
    }

    /** Deletes the directory. */
    @Override
    public void close() throws IOException {
        // Another thread must not take the half-deleted directory for an abandoned one.
        synchronized (ScratchDirectory.class) {
            try (lock) {
                Directories.delete(directory);
            } catch (UncheckedIOException e) {
                throw e.getCause();
            }
        }
    }
}
