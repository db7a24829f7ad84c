package io.aitta.raft;

import io.aitta.common.NodeId;
import java.util.Optional;

/**
 * The state of a replica between two steps.
 *
 * @param primary the primary of {@code term}; empty while it is not known
 * @param serving whether this primary may serve reads, once a majority has confirmed it or while its lease is valid: it has
 *     committed an entry of its own term and is not transferring its role
 * @param leaseUntilNanos the end of the lease, on the monotonic clock of the inputs; meaningless unless {@code serving}
 * @param quorumReachable whether a majority of the voters can be reached. If this replica is a voter, it counts too
 * @param commitIndex the index up to which entries are committed, and were handed to the actor to be applied
 * @param lastTerm the term of the entry at {@code lastIndex}
 */
public record Status(
        Role role,
        Term term,
        Optional<NodeId> primary,
        boolean serving,
        long leaseUntilNanos,
        boolean quorumReachable,
        boolean transferring,
        LogIndex commitIndex,
        LogIndex lastIndex,
        Term lastTerm,
        Membership membership) {
    public enum Role {
        /** Raft's follower. A learner, and a replica that knows no membership yet, have this role too. */
        SECONDARY,
        PRE_CANDIDATE,
        CANDIDATE,
        PRIMARY,
        /** The disk was restored to an earlier state. The replica cannot vote until it has installed a snapshot. */
        DISK_RESTORED
    }

    /** Returns a copy of this status that allows no strong reads. */
    public Status withoutLease() {
        return new Status(
                role,
                term,
                primary,
                false,
                leaseUntilNanos,
                quorumReachable,
                transferring,
                commitIndex,
                lastIndex,
                lastTerm,
                membership);
    }

    /**
     * When the lease started: the send time of the message that the voters have acknowledged.
     *
     * @param leaseNanos the length of the lease
     * @return {@link Long#MAX_VALUE} if the lease never ends, {@link Long#MIN_VALUE} if there is none
     */
    public long leasedSinceNanos(long leaseNanos) {
        boolean runsForEver = leaseUntilNanos == Long.MAX_VALUE;
        boolean isNone = leaseUntilNanos == Long.MIN_VALUE;
        return runsForEver || isNone ? leaseUntilNanos : leaseUntilNanos - leaseNanos;
    }

    /** Whether a read may be served under the lease at {@code nowNanos}. */
    public boolean mayRead(long nowNanos) {
        return serving && nowNanos < leaseUntilNanos;
    }
}
