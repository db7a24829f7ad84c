package io.aitta.partition.replica.reads;

import io.aitta.platform.config.Settings;
import java.time.Duration;

/**
 * The section {@code aitta.scan}: the snapshots that a node keeps for scans.
 *
 * @param keep how long a snapshot is kept after its last use
 * @param snapshots the maximum number of snapshots that are kept at the same time
 */
public record ScanSettings(Duration keep, int snapshots) {
    /** @throws io.aitta.platform.config.ConfigException if a setting is wrong; the message has its key and the allowed values */
    public static ScanSettings read(Settings settings) {
        var section = settings.section("aitta.scan");
        return new ScanSettings(
                section.duration("keep", Duration.ofSeconds(1), Duration.ofHours(1)),
                section.integer("snapshots", 1, 100_000));
    }
}
