package io.aitta.partition.replica.snapshot;

import io.aitta.platform.config.LiveSettings;
import io.aitta.platform.config.Settings;
import java.time.Duration;
import java.util.function.LongSupplier;

/**
 * The settings of {@link SnapshotLimits}, from the section {@code aitta.replica}.
 *
 * @param maxSnapshots the maximum number of snapshots that the node sends at a time, and also of those that it
 *     fetches; at least 1
 * @param bytesPerSecond the maximum bandwidth now, or {@link #AUTO}; 0: no limit
 */
public record SnapshotSettings(int maxSnapshots, LongSupplier bytesPerSecond, int chunkBytes, Duration timeout) {
    /** A value for the bandwidth limit: use the bandwidth that the clients leave spare. See {@link SpareBandwidth}. */
    static final long AUTO = -1;

    /** The minimum bandwidth. With less, the receiver would time out while it waits for a chunk. */
    static final int MIN_BYTES_PER_SECOND = 1 << 20;

    static final int MAX_SNAPSHOTS = 16;

    private static final int CHUNK_BYTES = 256 << 10;

    /** The default of {@link #timeout()}. It exceeds the longest delay that the source's bandwidth limit can cause. */
    private static final Duration TIMEOUT = Duration.ofSeconds(5);

    public SnapshotSettings(int maxSnapshots, LongSupplier bytesPerSecond) {
        this(maxSnapshots, bytesPerSecond, CHUNK_BYTES, TIMEOUT);
    }

    /** @throws io.aitta.platform.config.ConfigException if a setting is wrong; the message has its key and the allowed values */
    public static SnapshotSettings read(LiveSettings live) {
        int maxSnapshots =
                live.current().section("aitta.replica").integer("max-concurrent-snapshots", 1, MAX_SNAPSHOTS);
        return new SnapshotSettings(maxSnapshots, live.follow(SnapshotSettings::bandwidthOf)::get);
    }

    private static long bandwidthOf(Settings settings) {
        var section = settings.section("aitta.replica");
        long bytesPerSecond = section.string("snapshot-bandwidth").equals("auto")
                ? AUTO
                : section.bytes("snapshot-bandwidth", 0, Integer.MAX_VALUE);
        section.require(
                bytesPerSecond <= 0 || bytesPerSecond >= MIN_BYTES_PER_SECOND,
                "snapshot-bandwidth",
                "auto, 0 (no limit), or at least 1 MiB a second");
        return bytesPerSecond;
    }
}
