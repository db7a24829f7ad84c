package io.aitta.storage.rocksdb;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.rocksdb.EnvOptions;
import org.rocksdb.IngestExternalFileOptions;
import org.rocksdb.RocksDBException;
import org.rocksdb.SstFileWriter;

/**
 * An SST file of a snapshot or a load that is being received. It is written with the store's own table options, under a temporary
 * name in the store's directory, and then moved into RocksDB. Its rows so bypass the memtable and, unless other files
 * overlap with it, all compactions on the way to the last level.
 *
 * <p>Every method must be called inside the {@link CloseGuard}. Not thread-safe.
 */
final class IncomingFile implements AutoCloseable {
    private static final String PREFIX = "incoming-";

    /** The suffix must not be {@code .sst}, because that is how the store's own data files are recognized. */
    private static final String SUFFIX = ".tmp";

    private static final AtomicLong LAST_NUMBER = new AtomicLong();

    private final Engine engine;
    private final Path path;
    private final SstFileWriter writer;

    IncomingFile(Engine engine) throws RocksDBException {
        this.engine = engine;
        this.path = engine.directory().resolve(PREFIX + LAST_NUMBER.incrementAndGet() + SUFFIX);
        // Without incremental syncs, the final fsync of the whole file would delay the fsyncs of the binlog.
        try (var files = new EnvOptions().setBytesPerSync(engine.options().bytesPerSync())) {
            writer = new SstFileWriter(files, engine.options());
        }
        try {
            writer.open(path.toString());
        } catch (RocksDBException e) {
            writer.close();
            throw e;
        }
    }

    /**
     * Deletes the files that a crash has left. This must precede the next {@link IncomingFile}: a crash during an
     * ingestion leaves a second hard link to a live file, which a writer of the same name would overwrite.
     */
    static void deleteLeftovers(Path directory) {
        try (var files = Files.newDirectoryStream(directory, PREFIX + "*" + SUFFIX)) {
            for (Path file : files) {
                Files.delete(file);
            }
        } catch (IOException e) {
            throw new StoreException("the files of an incomplete snapshot in " + directory + " cannot be deleted", e);
        }
    }

    /** Keys must be added in ascending order. */
    void put(byte[] key, byte[] row) throws RocksDBException {
        writer.put(key, row);
    }

    /** The size of the file so far, in bytes. */
    long bytes() throws RocksDBException {
        return writer.fileSize();
    }

    /**
     * Moves the file into RocksDB, which makes its rows a durable part of the store. The file must have at least one
     * row.
     */
    void ingest() throws RocksDBException {
        writer.finish();
        if (engine.sizeBytes() == 0) {
            // An ingested file is durable before earlier writes to the memtable are. A store that lost its format row
            // in a crash would count as new, and would reuse the data id of these rows without removing them.
            engine.flush();
        }
        try (var options = new IngestExternalFileOptions()) {
            // No client reads these rows yet, and a transfer that sees later runs of a load only sends them early.
            // So the rows can keep the
            // sequence number 0, which saves the compaction that would otherwise reset their sequence numbers.
            options.setMoveFiles(true).setSnapshotConsistency(false);
            engine.db().ingestExternalFile(List.of(path.toString()), options);
        }
    }

    /** Deletes the file, unless it was ingested. */
    @Override
    public void close() {
        writer.close();
        try {
            Files.deleteIfExists(path);
        } catch (IOException e) {
            throw new StoreException("the file " + path + " of an incomplete snapshot cannot be deleted", e);
        }
    }
}
