package io.aitta.partition.replica.resources;

import com.google.common.collect.EvictingQueue;
import com.google.common.collect.Queues;
import java.util.Queue;
import java.util.concurrent.atomic.LongAdder;

/**
 * What the replicas of a node have done since the node was started. Thread-safe.
 *
 * @param readsServed the keys that were read
 * @param writesOrdered the operations that primaries have appended to their logs
 * @param bytesApplied the bytes of the batches that were applied
 * @param clientEntriesApplied the applied entries, on primaries and secondaries, in which clients have changed data
 * @param batchesOverlapped the batches that this node's lanes have sent while an earlier batch was outstanding
 * @param batchesVoided those of {@code batchesOverlapped} that had no effect, so that their writes were queued again
 * @param primaryTransfers the durations of the last {@value #TRANSFERS_KEPT} primary transfers from this node, in
 *     nanoseconds, the newest last: from the time requests started to wait until they were forwarded to the new primary.
 *     Copy the queue to iterate
 */
public record ReplicaCounters(
        LongAdder readsServed,
        LongAdder writesOrdered,
        LongAdder bytesApplied,
        LongAdder clientEntriesApplied,
        LongAdder batchesOverlapped,
        LongAdder batchesVoided,
        Queue<Long> primaryTransfers) {
    private static final int TRANSFERS_KEPT = 1_000;

    public ReplicaCounters() {
        this(
                new LongAdder(),
                new LongAdder(),
                new LongAdder(),
                new LongAdder(),
                new LongAdder(),
                new LongAdder(),
                Queues.synchronizedQueue(EvictingQueue.create(TRANSFERS_KEPT)));
    }
}
