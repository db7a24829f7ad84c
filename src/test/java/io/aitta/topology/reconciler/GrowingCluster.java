package io.aitta.topology.reconciler;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import io.aitta.common.KeyHash;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.topology.Move;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Primary;
import io.aitta.topology.SplitPoints;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.balancer.DiskCapacity;
import io.aitta.topology.balancer.Planner;
import io.aitta.topology.rules.AdminRequests;
import io.aitta.topology.rules.Decision;
import io.aitta.topology.rules.TopologyState;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.function.BiFunction;
import java.util.function.ToLongBiFunction;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;

/** Runs the real reconciler and rules in virtual time, over groups in which each move and election takes one step. */
final class GrowingCluster {
    long stepNanos = 5_000_000_000L;
    /** Changes the measurements as a whole. */
    UnaryOperator<ClusterUsage> reported = usage -> usage;
    /** The planner of the next orchestrator. */
    BiFunction<Topology, Planner.Conditions, Planner.Plan> planner = Planner::plan;

    final Map<String, Long> tableBytes = new HashMap<>();
    final Set<NodeId> down = new HashSet<>();
    /** Changes what the primaries report. */
    UnaryOperator<PartitionUsage> measured = usage -> usage;

    /** See {@link ClusterUsage#straddling}. */
    final Map<PartitionId, Double> straddling = new HashMap<>();

    /** See {@link ClusterUsage#nodes}. */
    final Map<NodeId, NodeUsage> nodeUsages = new HashMap<>();

    boolean hasIdleCores;
    Topology topology;
    /** The last decision of the reconciler. */
    Reconciler.Actions actions;
    /** The real time that each decision of the reconciler took. */
    final List<Long> decisionMillis = new ArrayList<>();

    private final Reconciler.Settings settings;
    private Reconciler reconciler;
    private long now;

    GrowingCluster(SplitPolicy.Settings splits) {
        this(
                new Reconciler.Settings(1_000, 1_000, 4, 1L << 60, 0, 1L << 60, 1L << 60, true, splits),
                List.of(node(1), node(2), node(3)));
    }

    /** @param nodes the first three nodes */
    GrowingCluster(Reconciler.Settings settings, List<NodeInfo> nodes) {
        this.settings = settings;
        topology = Topology.EMPTY;
        apply(new TopologyCommand.BootstrapCluster(
                "c", nodes, nodes.stream().map(NodeInfo::id).toList(), 3, table("default", OptionalInt.empty()), 3));
        newOrchestrator();
    }

    private static NodeInfo node(int number) {
        return NodeInfo.unregistered(new NodeId("n" + number), "i" + number, "10.0.0." + number, 1, 2, 3, "z", 1);
    }

    private static CreateTableRequest table(String name, OptionalInt partitions) {
        return AdminRequests.createTable(name, partitions, OptionalInt.empty(), TableOptions.getDefaultInstance());
    }

    void newOrchestrator() {
        reconciler = new Reconciler(settings, planner);
    }

    void create(String table, long bytes) {
        admin(table(table, OptionalInt.of(1)));
        tableBytes.put(table, bytes);
    }

    void growTo(int nodes) {
        while (topology.nodes().size() < nodes) {
            apply(new TopologyCommand.RegisterNode(node(topology.nodes().size() + 1)));
        }
    }

    void admin(Message command) {
        apply(new TopologyCommand.ByAdmin(command, up(), 3, 0));
    }

    void apply(TopologyCommand command) {
        apply(List.of(command));
    }

    private void apply(List<TopologyCommand> commands) {
        var decision = TopologyState.decideAll(topology, commands, (command, rejection) -> {
            throw new IllegalStateException(rejection.message());
        });
        if (decision instanceof Decision.Changed changed) {
            topology = changed.next();
        }
    }

    private Set<NodeId> up() {
        return topology.nodes().stream()
                .map(NodeInfo::id)
                .filter(node -> !down.contains(node))
                .collect(Collectors.toSet());
    }

    long bytesOf(PartitionInfo partition) {
        if (partition.id().isCoordinator()) {
            return 0;
        }
        return tableBytes.getOrDefault(partition.id().table(), 0L)
                / KeyHash.BUCKETS
                * SplitPoints.buckets(partition.slots());
    }

    LongSummaryStatistics byNode(ToLongBiFunction<NodeId, PartitionInfo> value) {
        return up().stream()
                .mapToLong(node -> topology.partitionsOn(node).stream()
                        .filter(partition ->
                                tableBytes.containsKey(partition.id().table()))
                        .filter(partition -> !partition.id().isCoordinator())
                        .mapToLong(partition -> value.applyAsLong(node, partition))
                        .sum())
                .summaryStatistics();
    }

    LongSummaryStatistics bytesByNode() {
        return byNode((node, partition) -> bytesOf(partition));
    }

    LongSummaryStatistics primariesByNode() {
        return byNode((node, partition) -> partition.preferredPrimary().equals(node) ? 1 : 0);
    }

    /** Runs until nothing has changed for a minute. */
    void settle() {
        for (int steps = 0, quiet = 0; quiet < 12; steps++) {
            assertThat(steps).as("steps until the cluster is settled").isLessThan(1_000);
            Topology before = topology;
            step();
            quiet = topology == before ? quiet + 1 : 0;
        }
    }

    void step() {
        finishMovesAndElections();
        decide();
    }

    void decide() {
        now += stepNanos;
        var reports = new HashMap<PartitionId, PartitionReport>();
        var usages = new HashMap<PartitionId, PartitionUsage>();
        for (PartitionInfo partition : topology.partitions()) {
            PartitionId id = partition.id();
            long bytes = bytesOf(partition);
            var members = new Membership(partition.voters(), partition.learners());
            partition
                    .primary()
                    .ifPresent(primary -> reports.put(
                            id,
                            new PartitionReport(
                                    id,
                                    primary.node(),
                                    primary.term(),
                                    true,
                                    false,
                                    true,
                                    null,
                                    LogIndex.ZERO,
                                    LogIndex.ZERO,
                                    members,
                                    Map.of(),
                                    topology.epoch())));
            usages.put(
                    id,
                    measured.apply(new PartitionUsage(
                            id, partition.slots(), bytes, bytes / SplitPoints.buckets(partition.slots()), 0)));
        }
        reports.keySet().removeAll(topology.moves().byPartition().keySet());
        var usage = new ClusterUsage(DiskCapacity.UNLIMITED, usages, hasIdleCores ? up() : Set.of(), straddling)
                .withNodes(nodeUsages);
        long begin = System.nanoTime();
        actions = reconciler.decide(topology, up(), Set.of(), reported.apply(usage), reports, now, 0);
        decisionMillis.add((System.nanoTime() - begin) / 1_000_000);
        apply(actions.writes());
    }

    private void finishMovesAndElections() {
        List<Move> moves = topology.moves().inProgress();
        apply(new TopologyCommand.EndMoves(
                moves.stream()
                        .map(move -> new TopologyCommand.MoveEnd(move.id(), Move.Outcome.DONE, ""))
                        .toList(),
                0));
        var elected = new ArrayList<TopologyCommand.PrimaryReport>();
        for (PartitionInfo partition : topology.partitions()) {
            partition.voters().stream()
                    .filter(node -> !down.contains(node))
                    .findFirst()
                    .filter(node -> !partition.primary().map(Primary::node).equals(Optional.of(node)))
                    .ifPresent(node -> elected.add(new TopologyCommand.PrimaryReport(
                            partition.id(), new Primary(partition.term().next(), node))));
        }
        apply(new TopologyCommand.ReportPrimaries(elected));
    }
}
