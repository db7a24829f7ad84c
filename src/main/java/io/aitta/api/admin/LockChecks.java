package io.aitta.api.admin;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.CheckFinding;
import io.aitta.proto.v1.CheckKind;
import io.aitta.proto.v1.CheckVerdict;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Topology;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Reports partitions whose keys stay locked. A partition never releases a lock by itself, because the transaction may
 * have committed. So the remedy is always to give the table a working coordinator.
 */
record LockChecks(Topology topology, LiveStateCollector.Reports reports) {
    /** A turn takes milliseconds, and the failover of a coordinator a few seconds. */
    private static final long MAX_LOCKED_MILLIS = 5_000;

    List<CheckFinding.Builder> findings() {
        var findings = new ArrayList<CheckFinding.Builder>();
        new TreeMap<>(reports.nodes())
                .forEach((node, report) -> new TreeMap<>(report.getLockedMillisMap()).forEach((name, millis) -> {
                    var id = PartitionId.parse(name);
                    topology.partition(id.coordinator())
                            .filter(coordinator -> millis >= MAX_LOCKED_MILLIS)
                            .ifPresent(coordinator -> findings.add(finding(id, node, millis, coordinator)));
                }));
        return findings;
    }

    private CheckFinding.Builder finding(PartitionId id, NodeId node, long millis, PartitionInfo coordinator) {
        return CheckFinding.newBuilder()
                .setSeverity(CheckVerdict.CHECK_VERDICT_CRITICAL)
                .setKind(CheckKind.CHECK_KIND_LOCK)
                .setNode(node.value())
                .setTable(id.table())
                .setPartition(id.partition())
                .setMessage(id.label() + " has had keys locked for " + millis / 1_000
                        + " s, so their writes and strong reads fail. Only the table's coordinator releases them. "
                        + advice(coordinator, node));
    }

    private String advice(PartitionInfo coordinator, NodeId lockedOn) {
        String name = coordinator.id().table() + " " + PartitionId.COORDINATOR_LABEL;
        String recover = "aitta partition recover " + name + " --unsafe";
        if (topology.hasLostAllReplicas(coordinator)) {
            return "It has lost all its replicas. Replace it: " + recover;
        }
        var group = reports.group(coordinator.id()).filter(report -> report.hasMajority());
        if (group.isPresent()) {
            return "Its primary on node " + group.get().primary() + " is running: check the network between that node"
                    + " and node " + lockedOn
                    + ", and the logs of both. A script that changes many keys may also hold its"
                    + " locks for this long; 'aitta slow-log' shows such a script once it has ended";
        }
        String absent = coordinator.voters().stream()
                .filter(voter -> reports.node(voter).isEmpty())
                .map(NodeId::value)
                .collect(Collectors.joining(", "));
        return absent.isEmpty()
                ? "It has no primary: see 'aitta partition describe " + name + "'"
                : "It has no majority: start " + absent + ". Only if these nodes are lost for good, use 'aitta node"
                        + " remove --force' for each, and then: " + recover;
    }
}
