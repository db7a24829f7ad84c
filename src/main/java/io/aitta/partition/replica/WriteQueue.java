package io.aitta.partition.replica;

import io.aitta.common.SizeLimits;
import io.aitta.partition.replica.Replica.Write;
import io.aitta.partition.replica.ReplicaContext.ReplicaLimits;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Predicate;

/**
 * A FIFO queue of writes waiting for a replica, bounded by operation count and by bytes. If a write only partly fits,
 * its leading operations are accepted. Used by one actor.
 */
final class WriteQueue {

    private final ReplicaLimits limits;
    private final ArrayDeque<Write> writes = new ArrayDeque<>();
    private int count;
    private long bytes;

    WriteQueue(ReplicaLimits limits) {
        this.limits = limits;
    }

    boolean isEmpty() {
        return writes.isEmpty();
    }

    /** The hop count of the first write; 0 if the queue is empty. */
    int hopsOfFirst() {
        var first = writes.peekFirst();
        return first == null ? 0 : first.hops();
    }

    /** Whether enough operations wait to fill a batch. */
    boolean fillBatch() {
        return count >= limits.batchOperations() || bytes >= limits.batchBytes();
    }

    /** The number of queued operations. */
    int count() {
        return count;
    }

    /** The size of the queued operations in bytes. */
    long bytes() {
        return bytes;
    }

    /**
     * @param shareBytes a further limit for the queue's size. It applies only above {@link SizeLimits#MESSAGE}, so that
     *     stuck partitions cannot block the others
     * @return the number of leading operations that fit
     */
    int offer(Write write, LongSupplier shareBytes) {
        long share = bytes + write.bytes() <= SizeLimits.MESSAGE ? 0 : shareBytes.getAsLong();
        long maxBytes = Math.min(limits.queuedWriteBytes(), Math.max(SizeLimits.MESSAGE, share));
        int capacity = Math.min(write.count(), limits.queuedWrites() - count);
        int fitting = 0;
        long more = 0;
        while (fitting < capacity && bytes + more + write.operations().get(fitting).length <= maxBytes) {
            more += write.operations().get(fitting).length;
            fitting++;
        }
        if (fitting > 0) {
            writes.addLast(write.part(0, fitting));
            count += fitting;
            bytes += more;
        }
        return fitting;
    }

    /** Puts writes back at the front. The limits do not apply to them. */
    void putBack(List<Write> taken) {
        for (int i = taken.size() - 1; i >= 0; i--) {
            var write = taken.get(i);
            writes.addFirst(write);
            count += write.count();
            bytes += write.bytes();
        }
    }

    /**
     * Removes the operations to evaluate for one log entry: about {@code batchBytes}, but at least one operation if any
     * is within its deadline.
     *
     * @param mostOperations at least 1
     * @param late receives the writes whose deadline has passed, which are removed too
     */
    List<Write> takeBatch(int mostOperations, long nowNanos, Consumer<Write> late) {
        var batch = new ArrayList<Write>();
        int taken = 0;
        long takenBytes = 0;
        boolean full = false;
        while (!full && !writes.isEmpty()) {
            var write = removeFirst();
            if (write.isLate(nowNanos)) {
                late.accept(write);
                continue;
            }
            int fitting = 0;
            while (!full && fitting < write.count()) {
                int size = write.operations().get(fitting).length;
                full = taken == mostOperations || taken > 0 && takenBytes + size > limits.batchBytes();
                if (!full) {
                    fitting++;
                    taken++;
                    takenBytes += size;
                }
            }
            if (fitting > 0) {
                batch.add(write.part(0, fitting));
            }
            if (full) {
                putBack(List.of(write.part(fitting, write.count())));
            }
        }
        return batch;
    }

    /** Removes the writes whose deadline has passed. */
    void expire(long nowNanos, Consumer<Write> late) {
        writes.removeIf(write -> {
            boolean isLate = write.isLate(nowNanos);
            if (isLate) {
                forget(write);
                late.accept(write);
            }
            return isLate;
        });
    }

    /** Removes the matching operations, preserving the order of the rest. */
    void takeOut(Predicate<byte[]> kind, Consumer<Write> to) {
        var waiting = new ArrayList<>(writes);
        drain(write -> {});
        var staying = new ArrayList<Write>();
        for (var write : waiting) {
            int from = 0;
            while (from < write.count()) {
                boolean goes = kind.test(write.operations().get(from));
                int end = from + 1;
                while (end < write.count() && kind.test(write.operations().get(end)) == goes) {
                    end++;
                }
                if (goes) {
                    to.accept(write.part(from, end));
                } else {
                    staying.add(write.part(from, end));
                }
                from = end;
            }
        }
        putBack(staying);
    }

    void drain(Consumer<Write> to) {
        while (!writes.isEmpty()) {
            to.accept(removeFirst());
        }
    }

    private Write removeFirst() {
        var write = writes.removeFirst();
        forget(write);
        return write;
    }

    private void forget(Write write) {
        count -= write.count();
        bytes -= write.bytes();
    }
}
