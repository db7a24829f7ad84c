package io.aitta.partition.replica;

import io.aitta.platform.time.NodeClock;
import io.aitta.raft.Status;

/**
 * What a replica's log has last published to other threads. It is immutable and replaced as a whole, so a reader never
 * combines the lease of one Raft step with the role or the term of another.
 */
sealed interface ReplicaStatus {
    /** The replica takes no part in its group, and serves no strong read. */
    enum Closed implements ReplicaStatus {
        /** The binlog is being replayed for the first time. */
        STARTING,
        /** The binlog has failed and is not open again yet, or the replica is stopping. */
        WITHDRAWN
    }

    /**
     * The binlog is open.
     *
     * @param raft the Raft status after the last step
     * @param leasedSinceNanos when the lease began: the send time of the message that a majority has acknowledged. If
     *     the machine has been suspended since then, the lease is invalid
     * @param isSplitting whether this primary has proposed a split and not applied it yet. It serves no reads
     *     meanwhile: the other replicas may learn of the commit first, and elect a primary for the child, because the
     *     child's voters have promised no lease
     * @param batchesMayOverlap whether the log can evaluate another batch before the earlier entries are committed
     * @param transferBegunNanos when this log last began a primary transfer, which may be over; 0 if it has begun none
     */
    record Open(
            Status raft, long leasedSinceNanos, boolean isSplitting, boolean batchesMayOverlap, long transferBegunNanos)
            implements ReplicaStatus {
        /** Whether the store has every acknowledged write, unless another replica has become primary. */
        boolean isServing() {
            return !isSplitting && raft.serving();
        }

        /** Whether reads may be served now without a confirmation, if the clocks can be trusted. */
        boolean isLeased(NodeClock clock) {
            return isServing() && !clock.hasJumpedSince(leasedSinceNanos) && raft.mayRead(clock.nanos());
        }

        Open withoutLease() {
            return new Open(raft.withoutLease(), leasedSinceNanos, isSplitting, batchesMayOverlap, transferBegunNanos);
        }

        Open splitting() {
            return new Open(raft, leasedSinceNanos, true, batchesMayOverlap, transferBegunNanos);
        }
    }
}
