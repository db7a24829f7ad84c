package io.aitta.api.admin;

import io.aitta.api.Call;
import io.aitta.api.TopologySource;
import io.aitta.common.NodeId;
import io.aitta.common.counts.Counts;
import io.aitta.orchestrator.OrchestratorReply;
import io.aitta.orchestrator.TopologyView;
import io.aitta.platform.health.Fault;
import io.aitta.proto.v1.CheckClusterRequest;
import io.aitta.proto.v1.CheckClusterResponse;
import io.aitta.proto.v1.CheckFinding;
import io.aitta.proto.v1.CheckKind;
import io.aitta.proto.v1.CheckVerdict;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeVitals;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.reconciler.SplitPolicy;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Checks the whole cluster by querying all nodes. If it finds problems, it checks again shortly afterwards and reports
 * only those that it finds both times. This filters out transient states, such as a primary transfer. Thread-safe.
 */
record CheckService(
        TopologyView view,
        TopologySource messages,
        LiveStateCollector live,
        SplitPolicy.Settings splits,
        Supplier<CompletionStage<OrchestratorReply.Status>> planned,
        LongSupplier nowMillis) {
    private static final int MAX_FINDINGS = 1_000;
    private static final long RECHECK_NANOS = TimeUnit.MILLISECONDS.toNanos(700);

    CompletionStage<CheckClusterResponse> checkCluster(CheckClusterRequest request, Call call) {
        long deadlineNanos = call.deadlineNanos();
        return observe(deadlineNanos).thenCompose(first -> {
            if (request.getBeforeRestart()) {
                // Skip the second check, which keeps only the findings that both checks share. It would miss a problem
                // that has changed its kind in between, such as an election followed by a lagging replica.
                return CompletableFuture.completedFuture(response(first, CheckRules.beforeRestart(first)));
            }
            var found = CheckRules.findings(first);
            long left = deadlineNanos - System.nanoTime() - RECHECK_NANOS;
            if (found.stream().noneMatch(CheckService::isProblem) || left < RECHECK_NANOS) {
                return CompletableFuture.completedFuture(response(first, found));
            }
            return later(() -> observe(deadlineNanos))
                    .thenApply(second -> response(second, persistentFindings(found, CheckRules.findings(second))));
        });
    }

    private static <T> CompletionStage<T> later(Supplier<CompletionStage<T>> then) {
        return CompletableFuture.supplyAsync(
                        then, CompletableFuture.delayedExecutor(RECHECK_NANOS, TimeUnit.NANOSECONDS))
                .thenCompose(stage -> stage);
    }

    // ---- the state of the cluster -------------------------------------------------------------------------------

    private CompletionStage<ClusterState> observe(long deadlineNanos) {
        Topology topology = view.current();
        List<PartitionInfo> partitions = topology.partitions();
        var nodes = topology.nodes().stream().map(NodeInfo::id).toList();
        return live.ofGroups(nodes, partitions, deadlineNanos)
                .thenCombine(
                        planned.get(),
                        (reports, waiting) -> new ClusterState(
                                topology,
                                messages.current().getNodesList(),
                                live.health().oldest(),
                                faults(topology),
                                LivePartition.all(topology, partitions, reports),
                                reports,
                                // Read the moves from the newest topology, because a planned move may have begun since
                                // the nodes were queried.
                                view.current().moves().inProgress().stream()
                                        .map(move -> MigrationEncoder.of(move, reports))
                                        .toList(),
                                waiting,
                                splits,
                                nowMillis.getAsLong()));
    }

    private Map<NodeId, Fault> faults(Topology topology) {
        var faults = new HashMap<NodeId, Fault>();
        topology.nodes()
                .forEach(node -> live.health().faultOf(node.id()).ifPresent(fault -> faults.put(node.id(), fault)));
        return faults;
    }

    // ---- the response -------------------------------------------------------------------------------------------

    private static boolean isProblem(CheckFinding finding) {
        return finding.getSeverity() != CheckVerdict.CHECK_VERDICT_HEALTHY;
    }

    private record FindingKey(int kind, String node, String table, int partition) {
        static FindingKey of(CheckFinding finding) {
            return new FindingKey(
                    finding.getKindValue(), finding.getNode(), finding.getTable(), finding.getPartition());
        }
    }

    private static List<CheckFinding> persistentFindings(List<CheckFinding> before, List<CheckFinding> now) {
        // The findings of a check from a minority have nothing in common with those of a normal check. Keeping only the
        // shared ones would leave none, and the verdict would wrongly be healthy.
        if (Stream.concat(before.stream(), now.stream())
                .anyMatch(finding -> finding.getKind() == CheckKind.CHECK_KIND_MINORITY)) {
            return now;
        }
        var problems = new HashSet<FindingKey>();
        before.stream().filter(CheckService::isProblem).map(FindingKey::of).forEach(problems::add);
        return now.stream()
                .filter(finding -> !isProblem(finding) || problems.contains(FindingKey.of(finding)))
                .toList();
    }

    private static CheckClusterResponse response(ClusterState cluster, List<CheckFinding> findings) {
        var sorted = findings.stream()
                .sorted(Comparator.comparingInt(CheckFinding::getSeverityValue)
                        .reversed()
                        .thenComparingInt(CheckFinding::getKindValue)
                        .thenComparing(CheckFinding::getNode)
                        .thenComparing(CheckFinding::getTable)
                        .thenComparingInt(CheckFinding::getPartition))
                .toList();
        var counts = Counts.of(cluster.nodes(), cluster.partitions());
        var message = CheckClusterResponse.newBuilder()
                .setVerdict(
                        sorted.isEmpty()
                                ? CheckVerdict.CHECK_VERDICT_HEALTHY
                                : sorted.get(0).getSeverity())
                .setEpoch(cluster.topology().epoch().value())
                .setPartitions(cluster.partitions().size())
                .setReplicas(counts.getTotal().getReplicas())
                .setCounts(counts)
                .addAllAbsentZones(new RegionChecks(cluster).absentZones())
                .addAllFindings(sorted.subList(0, Math.min(MAX_FINDINGS, sorted.size())))
                .setFindingsLeftOut(Math.max(0, sorted.size() - MAX_FINDINGS));
        cluster.nodes().forEach(node -> message.addNodes(vitals(node, cluster)));
        return message.build();
    }

    private static NodeVitals.Builder vitals(Node node, ClusterState cluster) {
        return cluster.reports()
                .node(new NodeId(node.getId()))
                .map(report -> report.getVitals().toBuilder())
                .orElseGet(NodeVitals::newBuilder)
                .setNode(node.getId())
                .setState(node.getState());
    }
}
