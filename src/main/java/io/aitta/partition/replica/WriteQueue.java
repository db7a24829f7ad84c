package io.aitta.partition.replica;

import io.aitta.partition.replica.Replica.Write;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.LongPredicate;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * A FIFO queue of writes waiting for a replica, bounded by operation count and by bytes. Used by one actor.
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
    boolean hasFullBatch() {
        return count >= limits.batchOperations() || bytes >= limits.batchBytes();
    }

    /** The first write, if it is the only operation that waits; otherwise null. */
    @Nullable
    Write single() {
        return count == 1 ? writes.peekFirst() : null;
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
     * Returns whether the write was queued. An empty queue takes any number of operations.
     *
     * @param hasMemory whether the queue may grow to a size in bytes
     */
    boolean offer(Write write, LongPredicate hasMemory) {
        long total = bytes + write.bytes();
        boolean fits = (writes.isEmpty() || count + write.count() <= limits.queuedWrites()) && hasMemory.test(total);
        if (fits) {
            writes.addLast(write);
            count += write.count();
            bytes = total;
        }
        return fits;
    }

    /** Puts writes back at the front. The queue's limits do not apply to these writes. */
    void putBack(List<Write> taken) {
        for (int i = taken.size() - 1; i >= 0; i--) {
            var write = taken.get(i);
            writes.addFirst(write);
            count += write.count();
            bytes += write.bytes();
        }
    }

    /**
     * Removes the writes to evaluate for one log entry: up to {@code batchBytes}, but at least one if any is within its
     * deadline.
     *
     * @param late receives the writes whose deadline has passed, which are removed too
     */
    List<Write> takeBatch(int mostOperations, long nowNanos, Consumer<Write> late) {
        expire(nowNanos, late);
        var batch = new ArrayList<Write>();
        int leftOperations = mostOperations;
        long leftBytes = limits.batchBytes();
        for (Write next; (next = writes.peekFirst()) != null; batch.add(removeFirst())) {
            leftOperations -= next.count();
            leftBytes -= next.bytes();
            if (!batch.isEmpty() && (leftOperations < 0 || leftBytes < 0)) {
                break;
            }
        }
        return batch;
    }

    /** Removes the writes whose deadline has passed. */
    void expire(long nowNanos, Consumer<Write> late) {
        remove(write -> write.isLate(nowNanos), late);
    }

    /** Removes the writes whose operations all match {@code kind}, and passes them to {@code to}. */
    void removeMatching(Predicate<byte[]> kind, Consumer<Write> to) {
        remove(write -> write.operations().stream().allMatch(kind), to);
    }

    private void remove(Predicate<Write> which, Consumer<Write> to) {
        writes.removeIf(write -> {
            boolean goes = which.test(write);
            if (goes) {
                forget(write);
                to.accept(write);
            }
            return goes;
        });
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
