package io.aitta.storage.rocksdb;

/**
 * The size of compactions and of the files that they write. A compaction removes its input files only at its end, so the
 * node must keep that much of its disk free. A small store therefore has small files. Files grow with the store, so that
 * a terabyte has thousands of them and not a hundred thousand, and the reserve grows with them ({@link DiskMonitor}).
 *
 * @param threads the number of compactions that may run at the same time
 * @param totalBytes approximately how many bytes all running compactions together write before they remove their input
 *     files
 */
record CompactionSizing(int threads, long totalBytes) {
    /**
     * The factor by which the target file size grows from one level to the next. It applies from the third level below
     * L0 on. A terabyte has four levels below L0, so its largest files have 256 MiB.
     */
    static final int FILE_GROWTH_PER_LEVEL = 2;

    private static final long MAX_BASE_FILE_BYTES = 64L << 20;
    private static final int MIN_FILES_PER_COMPACTION = 8;

    /** The {@link #totalBytes} of a small store. The default of {@code aitta.health.reserve} includes this much. */
    private static final long MIN_TOTAL_BYTES = 256L << 20;

    private static final long MAX_TOTAL_BYTES = 8L << 30;
    private static final int STORE_BYTES_PER_BYTE = 32;

    /**
     * The sizing for a store of {@code storeBytes} on this machine. The result changes only when the size of the store
     * doubles.
     */
    static CompactionSizing of(long storeBytes) {
        return of(storeBytes, Runtime.getRuntime().availableProcessors());
    }

    static CompactionSizing of(long storeBytes, int cores) {
        // With one thread, L0 would fill up during a long compaction of the last level. RocksDB starts a second
        // compaction only when it falls behind.
        int threads = Math.max(2, Math.min(4, cores / 2));
        return new CompactionSizing(threads, Long.highestOneBit(MIN_TOTAL_BYTES + extraReserveBytes(storeBytes)));
    }

    /** How many more bytes of free space the compactions of a store of this size need than those of a small store. */
    static long extraReserveBytes(long storeBytes) {
        return Math.max(0, Math.min(MAX_TOTAL_BYTES, storeBytes / STORE_BYTES_PER_BYTE) - MIN_TOTAL_BYTES);
    }

    long bytesEach() {
        return totalBytes / threads;
    }

    /** The size of the files in the first two levels below L0. */
    long baseFileBytes() {
        return Math.min(MAX_BASE_FILE_BYTES, bytesEach() / MIN_FILES_PER_COMPACTION);
    }
}
