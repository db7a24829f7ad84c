package io.aitta.storage.rocksdb;

import com.sun.management.OperatingSystemMXBean;
import io.aitta.common.HeapShare;
import java.lang.management.ManagementFactory;

/**
 * Default store sizes, derived from the resources of the machine or container.
 *
 * @param memoryBytes all memory, the heap included
 */
public record StoreSizing(long memoryBytes, long heapBytes, int cores) {

    private static final long MIN_BYTES = 64 << 20;

    /** A memtable flush must fit into the disk reserve. */
    private static final long MAX_WRITE_BUFFER_BYTES = 256 << 20;

    public static StoreSizing ofThisMachine() {
        var runtime = Runtime.getRuntime();
        var system = (OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
        return new StoreSizing(system.getTotalMemorySize(), HeapShare.heapBytes(), runtime.availableProcessors());
    }

    /** An eighth of the memory outside of the heap. The operating system caches compressed blocks in the rest. */
    public long blockCacheBytes() {
        return Math.max(MIN_BYTES, (memoryBytes - heapBytes) / 8);
    }

    /** More than a quarter of the heap would stay unused, because a checkpoint flushes the store before that. */
    public long writeBufferBytes() {
        long affordable = Math.min((memoryBytes - heapBytes) / 16, heapBytes / 4);
        return Math.max(MIN_BYTES, Math.min(MAX_WRITE_BUFFER_BYTES, affordable));
    }

    /** Most of the heap is for requests, entries and replies. */
    public long rowCacheBytes() {
        return HeapShare.ROW_CACHE.bytesOf(heapBytes);
    }

    /** The number of compactions that may run at the same time. */
    int compactions() {
        return Math.max(1, Math.min(4, cores / 4));
    }
}
