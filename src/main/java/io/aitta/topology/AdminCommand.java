package io.aitta.topology;

import io.aitta.common.NodeId;
import io.aitta.proto.v1.TableOptions;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;

/** An administrator's command to change the topology. Moves that result from it follow in the background. */
public sealed interface AdminCommand {
    /**
     * @param partitions of a sharded table, 1 to 256; empty: a single-partition table
     * @param replicas 1 to 7; empty: the default, or the number of nodes if that is lower
     * @param options defaults for requests to the table
     */
    record CreateTable(String name, OptionalInt partitions, OptionalInt replicas, TableOptions options)
            implements AdminCommand {}

    /**
     * Changes options of a table. Options that are absent stay as they are.
     *
     * @param sharded true makes the table sharded; false leaves its kind as it is
     */
    record AlterTable(String name, TableOptions options, boolean sharded) implements AdminCommand {
        public AlterTable(String name, TableOptions options) {
            this(name, options, false);
        }
    }

    /** @param partitions the number that the table should reach; empty: cancels the splits that have not begun */
    record SplitTable(String name, OptionalInt partitions) implements AdminCommand {}

    /** Removes the table from the topology. Its data is removed a little later. */
    record DropTable(String name) implements AdminCommand {}

    // ---- nodes --------------------------------------------------------------------------------------------------

    /** {@code weight} overrides the node's own weight. It is 0 to {@link NodeInfo#MAX_WEIGHT}. */
    record SetNodeWeight(NodeId node, int weight) implements AdminCommand {}

    /** {@code zone} overrides the node's own zone. */
    record SetNodeZone(NodeId node, String zone) implements AdminCommand {}

    /**
     * Moves everything on the node elsewhere. Rejected for the last node that could hold anything.
     *
     * @param replacement the node that gets all of it; empty: the planner chooses
     */
    record DrainNode(NodeId node, Optional<NodeId> replacement) implements AdminCommand {}

    record UndrainNode(NodeId node) implements AdminCommand {}

    /**
     * Removes a node that holds nothing from the cluster. With {@code force}, also removes a node that is down: its
     * replicas count as lost immediately, and it is removed when all of them were replaced.
     */
    record RemoveNode(NodeId node, boolean force) implements AdminCommand {}

    // ---- replicas -----------------------------------------------------------------------------------------------

    /**
     * The wanted number of voters of each partition of a table. It replaces overrides for single partitions. An
     * increase needs as many nodes that are up and can take replicas. {@code _meta} only takes odd numbers.
     */
    record SetReplicas(String table, int replicas) implements AdminCommand {}

    /** Sets the number of learners that each partition should have in a zone; 0: none. */
    record SetLearners(String table, String zone, int count) implements AdminCommand {}

    /**
     * Moves, adds or removes a replica. If this changes the number of voters, the partition keeps the new number until
     * {@link SetReplicas}, or until the move is cancelled. After a move of a learner, the partition keeps its learners
     * until {@link SetLearners}. The new node must be up, and so must a majority of the voters before and after the
     * move.
     *
     * @param from empty: a replica is added
     * @param to empty: a replica is removed
     * @param learner the role of an added replica; one that moves keeps its role
     * @param expectedEpoch rejected with STALE_EPOCH if this is not the current epoch; empty: any
     */
    record MoveReplica(
            String table,
            int partition,
            Optional<NodeId> from,
            Optional<NodeId> to,
            boolean learner,
            OptionalLong expectedEpoch)
            implements AdminCommand {}

    /** Rejected if the move has finished or has gone too far. */
    record CancelMove(long id) implements AdminCommand {}

    /** Makes the replica on {@code node}, a voter, the first in the partition's order of preference. */
    record PreferPrimary(String table, int partition, NodeId node) implements AdminCommand {}

    /**
     * @param table empty: all tables
     * @param expectedEpoch as in {@link MoveReplica}
     */
    record Rebalance(Optional<String> table, OptionalLong expectedEpoch) implements AdminCommand {}

    record PauseBalancing(boolean paused) implements AdminCommand {}

    /**
     * Recovers a partition that has lost a majority of its voters for good. It continues with {@code survivors} alone,
     * which must be up. Data that only the others had is lost.
     */
    record RecoverPartition(String table, int partition, List<NodeId> survivors) implements AdminCommand {}
}
