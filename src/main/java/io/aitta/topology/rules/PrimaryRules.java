package io.aitta.topology.rules;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RecoverPartitionRequest;
import io.aitta.proto.v1.TransferPrimaryRequest;
import io.aitta.raft.Term;
import io.aitta.topology.Move;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Preference;
import io.aitta.topology.Primary;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.ByAdmin;
import io.aitta.topology.TopologyCommand.PrimaryReport;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Rules for primaries: reports of new ones, preferred ones, and recovery when a majority is lost. */
final class PrimaryRules {
    private PrimaryRules() {}

    static void addTo(AdminRules rules) {
        rules.add(TransferPrimaryRequest.class, PrimaryRules::transfer);
        rules.add(RecoverPartitionRequest.class, PrimaryRules::recover);
    }

    /**
     * Accepts reports of new primaries. A report is ignored if the partition is unknown, the node holds no replica of
     * it, or the term is not newer than the recorded term.
     */
    static TopologyBuilder report(Topology topology, TopologyCommand.ReportPrimaries report) {
        var newPrimaries = new TreeMap<PartitionId, Primary>();
        for (PrimaryReport reported : report.reports()) {
            PartitionInfo partition = topology.group(reported.partition()).orElse(null);
            if (partition == null || !partition.isHeldBy(reported.primary().node())) {
                continue;
            }
            Primary rival = newPrimaries.get(reported.partition());
            Term newest = rival != null ? rival.term() : partition.term();
            if (reported.primary().term().isNewerThan(newest)) {
                newPrimaries.put(reported.partition(), reported.primary());
            }
        }
        var next = topology.toBuilder();
        newPrimaries.forEach((id, primary) -> {
            next.update(id, partition -> partition.withPrimary(primary));
            next.describe(
                    "node %s is primary of %s in term %d",
                    primary.node(), Descriptions.of(id), primary.term().value());
        });
        return next;
    }

    /** Makes the node's replica the first in the partition's order of preference. The reconciler does the transfer. */
    private static TopologyBuilder transfer(Topology topology, TransferPrimaryRequest transfer, ByAdmin now) {
        Validation.checkPartition(transfer.getTable(), transfer.getPartition());
        NodeId node = Validation.nodeId(topology, "node", transfer.getNode());
        PartitionInfo partition = Validation.partition(topology, transfer.getTable(), transfer.getPartition());
        var next = prefer(topology, new TopologyCommand.PreferPrimaries(List.of(new Preference(partition.id(), node))));
        Validation.requireUp(node, now.up());
        Validation.requireNotInMaintenance(Validation.node(topology, node));
        var rank = topology.electionRank(partition);
        NodeId preferred = topology.preferredPrimaryOf(partition);
        Validation.rejectIf(
                rank.applyAsInt(node) > rank.applyAsInt(preferred),
                ErrorReason.BAD_ZONE,
                "node " + node + " is not in the zones of the primaries of table '" + transfer.getTable()
                        + "'; choose a voter there, such as " + preferred + ", or change the zones with 'aitta region"
                        + " place'");
        if (partition.isPlacedByHand()) {
            return next;
        }
        next.update(partition.id(), placed -> placed.withPlacedByHand(true));
        return partition.preferredPrimary().equals(node)
                ? next.describe("%s is placed by hand", Descriptions.of(partition.id()))
                : next;
    }

    /**
     * Sets preferred primaries. If any of the named nodes is not a voter of its partition, the whole command is
     * rejected.
     */
    static TopologyBuilder prefer(Topology topology, TopologyCommand.PreferPrimaries prefer) {
        // If a partition is named twice, the last preference counts.
        var asked = new TreeMap<PartitionId, Preference>();
        for (Preference preference : prefer.preferences()) {
            PartitionInfo partition = Validation.partition(topology, preference.partition());
            Validation.node(topology, preference.primary());
            Validation.requireReplica(partition, preference.primary());
            Validation.rejectIf(
                    !partition.voters().contains(preference.primary()),
                    ErrorReason.NOT_A_REPLICA,
                    "node " + preference.primary() + " holds " + Validation.name(partition.id())
                            + " as a learner, which cannot be primary; choose a voter: "
                            + Validation.names(partition.voters()));
            asked.put(preference.partition(), preference);
        }
        var next = topology.toBuilder();
        asked.forEach((id, preference) -> {
            NodeId node = preference.primary();
            if (!topology.partition(id).orElseThrow().preferredPrimary().equals(node)) {
                next.update(id, partition -> partition.withOrder(node, 0))
                        .describe(
                                "%s prefers node %s as its primary%s",
                                Descriptions.of(id), node, Descriptions.because(preference.reason()));
            }
        });
        return next;
    }

