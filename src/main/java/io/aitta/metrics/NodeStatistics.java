package io.aitta.metrics;

import java.util.List;
import java.util.Map;

/**
 * The load and the capacity of a node.
 *
 * @param windowNanos the time for which {@code traffic} was counted; 0 if nothing is known yet
 * @param traffic requests through the node's ports for clients
 * @param storeBytes approximate size of the node's replicas, by table
 * @param diskBytes size of the file system that holds the node's data
 * @param crossSlotRequests recent atomic requests for several slots, by table
 */
public record NodeStatistics(
        long windowNanos,
        List<TableTraffic> traffic,
        Map<String, Long> storeBytes,
        long diskBytes,
        long diskFreeBytes,
        int requestsInFlight,
        Map<String, Long> crossSlotRequests) {

    /**
     * Requests to one table.
     *
     * @param reads completed reads, by bucket of {@link Latency}; the writes likewise
     * @param failures failed requests, which are not among the reads and writes
     */
    public record TableTraffic(String table, long[] reads, long[] writes, long failures) {}

    /** The part of the statistics that is read from the node's state, not counted. */
    public record ResourceUsage(
            Map<String, Long> storeBytes,
            long diskBytes,
            long diskFreeBytes,
            int requestsInFlight,
            Map<String, Long> crossSlotRequests) {}
}
