package io.aitta.orchestrator;

import com.google.protobuf.Message;
import io.aitta.common.NodeId;
import io.aitta.partition.replica.Declined;
import io.aitta.platform.config.CborMessage;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand.PrimaryReport;
import io.aitta.topology.membership.KnownCluster;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.Reconciler;
import java.util.List;
import java.util.Optional;
import org.apache.pekko.actor.typed.ActorRef;
import org.jspecify.annotations.Nullable;

/** Messages to the orchestrator. A deadline is sent as the time that is left, because clocks differ. */
public sealed interface OrchestratorMessage {
    /**
     * A node introduces itself, with the cluster that it remembers.
     *
     * @param member the address of the node's actor system
     * @param storedEpoch the epoch of the topology on the node's disk
     */
    record Hello(
            NodeInfo node,
            String member,
            Optional<KnownCluster> known,
            long storedEpoch,
            ActorRef<RegistrarMessage> replyTo)
            implements OrchestratorMessage, CborMessage {}

    /**
     * A change request. The response is an {@link OrchestratorReply}.
     *
     * @param command as in {@link io.aitta.topology.TopologyCommand.ByAdmin}
     */
    record Change(Message command, RequestInfo request) implements OrchestratorMessage, CborMessage {}

    /**
     * The id, the deadline and the sender of a request for a change.
     *
     * @param requestId identifies the request. It stays the same if the request is sent again, so that the change is
     *     made only once
     * @param again whether the request was sent before, perhaps to another orchestrator
     */
    record RequestInfo(String requestId, boolean again, long millisLeft, ActorRef<OrchestratorReply> replyTo) {}

    /** The response is {@link OrchestratorReply.Status}. There is none before the orchestrator is active. */
    record AskStatus(ActorRef<OrchestratorReply> replyTo) implements OrchestratorMessage, CborMessage {}

    /** Reports new primaries. There is no response: a node repeats its reports until the topology shows them. */
    record ReportPrimaries(List<PrimaryReport> reports) implements OrchestratorMessage, CborMessage {}

    /** Stops the orchestrator, because another node takes over. */
    record Stop() implements OrchestratorMessage, CborMessage {}

    // Messages that the orchestrator sends to itself.

    record Tick() implements OrchestratorMessage {}

    record WindowPassed() implements OrchestratorMessage {}

    record RetryNow() implements OrchestratorMessage {}

    record LoadFinished(MetaStore.Loaded loaded) implements OrchestratorMessage {}

    record RecentFinished(Topology topology, Optional<RecentRequests> recent) implements OrchestratorMessage {}

    /**
     * The end of a wait in {@link ReplicaRemovalBarrier}.
     *
     * @param isGone whether the node has removed its former replica; false if the command's deadline passed first
     */
    record FormerReplicaGone(ChangeQueue.Waiting waiting, boolean isGone) implements OrchestratorMessage {}

    record NodesChanged() implements OrchestratorMessage {}

    record ReconcileNow() implements OrchestratorMessage {}

    /**
     * The result of one decision of the reconciler.
     *
     * @param failure null if the decision succeeded; otherwise {@code actions} is null
     */
    record Reconciled(
            Reconciler.@Nullable Actions actions, @Nullable Throwable failure) implements OrchestratorMessage {}

    record Performed(NodeId node, List<Declined> declined) implements OrchestratorMessage {}

    record Reported(NodeId node, List<PartitionReport> reports) implements OrchestratorMessage {}

    record WriteFinished(MetaStore.Written written) implements OrchestratorMessage {}

    record ResolveFinished(MetaStore.Resolved resolved) implements OrchestratorMessage {}
}
