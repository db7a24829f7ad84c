package io.aitta.partition.replica.snapshot;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.LongPredicate;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Limits the number, the bandwidth and the memory of the snapshots that a node sends and fetches, so that they do not
 * slow down clients. Sending, fetching and comparing replicas each have the full bandwidth. Thread-safe.
 */
public final class SnapshotLimits {

    /**
     * How long no fetch begins after a fetch has run out of disk space. The primary offers the snapshot again at once,
     * so without a pause the disk would never recover.
     */
    static final Duration PAUSE_WITHOUT_SPACE = Duration.ofSeconds(30);

    /**
     * The maximum number of chunks in flight for one transfer. With full chunks, this fills a link of 10 Gbit/s at a
     * round-trip time of 100 ms.
     */
    private static final int MAX_WINDOW = 512;

    /** {@link #resumeTimeout} grows by one second for each multiple of this size that has been transferred. */
    private static final long BYTES_PER_SECOND_OF_WAITING = 10 << 20;

    private static final Duration MAX_RESUME_TIMEOUT = Duration.ofMinutes(10);

    private final int maxSnapshots;
    private final LongSupplier bytesPerSecond;
    private final int chunkBytes;
    private final Duration timeout;
    private final LongPredicate space;
    private final SpareBandwidth spare;
    final Pace sending = new Pace();
    public final Pace fetching = new Pace();
    private final Pace comparing = new Pace();
    private final Semaphore fetches;
    /** The number of snapshots that are being sent. */
    final AtomicInteger outgoing = new AtomicInteger();

    /** The time until which no fetch begins; null if {@link #pause} has never been called. */
    private volatile @Nullable Long pausedUntilNanos;

    /**
     * @param hasSpace whether snapshots may use this many bytes of the disk; called on the threads for bulk work
     * @param clients the client traffic that the bandwidth {@link SnapshotSettings#AUTO} adapts to
     */
    public SnapshotLimits(SnapshotSettings settings, LongPredicate hasSpace, SpareBandwidth.Clients clients) {
        this.maxSnapshots = settings.maxSnapshots();
        this.bytesPerSecond = settings.bytesPerSecond();
        this.chunkBytes = settings.chunkBytes();
        this.timeout = settings.timeout();
        this.space = hasSpace;
        this.spare = new SpareBandwidth(clients);
        this.fetches = new Semaphore(maxSnapshots);
    }

    /** The current bandwidth limit; 0 if there is no limit. */
    private long bytesPerSecond(long nowNanos) {
        long configured = bytesPerSecond.getAsLong();
        return configured == SnapshotSettings.AUTO ? spare.bytesPerSecond(nowNanos) : configured;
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
     * Whether the disk has enough free space for a fetch to continue. The snapshot's estimated size cannot decide that,
     * because it includes deleted data, and may be far too high. So the disk must have space for as many bytes again as
     * were fetched so far, or for twice the estimated remainder if that is less. Even on a nearly full disk, a fetch
     * thus continues while it is small, or when it is nearly complete. If there is no space, no fetch begins for a
     * while.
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
         * @param bytes the bytes that were sent, requested or read; negative to refund bytes that an earlier call has
         *     counted, but that were not transferred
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
