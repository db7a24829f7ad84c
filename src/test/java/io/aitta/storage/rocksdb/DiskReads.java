package io.aitta.storage.rocksdb;

import org.rocksdb.CompactRangeOptions;
import org.rocksdb.MutableColumnFamilyOptions;
import org.rocksdb.PerfLevel;
import org.rocksdb.RocksDBException;
import org.rocksdb.TickerType;

/**
 * Counts the blocks that any thread reads from a store's files, except inside {@link #permit}. It uses RocksDB's own
 * counters, so it sees a read whatever code has caused it. A flush or a compaction counts too, when it opens its file.
 */
public final class DiskReads {
    private final RocksStore store;
    private final Engine engine;
    private long accounted;

    /** Gives each row of the store's future files a block of its own, so that loading one row loads no other. */
    public DiskReads(Store store) {
        this.store = (RocksStore) store;
        this.engine = this.store.engine();
        try {
            // The builder of these options knows no option of the table format.
            var options = MutableColumnFamilyOptions.class.getDeclaredConstructor(String[].class, String[].class);
            options.setAccessible(true);
            engine.db()
                    .setOptions(options.newInstance(
                            new String[] {"block_based_table_factory"}, new String[] {"{block_size=1;}"}));
        } catch (ReflectiveOperationException | RocksDBException e) {
            throw new AssertionError(e);
        }
    }

    /** Leaves only the dirty rows in memory, and begins to count from zero. New files are in no cache. */
    public void emptyCaches() {
        try (var all = new CompactRangeOptions()) {
            engine.flush();
            all.setBottommostLevelCompaction(CompactRangeOptions.BottommostLevelCompaction.kForce);
            engine.db().compactRange(engine.db().getDefaultColumnFamily(), null, null, all);
        } catch (RocksDBException e) {
            throw new AssertionError(e);
        }
        store.rowCache().clean.invalidateAll();
        accounted = blocksAdded();
    }

    /** Runs the work of an I/O thread on this thread, and returns how many blocks it has read. */
    public long permit(Runnable work) {
        engine.db().setPerfLevel(PerfLevel.ENABLE_COUNT);
        try {
            long before = engine.db().getPerfContext().getBlockReadCount();
            work.run();
            long blocks = engine.db().getPerfContext().getBlockReadCount() - before;
            accounted += blocks;
            return blocks;
        } finally {
            engine.db().setPerfLevel(PerfLevel.DISABLE);
        }
    }

    /** The number of blocks that were read outside of {@link #permit} since {@link #emptyCaches}. */
    public long forbidden() {
        return blocksAdded() - accounted;
    }

    private long blocksAdded() {
        try (var counters = engine.options().statistics()) {
            return counters.getTickerCount(TickerType.BLOCK_CACHE_ADD);
        }
    }
}
