package io.aitta.platform.internals;

import io.aitta.common.CorruptDataException;
import java.io.IOException;
import java.nio.file.Path;
import org.h2.store.fs.FilePath;

/** A file of an H2 database, in one of H2's file systems. Methods throw H2's unchecked exceptions for I/O errors. */
public final class H2File {
    /** The size of the two copies of the header, with which every complete file begins. */
    public static final int HEADER_BYTES = 2 * ChunkChecksum.BLOCK;

    private final FilePath file;

    /** @param path may begin with the URL prefix of an H2 file system */
    public H2File(String path) {
        file = FilePath.get(path);
    }

    /** Registers {@link ChecksummedFilePath} with H2, which the URLs of {@link #jdbcUrl} require. Idempotent. */
    public static void registerFileSystem() {
        ChecksummedFilePath.register();
    }

    /**
     * Returns the JDBC URL, without options, of a database whose file is protected by {@link ChecksummedFile}.
     *
     * @param number distinguishes a reopened database from its earlier instances
     * @param path the path of the file without the suffix {@code .mv.db}
     */
    public static String jdbcUrl(long number, String path) {
        return ChecksummedFilePath.jdbcUrl(number, path);
    }

    /**
     * Reads a whole file, and returns the version of its newest complete chunk, or 0 if it has no chunk.
     *
     * @throws CorruptDataException if the header cannot be read, or if it names a chunk that is not complete
     */
    public static long newestVersion(Path path) throws IOException {
        return ChecksummedFile.newestVersion(path);
    }

    public boolean exists() {
        return file.exists();
    }

    /** The size in bytes. */
    public long size() {
        return file.size();
    }

    public void delete() {
        file.delete();
    }

    /** Renames this file atomically, and replaces the target if it exists. */
    public void moveTo(H2File target) {
        file.moveTo(target.file, true);
    }

    @Override
    public String toString() {
        return file.toString();
    }
}
