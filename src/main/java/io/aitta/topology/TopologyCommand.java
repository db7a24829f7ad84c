package io.aitta.topology;

import com.google.protobuf.Message;
import com.google.protobuf.TextFormat;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.LockPause;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.Maintenance;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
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
     * @param firstTable a table that is created in the same epoch, if there are enough nodes for it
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
     * @param defaultReplicas the number of replicas of a new table whose request does not give one
     * @param nowMillis the current time, in Unix milliseconds
     */
    record ByAdmin(Message command, Set<NodeId> up, int defaultReplicas, long nowMillis) implements TopologyCommand {
        /** A command that depends neither on the defaults nor on the time. */
        public ByAdmin(Message command, Set<NodeId> up) {
            this(command, up, 1, 0);
        }

        /** Formats the command in one line, for the log. */
        @Override
        public String toString() {
            return command.getDescriptorForType().getName() + "{" + TextFormat.shortDebugString(command) + "}";
        }
    }

    /**
     * Registers a node. If the node id is already registered with another data directory, the command takes the next
     * step of the rejoin ({@code RejoinRules}).
     *
     * @param uninformed the nodes that may not know yet that the former data directory of this node id was removed. A
     *     new directory is not registered until this set is empty
     */
    record RegisterNode(NodeInfo node, Set<NodeId> uninformed) implements TopologyCommand {
        /** A registration that does not wait for any uninformed node. */
        public RegisterNode(NodeInfo node) {
            this(node, Set.of());
        }
    }

    /** Reports that some partitions have elected a new primary. */
    record ReportPrimaries(List<PrimaryReport> reports) implements TopologyCommand {}

    record PrimaryReport(PartitionId partition, Primary primary) {}

    /**
     * Begins planned moves. A move is skipped if its partition has changed since the plan, or if it no longer fits the
     * topology. The command is rejected with STALE_EPOCH if the nodes have changed, or if other moves have begun,
     * because the plan did not count those towards its limits. Other changes, such as new tables or primaries, do not
     * matter, so they cannot starve a repair.
     *
     * @param basis the topology for which the moves were planned
     */
    record BeginMoves(Topology basis, List<PlannedMove> moves, long nowMillis) implements TopologyCommand {}

    /**
     * Splits each of these partitions in two. Partitions that may not split now are skipped. Rejected with STALE_EPOCH
     * if {@code expected} is not the current epoch.
     *
     * @param balance whether a table is marked as due for balancing after the last of its wanted splits
     */
    record BeginSplits(Epoch expected, List<PlannedSplit> splits, boolean balance) implements TopologyCommand {}

    /**
     * @param bucket the first bucket of the new partition. The slots are halved if it is empty, or would leave one of the
     *     partitions without a bucket
     * @param reason a phrase for the topology's history, such as "for its load"
     */
    record PlannedSplit(PartitionId partition, OptionalInt bucket, String reason) {}

    /**
     * Cancels a move that cannot finish, for example because its target node has been unreachable for too long. Unlike
     * a cancellation by an administrator, this is accepted even if the new replica is already a voter.
     */
    record AbortMove(long id) implements TopologyCommand {}

    /**
     * Aborts a load's attempt to switch, which withdraws the attempt's seals. Ignored if that attempt has ended.
     *
     * @param reason a phrase for the topology's history
     */
    record AbortSwitch(String table, long switchEpoch, String reason) implements TopologyCommand {}

    /**
     * Cancels the load of this generation. Ignored if that load has ended.
     *
     * @param reason a phrase for the topology's history
     */
    record CancelLoad(long generation, String reason) implements TopologyCommand {}

    /** Ends these maintenances, whose time is over, unless they have been renewed since. */
    record ExpireMaintenance(Map<NodeId, Maintenance> over) implements TopologyCommand {}

    /** Ends these pauses of locks, whose time is over. */
    record EndLockPauses(Set<LockPause> over) implements TopologyCommand {}

    /** Reports that learners have become voters. Other replicas in the report are ignored. */
    record ReportPromoted(List<Preference> promoted) implements TopologyCommand {}

    /** Reports that the last step of these moves is done. Unknown moves are ignored. */
    record EndMoves(List<MoveEnd> ends, long nowMillis) implements TopologyCommand {}

    /** @param keepsNewVoter whether the move has failed without a rollback: the old and the new voter both stay */
    record MoveEnd(long id, Move.Outcome outcome, String message, boolean keepsNewVoter) {
        public MoveEnd(long id, Move.Outcome outcome, String message) {
            this(id, outcome, message, false);
        }
    }

    /**
     * Sets the preferred primary of each listed partition. If any of the named replicas is not a voter, nothing
     * changes.
     */
    record PreferPrimaries(List<Preference> preferences) implements TopologyCommand {}

    /**
     * Reports that these tables are balanced. Rejected with STALE_EPOCH if {@code expected} is not the current epoch,
     * because a node may have joined since.
     */
    record ReportBalanced(Epoch expected, List<String> tables) implements TopologyCommand {}

    /**
     * A node without replicas has returned, so all tables are due for balancing. Unlike an administrator's rebalance, this
     * keeps what was placed by hand.
     */
    record ReportReturned() implements TopologyCommand {}

    /**
     * Reports that the forced recovery of these partitions is complete: their Raft groups now consist of the surviving
     * replicas. Partitions that were not in recovery are ignored.
     */
    record ReportRecovered(List<PartitionId> partitions) implements TopologyCommand {}
}
