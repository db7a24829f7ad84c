package io.aitta.topology.reconciler;

/**
 * A node's capacity, and how much of it is in use.
 *
 * @param capacityBytes the space that the node's replicas can use: their size, plus the free space above the disk reserve
 * @param storedBytes the total size of the node's replicas
 * @param cores the cores that the node's process may use, above 0. A container's CPU quota counts, and may be a fraction
 * @param usedCores the CPU time that the process uses per second, averaged like a {@link PartitionLoad}. It includes the
 *     work that no placement of partitions changes, such as that of the node's ports
 */
public record NodeUsage(long capacityBytes, long storedBytes, double cores, double usedCores) {
    /** The share of its cores that the node uses, 0 to 1. */
    public double loadShare() {
        return Math.min(1, usedCores / cores);
    }

    /** The share of its space that the node's replicas take, 0 to 1. */
    public double bytesShare() {
        return capacityBytes > 0 ? Math.min(1, (double) storedBytes / capacityBytes) : 1;
    }
}
