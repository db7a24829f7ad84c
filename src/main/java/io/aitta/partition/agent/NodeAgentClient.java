package io.aitta.partition.agent;

import com.google.common.collect.Lists;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.Declined;
import io.aitta.partition.transport.NodeRpcClient;
import io.aitta.proto.record.v1.NodeQuery;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.topology.reconciler.ClusterUsage;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Sends requests to the {@link NodeAgent} of any node. A request that is too large for one message is sent in several,
 * one after the other, within one timeout. Thread-safe.
 *
 * <p>The returned stages never fail: if a node cannot be reached, or does not respond within {@code limit}, the result
 * is empty. They complete on threads that must not be blocked. Tests override the methods for a single node.
 */
public class NodeAgentClient {
    private final NodeId self;
    private final NodeRpcClient calls;

    public NodeAgentClient(NodeId self, NodeRpcClient calls) {
        this.self = self;
        this.calls = calls;
    }

    // ---- the status of nodes ------------------------------------------------------------------------------------

    /** A query for the replicas of these partitions, to which other parts can be added. */
    public static NodeQuery.Builder replicasOf(Collection<PartitionId> partitions) {
        return NodeQuery.newBuilder()
                .addAllPartitions(partitions.stream().map(PartitionId::encoded).toList());
    }

    /** The node's report on itself, with the offset of its clock from this node's. */
    public CompletionStage<Optional<NodeReport>> status(NodeId node, NodeQuery query, Duration limit) {
        long untilNanos = System.nanoTime() + limit.toNanos();
        var all = query.getPartitionsList();
        int first = Math.min(all.size(), NodeAgent.MAX_PER_MESSAGE);
        var head = query.toBuilder().clearPartitions().addAllPartitions(all.subList(0, first));
        var status = getStatus(node, head.build(), limit);
        for (var batch : Lists.partition(all.subList(first, all.size()), NodeAgent.MAX_PER_MESSAGE)) {
            var more = NodeQuery.newBuilder().addAllPartitions(batch).build();
            status = status.thenCompose(before -> before.isEmpty()
                    ? CompletableFuture.completedFuture(before)
                    : getStatus(node, more, left(untilNanos))
                            .thenApply(response -> response.map(next -> before.get().toBuilder()
                                    .setCorrupt(next.getCorrupt())
                                    .putAllReplicas(next.getReplicasMap())
                                    .build())));
        }
        return status;
    }

    private CompletionStage<Optional<NodeReport>> getStatus(NodeId node, NodeQuery query, Duration limit) {
        long askedNanos = System.nanoTime();
        return this.<NodeAgent.Reported>ask(node, limit, replyTo -> new NodeAgent.GetStatus(query, replyTo))
                .thenApply(response -> response.map(
                        reported -> node.equals(self) ? reported.report() : withClock(reported.report(), askedNanos)));
    }

    private static NodeReport withClock(NodeReport report, long askedNanos) {
        long halfMillis = (System.nanoTime() - askedNanos) / 2_000_000;
        return report.toBuilder()
                .setVitals(report.getVitals().toBuilder()
                        .setClockAheadMillis(report.getWallTimeMillis() - (System.currentTimeMillis() - halfMillis))
                        .setClockUncertaintyMillis(halfMillis + 1))
                .build();
    }

    /** Asks all these nodes at the same time. The result has the reports that arrive in time. */
    public final CompletionStage<Map<NodeId, NodeReport>> statuses(
            Collection<NodeId> nodes, Function<NodeId, NodeQuery> query, Duration limit) {
        var reports = new ConcurrentHashMap<NodeId, NodeReport>();
        var asked = nodes.stream()
                .map(node -> status(node, query.apply(node), limit)
                        .thenAccept(response -> response.ifPresent(report -> reports.put(node, report)))
                        .toCompletableFuture())
                .toArray(CompletableFuture[]::new);
        return CompletableFuture.allOf(asked).thenApply(all -> reports);
    }

