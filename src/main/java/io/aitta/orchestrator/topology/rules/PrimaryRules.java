package io.aitta.orchestrator.topology.rules;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.topology.AdminCommand;
import io.aitta.orchestrator.topology.Move;
import io.aitta.orchestrator.topology.PartitionInfo;
import io.aitta.orchestrator.topology.Preference;
import io.aitta.orchestrator.topology.Rejection.Reason;
import io.aitta.orchestrator.topology.ReplicaInfo;
import io.aitta.orchestrator.topology.Topology;
import io.aitta.orchestrator.topology.TopologyCommand;
import io.aitta.orchestrator.topology.TopologyCommand.ByAdmin;
import io.aitta.orchestrator.topology.TopologyCommand.PrimaryReport;
import io.aitta.orchestrator.topology.TopologyEvent;
import io.aitta.raft.Term;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;

/** Rules for primaries: reports of new ones, preferred ones, and recovery when a majority is lost. */
final class PrimaryRules {
    private PrimaryRules() {}

    /**
     * Accepts reports of new primaries. Reports for unknown partitions, from other nodes or with old terms change
     * nothing.
     */
    static List<TopologyEvent> report(Topology topology, TopologyCommand.ReportPrimaries report) {
        var news = new TreeMap<PartitionId, PrimaryReport>();
        for (PrimaryReport reported : report.reports()) {
            PartitionInfo partition = topology.partition(reported.partition()).orElse(null);
            if (partition == null || !partition.isHeldBy(reported.primary().node())) {
                continue;
            }
            PrimaryReport rival = news.get(reported.partition());
            Term newest = rival != null ? rival.primary().term() : partition.term();
            if (reported.primary().term().isNewerThan(newest)) {
                news.put(reported.partition(), reported);
            }
        }
        return news.isEmpty() ? List.of() : List.of(new TopologyEvent.PrimariesReported(List.copyOf(news.values())));
    }

    static List<TopologyEvent> preferOne(Topology topology, AdminCommand.PreferPrimary command, ByAdmin now) {
        PartitionInfo partition = Validation.partition(topology, command.table(), command.partition());
        var events = prefer(
                topology, new TopologyCommand.PreferPrimaries(List.of(new Preference(partition.id(), command.node()))));
        Validation.requireUp(command.node(), now.up());
        return events;
    }

    /** Sets preferred primaries. If one of them is impossible, none is set. */
    static List<TopologyEvent> prefer(Topology topology, TopologyCommand.PreferPrimaries prefer) {
        // If a partition is named twice, the last preference counts.
        var asked = new TreeMap<PartitionId, Preference>();
        for (Preference preference : prefer.preferences()) {
            PartitionInfo partition = Validation.partition(topology, preference.partition());
            Validation.node(topology, preference.primary());
            Validation.requireReplica(partition, preference.primary());
            Validation.rejectIf(
                    !partition.voters().contains(preference.primary()),
                    Reason.NOT_A_REPLICA,
                    "node " + preference.primary() + " holds " + Validation.name(partition.id())
                            + " as a learner, which cannot be primary; choose a voter: "
                            + Validation.names(partition.voters()));
            asked.put(preference.partition(), preference);
        }
        List<Preference> news = asked.values().stream()
                .filter(preference -> !topology.partition(preference.partition())
                        .orElseThrow()
                        .preferredPrimary()
                        .equals(preference.primary()))
                .toList();
        return news.isEmpty() ? List.of() : List.of(new TopologyEvent.PrimariesPreferred(news));
    }

    static List<TopologyEvent> recover(Topology topology, AdminCommand.RecoverPartition recover, ByAdmin now) {
        PartitionInfo partition = Validation.partition(topology, recover.table(), recover.partition());
        for (NodeId survivor : recover.survivors()) {
            Validation.node(topology, survivor);
            Validation.requireReplica(partition, survivor);
            Validation.requireUp(survivor, now.up());
        }
        List<NodeId> holders =
                partition.replicas().stream().map(ReplicaInfo::node).toList();
        Validation.rejectIf(
                recover.survivors().isEmpty(),
                Reason.NOT_A_REPLICA,
                Validation.name(partition.id()) + " cannot be recovered without a survivor; name a node that is up: "
                        + namesOfUp(holders, now.up()));
        // The learner of a move may or may not have become a voter, so the group may have lost either majority.
        var voters = new LinkedHashSet<>(partition.voters());
        Move move = topology.moves().byPartition().get(partition.id());
        if (move != null && move.role() == ReplicaInfo.Role.VOTER) {
            move.to().ifPresent(voters::add);
        }
        Validation.rejectIf(
                MoveRules.isMajority(partition.voters(), now.up()) && MoveRules.isMajority(voters, now.up()),
                Reason.RECOVERY_NOT_NEEDED,
                Validation.name(partition.id()) + " has a majority of voters that are up ("
                        + namesOfUp(partition.voters(), now.up()) + " of " + Validation.names(partition.voters())
                        + ") and needs no recovery");
        // The survivors keep their order of preference.
        List<NodeId> survivors =
                holders.stream().filter(recover.survivors()::contains).toList();
        var events = new ArrayList<TopologyEvent>();
        if (move != null) {
            MoveRules.wantedAgain(topology, move).ifPresent(events::add);
        }
        events.add(new TopologyEvent.PartitionRecovered(partition.id(), survivors, now.nowMillis()));
        return events;
    }

    private static String namesOfUp(List<NodeId> nodes, Set<NodeId> up) {
        return Validation.names(nodes.stream().filter(up::contains).toList());
    }

    static List<TopologyEvent> recovered(Topology topology, TopologyCommand.ReportRecovered report) {
        List<PartitionId> news = report.partitions().stream()
                .distinct()
                .filter(id ->
                        topology.partition(id).filter(PartitionInfo::recovering).isPresent())
                .sorted()
                // An epoch must fit into one log entry. Partitions beyond this limit will be reported again.
                .limit(TopologyState.MAX_PARTITIONS)
                .toList();
        return news.isEmpty() ? List.of() : List.of(new TopologyEvent.RecoveriesDone(news));
    }
}
