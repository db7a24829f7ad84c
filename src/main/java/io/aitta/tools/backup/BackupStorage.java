package io.aitta.tools.backup;

import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.NoSuchFileException;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * Where the files of backups are. A name is relative, with slashes. A file appears completely or not at all, and is never
 * changed. Thread-safe. A storage that fails throws {@link IOException} or {@link BackupException}, and never
 * reports a file as missing or shorter instead.
 */
public interface BackupStorage extends Closeable {
    /** A file that is being written. Closing it without a commit discards it. Not thread-safe. */
    interface Upload extends Closeable {
        void write(byte[] bytes) throws IOException;

        /**
         * Makes the file durable and visible. Returns false, and changes nothing, if a file has this name already. After a lost
         * response, that may be the file of this upload.
         */
        boolean commit() throws IOException;
    }

    /** The path or URL of a file, for messages. For the empty name, the path or URL of the storage itself. */
    String locate(String name);

    /**
     * The names of the files and directories in a directory, relative to that directory and in any order.
     *
     * @param directory empty for the top level. If it does not exist, the list is empty
     */
    List<String> list(String directory) throws IOException;

    boolean exists(String name) throws IOException;

    /** @throws NoSuchFileException if there is no such file */
    InputStream read(String name) throws IOException;

    /**
     * Reads the first {@code length} bytes of a file, or all of a shorter file.
     *
     * @throws NoSuchFileException if there is no such file
     */
    default byte[] readStart(String name, int length) throws IOException {
        try (var in = read(name)) {
            return in.readNBytes(length);
        }
    }

    Upload create(String name) throws IOException;

    /** The space that is left for new files; empty if the storage has no known limit. The caller holds a {@link #lock}. */
    default OptionalLong freeBytes() throws IOException {
        return OptionalLong.empty();
    }

    /** A sentence that says what the owner must change so that deleting files frees their space; empty if it does. */
    default Optional<String> advice() {
        return Optional.empty();
    }

    /** Makes requests fail instead of waiting for the end of an outage, including those in flight. For a command that is stopping. */
    default void stopRetrying() {}

    /** Deletes a file, if it exists. */
    void delete(String name) throws IOException;

    /** Deletes all files below a directory, including those that were never committed. */
    void deleteDirectory(String name) throws IOException;

    /**
     * Discards the incomplete uploads that killed processes have left below a directory, and that {@link #list} does
     * not show.
     */
    void abortUploads(String directory) throws IOException;

    /**
     * Excludes other backups that use the same lock, until the result is closed or the process exits.
     *
     * @return empty if the storage has no locks
     * @throws BackupException if another backup has the lock
     */
    Optional<Closeable> lock(String name) throws IOException;
}
