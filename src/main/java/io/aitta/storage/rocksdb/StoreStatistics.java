package io.aitta.storage.rocksdb;

/**
 * Store metrics. Totals are cumulative since the store was opened.
 *
 * @param diskBytes size of the store's files
 * @param memoryBytes bytes written and not flushed
 * @param keys approximate number of rows
 * @param compactions running compactions
 * @param pendingCompactionBytes approximate bytes that compactions must still rewrite
 * @param flushes running flushes
 * @param throttled 1 if writes are delayed because compactions or flushes cannot keep up, else 0
 * @param backgroundErrors total errors of flushes and compactions
 * @param cacheBytes used bytes of the block cache
 * @param cacheCapacityBytes maximum bytes of the block cache
 * @param cacheHits total blocks found in the block cache
 * @param cacheMisses total blocks read from disk
 * @param compactionReadBytes total bytes read by compactions
 * @param compactionWriteBytes total bytes written by compactions
 */
public record StoreStatistics(
        long diskBytes,
        long memoryBytes,
        long keys,
        long compactions,
        long pendingCompactionBytes,
        long flushes,
        long throttled,
        long backgroundErrors,
        long cacheBytes,
        long cacheCapacityBytes,
        long cacheHits,
        long cacheMisses,
        long compactionReadBytes,
        long compactionWriteBytes,
        OfRowCache rowCache) {

    public static final StoreStatistics NONE =
            new StoreStatistics(0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, new OfRowCache(0, 0, 0, 0));

    /**
     * @param cleanBytes heap for copies of rows that RocksDB has
     * @param dirtyBytes heap for applied rows that RocksDB does not have yet
     * @param hits total reads of single rows that were served from the clean or the dirty rows
     * @param misses total reads of single rows that went to RocksDB
     */
    public record OfRowCache(long cleanBytes, long dirtyBytes, long hits, long misses) {}
}
