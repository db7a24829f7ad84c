package io.aitta.orchestrator;

import com.google.protobuf.Message;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.ChangeQueue.Waiting;
import io.aitta.orchestrator.Orchestrator.SharedState;
import io.aitta.orchestrator.OrchestratorMessage.FormerReplicaGone;
import io.aitta.partition.agent.NodeAgentClient;
import io.aitta.proto.v1.AddReplicaRequest;
import io.aitta.proto.v1.MigrateRequest;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Topology;
import java.time.Duration;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/**
 * Delays an admin command that adds a replica to a node until the node has removed the data of the replica it held
 * before. Operators remove a replica and add it again to replace corrupt data. The node learns of both changes from the
 * topology, maybe at the same time, and would otherwise keep the data. Not thread-safe.
 */
final class ReplicaRemovalBarrier {
    private static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(1);
    private static final Executor RETRY_DELAY = CompletableFuture.delayedExecutor(50, TimeUnit.MILLISECONDS);

    private final SharedState shared;
    /** Request ids of commands that no longer have to wait. An id is removed when its command is processed again. */
    private final Set<String> gone = new HashSet<>();

    ReplicaRemovalBarrier(SharedState shared) {
        this.shared = shared;
    }

    /**
     * Returns whether the command has to wait. In this case, the orchestrator gets a {@link FormerReplicaGone} when the
     * command can continue or its deadline has passed.
     */
    boolean delays(Waiting waiting, Topology topology) {
        if (gone.remove(waiting.requestId())) {
            return false;
        }
        Message command = waiting.change().command();
        if (command instanceof MigrateRequest move) {
            return delays(waiting, topology.partition(move.getTable(), move.getPartition()), new NodeId(move.getTo()));
        }
        return command instanceof AddReplicaRequest add
                && delays(waiting, topology.partition(add.getTable(), add.getPartition()), new NodeId(add.getNode()));
    }

    /** @param to the node that is to get the replica. The node that received the request has validated this id */
    private boolean delays(Waiting waiting, Optional<PartitionInfo> partition, NodeId to) {
        boolean isNew = partition.isPresent() && !partition.get().isHeldBy(to);
        if (isNew) {
            shared.context.pipeToSelf(
                    awaitGone(to, partition.get().id(), waiting),
                    (isGone, failure) -> new FormerReplicaGone(waiting, failure == null && isGone));
        }
        return isNew;
    }

    /**
     * Waits until the node has removed its former replica. The result is false if the deadline of the command passes
     * before.
     */
    private CompletionStage<Boolean> awaitGone(NodeId node, PartitionId partition, Waiting waiting) {
        var query = NodeAgentClient.replicasOf(Set.of(partition)).build();
        return shared.agents.status(node, query, RESPONSE_TIMEOUT).thenCompose(result -> {
            // A node that is up and does not respond may still have the data.
            boolean isGone = result.map(response -> response.getReplicasCount() == 0)
                    .orElseGet(() -> !shared.health.up().contains(node));
            if (isGone || waiting.isLate(System.nanoTime())) {
                return CompletableFuture.completedFuture(isGone);
            }
            return CompletableFuture.runAsync(() -> {}, RETRY_DELAY)
                    .thenCompose(paused -> awaitGone(node, partition, waiting));
        });
    }

    void onGone(FormerReplicaGone result) {
        if (result.isGone()) {
            gone.add(result.waiting().requestId());
            shared.queue.putBack(result.waiting());
        } else {
            ChangeQueue.rejectLate(
                    result.waiting().change(),
                    "the node is still removing the data of the replica that it held before");
        }
    }
}
