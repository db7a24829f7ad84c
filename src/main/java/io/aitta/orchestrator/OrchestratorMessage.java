package io.aitta.orchestrator;

import com.fasterxml.jackson.annotation.JsonSubTypes;
import com.fasterxml.jackson.annotation.JsonSubTypes.Type;
import com.fasterxml.jackson.annotation.JsonTypeInfo;
import io.aitta.config.CborMessage;
import io.aitta.core.NodeId;
import io.aitta.core.topology.NodeInfo;
import io.aitta.core.topology.Order;
import io.aitta.core.topology.Topology;
import io.aitta.core.topology.TopologyCommand.PrimaryReport;
import io.aitta.core.topology.cluster.KnownCluster;
import io.aitta.core.topology.conductor.Conductor;
import io.aitta.core.topology.conductor.PartitionReport;
import io.aitta.partition.Declined;
import java.util.List;
import java.util.Optional;
import org.apache.pekko.actor.typed.ActorRef;

/** Messages to the orchestrator. A deadline is sent as the time that is left, because clocks differ. */
public sealed interface OrchestratorMessage {
    /**
     * A node introduces itself, with the cluster that it remembers.
     *
     * @param member the address of its actor system
     */
    record Hello(NodeInfo node, String member, Optional<KnownCluster> known, ActorRef<RegistrarMessage> replyTo)
            implements OrchestratorMessage, CborMessage {}

    /** A request that is answered with an {@link OrchestratorReply}. */
    record Change(
            @JsonTypeInfo(use = JsonTypeInfo.Id.NAME, property = "order")
                    @JsonSubTypes({
                        @Type(Order.CreateTable.class),
                        @Type(Order.AlterTable.class),
                        @Type(Order.DropTable.class),
                        @Type(Order.SetNodeWeight.class),
                        @Type(Order.SetNodeZone.class),
                        @Type(Order.DrainNode.class),
                        @Type(Order.UndrainNode.class),
                        @Type(Order.RemoveNode.class),
                        @Type(Order.SetReplicas.class),
                        @Type(Order.SetLearners.class),
                        @Type(Order.MoveReplica.class),
                        @Type(Order.CancelMove.class),
                        @Type(Order.PreferPrimary.class),
                        @Type(Order.Rebalance.class),
                        @Type(Order.PauseBalancing.class),
                        @Type(Order.RecoverPartition.class)
                    })
                    Order order,
            Asking asking)
            implements OrchestratorMessage, CborMessage {}

    /**
     * The sender of a request for a change.
     *
     * @param requestId identifies the request. It stays the same if the request is sent again, so that the change is made only
     *     once
     * @param again whether the request was sent before, perhaps to another orchestrator
     */
    record Asking(String requestId, boolean again, long millisLeft, ActorRef<OrchestratorReply> replyTo) {}

    /** Answered with {@link OrchestratorReply.Status}. There is no answer before the orchestrator is active. */
    record AskStatus(ActorRef<OrchestratorReply> replyTo) implements OrchestratorMessage, CborMessage {}

    /** Reports new primaries. There is no answer: a node repeats its reports until the topology shows them. */
    record ReportPrimaries(List<PrimaryReport> reports) implements OrchestratorMessage, CborMessage {}

    /** Stops the orchestrator, because another node takes over. */
    record Stop() implements OrchestratorMessage, CborMessage {}

    // Messages that the orchestrator sends to itself.

    record Tick() implements OrchestratorMessage {}

    record WindowPassed() implements OrchestratorMessage {}

    record RetryNow() implements OrchestratorMessage {}

    record LoadFinished(MetaStore.Loaded loaded) implements OrchestratorMessage {}

    record RecentFinished(Topology topology, Optional<RecentRequests> recent) implements OrchestratorMessage {}

    /** @param isGone false if the deadline of the order passed first */
    record FormerReplicaGone(ChangeQueue.Waiting waiting, boolean isGone) implements OrchestratorMessage {}

    record NodesChanged() implements OrchestratorMessage {}

    record ConductNow() implements OrchestratorMessage {}

    /** @param failure null if there was none */
    record Conducted(Conductor.Actions actions, Throwable failure) implements OrchestratorMessage {}

    record Performed(NodeId node, List<Declined> declined) implements OrchestratorMessage {}

    record Reported(NodeId node, List<PartitionReport> reports) implements OrchestratorMessage {}

    record WriteFinished(MetaStore.Written written) implements OrchestratorMessage {}

    record ResolveFinished(MetaStore.Resolved resolved) implements OrchestratorMessage {}
}
