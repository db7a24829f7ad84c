package io.aitta.integrations.compare;

import java.util.List;

/**
 * What {@link LatencyCompare} has measured of one system.
 *
 * @param name with the version
 * @param conditions lines about the machine and the load, which are the same for all systems of one run
 */
record LatencyMeasurement(String name, String settings, List<String> conditions, int keys, List<AtRate> results) {
    /**
     * The percentiles are those of all runs together, because a median run would hide a rare pause.
     *
     * @param readTails the p99.9 of each run's reads, in milliseconds
     * @param cpuMicros the CPU time of all nodes for one request
     * @param memoryBytes the highest PSS of all nodes together at the end of a run
     */
    record AtRate(
            int rate,
            Percentiles reads,
            Percentiles writes,
            Percentiles lateness,
            List<Double> readTails,
            double cpuMicros,
            long memoryBytes) {}
}
