package io.aitta.orchestrator;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.TextFormat;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.FailoverAgent.Adopt;
import io.aitta.orchestrator.FailoverAgent.Adopted;
import io.aitta.orchestrator.FailoverAgent.GetHoldings;
import io.aitta.orchestrator.FailoverAgent.Held;
import io.aitta.orchestrator.FailoverAgent.Holdings;
import io.aitta.partition.transport.NodeRpcClient;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.FailOverRequest;
import io.aitta.proto.v1.FailOverResponse;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Rejection;
import io.aitta.topology.ReplicaEnd;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.rules.ForcedTopology;
import io.aitta.topology.rules.RegionRules;
import java.time.Duration;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes a new cluster from the nodes that this node reaches, after the majority of {@code _meta} is lost. It runs on the node
 * that gets the request, because there is no orchestrator then. Thread-safe.
 *
 * <pre>
 *   ask each survivor for its replicas --> {@link ForcedTopology} --> the first survivor stores it --> all others do --> restart
 * </pre>
 *
 * Of two concurrent requests only one succeeds, because both go first to the survivor with the lowest id, which adopts
 * only one new cluster. A survivor that misses the message learns of the new cluster from its nodes
 * ({@code Succession}). From the restart on, everything proceeds as after {@code --force-new-cluster}: the
 * orchestrator recovers the partitions, and the new cluster id fences the lost nodes.
 *
 * @param isLinked whether the replication connections to a node work, even if the node is not a member of the cluster
 * @param forgotten addresses that must not be contacted; see {@link RememberedAddresses#forgotten}
 */
public record RegionFailover(
        Supplier<Topology> topology, NodeRpcClient calls, Predicate<NodeId> isLinked, Set<String> forgotten) {
    private static final Logger LOG = LoggerFactory.getLogger(RegionFailover.class);
    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    public sealed interface Outcome {
        /** The dry run is complete, or the failover has begun. */
        record Done(FailOverResponse response) implements Outcome {}

        /** Nothing was changed. */
        record Rejected(Rejection rejection) implements Outcome {}

        /** The failover may have begun. */
        record Unknown(String message) implements Outcome {}
    }

    /** Runs a failover, or its dry run. The returned stage never fails: errors are outcomes. */
    public CompletionStage<Outcome> run(FailOverRequest request) {
        Topology known = topology.get();
        Set<NodeId> survivors = nodes(known, node -> calls.isReachable(node.id()) && !node.hasLostDisk());
        Optional<Outcome> early = RegionRules.invalidField(request)
                .<Outcome>map(Outcome.Rejected::new)
                .or(() -> forAnotherCluster(request, known))
                .or(() -> obstacle(request, known, survivors));
        if (early.isPresent()) {
            return CompletableFuture.completedFuture(early.get());
        }
        // A running node that waits to join cannot report, so it prevents the failover instead of being left out.
        Set<NodeId> running =
                nodes(known, node -> survivors.contains(node.id()) || isLinked.test(node.id()) && !node.hasLostDisk());
        return fromAll(running, node -> holdingsOf(node, known.epoch().value(), List.of()))
                .thenCompose(holdings -> decide(request, known, running, holdings));
    }

    /**
     * Fetches the list of a node's replicas, page by page. The result is empty if the node does not respond.
     *
     * @param epoch the epoch of this node's topology
     * @param before the replicas of the earlier pages
     */
    private CompletionStage<Optional<Holdings>> holdingsOf(NodeId node, long epoch, List<Held> before) {
        return calls.<Holdings>ask(
                        node, FailoverAgent.NAME, TIMEOUT, replyTo -> new GetHoldings(epoch, before.size(), replyTo))
                .thenCompose(response -> {
                    Optional<Holdings> all = response.map(page -> new Holdings(
                            page.isStarting(),
                            Stream.concat(before.stream(), page.replicas().stream())
                                    .toList(),
                            page.topology(),
                            page.successorId()));
                    return response.isPresent() && response.get().replicas().size() == FailoverAgent.PAGE
                            ? holdingsOf(node, epoch, all.get().replicas())
                            : CompletableFuture.completedFuture(all);
                });
    }

    private static Set<NodeId> nodes(Topology topology, Predicate<NodeInfo> condition) {
        return topology.nodes().stream()
                .filter(condition)
                .map(NodeInfo::id)
                .collect(Collectors.toCollection(TreeSet::new));
    }

    private static Optional<Outcome> forAnotherCluster(FailOverRequest request, Topology known) {
        String named = request.getClusterId();
        if (named.isEmpty() || named.equals(known.clusterId())) {
            return Optional.empty();
        }
        return Optional.of(
                known.formerClusterIds().contains(named)
                        ? begunEarlier(named, known.clusterId())
                        : rejected(
                                ErrorReason.BAD_OPTION,
                                "this node belongs to cluster " + known.clusterId()
                                        + ", not to the one in cluster_id"));
    }

    private Optional<Outcome> obstacle(FailOverRequest request, Topology known, Set<NodeId> survivors) {
        Set<NodeId> connected = nodes(
                known, node -> survivors.contains(node.id()) || calls.health().isConnected(node.id()));
        return RegionRules.obstacleToFailover(known, request.getRegion(), survivors, connected)
                .map(Outcome.Rejected::new);
    }

    private CompletionStage<Outcome> decide(
            FailOverRequest request, Topology known, Set<NodeId> asked, Map<NodeId, Holdings> holdings) {
        Topology last = holdings.values().stream()
                .filter(ofNode -> !ofNode.topology().isEmpty())
                .map(ofNode -> TopologyCodec.decode(ofNode.topology().toByteArray()))
                .max(Comparator.comparing(Topology::epoch))
                .orElse(known);
        Set<NodeId> survivors = nodes(last, node -> asked.contains(node.id()));
        Optional<Outcome> early = holdings.values().stream()
                .filter(ofNode -> !ofNode.successorId().isEmpty())
                .findFirst()
                .map(moving -> begunEarlier(known.clusterId(), moving.successorId()))
                .or(() -> notReady(asked, holdings))
                .or(() -> obstacle(request, last, survivors));
        if (early.isPresent()) {
            return CompletableFuture.completedFuture(early.get());
        }
        ForcedTopology forced;
        try {
            forced = ForcedTopology.inRegion(
                    request.getRegion(),
                    survivors(last, survivors, holdings),
                    UUID.randomUUID().toString(),
                    System.currentTimeMillis());
        } catch (IllegalArgumentException contradiction) {
            return CompletableFuture.completedFuture(rejected(
                    ErrorReason.NODE_NOT_UP,
                    "no cluster can be made from " + survivors + ", because " + contradiction.getMessage()
                            + "; stop one of these nodes and try again, or restore a backup"));
        }
        FailOverResponse report = report(last, survivors, forced);
        return request.getDryRun()
                ? CompletableFuture.completedFuture(new Outcome.Done(report))
                : begin(List.copyOf(survivors), forced.topology(), report);
    }

    private static Optional<Outcome> notReady(Set<NodeId> asked, Map<NodeId, Holdings> holdings) {
        return asked.stream()
                .filter(node ->
                        !holdings.containsKey(node) || holdings.get(node).isStarting())
                .findFirst()
                .map(node -> rejected(
                        ErrorReason.NODE_NOT_UP,
                        "node " + node + " is running, but has not reported its replicas; its /ready says why. Try"
                                + " again, or stop it to continue without its data. If it cannot join the others, stop"
                                + " all surviving nodes, and then start them together"));
    }

    private ForcedTopology.Survivors survivors(Topology last, Set<NodeId> survivors, Map<NodeId, Holdings> holdings) {
        var ends = new TreeMap<NodeId, Map<PartitionId, ReplicaEnd>>();
        survivors.forEach(node -> ends.put(
                node,
                requireNonNull(holdings.get(node)).replicas().stream()
                        .collect(Collectors.toMap(Held::partition, Held::end, (earlier, later) -> later))));
        Set<String> contacts = last.nodes().stream()
                .map(node -> node.message().getClusterEndpoint())
                .filter(address -> !forgotten.contains(address))
                .collect(Collectors.toSet());
        return new ForcedTopology.Survivors(last, ends, contacts);
    }

    private static FailOverResponse report(Topology last, Set<NodeId> survivors, ForcedTopology forced) {
        var report = FailOverResponse.newBuilder().setFormerClusterId(last.clusterId());
        survivors.forEach(node -> report.addSurvivors(node.value()));
        nodes(last, node -> node.hasAddress() && !survivors.contains(node.id()))
                .forEach(node -> report.addLostNodes(node.value()));
        for (PartitionInfo partition : forced.topology().partitions()) {
            if (!partition.id().equals(PartitionId.META)) {
                var kept = report.addPartitionsBuilder()
                        .setTable(partition.id().table())
                        .setPartition(partition.id().partition());
                Optional.ofNullable(forced.sources().get(partition.id()))
                        .ifPresent(source -> kept.setNode(source.node().value())
                                .setLogIndex(source.end().lastIndex())
                                .setLastWriteMillis(source.end().lastMillis())
                                .setComplete(source.isComplete()));
            }
        }
        return report.build();
    }

    private CompletionStage<Outcome> begin(List<NodeId> survivors, Topology successor, FailOverResponse report) {
        ByteString encoded = ByteString.copyFrom(TopologyCodec.encode(successor));
        Function<NodeId, CompletionStage<Optional<Adopted>>> adopt =
                node -> calls.<Adopted>ask(node, FailoverAgent.NAME, TIMEOUT, replyTo -> new Adopt(encoded, replyTo));
        NodeId first = survivors.get(0);
        return adopt.apply(first).thenCompose(adopted -> {
            String decided = adopted.map(Adopted::successorId).orElse("");
            if (!decided.equals(successor.clusterId())) {
                return CompletableFuture.<Outcome>completedFuture(
                        decided.isEmpty()
                                ? new Outcome.Unknown("node " + first
                                        + " has not confirmed the new cluster. Let it run," + " and repeat the request")
                                : begunEarlier(report.getFormerClusterId(), decided));
            }
            FailOverResponse response = report.toBuilder().setClusterId(decided).build();
            LOG.warn("Failover: {}", TextFormat.shortDebugString(response));
            return fromAll(survivors.subList(1, survivors.size()), adopt)
                    .<Outcome>thenApply(all -> new Outcome.Done(response));
        });
    }

    /** Sends a request to each node. The result lacks the nodes that have not responded in time. */
    private static <A> CompletionStage<Map<NodeId, A>> fromAll(
            Collection<NodeId> nodes, Function<NodeId, CompletionStage<Optional<A>>> ask) {
        var responses = new ConcurrentHashMap<NodeId, A>();
        return CompletableFuture.allOf(nodes.stream()
                        .map(node -> ask.apply(node)
                                .thenAccept(response -> response.ifPresent(one -> responses.put(node, one)))
                                .toCompletableFuture())
                        .toArray(CompletableFuture[]::new))
                .thenApply(all -> responses);
    }

    private static Outcome begunEarlier(String formerId, String successorId) {
        return new Outcome.Done(FailOverResponse.newBuilder()
                .setFormerClusterId(formerId)
                .setClusterId(successorId)
                .build());
    }

    private static Outcome rejected(ErrorReason reason, String message) {
        return new Outcome.Rejected(new Rejection(reason, message));
    }
}
