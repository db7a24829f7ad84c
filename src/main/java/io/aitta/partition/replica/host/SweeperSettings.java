package io.aitta.partition.replica.host;

import io.aitta.platform.config.Settings;
import java.time.Duration;

/**
 * The section {@code aitta.expiry}, which limits the work of {@link ExpirySweeper}.
 *
 * @param interval time between searches for expired keys
 * @param batchSize maximum number of keys that one write removes
 */
public record SweeperSettings(Duration interval, int batchSize) {
    /**
     * @throws io.aitta.platform.config.ConfigException if a setting is invalid; the message names its key and the allowed
     *     values
     */
    public static SweeperSettings read(Settings settings) {
        var expiry = settings.section("aitta.expiry");
        return new SweeperSettings(
                expiry.duration("interval", Duration.ofMillis(10), Duration.ofHours(1)),
                expiry.integer("batch-size", 1, 10_000));
    }
}
