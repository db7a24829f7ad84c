package io.aitta.tools.transfer.load;

import com.google.common.io.MoreFiles;
import com.google.common.io.RecursiveDeleteOption;
import io.aitta.kv.rows.RowBatch;
import io.aitta.kv.rows.RowReader;
import io.aitta.platform.config.RocksDbLibrary;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.BiPredicate;
import org.jspecify.annotations.Nullable;
import org.rocksdb.BlockBasedTableConfig;
import org.rocksdb.BloomFilter;
import org.rocksdb.CompressionType;
import org.rocksdb.IndexType;
import org.rocksdb.Options;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.Slice;
import org.rocksdb.WriteBatch;
import org.rocksdb.WriteOptions;

/**
 * The rows of the one collection that is being built, which its type reads back. They move from memory into a temporary RocksDB
 * when they become too many. Methods throw {@link UncheckedIOException}. Not thread-safe.
 */
final class ScratchRows implements AutoCloseable {
    /** The heap of a row in a {@link RowBatch}, beside its bytes. */
    private static final int ROW_OVERHEAD = 80;

    private static final int BLOOM_BITS = 10;
    private static final int WRITE_BUFFER_BYTES = 32 << 20;

    private final Path parent;
    private final long maxMemoryBytes;
    private final RowReader flushed = new Flushed();
    private RowBatch recent = new RowBatch();
    private long memoryBytes;

    /** Null while all rows are in memory. */
    private @Nullable Database database;

    private record Database(Path directory, RocksDB rows) {}

    ScratchRows(Path parent, long maxMemoryBytes) {
        this.parent = parent;
        this.maxMemoryBytes = maxMemoryBytes;
    }

    /** The rows, until the next write. */
    RowReader reader() {
        return recent.over(flushed);
    }

    void write(RowBatch writes) {
        writes.deletedRanges().forEach(recent::deleteRange);
        writes.rows().forEach(recent::put);
        memoryBytes += writes.bytes() + (long) writes.size() * ROW_OVERHEAD;
        if (memoryBytes > maxMemoryBytes) {
            try {
                flush();
            } catch (RocksDBException | IOException failure) {
                throw failed(failure);
            }
        }
    }

    private void flush() throws RocksDBException, IOException {
        if (database == null) {
            database = open();
        }
        try (var batch = new WriteBatch();
                var options = new WriteOptions()) {
            for (var range : recent.deletedRanges().entrySet()) {
                batch.deleteRange(range.getKey(), range.getValue());
            }
            for (var row : recent.rows().entrySet()) {
                if (row.getValue() == RowBatch.TOMBSTONE) {
                    batch.delete(row.getKey());
                } else {
                    batch.put(row.getKey(), row.getValue());
                }
            }
            database.rows.write(options.setDisableWAL(true), batch);
        }
        recent = new RowBatch();
        memoryBytes = 0;
    }

    private Database open() throws RocksDBException, IOException {
        RocksDbLibrary.load(parent);
        Path directory = Files.createTempDirectory(parent, "aitta-collection-");
        try (var options = new Options();
                var filter = new BloomFilter(BLOOM_BITS)) {
            // Partitioned indexes and filters stay within the block cache, whatever the size of the collection.
            var format = new BlockBasedTableConfig()
                    .setFilterPolicy(filter)
                    .setIndexType(IndexType.kTwoLevelIndexSearch)
                    .setPartitionFilters(true);
            options.setCreateIfMissing(true)
                    .setAvoidFlushDuringShutdown(true)
                    .setWriteBufferSize(WRITE_BUFFER_BYTES)
                    .setCompressionType(CompressionType.LZ4_COMPRESSION)
                    .setTableFormatConfig(format);
            return new Database(directory, RocksDB.open(options, directory.toString()));
        }
    }

    /** Deletes all rows. The object can be used again. */
    @Override
    public void close() {
        if (memoryBytes > 0) {
            recent = new RowBatch();
            memoryBytes = 0;
        }
        var open = database;
        database = null;
        if (open != null) {
            open.rows.close();
            try {
                MoreFiles.deleteRecursively(open.directory, RecursiveDeleteOption.ALLOW_INSECURE);
            } catch (IOException failure) {
                throw failed(failure);
            }
        }
    }

    private UncheckedIOException failed(Exception cause) {
        return new UncheckedIOException(new IOException(
                "a large collection cannot be built in " + parent + ": " + cause
                        + ". Choose another directory with --temp-dir",
                cause));
    }

    private final class Flushed implements RowReader {
        @Override
        public byte @Nullable [] get(byte[] key) {
            try {
                return database == null ? null : database.rows.get(key);
            } catch (RocksDBException failure) {
                throw failed(failure);
            }
        }

        @Override
        public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
            if (database == null) {
                return false;
            }
            try (var lower = new Slice(from);
                    var upper = new Slice(to);
                    var options = new ReadOptions();
                    var rows = database.rows.newIterator(
                            options.setIterateLowerBound(lower).setIterateUpperBound(upper))) {
                Runnable begin = reverse ? rows::seekToLast : rows::seekToFirst;
                Runnable step = reverse ? rows::prev : rows::next;
                for (begin.run(); rows.isValid(); step.run()) {
                    if (!visitor.test(rows.key(), rows.value())) {
                        return true;
                    }
                }
                rows.status();
                return false;
            } catch (RocksDBException failure) {
                throw failed(failure);
            }
        }

        @Override
        public RowReader.Failure corrupt(String evidence) {
            return new RowReader.Failure("a temporary row is corrupt: " + evidence, null);
        }
    }
}
