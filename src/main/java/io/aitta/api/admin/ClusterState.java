package io.aitta.api.admin;

import io.aitta.common.NodeId;
import io.aitta.common.counts.Counts;
import io.aitta.orchestrator.OrchestratorReply;
import io.aitta.platform.health.Fault;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.v1.Migration;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeVitals;
import io.aitta.proto.v1.Partition;
import io.aitta.topology.Topology;
import io.aitta.topology.reconciler.SplitPolicy;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * The observed state of the cluster.
 *
 * @param nodes the nodes with their states, as this node sees them
 * @param orchestrator the node on which the orchestrator runs; empty if unknown
 * @param faults the fault of each unhealthy node
 * @param partitions the partitions with their live state
 * @param planned the orchestrator's status
 */
record ClusterState(
        Topology topology,
        List<Node> nodes,
        Optional<NodeId> orchestrator,
        Map<NodeId, Fault> faults,
        List<Partition> partitions,
        LiveStateCollector.Reports reports,
        List<Migration> moves,
        OrchestratorReply.Status planned,
        SplitPolicy.Settings splits,
        long nowMillis) {
    /**
     * Whether this node is in contact with the given one. A node with a hung disk counts even if it sent no report,
     * because its heartbeats still arrive.
     */
    boolean isReached(NodeId node) {
        return reports.node(node).isPresent()
                || faults.containsKey(node) && faults.get(node).kind() == Fault.Kind.DISK_HUNG;
    }

    Set<NodeId> up() {
        return nodes.stream()
                .filter(Counts::isUp)
                .map(node -> new NodeId(node.getId()))
                .collect(Collectors.toSet());
    }

    /** The vitals of all nodes that responded. */
    List<NodeVitals> vitals() {
        return reports.nodes().values().stream().map(NodeReport::getVitals).toList();
    }
}
