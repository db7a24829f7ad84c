package io.aitta.integrations.compare;

import io.aitta.integrations.compare.Measurement.Result;
import io.aitta.tools.bench.Distribution;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/**
 * What a {@link LargeTrial} has measured of one system.
 *
 * @param name with the version
 * @param conditions lines about the machine and the data, which are the same for all systems of one run
 * @param complete whether all keys were loaded in time
 * @param compactionSeconds how long the server stayed busy after loading
 * @param settled false if it was still busy when the measurements had to begin
 * @param storeBytes the size of RocksDB's table files after that
 * @param otherBytes the size of all other files, mostly the log that is kept for replicas
 * @param diskBytesPerOperation what the server has read from the disk, and not from the page cache
 */
record LargeMeasurement(
        String name,
        String settings,
        List<String> conditions,
        long loadedBytes,
        boolean complete,
        double loadSeconds,
        double compactionSeconds,
        boolean settled,
        long storeBytes,
        long otherBytes,
        Map<Load, Result> results,
        Map<Load, Long> diskBytesPerOperation) {

    /** They run in this order. The last one changes the values, which the others check. */
    enum Load {
        UNIFORM_READS("GET, uniform", Distribution.UNIFORM),
        SKEWED_READS("GET, Zipfian", Distribution.ZIPFIAN),
        MISSING_READS("GET of missing keys", Distribution.UNIFORM),
        READ_MODIFY_WRITES("APPEND, uniform", Distribution.UNIFORM);

        final String label;
        final Distribution distribution;

        Load(String label, Distribution distribution) {
            this.label = label;
            this.distribution = distribution;
        }
    }

    double loadMegabytesPerSecond() {
        return loadedBytes / 1e6 / loadSeconds;
    }

    static LargeMeasurement read(Path file) throws IOException {
        return Measurement.JSON.readValue(file.toFile(), LargeMeasurement.class);
    }

    void write(Path file) throws IOException {
        Measurement.save(this, file);
    }
}
