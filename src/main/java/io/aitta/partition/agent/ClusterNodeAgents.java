package io.aitta.partition.agent;

import io.aitta.core.NodeId;
import io.aitta.core.PartitionId;
import io.aitta.core.topology.conductor.PartitionReport;
import io.aitta.core.topology.conductor.StepOrder;
import io.aitta.metrics.NodeFigures;
import io.aitta.metrics.SlowRequest;
import io.aitta.partition.Declined;
import io.aitta.partition.peer.NodeCalls;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BiFunction;

/**
 * The {@link NodeAgents} of a cluster. A question that is too large for one message is sent in several messages, one after the
 * other, within one time limit. A node that cannot be reached gives an empty answer immediately.
 */
public final class ClusterNodeAgents implements NodeAgents {
    private final NodeId self;
    private final NodeCalls calls;

    public ClusterNodeAgents(NodeId self, NodeCalls calls) {
        this.self = self;
        this.calls = calls;
    }

    @Override
    public CompletionStage<List<PartitionReport>> reports(
            NodeId node, Collection<PartitionId> partitions, Duration limit) {
        return inPieces(List.copyOf(partitions), limit, (piece, left) -> calls.<NodeAgent.Reports>ask(
                        node,
                        NodeAgent.NAME,
                        left,
                        replyTo -> new NodeAgent.GetReports(piece, left.toMillis(), replyTo))
                .thenApply(answer -> answer.map(NodeAgent.Reports::reports).orElse(List.of())));
    }

    @Override
    public CompletionStage<List<Declined>> perform(NodeId node, List<StepOrder> orders, Duration limit) {
        orders.stream()
                .filter(order -> !order.primary().equals(node))
                .findFirst()
                .ifPresent(stray -> {
                    throw new IllegalArgumentException(stray + " is for " + stray.primary() + ", not for " + node);
                });
        return inPieces(orders, limit, (piece, left) -> calls.<NodeAgent.Performed>ask(
                        node,
                        NodeAgent.NAME,
                        left,
                        replyTo -> new NodeAgent.PerformOrders(piece, left.toMillis(), replyTo))
                .thenApply(answer ->
                        answer.map(performed -> declined(piece, performed)).orElseGet(() -> unanswered(node, piece))));
    }

    private static List<Declined> declined(List<StepOrder> orders, NodeAgent.Performed performed) {
        return performed.declined().stream()
                .map(one -> new Declined(orders.get(one.place()), one.reason(), one.message()))
                .toList();
    }

    private static List<Declined> unanswered(NodeId node, List<StepOrder> orders) {
        return orders.stream()
                .map(order -> new Declined(order, "NO_ANSWER", "node " + node + " did not answer in time"))
                .toList();
    }

    @Override
    public CompletionStage<Optional<NodeReport>> describe(
            NodeId node, Collection<PartitionId> partitions, Duration limit) {
        long untilNanos = System.nanoTime() + limit.toNanos();
        var all = List.copyOf(partitions);
        var replicas = new ArrayList<ReplicaReport>();
        if (all.size() <= NodeAgent.MAX_PER_MESSAGE) {
            return describe(node, all, null, replicas, untilNanos);
        }
        // Every answer has the same report on the node itself, so the last one is used.
        CompletionStage<Optional<NodeReport>> last = CompletableFuture.completedFuture(Optional.empty());
        for (int from = 0; from < all.size(); from += NodeAgent.MAX_PER_MESSAGE) {
            var piece = all.subList(from, Math.min(all.size(), from + NodeAgent.MAX_PER_MESSAGE));
            boolean isFirst = from == 0;
            last = last.thenCompose(before -> isFirst || before.isPresent()
                    ? describe(node, piece, null, replicas, untilNanos)
                    : CompletableFuture.completedFuture(before));
        }
        return last;
    }

