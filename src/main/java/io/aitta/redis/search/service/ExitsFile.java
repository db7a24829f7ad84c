package io.aitta.redis.search.service;

import io.aitta.platform.config.OwnerOnly;
import io.aitta.redis.search.indexer.CrashLoopGuard.Exits;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stores the {@link Exits} of a replica's indexer beside its directory, which a rebuild deletes. The file need only
 * outlast the process, so it is not synced. Never throws, because searches must work on a full disk. Not thread-safe.
 */
final class ExitsFile {

    static final String SUFFIX = ".exits";

    private static final Logger LOG = LoggerFactory.getLogger(ExitsFile.class);

    private static final byte VERSION = 1;
    private static final int BYTES = 2 + Long.BYTES;

    private final Path directory;
    private final Path file;
    private @Nullable Exits written;

    /** @param directory the directory of the replica's indexes */
    ExitsFile(Path directory) {
        this.directory = directory;
        file = directory.resolveSibling(directory.getFileName() + SUFFIX);
    }

    Exits read() {
        try {
            var bytes = ByteBuffer.wrap(Files.readAllBytes(file));
            return bytes.limit() == BYTES && bytes.get() == VERSION
                    ? new Exits(bytes.get(), bytes.getLong())
                    : Exits.NONE;
        } catch (IOException missing) {
            return Exits.NONE;
        }
    }

    void write(Exits exits) {
        if (exits.equals(written)) {
            return;
        }
        try {
            if (exits.equals(Exits.NONE)) {
                Files.deleteIfExists(file);
            } else {
                if (written == null) {
                    OwnerOnly.createDirectories(directory);
                }
                var bytes = ByteBuffer.allocate(BYTES)
                        .put(VERSION)
                        .put((byte) exits.count())
                        .putLong(exits.indexesRevision());
                // In place, so that the file is never empty.
                Files.write(file, bytes.array(), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
            }
            written = exits;
        } catch (IOException failure) {
            LOG.debug("{} was not written", file, failure);
        }
    }
}
