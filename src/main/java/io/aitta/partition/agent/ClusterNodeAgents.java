package io.aitta.partition.agent;

import com.google.common.collect.Iterables;
import com.google.common.collect.Lists;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.metrics.NodeStatistics;
import io.aitta.metrics.SlowRequest;
import io.aitta.partition.replica.Declined;
import io.aitta.partition.transport.NodeRpcClient;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * The {@link NodeAgents} of a cluster. A request that is too large for one message is sent in several messages, one
 * after the other, within one timeout. A node that cannot be reached yields an empty result immediately.
 */
public final class ClusterNodeAgents implements NodeAgents {
    private final NodeId self;
    private final NodeRpcClient calls;

    public ClusterNodeAgents(NodeId self, NodeRpcClient calls) {
        this.self = self;
        this.calls = calls;
    }

    @Override
    public CompletionStage<List<PartitionReport>> reports(
            NodeId node, Collection<PartitionId> partitions, Duration limit) {
        return inBatches(List.copyOf(partitions), limit, (batch, left) -> this.<NodeAgent.Reports>ask(
                        node, left, replyTo -> new NodeAgent.GetReports(batch, left.toMillis(), replyTo))
                .thenApply(response -> response.map(NodeAgent.Reports::reports).orElse(List.of())));
    }

    @Override
    public CompletionStage<List<Declined>> perform(NodeId node, List<ReplicaCommand> commands, Duration limit) {
        for (var command : commands) {
            if (!command.primary().equals(node)) {
                throw new IllegalArgumentException(command + " is for " + command.primary() + ", not for " + node);
            }
        }
        return inBatches(List.copyOf(commands), limit, (batch, left) -> this.<NodeAgent.Performed>ask(
                        node, left, replyTo -> new NodeAgent.PerformCommands(batch, left.toMillis(), replyTo))
                .thenApply(response ->
                        response.map(NodeAgent.Performed::declined).orElseGet(() -> timedOut(node, batch))));
    }

    private static List<Declined> timedOut(NodeId node, List<ReplicaCommand> commands) {
        return commands.stream()
                .map(command -> new Declined(command, "node " + node + " did not respond in time"))
                .toList();
    }

    @Override
    public CompletionStage<Optional<NodeReport>> describe(
            NodeId node, Collection<PartitionId> partitions, Duration limit) {
        return describe(node, List.copyOf(partitions), null, System.nanoTime() + limit.toNanos());
    }

    /**
     * Sends requests until all replicas are described. Every response has a report on the node itself, and the last one
     * is used.
     */
    private CompletionStage<Optional<NodeReport>> describe(
            NodeId node, List<PartitionId> partitions, PartitionId after, long untilNanos) {
        var batch = partitions.subList(0, Math.min(partitions.size(), NodeAgent.MAX_PER_MESSAGE));
        var rest = partitions.subList(batch.size(), partitions.size());
        return this.<NodeAgent.Described>ask(
                        node, left(untilNanos), replyTo -> new NodeAgent.Describe(batch, after, replyTo))
                .thenCompose(response -> {
                    if (response.isEmpty() || !response.get().more() && rest.isEmpty()) {
                        return CompletableFuture.completedFuture(response.map(NodeAgent.Described::report));
                    }
                    // An explicit batch always fits in one response, so paging is only needed when all replicas were
                    // requested.
                    var reported = response.get().report().replicas();
                    var last =
                            response.get().more() ? Iterables.getLast(reported).partition() : null;
                    return describe(node, rest, last, untilNanos)
                            .thenApply(later -> later.map(report -> report.after(reported)));
                });
    }

    @Override
    public CompletionStage<Optional<Vitals>> vitals(NodeId node, Duration limit) {
        long asked = System.currentTimeMillis();
        return ask(node, limit, NodeAgent.GetVitals::new)
                .thenApply(response -> response.map(signs -> {
                    long responded = System.currentTimeMillis();
                    long tookMillis = Math.max(0, responded - asked);
                    boolean here = node.equals(self);
                    return new Vitals(
                            node,
                            signs.epoch(),
                            here ? 0 : signs.wallMillis() - (asked + tookMillis / 2),
                            here ? 0 : tookMillis / 2 + 1,
                            signs.disks(),
                            signs.expiryLags());
                }));
    }

    @Override
    public CompletionStage<Optional<Usage>> usage(NodeId node, Duration limit) {
        return ask(node, limit, NodeAgent.GetUsage::new);
    }

    @Override
    public CompletionStage<Optional<NodeStatistics>> statistics(NodeId node, Duration limit) {
        return ask(node, limit, NodeAgent.GetStatistics::new)
                .thenApply(response -> response.map(NodeAgent.Statistics::statistics));
    }

    @Override
    public CompletionStage<Optional<List<SlowRequest>>> slow(NodeId node, String table, int most, Duration limit) {
        return this.<NodeAgent.SlowRequests>ask(
                        node, limit, replyTo -> new NodeAgent.GetSlowRequests(table, most, replyTo))
                .thenApply(response -> response.map(NodeAgent.SlowRequests::requests));
    }

    @Override
    public CompletionStage<Optional<Digest>> beginDigest(
            NodeId node, PartitionId partition, String comparison, Duration limit) {
        return ask(
                node,
                limit,
                replyTo -> new NodeAgent.GetDigest(partition, comparison, true, limit.toMillis(), replyTo));
    }

    @Override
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
