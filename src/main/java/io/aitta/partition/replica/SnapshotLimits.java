package io.aitta.partition.replica;

import io.aitta.config.Settings;
import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.LongPredicate;

/**
 * Limits the number and the bandwidth of snapshots that a node sends and fetches, so that they do not slow down
 * clients. Sending, fetching and comparing replicas each have the full bandwidth. Configured in the section
 * {@code aitta.replica}. Thread-safe.
 */
public final class SnapshotLimits {
    /** The minimum bandwidth. With less, the receiver would time out while it waits for a chunk. */
    static final int MIN_BYTES_PER_SECOND = 1 << 20;

    static final int MAX_SNAPSHOTS = 16;

    /** Lets a full disk recover from an aborted snapshot, which its primary offers again at once. */
    static final Duration PAUSE_WITHOUT_SPACE = Duration.ofSeconds(30);

    private final int maxSnapshots;
    final Pace sending;
    final Pace fetching;
    private final Pace comparing;
    private final Semaphore fetches;
    private volatile LongPredicate space = bytes -> true;
    /** Null if there has always been enough free space. */
    private volatile Long pausedUntilNanos;

    /**
     * @param maxSnapshots maximum number, at least 1
     * @param bytesPerSecond maximum bandwidth; 0: no limit
     */
    public SnapshotLimits(int maxSnapshots, long bytesPerSecond) {
        this.maxSnapshots = maxSnapshots;
        this.fetches = new Semaphore(maxSnapshots);
        this.sending = new Pace(bytesPerSecond);
        this.fetching = new Pace(bytesPerSecond);
        this.comparing = new Pace(bytesPerSecond);
    }

    /** @throws io.aitta.config.ConfigException if a setting is wrong; the message has its key and the allowed values */
    public static SnapshotLimits read(Settings settings) {
        var section = settings.section("aitta.replica");
        int bytesPerSecond = section.bytes("snapshot-bandwidth", 0, Integer.MAX_VALUE);
        section.require(
                bytesPerSecond == 0 || bytesPerSecond >= MIN_BYTES_PER_SECOND,
                "snapshot-bandwidth",
                "0 (no limit), or at least 1 MiB a second");
        return new SnapshotLimits(section.integer("max-concurrent-snapshots", 1, MAX_SNAPSHOTS), bytesPerSecond);
    }

    /** @param hasSpace whether snapshots may use this many bytes of the disk; must not block */
    public void limitBy(LongPredicate hasSpace) {
        space = hasSpace;
    }

    /**
     * Whether the disk has space for a fetch to continue. It has if the snapshot is small so far, or nearly complete.
     * The estimate alone cannot decide this, because it includes deleted data. If there is no space, no fetch begins
     * for a while.
     *
     * @param total the estimated size of the snapshot in bytes
     */
    boolean mayContinue(long fetched, long total, long nowNanos) {
        boolean hasSpace = hasSpaceFor(Math.min(fetched, 2 * Math.abs(total - fetched)));
        if (!hasSpace) {
            pausedUntilNanos = nowNanos + PAUSE_WITHOUT_SPACE.toNanos();
        }
        return hasSpace;
    }

    /** Whether each fetch in progress may use this many bytes of the disk. */
    boolean hasSpaceFor(long bytes) {
        return space.test(bytes * (maxSnapshots - fetches.availablePermits()));
    }

    /** Whether no fetch should begin, because one recently ran out of space. */
    boolean isPaused(long nowNanos) {
        Long until = pausedUntilNanos;
        return until != null && nowNanos - until < 0;
    }

    /** Limits the bandwidth of comparisons of replicas. */
    public Pace comparing() {
        return comparing;
    }

    int maxSnapshots() {
        return maxSnapshots;
    }

    /** @return false if the maximum number of fetches is in progress; if true, the caller must call {@link #endFetch} later */
    boolean beginFetch() {
        return fetches.tryAcquire();
    }

    void endFetch() {
        fetches.release();
    }

    /** Computes the delays that keep a transfer within its bandwidth. */
    public static final class Pace {
        private final long bytesPerSecond;
        private long freeAt = Long.MIN_VALUE;

        private Pace(long bytesPerSecond) {
            this.bytesPerSecond = bytesPerSecond;
        }

        /** @return how long to wait after these bytes were received or read, before taking more, in nanoseconds */
        public long nanosAfter(int bytes, long nowNanos) {
            nanosBefore(bytes, nowNanos);
            return nanosBefore(0, nowNanos);
        }

        /** @return how long to wait before these bytes are sent, in nanoseconds */
        synchronized long nanosBefore(int bytes, long nowNanos) {
            if (bytesPerSecond == 0) {
                return 0;
            }
            long turn = freeAt == Long.MIN_VALUE || freeAt - nowNanos < 0 ? nowNanos : freeAt;
            freeAt = turn + TimeUnit.SECONDS.toNanos(1) * bytes / bytesPerSecond;
            return turn - nowNanos;
        }
    }
}