    /**
     * Starts the forced recovery of a partition. The request must name the survivor here. If the client named none,
     * the node that received the request has already chosen one, by comparing the replicas' logs.
     */
    private static TopologyBuilder recover(Topology topology, RecoverPartitionRequest recover, ByAdmin now) {
        Optional<NodeId> named = namedSurvivor(topology, recover);
        PartitionInfo partition = Validation.partition(topology, recover.getTable(), recover.getPartition());
        if (partition.id().isCoordinator() && named.isEmpty()) {
            return CoordinatorRules.replace(topology, partition, now);
        }
        List<NodeId> holders =
                partition.replicas().stream().map(ReplicaInfo::node).toList();
        Validation.rejectIf(
                named.isEmpty(),
                ErrorReason.NOT_A_REPLICA,
                Validation.name(partition.id()) + " cannot be recovered without a survivor; name a node that is up: "
                        + namesOfUp(holders, now.up()));
        NodeId survivor = named.orElseThrow();
        Validation.node(topology, survivor);
        Validation.requireReplica(partition, survivor);
        Validation.requireUp(survivor, now.up());
        Move move = topology.moves().byPartition().get(partition.id());
        // Release 0.3.0 may have begun a recovery with several survivors, which this release does not continue.
        boolean hasSeveralSurvivors =
                partition.recovering() && partition.voters().size() > 1;
        Validation.rejectIf(
                !hasSeveralSurvivors && isMajorityUp(partition, move, now.up()),
                ErrorReason.RECOVERY_NOT_NEEDED,
                Validation.name(partition.id()) + " has a majority of voters that are up ("
                        + namesOfUp(partition.voters(), now.up()) + " of " + Validation.names(partition.voters())
                        + ") and needs no recovery; if one of these voters has no data, stop its node first");
        var next = topology.toBuilder()
                .put(Validation.table(topology, recover.getTable()).afterRecovery());
        if (move != null) {
            MoveRules.restoreReplicasWanted(topology, next, move);
            String why = "the partition was recovered with " + survivor + " alone";
            next.end(move, Move.Outcome.FAILED, why, now.nowMillis());
        }
        if (!partition.id().isCoordinator()) {
            SlotRange slots = Optional.ofNullable(topology.splitting().get(partition.id()))
                    .flatMap(topology::partition)
                    .map(other -> other.slots().span(partition.slots()))
                    .orElse(partition.slots());
            next.put(topology.lockPauses()
                    .withLost(recover.getTable(), slots, topology.epoch().next()));
        }
        // During a split, both halves are recovered. The survivor may not have applied the split yet, in which case
        // the child gets its members from the recovered parent.
        Stream.of(partition.id(), topology.splitting().get(partition.id()))
                .filter(Objects::nonNull)
                .forEach(id -> next.update(id, lost -> lost.recovering(survivor))
                        .describe(
                                "%s continues with node %s alone: data that only its other replicas had is lost",
                                Descriptions.of(id), survivor));
        return next;
    }

    /** Whether a majority of the voters is up, whichever steps of the move in progress the Raft group has taken. */
    private static boolean isMajorityUp(PartitionInfo partition, @Nullable Move move, Set<NodeId> up) {
        return MoveRules.possibleVoters(partition, move).stream().allMatch(voters -> MoveRules.isMajority(voters, up));
    }

    private static Optional<NodeId> namedSurvivor(Topology topology, RecoverPartitionRequest recover) {
        Validation.checkPartition(recover.getTable(), recover.getPartition());
        var named = recover.getSurvivorsList().stream()
                .map(survivor -> Validation.nodeId(topology, "survivors", survivor))
                .findFirst();
        Validation.rejectField(
                recover.getSurvivorsCount() > 1,
                ErrorReason.BAD_OPTION,
                "survivors",
                "name one survivor, or none to choose the replica with the most complete log; the other replicas are"
                        + " rebuilt from the survivor");
        Validation.rejectField(
                !recover.getAcceptLoss(),
                ErrorReason.BAD_OPTION,
                "accept_loss",
                "data that only the lost replicas had will be lost; confirm it with accept_loss = true");
        return named;
    }

    private static String namesOfUp(List<NodeId> nodes, Set<NodeId> up) {
        return Validation.names(nodes.stream().filter(up::contains).toList());
    }

    static TopologyBuilder recovered(Topology topology, TopologyCommand.ReportRecovered report) {
        var next = topology.toBuilder();
        for (PartitionId id : new TreeSet<>(report.partitions())) {
            if (topology.partition(id).filter(PartitionInfo::recovering).isPresent()) {
                next.update(id, partition -> partition.withRecovering(false))
                        .describe("%s has recovered", Descriptions.of(id));
            }
        }
        return next;
    }
}
