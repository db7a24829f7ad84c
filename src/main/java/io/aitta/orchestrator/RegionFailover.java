package io.aitta.orchestrator;

import com.google.protobuf.TextFormat;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.FailoverAgent.Directory;
import io.aitta.orchestrator.FailoverAgent.Held;
import io.aitta.orchestrator.FailoverAgent.Holdings;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.FailOverRequest;
import io.aitta.proto.v1.FailOverResponse;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Regions;
import io.aitta.topology.Rejection;
import io.aitta.topology.ReplicaEnd;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.rules.FailoverRules;
import io.aitta.topology.rules.ForcedTopology;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes a new cluster from the nodes that respond to this node. It keeps the first promise of {@link Regions}: whenever a
 * region has a replica of every partition, one command makes everything writable there. So it relies on nothing that the
 * loss of other nodes can take away: not on the orchestrator, not on a quorum, and not on the membership of Pekko
 * Cluster. It runs on the node that gets the request. Thread-safe.
 *
 * <pre>
 *   ask each node for its replicas --> {@link ForcedTopology} --> the first survivor stores it --> all others do --> restart
 * </pre>
 *
 * Of two concurrent requests only one succeeds, because both go first to the same survivor, which adopts only one new
 * cluster. A survivor that misses the message learns of the new cluster from its nodes ({@code Succession}). From the
 * restart on, everything proceeds as after {@code --force-new-cluster}: the orchestrator recovers the partitions, and
 * the new cluster id fences the lost nodes.
 */
public record RegionFailover(Supplier<Topology> topology, Environment environment) {
    private static final Logger LOG = LoggerFactory.getLogger(RegionFailover.class);

    /** The network, the clocks and the randomness, which a simulator replaces. No returned stage may fail. */
    public interface Environment {
        /** Whether the node is known to be running, even if it is not a member of the cluster. */
        boolean isRunning(NodeId node);

        /** See {@link RememberedAddresses#forgotten}. */
        boolean mayContact(String clusterEndpoint);

        /** All replicas of a node; empty if it does not respond. */
        CompletionStage<Optional<Holdings>> holdingsOf(NodeInfo node, Epoch known);

        /** Calls {@link FailoverAgent#adopt}. The result is the node's successor id; empty if it does not respond. */
        CompletionStage<Optional<String>> adopt(NodeInfo node, Topology successor);

        /** The time since this node's last start, which may have been a restart within its process. */
        long uptimeMillis();

        /** Unix time. */
        long nowMillis();

