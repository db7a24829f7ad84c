package io.aitta.partition.replica.flow;

import io.aitta.common.HeapPool;
import io.aitta.common.HeapShare;
import io.aitta.common.SizeLimits;

/**
 * Limits the write queues of all replicas of a node to {@link HeapShare#WRITE_QUEUES}. The last write that is admitted may
 * exceed the limit, so a write of any size can pass. Three sevenths of the share are reserved for the first mebibyte of each
 * queue, so that large writes and a few stuck partitions cannot block the others. Thread-safe.
 */
public final class QueueMemory {
    private static final int SHORT_QUEUE_BYTES = SizeLimits.MESSAGE;

    private final HeapPool all;

    /**
     * The part of the share that is reserved for short queues. It is charged only with the first
     * {@link #SHORT_QUEUE_BYTES} of each queue.
     */
    private final HeapPool reserve;

    public QueueMemory(HeapPool all) {
        this.all = all;
        this.reserve = new HeapPool(all.limitBytes() / 7 * 3);
    }

    /** @param isEssential whether a short queue takes writes even if the share is used up */
    public Account newAccount(boolean isEssential) {
        return new Account(isEssential);
    }

    /** The memory of one queue. Not thread-safe. */
    public final class Account {
        private final boolean isEssential;
        private final HeapPool.Charge whole = all.newCharge();
        private final HeapPool.Charge reserved = reserve.newCharge();

        private Account(boolean isEssential) {
            this.isEssential = isEssential;
        }

        /** Whether the queue may accept a write that brings its total size to {@code queueBytes}. */
        public boolean admits(long queueBytes) {
            return queueBytes <= SHORT_QUEUE_BYTES
                    ? isEssential || !all.isFull() || !reserve.isFull()
                    : all.usedBytes() < all.limitBytes() - reserve.limitBytes();
        }

        public void set(long bytes) {
            whole.set(bytes);
            reserved.set(Math.min(bytes, SHORT_QUEUE_BYTES));
        }
    }
}