    /** Like {@link #statuses}, but asks only for the measurements of {@link UsageMeter}, and combines them. */
    public final CompletionStage<ClusterUsage> usage(Collection<NodeId> nodes, Duration limit) {
        var query = NodeQuery.newBuilder().setUsage(true).build();
        return statuses(nodes, node -> query, limit).thenApply(UsageMeter::combined);
    }

    // ---- primaries ----------------------------------------------------------------------------------------------

    /**
     * The reports of the node's primaries on their groups. Partitions with another primary are omitted. These reports
     * are not part of {@link #status}, because each request for a report waits in its replica's queue behind the
     * commands that were sent before.
     */
    public CompletionStage<List<PartitionReport>> reports(
            NodeId node, Collection<PartitionId> partitions, Duration limit) {
        return inBatches(
                List.copyOf(partitions),
                limit,
                (batch, left) -> this.<NodeAgent.Reports>ask(
                                node, left, replyTo -> new NodeAgent.GetReports(batch, left.toMillis(), replyTo))
                        .thenApply(response ->
                                response.map(NodeAgent.Reports::reports).orElse(List.of())));
    }

    /**
     * Sends commands to {@code node}, which must be the primary that all of them name.
     *
     * @return the commands that were declined or whose outcome is not known within the limit, with the reason; commands
     *     that were started are omitted
     */
    public CompletionStage<List<Declined>> perform(NodeId node, List<ReplicaCommand> commands, Duration limit) {
        for (var command : commands) {
            if (!command.primary().equals(node)) {
                throw new IllegalArgumentException(command + " is for " + command.primary() + ", not for " + node);
            }
        }
        return inBatches(
                List.copyOf(commands),
                limit,
                (batch, left) -> this.<NodeAgent.Performed>ask(
                                node, left, replyTo -> new NodeAgent.PerformCommands(batch, left.toMillis(), replyTo))
                        .thenApply(response ->
                                response.map(NodeAgent.Performed::declined).orElseGet(() -> timedOut(node, batch))));
    }

    private static List<Declined> timedOut(NodeId node, List<ReplicaCommand> commands) {
        return commands.stream()
                .map(command -> new Declined(command, "node " + node + " did not respond in time"))
                .toList();
    }

    // ---- comparisons --------------------------------------------------------------------------------------------

    /**
     * Starts a comparison. The node's replica is read as it is right after the log entry with this comparison's
     * {@link Digest#marker}. The caller writes the marker after all nodes have responded to this call. The response
     * comes immediately. Repeated calls have no effect.
     */
    public CompletionStage<Optional<Digest>> beginDigest(
            NodeId node, PartitionId partition, String comparison, Duration limit) {
        return ask(
                node,
                limit,
                replyTo -> new NodeAgent.GetDigest(partition, comparison, true, limit.toMillis(), replyTo));
    }

    /** The progress of the comparison. The response comes when it has completed, or when the timeout is near. */
    public CompletionStage<Optional<Digest>> digest(
            NodeId node, PartitionId partition, String comparison, Duration limit) {
        return ask(
                node,
                limit,
                replyTo -> new NodeAgent.GetDigest(partition, comparison, false, limit.toMillis(), replyTo));
    }

    // ---- requests ----------------------------------------------------------------------------------------------

    private <A> CompletionStage<Optional<A>> ask(
            NodeId node, Duration limit, Function<ActorRef<A>, NodeAgent.Command> request) {
        return calls.ask(node, NodeAgent.NAME, limit, request);
    }

    private static <Q, A> CompletionStage<List<A>> inBatches(
            List<Q> all, Duration limit, BiFunction<List<Q>, Duration, CompletionStage<List<A>>> send) {
        long untilNanos = System.nanoTime() + limit.toNanos();
        CompletionStage<List<A>> responses = CompletableFuture.completedFuture(List.of());
        for (var batch : Lists.partition(all, NodeAgent.MAX_PER_MESSAGE)) {
            responses = responses.thenCompose(before -> send.apply(batch, left(untilNanos))
                    .thenApply(more ->
                            Stream.concat(before.stream(), more.stream()).toList()));
        }
        return responses;
    }

    private static Duration left(long untilNanos) {
        return Duration.ofNanos(Math.max(1_000_000, untilNanos - System.nanoTime()));
    }
}
