package io.aitta.topology.reconciler;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.raft.Term;

/**
 * A command for a partition's primary. It is idempotent, and executed only while {@link #primary} is the primary in
 * {@link #term}. The next {@link PartitionReport} shows the result.
 */
public sealed interface ReplicaCommand {
    PartitionId partition();

    /** The primary that executes the command. */
    NodeId primary();

    Term term();

    record AddLearner(PartitionId partition, NodeId primary, Term term, NodeId learner) implements ReplicaCommand {}

    record Promote(PartitionId partition, NodeId primary, Term term, NodeId learner) implements ReplicaCommand {}

    record Remove(PartitionId partition, NodeId primary, Term term, NodeId member) implements ReplicaCommand {}

    /** Transfer the primary role to {@code target}. */
    record Transfer(PartitionId partition, NodeId primary, Term term, NodeId target) implements ReplicaCommand {}

    /**
     * Throttle writes so that the learner can catch up. This stops when the node is no longer a learner, when the
     * term ends, or when the command was not repeated for some seconds.
     */
    record SlowDown(PartitionId partition, NodeId primary, Term term, NodeId learner) implements ReplicaCommand {}

    /**
     * Force recovery of the partition, because its majority is permanently lost. {@code primary} is the
     * survivor. It makes itself the whole group, and starts an election. The new recovery epoch is later than that of
     * {@code term}. Data that only other replicas had is lost.
     */
    record Recover(PartitionId partition, NodeId primary, Term term) implements ReplicaCommand {}
}
