package io.aitta.api.admin;

import static io.aitta.proto.v1.CheckKind.CHECK_KIND_EXPIRY;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_LAG;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_REPLICA;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_SEARCH;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_CRITICAL;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_DEGRADED;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.counts.Counts;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.ReplicaState;
import io.aitta.proto.v1.Role;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/** The rules of {@code aitta check} for partitions and their replicas. */
record PartitionChecks(ClusterState cluster, Findings findings) {
    /** The maximum lag in log entries of a healthy replica. Under traffic, every replica lags a little. */
    static final long MAX_LAG = 1_000;

    /**
     * The maximum lag of a healthy learner, as a time. A lag in log entries would say little about a learner, because
     * that number grows with distance and traffic.
     */
    static final long MAX_LEARNER_LAG_MILLIS = 10_000;

    /**
     * How long an expired key may wait for its removal before that is a finding. This is enough time to remove a
     * million keys that expire at once.
     */
    static final long MAX_EXPIRY_LAG_MILLIS = 30_000;

    private static final long MIB = 1 << 20;

    void partition(Partition partition) {
        long primaries = countReplicas(partition, Role.ROLE_PRIMARY);
        switch (partition.getState()) {
            case PARTITION_STATE_NO_PRIMARY -> noPrimary(partition);
            case PARTITION_STATE_UNSPECIFIED ->
                findings.about(
                        CHECK_VERDICT_DEGRADED,
                        partition,
                        "may have no primary: nodes that could hold it do not respond");
            case PARTITION_STATE_STUCK ->
                findings.about(CHECK_VERDICT_DEGRADED, partition, "is stuck: a primary transfer is in progress");
            case PARTITION_STATE_SLOWDOWN ->
                findings.about(CHECK_VERDICT_DEGRADED, partition, "slows down writes so that a replica can catch up");
            default -> {}
        }
        long voters = primaries + countReplicas(partition, Role.ROLE_SECONDARY);
        if (Counts.areTooFew(voters, partition, cluster.nodes().size())) {
            findings.about(
                    CHECK_VERDICT_DEGRADED,
                    partition,
                    "has " + voters + " of " + partition.getReplicasWanted() + " voters");
        }
        partition.getReplicasList().forEach(replica -> replica(partition, replica));
    }

    private void noPrimary(Partition partition) {
        var topology = cluster.topology();
        if (!isMeta(partition)
                && topology.partition(partition.getTable(), partition.getPartition())
                        .filter(topology::hasLostAllReplicas)
                        .isPresent()) {
            findings.about(
                    CHECK_VERDICT_CRITICAL,
                    partition,
                    isCoordinator(partition)
                            ? "has lost all its replicas. It holds no keys, so it can be replaced: aitta partition recover "
                                    + partition.getTable() + " coordinator --unsafe"
                            : "has lost all its replicas. Restore the table: aitta restore LOCATION --table "
                                    + partition.getTable() + " --overwrite (docs/operating/recovery.md)");
        } else if (isCoordinator(partition)) {
            findings.about(
                    CHECK_VERDICT_CRITICAL,
                    partition,
                    "has no primary: requests that cross partitions fail, and locked keys stay locked"
                            + recoveryAdvice(partition));
        } else if (partition.hasParent() && partition.getTerm() == 0) {
            // A partition that is being split off has no primary until the store has flushed, which can take longer
            // than the pause before the second check. If its nodes are down, its parent has a critical finding.
            findings.about(CHECK_VERDICT_DEGRADED, partition, "has not started yet: its requests wait for the split");
        } else if (isMeta(partition)) {
            findings.about(
                    CHECK_VERDICT_CRITICAL,
                    partition,
                    "has no primary: the topology cannot be changed" + recoveryAdvice(partition));
        } else {
            findings.about(
                    CHECK_VERDICT_CRITICAL,
                    partition,
                    "has no primary: it takes no writes and no strong reads" + recoveryAdvice(partition));
        }
    }

    /** Only a person can tell whether absent nodes will return. Empty if a majority responds, and so can elect a primary. */
    private String recoveryAdvice(Partition partition) {
        List<String> voters = partition.getReplicasList().stream()
                .filter(replica -> replica.getRole() != Role.ROLE_LEARNER)
                .map(Replica::getNode)
                .toList();
        List<String> absent = voters.stream()
                .filter(node -> cluster.reports().node(new NodeId(node)).isEmpty())
                .toList();
        if (2 * absent.size() < voters.size()) {
            return "";
        }
        return ". Start " + String.join(", ", absent) + ". Only if these nodes are lost for good: "
                + (isMeta(partition)
                        ? "aitta serve --force-new-cluster (docs/operating/recovery.md)"
                        : "aitta partition recover " + partition.getTable() + " "
                                + (isCoordinator(partition)
                                        ? PartitionId.COORDINATOR_LABEL
                                        : Integer.toString(partition.getPartition()))
                                + " --unsafe");
    }

