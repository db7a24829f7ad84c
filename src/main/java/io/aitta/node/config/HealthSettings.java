package io.aitta.node.config;

import java.time.Duration;

/**
 * The thresholds at which a node reports itself unhealthy; the section {@code aitta.health}.
 *
 * @param slowFsync a disk whose fsync is faster is never considered slow
 * @param removeAfter a member that is unreachable for this long is removed from the Pekko cluster
 * @param hungAfter the node is not alive if a disk does not respond for this long
 * @param minFreeBytes the node is not ready if a disk has less free space
 * @param reserveBytes writes that add data are rejected if a disk has less free space; at least {@code minFreeBytes}
 */
public record HealthSettings(
        Duration slowFsync, Duration removeAfter, Duration hungAfter, long minFreeBytes, long reserveBytes) {
    public static HealthSettings read(Settings settings) {
        var section = settings.section("aitta.health");
        Duration longest = Duration.ofHours(1);
        var health = new HealthSettings(
                section.duration("slow-fsync", Duration.ofMillis(1), longest),
                section.duration("remove-after", Duration.ofSeconds(1), longest),
                section.duration("hung-after", Duration.ofMillis(100), longest),
                section.bytes("min-free-space", 0, Integer.MAX_VALUE),
                section.bytes("reserve", 0, Integer.MAX_VALUE));
        section.require(
                health.minFreeBytes <= health.reserveBytes, "reserve", "no less than aitta.health.min-free-space");
        return health;
    }
}
