package io.aitta.topology.rules;

import io.aitta.common.NodeId;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.topology.Move;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.TopologyCommand.ByAdmin;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;

/**
 * Rules for the coordinators of tables. A table gets its coordinator in the epoch in which it first has several
 * partitions. So a node that knows of a split also knows where to send the requests that span it. From then on, the
 * coordinator is moved and repaired like any partition, and is dropped with its table.
 */
final class CoordinatorRules {
    private CoordinatorRules() {}

    /**
     * Gives a table a coordinator, if the table needs one and has none.
     *
     * @param voters chooses the coordinator's nodes; called only if a coordinator is added
     */
    static void addIfDue(TopologyBuilder next, TableInfo table, Supplier<List<NodeId>> voters) {
        if (table.partitions() > 1 && !next.hasCoordinator(table)) {

            next.addCoordinator(table, voters.get()).describe("table '%s' got its coordinator", table.name());
        }
    }

    /**
     * Chooses the nodes of a new coordinator among those that are up. If they are too few, the planner adds the other
     * replicas later.
     */
    static List<NodeId> place(Topology topology, TableInfo table, Set<NodeId> up) {
        var usable = TableRules.candidates(topology, up);
        if (!usable.isEmpty()) {
            return TableRules.place(table, 1, usable, Math.min(table.replicas(), usable.size()))
                    .get(0);
        }
        // Every node is being drained or has the weight 0. The table's partitions are on such nodes too.
        var remaining = topology.nodes().stream()
                .filter(node -> !node.lost() && up.contains(node.id()))
                .map(node -> node.id())
                .limit(table.replicas())
                .toList();
        Validation.rejectIf(
                remaining.isEmpty(),
                ErrorReason.NOT_ENOUGH_NODES,
                "no node is up that could hold the coordinator of table '" + table.name() + "'; start one");
        return remaining;
    }

    /**
     * Replaces a coordinator that has no surviving replica with an empty one. A coordinator has no keys, so all that is
     * lost is the part of its last transactions that the partitions had not applied yet.
     */
    static TopologyBuilder replace(Topology topology, PartitionInfo lost, ByAdmin now) {
        var holders = lost.replicas().stream().map(ReplicaInfo::node).toList();
        // A node that came back with its replica would be a second Raft group with the same id.
        Validation.rejectIf(
                !topology.hasLostAllReplicas(lost),
                ErrorReason.NODE_NOT_UP,
                Validation.name(lost.id()) + " has no replica that responds; start one of " + Validation.names(holders)
                        + ", or declare all of them lost with 'aitta node remove --force' and repeat this command");
        TableInfo table = Validation.table(topology, lost.id().table());
        List<NodeId> voters = place(topology, table, now.up());
        var next = topology.toBuilder().put(table.afterReplacedCoordinator());
        Move move = topology.moves().byPartition().get(lost.id());
        if (move != null) {
            next.end(move, Move.Outcome.FAILED, "the coordinator was replaced", now.nowMillis());
        }
        return next.update(lost.id(), old -> old.replacedOn(voters, table.afterReplacedCoordinator()))
                .describe(
                        "%s was replaced with an empty one on %s: its last transactions may be incomplete",
                        Descriptions.of(lost.id()), Descriptions.nodes(voters));
    }
}
