package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import java.time.Duration;
import java.util.Optional;

/** Example statuses of replicas in a group of n1, n2 and n3. */
public final class Statuses {
    public static final NodeId N1 = new NodeId("n1");
    public static final NodeId N2 = new NodeId("n2");
    public static final NodeId N3 = new NodeId("n3");
    public static final Membership ALL = Membership.ofVoters(N1, N2, N3);

    private Statuses() {}

    /** A primary whose lease is longer than any test. */
    public static Status primary(NodeId self, long lastIndex) {
        return primary(
                self, lastIndex, System.nanoTime() + Duration.ofMinutes(5).toNanos());
    }

    public static Status primary(NodeId self, long lastIndex, long leaseUntilNanos) {
        return new Status(
                Status.Role.PRIMARY,
                new Term(1),
                Optional.of(self),
                true,
                leaseUntilNanos,
                true,
                false,
                new LogIndex(lastIndex),
                new LogIndex(lastIndex),
                new Term(1),
                ALL);
    }

    public static Status secondaryOf(NodeId primary, long lastIndex) {
        return secondary(Optional.of(primary), true, lastIndex, ALL);
    }

    public static Status cutOff(long lastIndex) {
        return secondary(Optional.empty(), false, lastIndex, ALL);
    }

    public static Status removed(long lastIndex) {
        return secondary(Optional.empty(), true, lastIndex, Membership.ofVoters(N2, N3));
    }

    private static Status secondary(
            Optional<NodeId> primary, boolean quorumReachable, long lastIndex, Membership membership) {
        return new Status(
                Status.Role.SECONDARY,
                new Term(1),
                primary,
                false,
                0,
                quorumReachable,
                false,
                LogIndex.ZERO,
                new LogIndex(lastIndex),
                new Term(1),
                membership);
    }
}
