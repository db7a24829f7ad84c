package io.aitta.topology;

import com.google.protobuf.Message;
import com.google.protobuf.TextFormat;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.CreateTableRequest;
import java.util.List;
import java.util.Set;

/** A request to change the topology. */
public sealed interface TopologyCommand {
    /**
     * Bootstraps the cluster. This is always the first change.
     *
     * @param nodes the first nodes, which this command registers
     * @param metaMembers the nodes that hold {@code _meta}, in order of preference; all among {@code nodes}
     * @param metaReplicas how many nodes should hold {@code _meta} when there are enough; odd, at least as many as the
     *     members
     * @param firstTable created immediately, if there are nodes for it
     */
    record BootstrapCluster(
            String clusterId,
            List<NodeInfo> nodes,
            List<NodeId> metaMembers,
            int metaReplicas,
            CreateTableRequest firstTable,
            int defaultReplicas)
            implements TopologyCommand {}

    /**
     * An admin command, with the context in which it is decided.
     *
     * @param command a request of the Admin service that has a rule in {@code AdminRules}
     * @param up nodes that can be reached now; only they get new replicas
     * @param defaultReplicas for a new table
     * @param nowMillis since 1970
     */
    record ByAdmin(Message command, Set<NodeId> up, int defaultReplicas, long nowMillis) implements TopologyCommand {
        /** A command that depends neither on the defaults nor on the time. */
        public ByAdmin(Message command, Set<NodeId> up) {
            this(command, up, 1, 0);
        }

        /** In one line, for the log. */
        @Override
        public String toString() {
            return command.getDescriptorForType().getName() + "{" + TextFormat.shortDebugString(command) + "}";
        }
    }

    /**
     * Registers a node. For a known id with a new data directory, it takes the next step of {@code RejoinRules}.
     *
     * @param uninformed see {@code RejoinRules.uninformed}
     */
    record RegisterNode(NodeInfo node, Set<NodeId> uninformed) implements TopologyCommand {
        /** With no node to wait for. */
        public RegisterNode(NodeInfo node) {
            this(node, Set.of());
        }
    }

    /** Some partitions elected a primary. */
    record ReportPrimaries(List<PrimaryReport> reports) implements TopologyCommand {}

    record PrimaryReport(PartitionId partition, Primary primary) {}

    /**
     * Begins planned moves. Those whose partitions have changed since the plan, or that no longer fit the topology, are
     * left out. Rejected with STALE_EPOCH if the nodes have changed, or if other moves have begun, which the plan's limits
     * have not counted. Other changes, such as new tables or primaries, do not matter, so they cannot starve a repair.
     *
     * @param basis the topology for which the moves were planned
     */
    record BeginMoves(Topology basis, List<PlannedMove> moves, long nowMillis) implements TopologyCommand {}

    /**
     * Halves these partitions. Those that may not split now are left out. Rejected with STALE_EPOCH if {@code expected}
     * is not the current epoch.
     *
     * @param balance whether their tables are balanced afterwards
     */
    record BeginSplits(Epoch expected, List<PlannedSplit> splits, boolean balance) implements TopologyCommand {}

    /**
     * @param goal the number of partitions that the table should reach; 0 if this split is not one of a series
     * @param reason for the history, such as "for its load"
     */
    record PlannedSplit(PartitionId partition, int goal, String reason) {}

    /** Cancels a move whose node is unreachable for too long, even if the new replica is already a voter. */
    record AbortMove(long id) implements TopologyCommand {}

    /** Reports that learners have become voters. Other replicas in the report are ignored. */
    record ReportPromoted(List<Preference> promoted) implements TopologyCommand {}

    /** Reports that the last step of these moves is done. Unknown moves are ignored. */
    record EndMoves(List<MoveEnd> ends, long nowMillis) implements TopologyCommand {}

    record MoveEnd(long id, Move.Outcome outcome, String message) {}

    /**
     * Sets the preferred primary of each listed partition. If any of the named replicas is not a voter, nothing
     * changes.
     */
    record PreferPrimaries(List<Preference> preferences) implements TopologyCommand {}

    /**
     * Reports that these tables are balanced. Rejected with STALE_EPOCH if {@code expected} is not the current epoch,
     * because a node may have come since.
     */
    record ReportBalanced(Epoch expected, List<String> tables) implements TopologyCommand {}

    /**
     * Reports that the survivors are now the whole group of these partitions. Partitions that were not in recovery are
     * ignored.
     */
    record ReportRecovered(List<PartitionId> partitions) implements TopologyCommand {}
}
