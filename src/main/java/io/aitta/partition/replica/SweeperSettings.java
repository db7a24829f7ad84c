package io.aitta.partition.replica;

import io.aitta.node.config.Settings;
import java.time.Duration;

/**
 * The sections {@code aitta.expiry} and {@code aitta.watch}, which limit the work of {@link ExpirySweeper}.
 *
 * @param interval time between searches for expired keys
 * @param batchSize maximum number of keys that one write removes
 * @param pause minimum pause between two such writes to one partition
 * @param keepChangeBytes bytes of changes that each replica keeps for watchers
 */
public record SweeperSettings(Duration interval, int batchSize, Duration pause, long keepChangeBytes) {
    /** @throws io.aitta.node.config.ConfigException if a setting is wrong; the message has its key and the allowed values */
    public static SweeperSettings read(Settings settings) {
        var expiry = settings.section("aitta.expiry");
        return new SweeperSettings(
                expiry.duration("interval", Duration.ofMillis(10), Duration.ofHours(1)),
                expiry.integer("batch-size", 1, 10_000),
                expiry.duration("pause", Duration.ZERO, Duration.ofMinutes(1)),
                settings.section("aitta.watch").bytes("keep-bytes", 0, Integer.MAX_VALUE));
    }
}