    /** @param replicas reports from the earlier messages; this method adds those from this message and the following ones */
    private CompletionStage<Optional<NodeReport>> describe(
            NodeId node,
            List<PartitionId> partitions,
            PartitionId after,
            List<ReplicaReport> replicas,
            long untilNanos) {
        return calls.<NodeAgent.Described>ask(
                        node,
                        NodeAgent.NAME,
                        left(untilNanos),
                        replyTo -> new NodeAgent.Describe(partitions, after, replyTo))
                .thenCompose(answer -> {
                    if (answer.isEmpty()) {
                        return CompletableFuture.completedFuture(Optional.empty());
                    }
                    var report = answer.get().report();
                    replicas.addAll(report.replicas());
                    return answer.get().more()
                            ? describe(
                                    node,
                                    partitions,
                                    report.replicas()
                                            .get(report.replicas().size() - 1)
                                            .partition(),
                                    replicas,
                                    untilNanos)
                            : CompletableFuture.completedFuture(Optional.of(report.with(List.copyOf(replicas))));
                });
    }

    @Override
    public CompletionStage<Optional<Vitals>> vitals(NodeId node, Duration limit) {
        long asked = System.currentTimeMillis();
        return calls.<NodeAgent.VitalSigns>ask(node, NodeAgent.NAME, limit, NodeAgent.GetVitals::new)
                .thenApply(answer -> answer.map(signs -> {
                    long answered = System.currentTimeMillis();
                    long tookMillis = Math.max(0, answered - asked);
                    boolean here = node.equals(self);
                    return new Vitals(
                            node,
                            signs.epoch(),
                            here ? 0 : signs.wallMillis() - (asked + tookMillis / 2),
                            here ? 0 : tookMillis / 2 + 1,
                            signs.disks());
                }));
    }

    @Override
    public CompletionStage<Optional<NodeFigures>> figures(NodeId node, Duration limit) {
        return calls.<NodeAgent.Figures>ask(node, NodeAgent.NAME, limit, NodeAgent.GetFigures::new)
                .thenApply(answer -> answer.map(NodeAgent.Figures::figures));
    }

    @Override
    public CompletionStage<Optional<List<SlowRequest>>> slow(NodeId node, String table, int most, Duration limit) {
        return calls.<NodeAgent.SlowRequests>ask(
                        node, NodeAgent.NAME, limit, replyTo -> new NodeAgent.GetSlowRequests(table, most, replyTo))
                .thenApply(answer -> answer.map(NodeAgent.SlowRequests::requests));
    }

    @Override
    public CompletionStage<Optional<Digest>> beginDigest(
            NodeId node, PartitionId partition, String comparison, Duration limit) {
        return askDigest(node, partition, comparison, true, limit);
    }

    @Override
    public CompletionStage<Optional<Digest>> digest(
            NodeId node, PartitionId partition, String comparison, Duration limit) {
        return askDigest(node, partition, comparison, false, limit);
    }

    private CompletionStage<Optional<Digest>> askDigest(
            NodeId node, PartitionId partition, String comparison, boolean begin, Duration limit) {
        return calls.<NodeAgent.DigestReply>ask(
                        node,
                        NodeAgent.NAME,
                        limit,
                        replyTo -> new NodeAgent.GetDigest(partition, comparison, begin, limit.toMillis(), replyTo))
                .thenApply(answer -> answer.map(NodeAgent.DigestReply::digest));
    }

    // ---- asking -------------------------------------------------------------------------------------------------

    private static <Q, A> CompletionStage<List<A>> inPieces(
            List<Q> all, Duration limit, BiFunction<List<Q>, Duration, CompletionStage<List<A>>> asking) {
        long untilNanos = System.nanoTime() + limit.toNanos();
        CompletionStage<List<A>> answers = CompletableFuture.completedFuture(List.of());
        for (int from = 0; from < all.size(); from += NodeAgent.MAX_PER_MESSAGE) {
            var piece = List.copyOf(all.subList(from, Math.min(all.size(), from + NodeAgent.MAX_PER_MESSAGE)));
            answers = answers.thenCompose(
                    before -> asking.apply(piece, left(untilNanos)).thenApply(more -> {
                        var joined = new ArrayList<>(before);
                        joined.addAll(more);
                        return joined;
                    }));
        }
        return answers;
    }

    private static Duration left(long untilNanos) {
        return Duration.ofNanos(Math.max(1_000_000, untilNanos - System.nanoTime()));
    }
}