        String newClusterId();
    }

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
        return FailoverRules.invalidField(request)
                .<Outcome>map(Outcome.Rejected::new)
                .or(() -> forAnotherCluster(request, known))
                .map(RegionFailover::completed)
                .orElseGet(() -> survey(request, known));
    }

    private CompletionStage<Outcome> survey(FailOverRequest request, Topology known) {
        List<NodeInfo> asked =
                known.nodes().stream().filter(NodeInfo::hasAddress).toList();
        return fromAll(asked, node -> environment.holdingsOf(node, known.epoch()))
                .thenCompose(holdings -> {
                    List<Topology> newer = holdings.values().stream()
                            .filter(ofNode -> !ofNode.topology().isEmpty())
                            .map(ofNode ->
                                    TopologyCodec.decode(ofNode.topology().toByteArray()))
                            .toList();
                    Topology last = newer.stream()
                            .filter(other -> other.clusterId().equals(known.clusterId()))
                            .max(Comparator.comparing(Topology::epoch))
                            .orElse(known);
                    boolean hasAskedAll = List.copyOf(last.nodes()).equals(List.copyOf(known.nodes()));
                    return successorAmong(holdings.values(), newer, known)
                            .map(successor -> completed(begunEarlier(known.clusterId(), successor)))
                            .orElseGet(() -> hasAskedAll ? decide(request, last, holdings) : survey(request, last));
                });
    }

    /** The id of a cluster that has replaced the known one, and to which a responding node has moved or is moving. */
    private static Optional<String> successorAmong(Collection<Holdings> all, List<Topology> newer, Topology known) {
        return Stream.concat(
                        all.stream()
                                .filter(ofNode -> ofNode.directory().clusterId().equals(known.clusterId()))
                                .map(Holdings::successorId),
                        newer.stream()
                                .filter(other -> other.formerClusterIds().contains(known.clusterId()))
                                .map(Topology::clusterId))
                .filter(id -> !id.isEmpty())
                .findFirst();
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

    private CompletionStage<Outcome> decide(FailOverRequest request, Topology last, Map<NodeId, Holdings> holdings) {
        var ends = new TreeMap<NodeId, Map<PartitionId, ReplicaEnd>>();
        var voting = new TreeSet<NodeId>();
        for (NodeInfo node : last.nodes()) {
            Holdings held = holdings.get(node.id());
            if (held == null ? !environment.isRunning(node.id()) || node.hasLostDisk() : isStranger(held, node, last)) {
                continue;
            }
            // A running node prevents the failover instead of being left out with its data. A node of a former cluster
            // has missed the last failover, and is about to follow it.
            if (held == null
                    || held.isStarting()
                    || !held.directory().clusterId().equals(last.clusterId())) {
                return completed(rejected(
                        ErrorReason.NODE_NOT_UP,
                        "node " + node.id() + " is running, but has not reported its replicas; its /ready says why."
                                + " Try again, or stop it to continue without its data"));
            }
            ends.put(
                    node.id(),
                    held.replicas().stream()
                            .collect(Collectors.toMap(Held::partition, Held::end, (earlier, later) -> later)));
            if (!held.isPassive()) {
                voting.add(node.id());
            }
        }
        Set<String> contacts = last.nodes().stream()
                .map(node -> node.message().getClusterEndpoint())
                .filter(environment::mayContact)
                .collect(Collectors.toSet());
        var survivors = new ForcedTopology.Survivors(last, ends, contacts);
        return FailoverRules.obstacle(survivors, request.getRegion(), voting, environment.uptimeMillis())
                .map(rejection -> completed(new Outcome.Rejected(rejection)))
                .orElseGet(() -> force(request, survivors));
    }

    /** Whether the responding process has another data directory than the node, or one of an unrelated cluster. */
    private static boolean isStranger(Holdings held, NodeInfo node, Topology last) {
        Directory directory = held.directory();

        boolean isRelated = directory.clusterId().equals(last.clusterId())
                || last.formerClusterIds().contains(directory.clusterId());
        return !isRelated || !directory.incarnation().equals(node.incarnation()) || last.isRemoved(node.incarnation());
    }

    private CompletionStage<Outcome> force(FailOverRequest request, ForcedTopology.Survivors survivors) {
        Set<NodeId> nodes = survivors.ends().keySet();
        ForcedTopology forced;
        try {
            forced = ForcedTopology.inRegion(
                    request.getRegion(), survivors, environment.newClusterId(), environment.nowMillis());
        } catch (IllegalArgumentException contradiction) {
            return completed(rejected(
                    ErrorReason.NODE_NOT_UP,
                    "no cluster can be made from " + nodes + ", because " + contradiction.getMessage()
                            + "; stop one of these nodes and try again, or restore a backup"));
        }
        FailOverResponse report = report(survivors.last(), nodes, forced);
        return request.getDryRun()
                ? completed(new Outcome.Done(report))
                : begin(FailoverRules.inOrderOfAdoption(survivors.last(), nodes), forced.topology(), report);
    }

    private static FailOverResponse report(Topology last, Set<NodeId> survivors, ForcedTopology forced) {
        var report = FailOverResponse.newBuilder().setFormerClusterId(last.clusterId());
        survivors.forEach(node -> report.addSurvivors(node.value()));
        nodes(last, node -> node.hasAddress() && !survivors.contains(node.id()))
                .forEach(node -> report.addLostNodes(node.value()));
        FailoverRules.unfenced(last, survivors).forEach(node -> report.addUnfencedNodes(node.value()));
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
        var firstTurns = PartialTransactions.of(forced);
        return report.addAllTablesWithHalfTransactions(firstTurns.keySet())
                .putAllFirstAffectedTurns(firstTurns)
                .build();
    }

    private CompletionStage<Outcome> begin(List<NodeInfo> survivors, Topology successor, FailOverResponse report) {
        NodeInfo first = survivors.get(0);
        return environment.adopt(first, successor).thenCompose(adopted -> {
            String decided = adopted.orElse("");
            if (!decided.equals(successor.clusterId())) {
                return completed(
                        decided.isEmpty()
                                ? new Outcome.Unknown("node " + first.id()
                                        + " has not confirmed the new cluster. Let it run, and repeat the request")
                                : begunEarlier(report.getFormerClusterId(), decided));
            }
            FailOverResponse response = report.toBuilder().setClusterId(decided).build();
            LOG.warn("Failover: {}", TextFormat.shortDebugString(response));
            return fromAll(survivors.subList(1, survivors.size()), node -> environment.adopt(node, successor))
                    .<Outcome>thenApply(all -> new Outcome.Done(response));
        });
    }

    /** Sends a request to each node. The result lacks the nodes that have not responded in time. */
    private static <A> CompletionStage<Map<NodeId, A>> fromAll(
            Collection<NodeInfo> nodes, Function<NodeInfo, CompletionStage<Optional<A>>> ask) {
        var responses = new ConcurrentSkipListMap<NodeId, A>();
        return CompletableFuture.allOf(nodes.stream()
                        .map(node -> ask.apply(node)
                                .thenAccept(response -> response.ifPresent(one -> responses.put(node.id(), one)))
                                .toCompletableFuture())
                        .toArray(CompletableFuture[]::new))
                .thenApply(all -> responses);
    }

    private static CompletionStage<Outcome> completed(Outcome outcome) {
        return CompletableFuture.completedFuture(outcome);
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
