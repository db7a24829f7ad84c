package io.aitta.common;

/**
 * Counts the heap that the partitions of a node take from one {@link HeapShare}. It only counts: each user decides what
 * to evict, reject or delay while the pool is full. Thread-safe.
 */
public final class HeapPool {
    private final long limitBytes;

    /** Written under the lock of this pool. */
    private volatile long usedBytes;

    public HeapPool(long limitBytes) {
        this.limitBytes = limitBytes;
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

    /** Returns a charge of 0 bytes. Its owner must set it to 0 again when it drops its data. */
    public Charge newCharge() {
        return new Charge();
    }

    private synchronized void add(long deltaBytes) {
        usedBytes += deltaBytes;
    }

    /** What one owner holds. Not thread-safe. */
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
