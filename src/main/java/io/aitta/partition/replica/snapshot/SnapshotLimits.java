package io.aitta.partition.replica.snapshot;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.config.Settings;
import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.LongPredicate;
import org.jspecify.annotations.Nullable;

/**
 * Limits the number, the bandwidth and the memory of the snapshots that a node sends and fetches, so that they do not
 * slow down clients. Sending, fetching and comparing replicas each have the full bandwidth. Configured in the section
 * {@code aitta.replica}. Thread-safe.
 */
public final class SnapshotLimits {
    /** A value for the bandwidth limit: use the bandwidth that the clients leave spare. See {@link SpareBandwidth}. */
    static final long AUTO = -1;

    /** The minimum bandwidth. With less, the receiver would time out while it waits for a chunk. */
    static final int MIN_BYTES_PER_SECOND = 1 << 20;

    static final int MAX_SNAPSHOTS = 16;

    /**
     * How long no fetch begins after a fetch has run out of disk space. The primary offers the snapshot again at once,
     * so without a pause the disk would never recover.
     */
    static final Duration PAUSE_WITHOUT_SPACE = Duration.ofSeconds(30);

    private static final int CHUNK_BYTES = 256 << 10;

    /** The default of {@link #timeout()}. It exceeds the longest delay that the source's bandwidth limit can cause. */
    private static final Duration TIMEOUT = Duration.ofSeconds(5);

    /**
     * The maximum number of chunks in flight for one transfer. With full chunks, this fills a link of 10 Gbit/s at a
     * round-trip time of 100 ms.
     */
    private static final int MAX_WINDOW = 512;

    /** {@link #resumeTimeout} grows by one second for each multiple of this size that has been transferred. */
    private static final long BYTES_PER_SECOND_OF_WAITING = 10 << 20;

    private static final Duration MAX_RESUME_TIMEOUT = Duration.ofMinutes(10);

    private final int maxSnapshots;
    private final long bytesPerSecond;
    private final int chunkBytes;
    private final Duration timeout;
    final Pace sending = new Pace();
    public final Pace fetching = new Pace();
    private final Pace comparing = new Pace();
    private final Semaphore fetches;
    /** The number of snapshots that are being sent. */
    final AtomicInteger outgoing = new AtomicInteger();

    private volatile LongPredicate space = bytes -> true;
    /** Estimates the bandwidth for {@link #AUTO}; null until {@link #yieldTo} is called. */
    private volatile @Nullable SpareBandwidth spare;
    /** The time until which no fetch begins; null if {@link #pause} has never been called. */
    private volatile @Nullable Long pausedUntilNanos;

    /**
     * @param maxSnapshots the maximum number of snapshots that the node sends at a time, and also of those that it
     *     fetches; at least 1
     * @param bytesPerSecond maximum bandwidth, or {@link #AUTO}; 0: no limit
     */
    public SnapshotLimits(int maxSnapshots, long bytesPerSecond) {
        this(maxSnapshots, bytesPerSecond, CHUNK_BYTES, TIMEOUT);
    }

    /** For tests with little data and little time. */
    public SnapshotLimits(int maxSnapshots, long bytesPerSecond, int chunkBytes, Duration timeout) {
        this.maxSnapshots = maxSnapshots;
        this.bytesPerSecond = bytesPerSecond;
        this.chunkBytes = chunkBytes;
        this.timeout = timeout;
        this.fetches = new Semaphore(maxSnapshots);
    }

    /** @throws io.aitta.config.ConfigException if a setting is wrong; the message has its key and the allowed values */
    public static SnapshotLimits read(Settings settings) {
        var section = settings.section("aitta.replica");
        long bytesPerSecond = section.string("snapshot-bandwidth").equals("auto")
                ? AUTO
                : section.bytes("snapshot-bandwidth", 0, Integer.MAX_VALUE);
        section.require(
                bytesPerSecond <= 0 || bytesPerSecond >= MIN_BYTES_PER_SECOND,
                "snapshot-bandwidth",
                "auto, 0 (no limit), or at least 1 MiB a second");
        return new SnapshotLimits(section.integer("max-concurrent-snapshots", 1, MAX_SNAPSHOTS), bytesPerSecond);
    }

    /** @param hasSpace whether snapshots may use this many bytes of the disk; called on the threads for bulk work */
    public void limitBy(LongPredicate hasSpace) {
        space = hasSpace;
    }

