package io.aitta.tools.transfer.scratch;

import io.aitta.kv.rows.RowBatch;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.tools.transfer.scratch.ScratchDirectory.Unusable;
import java.io.IOException;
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
 * Sorted rows that a command writes and reads back. They move from memory into a temporary RocksDB when they become too many.
 * Methods throw {@link Unusable}. Not thread-safe.
 */
public final class ScratchRows implements RowLayout.Writer, AutoCloseable {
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

    private record Database(ScratchDirectory directory, RocksDB rows) {}

    public ScratchRows(Path parent, long maxMemoryBytes) {
        this.parent = parent;
        this.maxMemoryBytes = maxMemoryBytes;
    }

    /** The rows, until the next write. */
    public RowReader reader() {
        return recent.over(flushed);
    }

    public void write(RowBatch writes) {
        writes.deletedRanges().forEach(recent::deleteRange);
        writes.rows().forEach(recent::put);
        grow(writes.bytes() + (long) writes.size() * ROW_OVERHEAD);
    }

    @Override
    public void put(byte[] key, byte[] row) {
        recent.put(key, row);
        grow((long) key.length + row.length + ROW_OVERHEAD);
    }

    @Override
    public void delete(byte[] key) {
        put(key, RowBatch.TOMBSTONE);
    }

    @Override
    public void deleteRange(byte[] from, byte[] to) {
        recent.deleteRange(from, to);
        grow((long) from.length + to.length + ROW_OVERHEAD);
    }

    private void grow(long bytes) {
        memoryBytes += bytes;
        if (memoryBytes > maxMemoryBytes) {
            flush();
        }
    }

    /** Moves all rows into the database, which it creates if necessary. */
    public void flush() {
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
        } catch (RocksDBException failure) {
            throw new Unusable(failure);
        }
        recent = new RowBatch();
        memoryBytes = 0;
    }

    private Database open() {
        var directory = ScratchDirectory.create(parent);
        try (var options = new Options();
                var filter = new BloomFilter(BLOOM_BITS)) {
            // Partitioned indexes and filters stay within the block cache, however many rows there are.
            var format = new BlockBasedTableConfig()
                    .setFilterPolicy(filter)
                    .setIndexType(IndexType.kTwoLevelIndexSearch)
                    .setPartitionFilters(true);
            options.setCreateIfMissing(true)
                    .setAvoidFlushDuringShutdown(true)
                    .setMaxFileOpeningThreads(1)
                    .setWriteBufferSize(WRITE_BUFFER_BYTES)
                    .setCompressionType(CompressionType.LZ4_COMPRESSION)
                    .setTableFormatConfig(format);
            return new Database(
                    directory, RocksDB.open(options, directory.database().toString()));
        } catch (RocksDBException failure) {
            delete(directory);
            throw new Unusable(failure);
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
            delete(open.directory);
        }
    }

    private static void delete(ScratchDirectory directory) {
        try {
            directory.close();
        } catch (IOException failure) {
            throw new Unusable(failure);
        }
    }

    private final class Flushed implements RowReader {
        @Override
        public byte @Nullable [] get(byte[] key) {
            try {
                return database == null ? null : database.rows.get(key);
            } catch (RocksDBException failure) {
                throw new Unusable(failure);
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
                throw new Unusable(failure);
            }
        }

        @Override
        public RowReader.Failure corrupt(String evidence) {
            return new RowReader.Failure("a temporary row is corrupt: " + evidence, null);
        }
    }
}
