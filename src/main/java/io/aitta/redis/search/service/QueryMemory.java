package io.aitta.redis.search.service;

import io.aitta.kv.space.WorkMemory;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/**
 * The heap of running queries. Queries share a pool. One query at a time may leave the full pool, and continue as one of
 * the node's large reads. The others wait. They cannot deadlock: the large query waits only for reads of keys, which never
 * wait for memory. Thread-safe.
 */
final class QueryMemory {
    /** A {@link WorkMemory} does not announce free memory, so a waiting query polls. */
    private static final long POLL_NANOS = 2_000_000;

    private final WorkMemory pool;
    private final WorkMemory largeReads;
    private final Semaphore largeQuery = new Semaphore(1);

    QueryMemory(long poolBytes, WorkMemory largeReads) {
        this.pool = WorkMemory.strict(poolBytes);
        this.largeReads = largeReads;
    }

    /**
     * The bytes that queries hold in the pool. One byte is always claimed, and is not counted: it keeps a query from
     * being the pool's only claim, which could exceed the limit.
     */
    long usedBytes() {
        return pool.usedBytes() - 1;
    }

    /** @param isLate whether the query must stop waiting */
    Claim claim(BooleanSupplier isLate) {
        return new Claim(isLate);
    }

    /** The memory of one query. Not thread-safe. */
    final class Claim implements AutoCloseable {
        private final BooleanSupplier isLate;
        private final WorkMemory.Claim pooled = pool.claim();
        private final WorkMemory.Claim large = largeReads.claim();
        private boolean isLarge;

        private Claim(BooleanSupplier isLate) {
            this.isLate = isLate;
        }

        /** @throws WorkMemory.Exhausted if the memory has not become free in time */
        void add(long bytes) {
            while (true) {
                try {
                    if (isLarge) {
                        large.add(pooled.bytes() + bytes);
                        pooled.close();
                    } else {
                        pooled.add(bytes);
                    }
                    return;
                } catch (WorkMemory.Exhausted full) {
                    if (!isLarge && largeQuery.tryAcquire()) {
                        isLarge = true;
                    } else if (isLate.getAsBoolean()) {
                        throw full;
                    } else {
                        LockSupport.parkNanos(POLL_NANOS);
                    }
                }
            }
        }

        @Override
        public void close() {
            pooled.close();
            large.close();
            if (isLarge) {
                isLarge = false;
                largeQuery.release();
            }
        }
    }
}
