package io.aitta.storage.rocksdb;

import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * Writes the rows of a snapshot or of a load, which arrive in ascending order. The first rows go to the memtable, so that a
 * small replica creates no file of its own. The others go to {@link IncomingFile}s.
 *
 * <p>Every method must be called inside the {@link CloseGuard}. Not thread-safe.
 */
final class IncomingRows implements AutoCloseable {
    /**
     * @param memtableBytes rows are written to the memtable as long as their total size is at most this, and to files afterwards
     * @param firstFileBytes the size at which the first file is ingested
     */
    record Sizes(long memtableBytes, long firstFileBytes) {
        static final Sizes DEFAULT = new Sizes(4 << 20, 32 << 20);

        /**
         * The size at which the current file is ingested. It grows with the received bytes, up to eight times
         * {@code firstFileBytes}. So a small store gets files that it can compact within its disk reserve, and 1 TB has
         * about 4,000 files. Each ingestion pauses the store's writes for one fsync.
         */
        long fileBytes(long receivedBytes) {
            return Math.min(8 * firstFileBytes, firstFileBytes + receivedBytes / 256);
        }
    }

    @FunctionalInterface
    interface Writer {
        /** @param key without a data id */
        void put(byte[] key, byte[] row) throws RocksDBException;
    }

    @FunctionalInterface
    interface Source {
        void writeTo(Writer writer) throws RocksDBException;
    }

    private final Engine engine;
    private final int dataId;
    private final Sizes sizes;

    /** The file that is being written; null before the first file, and between an ingestion and the next row. */
    private @Nullable IncomingFile file;

    IncomingRows(Engine engine, int dataId, Sizes sizes) {
        this.engine = engine;
        this.dataId = dataId;
        this.sizes = sizes;
    }

    /**
     * Writes the next rows, and ingests the file if it is full.
     *
     * @param totalBytes the size of all rows so far, including these
     */
    void write(long totalBytes, Source rows) throws RocksDBException {
        if (!needsFiles(totalBytes)) {
            try (var batch = new WriteBatch()) {
                rows.writeTo((key, row) -> batch.put(RowKeys.row(dataId, key), row));
                engine.write(batch);
            }
            return;
        }
        rows.writeTo(this::writeToFile);
        if (file != null && file.bytes() >= sizes.fileBytes(totalBytes)) {
            ingest();
        }
    }

    boolean needsFiles(long totalBytes) {
        return totalBytes > sizes.memtableBytes();
    }

    private void writeToFile(byte[] key, byte[] row) throws RocksDBException {
        if (file == null) {
            file = new IncomingFile(engine);
        }
        file.put(RowKeys.row(dataId, key), row);
    }

    /** Whether some rows are not in RocksDB yet. */
    boolean hasOpenFile() {
        return file != null;
    }

    /** Moves all rows so far into RocksDB. */
    void ingest() throws RocksDBException {
        if (file != null) {
            file.ingest();
            close();
        }
    }

    /** Discards the rows that are not in RocksDB yet. */
    @Override
    public void close() {
        var open = file;
        file = null;
        if (open != null) {
            open.close();
        }
    }
}
