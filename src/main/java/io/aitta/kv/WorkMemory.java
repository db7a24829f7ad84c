package io.aitta.kv;

/**
 * Limits the memory of the large reads, or of the large writes, that a node has in progress. Their requests may be small,
 * so the clients' memory budget does not cover this. One alone always fits. Thread-safe.
 */
public final class WorkMemory {
    /** Aborts an operation, which may be repeated when others have finished. */
    public static final class Exhausted extends RuntimeException {
        public static final String MESSAGE = "the node is working on too many large requests at once; try again later";

        private static final long serialVersionUID = 1L;

        Exhausted() {
            super(MESSAGE, null, false, false);
        }
    }

    private final long maxBytes;
    private long usedBytes;

    public WorkMemory(long maxBytes) {
        this.maxBytes = maxBytes;
    }

    /** The memory of one read, or of one log entry. Not thread-safe. */
    public final class Claim implements AutoCloseable {
        private long bytes;

        /** @throws Exhausted if others hold too much */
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

        /** Releases all. The claim can be used again. */
        @Override
        public void close() {
            if (bytes > 0) {
                synchronized (WorkMemory.this) {
                    usedBytes -= bytes;
                }
                bytes = 0;
            }
        }
    }

    public Claim claim() {
        return new Claim();
    }

    public synchronized long usedBytes() {
        return usedBytes;
    }
}