    private void replica(Partition partition, Replica replica) {
        var state = replica.getState();
        boolean hasResponded =
                cluster.reports().node(new NodeId(replica.getNode())).isPresent();
        if (!hasResponded || state.getReceivingSnapshot() && partition.getMigration() != 0) {
            return;
        }
        var id = isMeta(partition)
                ? Optional.of(PartitionId.META)
                : cluster.topology()
                        .partition(partition.getTable(), partition.getPartition())
                        .map(PartitionInfo::id);
        var brokenInvariant = id.flatMap(
                known -> InvariantChecks.problem(known, partition, new NodeId(replica.getNode()), cluster.reports()));
        if (brokenInvariant.isPresent()) {
            findings.about(CHECK_KIND_REPLICA, partition, replica, brokenInvariant.get());
        } else if (isInMaintenance(replica.getNode()) && !(state.getFailed() && !state.getStarting())) {
            // The replica is expected to stop, start and catch up, and no majority counts on it meanwhile.
            return;
        } else if (!state.getKnown()) {
            findings.about(CHECK_KIND_REPLICA, partition, replica, "is not there");
        } else if (state.getStarting()) {
            findings.about(CHECK_KIND_REPLICA, partition, replica, "is starting");
        } else if (state.getFailed()) {
            findings.about(
                    CHECK_KIND_REPLICA,
                    partition,
                    replica,
                    "has not been recovered, is stuck, or its binlog has failed");
        } else if (state.getRestored()) {
            findings.about(
                    CHECK_KIND_REPLICA,
                    partition,
                    replica,
                    "has lost log entries that it acknowledged: its disk was restored to an earlier state. It cannot vote"
                            + " until it has a snapshot: do not stop other nodes until then");
        } else if (state.getReceivingSnapshot()) {
            findings.about(CHECK_KIND_REPLICA, partition, replica, "is receiving a snapshot" + snapshotProgress(state));
        } else if (state.getLagMillis() > MAX_LEARNER_LAG_MILLIS) {
            findings.about(
                    CHECK_KIND_LAG, partition, replica, "is " + state.getLagMillis() / 1_000 + " s behind its primary");
        } else if (!state.hasLagMillis() && state.getLag() > MAX_LAG) {
            findings.about(CHECK_KIND_LAG, partition, replica, "lacks " + state.getLag() + " log entries");
        }
    }

    private boolean isInMaintenance(String node) {
        return cluster.topology()
                .node(new NodeId(node))
                .filter(NodeInfo::inMaintenance)
                .isPresent();
    }

    private static String snapshotProgress(ReplicaState state) {
        return state.getSnapshotBytes() < MIB
                ? ""
                : String.format(
                        Locale.ROOT,
                        ": %,d MiB of about %,d MiB",
                        state.getReceivedBytes() / MIB,
                        state.getSnapshotBytes() / MIB);
    }

    void indexes(NodeId node, NodeReport report) {
        report.getIndexesMap().forEach((partition, indexes) -> {
            var id = PartitionId.parse(partition);
            boolean isPrimary = cluster.topology()
                    .partition(id)
                    .flatMap(PartitionInfo::primary)
                    .filter(primary -> primary.node().equals(node))
                    .isPresent();
            IndexChecks.check(
                    id.table(),
                    node,
                    isPrimary,
                    indexes,
                    (verdict, message) -> findings.add(verdict, CHECK_KIND_SEARCH, message)
                            .setNode(node.value())
                            .setTable(id.table())
                            .setPartition(id.partition()));
        });
    }

    void expiry(NodeId node, NodeReport report) {
        report.getExpiryLagMillisMap().forEach((partition, millis) -> {
            if (millis > MAX_EXPIRY_LAG_MILLIS) {
                var id = PartitionId.parse(partition);
                String message = id.label() + " is " + millis / 1_000
                        + " s behind in removing expired keys: they read as missing, but still take space, and their"
                        + " events are late. If this lasts, check the load and the disk of node " + node;
                findings.add(CHECK_VERDICT_DEGRADED, CHECK_KIND_EXPIRY, message)
                        .setNode(node.value())
                        .setTable(id.table())
                        .setPartition(id.partition());
            }
        });
    }

    private static long countReplicas(Partition partition, Role role) {
        return partition.getReplicasList().stream()
                .filter(replica -> replica.getRole() == role)
                .count();
    }

    static boolean isMeta(Partition partition) {
        return partition.getTable().equals(PartitionId.META.table());
    }

    private static boolean isCoordinator(Partition partition) {
        return partition.getPartition() == PartitionId.COORDINATOR;
    }
}
