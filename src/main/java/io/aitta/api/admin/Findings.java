package io.aitta.api.admin;

import static io.aitta.proto.v1.CheckKind.CHECK_KIND_META;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_PARTITION;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_DEGRADED;

import io.aitta.common.PartitionId;
import io.aitta.proto.v1.CheckFinding;
import io.aitta.proto.v1.CheckKind;
import io.aitta.proto.v1.CheckVerdict;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Replica;
import java.util.ArrayList;
import java.util.List;

/** Collects the findings of one run of {@link CheckRules}. */
final class Findings {
    private final List<CheckFinding.Builder> findings = new ArrayList<>();

    void about(CheckVerdict severity, CheckKind kind, String node, String what) {
        add(severity, kind, node.isEmpty() ? what : "node " + node + " " + what).setNode(node);
    }

    void about(CheckVerdict severity, Partition partition, String what) {
        add(
                        severity,
                        PartitionChecks.isMeta(partition) ? CHECK_KIND_META : CHECK_KIND_PARTITION,
                        name(partition) + " " + what)
                .setTable(partition.getTable())
                .setPartition(partition.getPartition());
    }

    void about(CheckKind kind, Partition partition, Replica replica, String what) {
        String whose = "the replica of " + name(partition) + " on node " + replica.getNode();
        add(CHECK_VERDICT_DEGRADED, kind, whose + " " + what)
                .setNode(replica.getNode())
                .setTable(partition.getTable())
                .setPartition(partition.getPartition());
    }

    static String name(Partition partition) {
        return PartitionId.label(partition.getTable(), partition.getPartition());
    }

    CheckFinding.Builder add(CheckVerdict severity, CheckKind kind, String message) {
        var finding =
                CheckFinding.newBuilder().setSeverity(severity).setKind(kind).setMessage(message);
        findings.add(finding);
        return finding;
    }

    void addAll(List<CheckFinding.Builder> more) {
        findings.addAll(more);
    }

    List<CheckFinding> build() {
        return findings.stream().map(CheckFinding.Builder::build).toList();
    }
}
