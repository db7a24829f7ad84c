package io.aitta.kv.space;

import com.google.errorprone.annotations.concurrent.GuardedBy;

/**
 * Limits the memory of the large reads, or of the large writes, that a node has in progress. A small request can cause
 * a large reply or change, so the memory budget for client requests does not cover this memory. A claim always succeeds
 * if no other claim holds memory, even above the limit. Thread-safe.
 */
public final class WorkMemory {
    /** Aborts an operation for lack of memory. The operation may be retried when other operations have finished. */
    public static final class Exhausted extends RuntimeException {
        public static final String MESSAGE = "the node is working on too many large requests at once; try again later";

        private static final long serialVersionUID = 1L;

        Exhausted() {
            super(MESSAGE, null, false, false);
        }
    }

    private final long maxBytes;

    @GuardedBy("this")
    private long usedBytes;

    public WorkMemory(long maxBytes) {
        this.maxBytes = maxBytes;
    }

    /** A pool whose limit also applies to a claim that is the only one. */
    public static WorkMemory strict(long maxBytes) {
        var pool = new WorkMemory(maxBytes);
        pool.claim().add(1);
        return pool;
    }

    /** The memory of one read, or of one log entry. Not thread-safe. */
    public final class Claim implements AutoCloseable {
        private long bytes;

        /** @throws Exhausted if the total would exceed the limit, and other claims hold memory */
        public void add(long moreBytes) {
            synchronized (WorkMemory.this) {
                if (usedBytes + moreBytes > maxBytes && usedBytes > bytes) {
                    throw new Exhausted();
                }
                usedBytes += moreBytes;
            }
            bytes += moreBytes;
        }

        public long bytes() {
            return bytes;
        }

        /** Releases whatever this claim holds beyond {@code keptBytes}. */
        public void reduceTo(long keptBytes) {
            if (bytes > keptBytes) {
                synchronized (WorkMemory.this) {
                    usedBytes -= bytes - keptBytes;
                }
                bytes = keptBytes;
            }
        }

        /** Releases all memory of this claim. The claim can be used again. */
        @Override
        public void close() {
            reduceTo(0);
        }
    }

    public Claim claim() {
        return new Claim();
    }

    public synchronized long usedBytes() {
        return usedBytes;
    }
}
