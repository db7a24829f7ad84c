package io.aitta.platform.config;

import java.nio.file.Path;
import java.time.Duration;

/**
 * The thresholds at which a node reports itself unhealthy; the section {@code aitta.health}.
 *
 * @param slowFsync a disk whose fsync is faster is never considered slow
 * @param removeAfter a member that is unreachable for this long is removed from the Pekko cluster
 * @param hungAfter {@code /alive} fails if a disk or a replica does not respond for this long
 * @param minFreeBytes {@code /ready} fails if a disk has less free space
 * @param reserveBytes writes that add data are rejected if a disk has less free space; at least {@code minFreeBytes},
 *     or 0 to derive it from the size of the disk. See {@link #reserveFor}
 */
public record HealthSettings(
        Duration slowFsync, Duration removeAfter, Duration hungAfter, long minFreeBytes, long reserveBytes) {
    private static final long MIB = 1 << 20;
    private static final long DEFAULT_RESERVE = 512 * MIB;
    /** The minimum disk space beyond the reserve, which the first files of the journal and the store need. */
    private static final long MIN_USABLE_BYTES = 64 * MIB;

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
                health.reserveBytes == 0 || health.minFreeBytes <= health.reserveBytes,
                "reserve",
                "0, or no less than aitta.health.min-free-space");
        return health;
    }

    /**
     * Returns the reserve in bytes, for a node whose smallest disk has {@code diskBytes} in total.
     *
     * @throws ConfigException if the disk is so small that the node would reject writes even without any data
     */
    public long reserveFor(Path directory, long diskBytes) {
        long reserve =
                reserveBytes > 0 ? reserveBytes : Math.max(minFreeBytes, Math.min(DEFAULT_RESERVE, diskBytes / 2));
        // Writes resume only when a quarter more than the reserve is free.
        long needed = reserve + reserve / 4 + MIN_USABLE_BYTES;
        if (diskBytes < needed) {
            throw new ConfigException("the disk of " + directory + " has only " + diskBytes / MIB + " MiB in all, and a"
                    + " reserve of " + reserve / MIB + " MiB leaves too little for data. Use a disk of at least "
                    + (reserveBytes > 0
                            ? (needed / MIB + 1) + " MiB, or lower aitta.health.reserve"
                            : "256 MiB, and better 1 GiB"));
        }
        return reserve;
    }
}
