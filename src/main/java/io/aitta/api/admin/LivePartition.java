package io.aitta.api.admin;

import io.aitta.common.NodeId;
import io.aitta.proto.record.v1.ReplicaReport;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.PartitionState;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.ReplicaState;
import io.aitta.proto.v1.Role;
import io.aitta.raft.GroupStatus;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.reconciler.PartitionReport;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * Converts a partition to the API's message, with its live state from the nodes' reports: the primary, and the lag of
 * each replica. The nodes report at slightly different times, so a lag is approximate.
 */
final class LivePartition {
    private LivePartition() {}

    static List<Partition> all(
            Topology topology, Collection<PartitionInfo> partitions, LiveStateCollector.Reports reports) {
        var moves = topology.moves().byPartition();
        boolean isInMinority = MinorityView.of(topology, reports::isUp).isPresent();
        return partitions.stream()
                .map(info -> of(info, PublicTopology.partition(topology, info, moves), reports, isInMinority))
                .toList();
    }

    /** The partitions of one node, each with the state of that node's replica only. */
    static List<Partition> on(NodeId node, Topology topology, LiveStateCollector.Reports reports) {
        var moves = topology.moves().byPartition();
        return topology.partitionsOn(node).stream()
                .map(info -> ofSingleReplica(info, PublicTopology.partition(topology, info, moves), node, reports))
                .toList();
    }

    private static Partition of(
            PartitionInfo info, Partition plain, LiveStateCollector.Reports reports, boolean isInMinority) {
        var primary = primary(info, reports);
        var message = plain.toBuilder().setState(state(info, primary, reports));
        reports.usage()
                .of(info)
                .ifPresent(usage -> message.getLoadBuilder()
                        .setStoreBytes(usage.bytes())
                        .setBusyPercent((int) Math.round(100 * usage.busy())));
        if (isInMinority
                && message.getState() == PartitionState.PARTITION_STATE_NO_PRIMARY
                && isMajorityUnreported(info, reports)) {
            message.setState(PartitionState.PARTITION_STATE_UNSPECIFIED);
        }
        primary.ifPresent(there -> message.setTerm(
                Math.max(plain.getTerm(), there.report().getState().getTerm())));
        for (Replica.Builder replica : message.getReplicasBuilderList()) {
            var node = new NodeId(replica.getNode());
            replica.setState(state(reports.replica(info.id(), node), primary));
            var byPrimary = reports.group(info.id()).map(group -> group.peers().get(node));
            if (!replica.getState().getKnown()) {
                reports.group(info.id())
                        .ifPresent(group -> group.lagOf(node).ifPresent(replica.getStateBuilder()::setLag));
            }
            if (lacksSnapshot(replica.getState(), primary, byPrimary)) {
                replica.getStateBuilder().setReceivingSnapshot(true);
            }
            primary.map(there -> there.report().getLearnerLagMillisMap().get(replica.getNode()))
                    .ifPresent(replica.getStateBuilder()::setLagMillis);
            if (primary.isPresent() && replica.getRole() != Role.ROLE_LEARNER) {
                boolean leads = primary.get().node().equals(node);
                replica.setRole(leads ? Role.ROLE_PRIMARY : Role.ROLE_SECONDARY);
            }
        }
        return message.build();
    }

    /** Whether the voters that have not reported are enough to elect a primary among themselves. */
    private static boolean isMajorityUnreported(PartitionInfo info, LiveStateCollector.Reports reports) {
        long unseen = info.voters().stream()
                .filter(voter -> reports.node(voter).isEmpty())
                .count();
        return 2 * unseen > info.voters().size();
    }

    /**
     * Whether the replica still needs a snapshot. The replica's node reports a snapshot only during the transfer, which
     * may be queued. The primary knows earlier: as soon as its log no longer has the entries that the replica lacks.
     */
    private static boolean lacksSnapshot(
            ReplicaState state, Optional<Leader> primary, Optional<GroupStatus.Peer> byPrimary) {
        boolean isEmpty = state.getLogIndex() == 0
                && primary.filter(there -> there.report().getState().getLogIndex() > 0)
                        .isPresent();
        return state.getKnown()
                && !state.getFailed()
                && (isEmpty || byPrimary.filter(GroupStatus.Peer::needsSnapshot).isPresent());
    }

    /** Like {@link #of}, but with the state of a single replica. The state of the partition as a whole is not known. */
    private static Partition ofSingleReplica(
            PartitionInfo info, Partition plain, NodeId only, LiveStateCollector.Reports reports) {
        var message = plain.toBuilder();
        for (Replica.Builder replica : message.getReplicasBuilderList()) {
            if (replica.getNode().equals(only.value())) {
                replica.setState(state(reports.replica(info.id(), only), Optional.empty()));
            }
        }
        return message.build();
    }

    private record Leader(NodeId node, ReplicaReport report) {}

    private static Optional<Leader> primary(PartitionInfo info, LiveStateCollector.Reports reports) {
        return info.replicas().stream()
                .map(ReplicaInfo::node)
                .flatMap(node -> reports
                        .replica(info.id(), node)
                        .filter(report -> report.getRole() == Role.ROLE_PRIMARY)
                        .map(report -> new Leader(node, report))
                        .stream())
                .max(Comparator.comparingLong(
                        leader -> leader.report().getState().getTerm()));
    }

    private static PartitionState state(
            PartitionInfo info, Optional<Leader> primary, LiveStateCollector.Reports reports) {
        if (primary.isPresent()) {
            if (reports.group(info.id()).filter(LivePartition::lacksMajority).isPresent()) {
                return PartitionState.PARTITION_STATE_NO_PRIMARY;
            }
            var report = primary.get().report();
            return report.getTransferring()
                    ? PartitionState.PARTITION_STATE_STUCK
                    : report.getSlowedDown()
                            ? PartitionState.PARTITION_STATE_SLOWDOWN
                            : PartitionState.PARTITION_STATE_ACTIVE;
        }
        // Without a known primary, the state is uncertain if a running voter has sent no report: it may be the primary.
        boolean maybe = info.voters().stream().anyMatch(reports::isSilent);
        return maybe ? PartitionState.PARTITION_STATE_UNSPECIFIED : PartitionState.PARTITION_STATE_NO_PRIMARY;
    }

    /**
     * Whether the primary cannot reach a majority of the voters. An idle primary notices this only at its next request,
     * so it still reports itself as primary although it cannot serve.
     */
    private static boolean lacksMajority(PartitionReport group) {
        var members = group.membership();
        return members.voters().stream().filter(group::isReachable).count() < members.majority();
    }

    private static ReplicaState state(Optional<ReplicaReport> reported, Optional<Leader> primary) {
        if (reported.isEmpty()) {
            return ReplicaState.getDefaultInstance();
        }
        var state = reported.get().getState();
        return state.toBuilder().setLag(lag(state.getLogIndex(), primary)).build();
    }

    private static long lag(long logIndex, Optional<Leader> primary) {
        long last =
                primary.map(there -> there.report().getState().getLogIndex()).orElse(0L);
        return Math.max(0, last - logIndex);
    }
}
