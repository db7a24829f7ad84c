package io.aitta.orchestrator;

import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.orchestrator.FailoverAgent.Adopt;
import io.aitta.orchestrator.FailoverAgent.Adopted;
import io.aitta.orchestrator.FailoverAgent.GetHoldings;
import io.aitta.orchestrator.FailoverAgent.Held;
import io.aitta.orchestrator.FailoverAgent.Holdings;
import io.aitta.partition.transport.NodeRpcClient;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Connects a {@link RegionFailover} to the {@link FailoverAgent}s of the nodes. A node that is not a reachable member is
 * called at its address in the topology, because Pekko lets no node join while the lost region's members are unreachable.
 * Thread-safe.
 */
public final class FailoverCalls implements RegionFailover.Environment {
    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    private final NodeRpcClient calls;
    private final Predicate<NodeId> isLinked;
    private final BooleanSupplier hasJoined;
    private final Set<String> forgotten;
    private final long startedNanos = System.nanoTime();

    /**
     * @param isLinked whether the replication connections to a node work, even if the node is not a member
     * @param hasJoined whether this node is a full member
     * @param forgotten addresses that must not be contacted; see {@link RememberedAddresses#forgotten}
     */
    public FailoverCalls(
            NodeRpcClient calls, Predicate<NodeId> isLinked, BooleanSupplier hasJoined, Set<String> forgotten) {
        this.calls = calls;
        this.isLinked = isLinked;
        this.hasJoined = hasJoined;
        this.forgotten = forgotten;
    }

    @Override
    public boolean isRunning(NodeId node) {
        return calls.canCall(node) || isLinked.test(node);
    }

    @Override
    public boolean mayContact(String clusterEndpoint) {
        return !forgotten.contains(clusterEndpoint);
    }

    @Override
    public CompletionStage<Optional<Holdings>> holdingsOf(NodeInfo node, Epoch known) {
        // A full member has connections to all running nodes, so it need not wait for the others to time out.
        return hasJoined.getAsBoolean() && !isRunning(node.id())
                ? CompletableFuture.completedFuture(Optional.empty())
                : holdingsOf(node, known.value(), List.of());
    }

    /** @param before the replicas of the earlier pages */
    private CompletionStage<Optional<Holdings>> holdingsOf(NodeInfo node, long epoch, List<Held> before) {
        return this.<Holdings>ask(node, replyTo -> new GetHoldings(epoch, before.size(), replyTo))
                .thenCompose(response -> {
                    Optional<Holdings> all =
                            response.map(page -> page.with(Stream.concat(before.stream(), page.replicas().stream())
                                    .toList()));
                    return response.isPresent() && response.get().replicas().size() == FailoverAgent.PAGE
                            ? holdingsOf(node, epoch, all.get().replicas())
                            : CompletableFuture.completedFuture(all);
                });
    }

    @Override
    public CompletionStage<Optional<String>> adopt(NodeInfo node, Topology successor) {
        ByteString encoded = ByteString.copyFrom(TopologyCodec.encode(successor));
        return this.<Adopted>ask(node, replyTo -> new Adopt(encoded, replyTo))
                .thenApply(response -> response.map(Adopted::successorId));
    }

    private <A> CompletionStage<Optional<A>> ask(NodeInfo node, Function<ActorRef<A>, ?> request) {
        String endpoint = node.message().getClusterEndpoint();
        return calls.canCall(node.id()) || !mayContact(endpoint)
                ? calls.ask(node.id(), FailoverAgent.NAME, TIMEOUT, request)
                : calls.askAt(endpoint, FailoverAgent.NAME, TIMEOUT, request);
    }

    @Override
    public long uptimeMillis() {
        return Duration.ofNanos(System.nanoTime() - startedNanos).toMillis();
    }

    @Override
    public long nowMillis() {
        return System.currentTimeMillis();
    }

    @Override
    public String newClusterId() {
        return UUID.randomUUID().toString();
    }
}
