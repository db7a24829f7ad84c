package io.aitta.common;

import org.jspecify.annotations.Nullable;

/**
 * Counts the heap that the partitions of a node take from one {@link HeapShare}. It only counts: each user decides what
 * to evict, reject or delay while the pool is full. Thread-safe.
 */
public final class HeapPool {
    private final long limitBytes;

    /** The parent pool, in which this pool's charges also count; null unless this pool was made by {@link #part}. */
    private final @Nullable HeapPool whole;

    /** Written under the lock of this pool. */
    private volatile long usedBytes;

    public HeapPool(long limitBytes) {
        this(limitBytes, null);
    }

    private HeapPool(long limitBytes, @Nullable HeapPool whole) {
        this.limitBytes = limitBytes;
        this.whole = whole;
    }

    /** Returns a pool with a lower limit, whose charges also count in this one. */
    public HeapPool part(long partLimitBytes) {
        return new HeapPool(partLimitBytes, this);
    }

    public long limitBytes() {
        return limitBytes;
    }

    public long usedBytes() {
        return usedBytes;
    }

    public boolean isFull() {
        return usedBytes >= limitBytes;
    }

    /**
     * Whether at least twice the limit is in use. Some users may finish their work while the pool is merely full, and
     * this is the hard limit for them.
     */
    public boolean isOverdrawn() {
        return usedBytes / 2 >= limitBytes;
    }

    /** Returns a charge of 0 bytes. Its owner must set it to 0 again when it drops its data. */
    public Charge newCharge() {
        return new Charge();
    }

    private synchronized void add(long deltaBytes) {
        usedBytes += deltaBytes;
        if (whole != null) {
            whole.add(deltaBytes);
        }
    }

    /** The bytes that one owner, such as a replica, has charged to the pool. Not thread-safe. */
    public final class Charge {
        private long bytes;

        private Charge() {}

        public HeapPool pool() {
            return HeapPool.this;
        }

        public long bytes() {
            return bytes;
        }

        /** Charges or releases the difference to {@code totalBytes}, even if that exceeds the limit. */
        public void set(long totalBytes) {
            if (totalBytes != bytes) {
                add(totalBytes - bytes);
                bytes = totalBytes;
            }
        }
    }
}