    /**
     * Sets the client load that the bandwidth {@link #AUTO} adapts to. Until this is called, {@link #AUTO} means no
     * limit.
     */
    public void yieldTo(SpareBandwidth.Clients clients) {
        spare = new SpareBandwidth(clients);
    }

    /** The current bandwidth limit; 0 if there is no limit. */
    private long bytesPerSecond(long nowNanos) {
        if (bytesPerSecond != AUTO) {
            return bytesPerSecond;
        }
        return spare == null ? 0 : spare.bytesPerSecond(nowNanos);
    }

    /** The approximate size of the rows in one message. A larger row is sent alone. */
    int chunkBytes() {
        return chunkBytes;
    }

    /** How many chunks one transfer may have in flight, if all transfers of this node share {@code heapBytes}. */
    int maxWindow(long heapBytes) {
        int transfers = Math.max(1, outgoing.get() + incoming());
        return (int) Math.max(1, Math.min(MAX_WINDOW, heapBytes / chunkBytes / transfers));
    }

    private int incoming() {
        return maxSnapshots - fetches.availablePermits();
    }

    /** How long a receiver waits for the next response before it repeats its request. */
    Duration timeout() {
        return timeout;
    }

    /** How long a receiver waits after an interruption. A lost connection is opened again in about this time. */
    Duration retryDelay() {
        return timeout.dividedBy(20);
    }

    /**
     * How long both nodes wait for an interrupted transfer to resume. The time grows with the bytes transferred so far,
     * from half a minute to a maximum of ten minutes at 6 GB. A small transfer soon makes way for other transfers,
     * because it is cheap to repeat.
     */
    Duration resumeTimeout(long transferredBytes) {
        var earned = timeout.multipliedBy(6).plusSeconds(transferredBytes / BYTES_PER_SECOND_OF_WAITING);
        return earned.compareTo(MAX_RESUME_TIMEOUT) < 0 ? earned : MAX_RESUME_TIMEOUT;
    }

    /**
     * Whether the disk has enough free space for a fetch to continue. The size that is checked against the disk is the
     * bytes fetched so far, or twice the estimated remainder if that is less. So even on a nearly full disk, a fetch
     * continues while it is small, or when it is nearly complete. The estimated size alone cannot decide this, because
     * it includes deleted data. If there is no space, no fetch begins for a while.
     *
     * @param total the estimated size of the snapshot in bytes
     */
    boolean mayContinue(long fetched, long total, long nowNanos) {
        boolean hasSpace = hasSpaceFor(Math.min(fetched, 2 * Math.abs(total - fetched)));
        if (!hasSpace) {
            pause(nowNanos);
        }
        return hasSpace;
    }

    /** Lets no fetch begin for a while, because the disk is full or fails. */
    void pause(long nowNanos) {
        pausedUntilNanos = nowNanos + PAUSE_WITHOUT_SPACE.toNanos();
    }

    /** Whether each fetch in progress may use this many bytes of the disk. */
    boolean hasSpaceFor(long bytes) {
        return space.test(bytes * incoming());
    }

    /** Whether no fetch should begin, because one recently ran out of space. */
    public boolean isPaused(long nowNanos) {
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
    public boolean beginFetch() {
        return fetches.tryAcquire();
    }

    public void endFetch() {
        fetches.release();
    }

    /** Computes the delays that keep a transfer within its bandwidth. */
    public final class Pace {
        /**
         * How far a transfer may run ahead of its bandwidth limit. Timers fire up to 20 ms late, and without this
         * allowance that time would be lost for each chunk.
         */
        static final long BURST_NANOS = 20_000_000;

        @GuardedBy("this")
        private long freeAt = Long.MIN_VALUE;

        private Pace() {}

        /**
         * @param bytes what was sent, requested or read; negative to return a part of an earlier charge
         * @return how long to wait before transferring more bytes, in nanoseconds
         */
        public synchronized long nanosAfter(int bytes, long nowNanos) {
            long rate = bytesPerSecond(nowNanos);
            if (rate == 0) {
                return 0;
            }
            long start = freeAt == Long.MIN_VALUE || freeAt - nowNanos < 0 ? nowNanos : freeAt;
            freeAt = start + TimeUnit.SECONDS.toNanos(1) * bytes / rate;
            return Math.max(0, freeAt - nowNanos - BURST_NANOS);
        }
    }
}
