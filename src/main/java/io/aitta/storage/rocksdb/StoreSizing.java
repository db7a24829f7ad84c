package io.aitta.storage.rocksdb;

import io.aitta.common.HeapShare;

/**
 * Default store sizes, derived from the resources of the machine or container.
 *
 * @param memoryBytes all memory, the heap included
 */
public record StoreSizing(long memoryBytes, long heapBytes) {

    private static final long MIN_BYTES = 64 << 20;

    /** What the JVM needs besides its heap: code, classes, threads, the garbage collector and network buffers. */
    private static final long JVM_BYTES = 512 << 20;

    /** A memtable flush must fit into the disk reserve. */
    private static final long MAX_WRITE_BUFFER_BYTES = 256 << 20;

    /** About 350,000 small rows. Each takes five objects, so more rows belong in the block cache, outside the heap. */
    private static final long MAX_ROW_CACHE_BYTES = 128 << 20;

    /**
     * The default size of the block cache: half of the memory that the JVM leaves free. The operating system uses the
     * other half to cache compressed blocks. A small heap suggests that the node shares its machine, so the cache is
     * also limited to the size of the heap or an eighth of the memory outside of the heap, whichever is larger.
     */
    public long blockCacheBytes() {
        long outsideOfHeap = memoryBytes - heapBytes;
        long share = Math.min((outsideOfHeap - JVM_BYTES) / 2, Math.max(heapBytes, outsideOfHeap / 8));
        return Math.max(MIN_BYTES, share);
    }

    /**
     * The default memory for memtables. More than a quarter of the heap's size would stay unused, because a checkpoint
     * flushes the store before the memtables get that large.
     */
    public long writeBufferBytes() {
        long affordable = Math.min((memoryBytes - heapBytes) / 16, heapBytes / 4);
        return Math.max(MIN_BYTES, Math.min(MAX_WRITE_BUFFER_BYTES, affordable));
    }

    /**
     * The default number of I/O threads: one for each 8 MiB of heap, because a read may hold about 3 MiB that no share
     * of the heap counts. The maximum of 256 threads reads 250,000 rows a second at 1 ms each.
     */
    public int ioThreads() {
        return (int) Math.max(16, Math.min(256, heapBytes / (8 << 20)));
    }

    /**
     * The default size of the row cache. It gets only a small share, because most of the heap is needed for requests,
     * log entries and replies.
     */
    public long rowCacheBytes() {
        return Math.min(MAX_ROW_CACHE_BYTES, HeapShare.ROW_CACHE.bytesOf(heapBytes));
    }
}
