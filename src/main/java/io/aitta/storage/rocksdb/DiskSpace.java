package io.aitta.storage.rocksdb;

/** How much free space the disks of a node have. */
public enum DiskSpace {
    ENOUGH,
    /**
     * The free space is within the reserve, so writes that add data are rejected. The remaining space is needed to
     * delete data, to compact files and to store the topology.
     */
    LOW,
    /** So little space is left that the next write may fail. */
    NONE;

    /**
     * The hysteresis, as a divisor of the reserve: the level returns to {@link #ENOUGH} only when the free space is at
     * least {@code reserve + reserve / MARGIN}.
     */
    private static final int MARGIN = 4;

    /**
     * Returns the level for a new free space measurement, with hysteresis to prevent flapping.
     *
     * @param leastBytes with less free space, the level is {@link #NONE}
     * @param reserveBytes with less free space, {@link #ENOUGH} changes to {@link #LOW}
     */
    DiskSpace with(long freeBytes, long leastBytes, long reserveBytes) {
        if (freeBytes < leastBytes) {
            return NONE;
        }
        if (freeBytes < reserveBytes) {
            return this == ENOUGH ? LOW : this;
        }
        return freeBytes - reserveBytes >= reserveBytes / MARGIN ? ENOUGH : this;
    }
}
