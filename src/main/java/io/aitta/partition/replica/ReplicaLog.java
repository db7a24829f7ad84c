package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.raft.Effect;
import io.aitta.raft.Input;
import io.aitta.topology.ReplicaEnd;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * A replica's binlog and its part in the Raft group, from the replay of the binlog until the replica stops or fails. After a
 * failure of the journal or the store, or a broken invariant, {@link Replica} opens another log, from what is on disk. Used
 * only by the replica's actor.
 */
public interface ReplicaLog {
    /** The messages for the log. They are dropped while the replica has none. */
    sealed interface Command extends Replica.Command {}

    /** The result of {@link io.aitta.platform.health.ClusterHealth#isConnected} may have changed for the node. */
    record Reachability(NodeId node) implements Command {}

    /**
     * A data connection to the node has ended. That is the first sign that the node may have died, well before
     * {@link Reachability}.
     */
    record ConnectionLost(NodeId node) implements Command {}

    /** An input that only {@link io.aitta.raft.RaftNode} handles. */
    record Decide(Input input) implements Command {}

    /**
     * Makes a primary check whether the topology gives its partition fewer slots than it owns, and append a split if
     * so.
     */
    enum SplitIfDue implements Command {
        INSTANCE
    }

    /** Asks for a report on the group; the response is empty unless this replica is the primary. */
    record Inspect(CompletableFuture<Optional<PartitionReport>> response) implements Command {}

    /** Asks for this replica's part of {@link RunningReplicas#ends}. The response comes when that part is durable. */
    record ReportEnd(CompletableFuture<Map<PartitionId, ReplicaEnd>> response) implements Command {}

    /** The response comes when the entries of all earlier messages are durable. */
    record AwaitWrites(CompletableFuture<Void> response) implements Command {}

    /**
     * An admin command. The response is the reason for declining the command, or empty once the command has started.
     */
    record Perform(ReplicaCommand adminCommand, CompletableFuture<Optional<Declined>> response) implements Command {}

    /** The writes for one entry. Unless the log is closed first, it is evaluated or declined. */
    record Batch(List<Replica.Write> writes, int mostOperations, Source source) {}

    /** The queue that a {@link Batch} has come from. Only {@link #onReady} may call the log. */
    interface Source {
        /** The log responds to the batch's writes, except for those that did not fit into the entry. */
        void onEvaluated(List<Replica.Write> rest);

        /** A coordinator has kept the batch, and has now run its turn. The batch must be proposed again. */
        void onReady(Batch batch);

        /** None of the batch's writes has had an effect. */
        void onDeclined(Effect.Declined why);
    }

    /** The persistence id. It has the node's name, because several nodes may share a database. */
    static String persistenceId(NodeId node, PartitionId partition) {
        return persistenceIdPrefix(node) + partition.encoded();
    }

    static String persistenceIdPrefix(NodeId node) {
        return node + "|";
    }

    void handle(Command command);

    /** Continues the work that has waited for the disk. Called after each message of the actor. */
    void proceed();

    /** Whether the next batch must wait, usually because the previous one is not durable yet. */
    boolean isBusy();

    /** Evaluates writes, and appends their effects. Only a coordinator may keep the batch beyond this call. */
    void propose(Batch batch);

    /** Nothing of this log runs afterwards. A write that is in progress may still reach the disk. */
    void close();
}
