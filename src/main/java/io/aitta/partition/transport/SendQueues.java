package io.aitta.partition.transport;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.HeapPool;

/**
 * Divides one limit among the queues of messages that wait to be sent to other nodes, however many nodes there are.
 *
 * <p>A queue may grow until it is twice as large as the memory that is still free. So a node that does not read takes two
 * thirds of the limit, and n such nodes leave 1/(2n+1) of it to the others. This is the dynamic threshold of network switches
 * (Choudhury and Hahne, "Dynamic queue length thresholds for shared-memory packet switches", 1998). Thread-safe.
 */
final class SendQueues {
    /**
     * A queue may always hold this much, so that votes and acknowledgements pass. With 100 nodes, these reserves add up
     * to 6 MiB.
     */
    static final int RESERVED_BYTES = 64 << 10;

    private final HeapPool pool;

    SendQueues(long limitBytes) {
        pool = new HeapPool(limitBytes);
    }

    long usedBytes() {
        return pool.usedBytes();
    }

    Account newAccount() {
        return new Account();
    }

    /** The memory of one queue. */
    final class Account {
        @GuardedBy("this")
        private final HeapPool.Charge charge = pool.newCharge();

        @GuardedBy("this")
        private boolean isClosed;

        /** Whether the queue may take a message. The last one that is admitted may exceed the limit. */
        synchronized boolean admits(long messageBytes) {
            long freeBytes = pool.limitBytes() - pool.usedBytes();
            return charge.bytes() + messageBytes <= RESERVED_BYTES || charge.bytes() < 2 * freeBytes;
        }

        /** Charges bytes, or releases them if {@code deltaBytes} is negative. */
        synchronized void add(long deltaBytes) {
            if (!isClosed) {
                charge.set(charge.bytes() + deltaBytes);
            }
        }

        synchronized long bytes() {
            return charge.bytes();
        }

        /** Releases all bytes. Later charges are ignored. */
        synchronized void close() {
            isClosed = true;
            charge.set(0);
        }
    }
}
