package io.aitta.storage.rocksdb;

import com.sun.management.OperatingSystemMXBean;
import io.aitta.common.HeapShare;
import java.lang.management.ManagementFactory;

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

    public static StoreSizing ofThisMachine() {
        var system = (OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
        return new StoreSizing(system.getTotalMemorySize(), HeapShare.heapBytes());
    }

    /**
     * Half of the memory that the JVM leaves; the operating system caches compressed blocks in the rest. A small heap
     * suggests that the node shares its machine, so the cache is larger than the heap only up to an eighth of the memory
     * outside of the heap.
     */
    public long blockCacheBytes() {
        long outsideOfHeap = memoryBytes - heapBytes;
        long share = Math.min((outsideOfHeap - JVM_BYTES) / 2, Math.max(heapBytes, outsideOfHeap / 8));
        return Math.max(MIN_BYTES, share);
    }

    /** More than a quarter of the heap would stay unused, because a checkpoint flushes the store before that. */
    public long writeBufferBytes() {
        long affordable = Math.min((memoryBytes - heapBytes) / 16, heapBytes / 4);
        return Math.max(MIN_BYTES, Math.min(MAX_WRITE_BUFFER_BYTES, affordable));
    }

    /** A read may hold about 3 MiB that no share of the heap counts. 256 threads read 250,000 rows a second at 1 ms each. */
    public int ioThreads() {
        return (int) Math.max(16, Math.min(256, heapBytes / (8 << 20)));
    }

    /** Most of the heap is for requests, entries and replies. */
    public long rowCacheBytes() {
        return HeapShare.ROW_CACHE.bytesOf(heapBytes);
    }
}
