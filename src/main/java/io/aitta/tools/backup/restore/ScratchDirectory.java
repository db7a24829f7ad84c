package io.aitta.tools.backup.restore;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import io.aitta.platform.config.Directories;
import io.aitta.platform.config.FileLocks;
import io.aitta.platform.config.ResourceUnavailableException;
import io.aitta.platform.config.RocksDbLibrary;
import io.aitta.tools.backup.BackupException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The directory for a restore's temporary database. It is locked while it is in use, so that a later restore can
 * recognize and remove the directories of restores that were killed.
 */
final class ScratchDirectory implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ScratchDirectory.class);
    private static final String PREFIX = "aitta-restore-";
    private static final String LOCK = "lock";
    private static final String DATABASE = "partition";

    private final Path directory;
    private final FileChannel lock;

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
     * @throws BackupException if the temporary directory cannot be used
     */
    static synchronized ScratchDirectory create(Path parent) {
        try {
            RocksDbLibrary.load(parent);
            var scratch = new ScratchDirectory(Files.createTempDirectory(parent, PREFIX));
            scratch.removeAbandonedSiblings();
            return scratch;
        } catch (IOException | ResourceUnavailableException e) {
            throw unusable(e instanceof ResourceUnavailableException ? e.getMessage() : e.toString(), e);
        }
    }

    static BackupException unusable(@Nullable String why, Exception cause) {
        return new BackupException(
                "replaying the changes needs a temporary database, which failed: " + why
                        + ". Choose another temporary directory with --temp-dir",
                cause);
    }

    /** The directory for the database. It does not exist at first. */
    Path database() {
        return directory.resolve(DATABASE);
    }

    private void removeAbandonedSiblings() {
        try (var siblings = Files.newDirectoryStream(directory.getParent(), PREFIX + "*")) {
            for (Path sibling : siblings) {
                removeIfAbandoned(sibling);
            }
        } catch (IOException e) {
            LOG.warn("The temporary files of earlier restores cannot be removed: {}", e.toString());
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
        } catch (InUse | NoSuchFileException ofARunningRestore) {
            LOG.debug("{} belongs to another restore", sibling);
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
