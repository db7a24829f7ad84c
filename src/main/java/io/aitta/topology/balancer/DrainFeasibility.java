package io.aitta.topology.balancer;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.topology.Move;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Checks whether the replicas on draining nodes have other nodes to go to. {@link ReplicaRepair} moves a replica off a
 * draining node only to another node. Without one, the replica stays, and the drain never completes.
 */
final class DrainFeasibility {
    private final Topology topology;
    private final PlanNodes nodes;
    private final Map<PartitionId, Move> inProgress;

    /** @param up nodes that can be reached now; the others are treated as lost only if they were declared lost */
    DrainFeasibility(Topology topology, Set<NodeId> up) {
        this.topology = topology;
        nodes = new PlanNodes(topology, new Planner.Conditions(up, Set.of()));
        inProgress = topology.moves().byPartition();
    }

    /** The replicas that can no longer be placed in {@code after}. Reports the worst case of the first table. */
    Optional<UnmovableReplicas> lostIn(DrainFeasibility after) {
        for (TableInfo table : topology.tables()) {
            UnmovableReplicas worst = null;
            for (PartitionInfo partition : topology.partitionsOf(table.name())) {
                List<UnmovableReplicas> was = unmovable(table, partition);
                List<UnmovableReplicas> is = after.unmovable(table, partition);
                for (int i = 0; i < is.size(); i++) {
                    boolean isTaken = is.get(i).replicas() > was.get(i).replicas();
                    boolean isWorse = worst == null || is.get(i).replicas() > worst.replicas();
                    worst = isTaken && isWorse ? is.get(i) : worst;
                }
            }
            if (worst != null) {
                return Optional.of(worst);
            }
        }
        return Optional.empty();
    }

    /**
     * The replicas on a draining node that may have to stay there, by table. Partitions without a majority are omitted,
     * because they cannot move until they regain it.
     */
    List<UnmovableReplicas> on(NodeId node) {
        int position = nodes.position(node);
        var found = new LinkedHashMap<List<Object>, UnmovableReplicas>();
        for (PartitionInfo partition : topology.partitionsOn(node)) {
            TableInfo table = topology.table(partition.id().table()).orElseThrow();
            ProjectedPartition holding = holding(table, partition);
            String zone = holding.learnerGroupOf(position);
            boolean isVoter = holding.voters().contains(position);
            boolean isLearner =
                    holding.learners().contains(position) && table.learners().containsKey(zone);
            if (holding.hasMajority() && (isVoter || isLearner)) {
                UnmovableReplicas ofAll = isVoter ? ofVoters(table, holding) : ofLearners(table, holding, zone);
                if (ofAll.replicas() > 0) {
                    found.merge(List.of(ofAll.table(), ofAll.zone()), ofAll.ofOneNode(), UnmovableReplicas::and);
                }
            }
        }
        return List.copyOf(found.values());
    }

    private List<UnmovableReplicas> unmovable(TableInfo table, PartitionInfo partition) {
        ProjectedPartition holding = holding(table, partition);
        var all = new ArrayList<UnmovableReplicas>(List.of(ofVoters(table, holding)));
        table.learners().keySet().forEach(zone -> all.add(ofLearners(table, holding, zone)));
        return all;
    }

    private ProjectedPartition holding(TableInfo table, PartitionInfo partition) {
        return ProjectedPartition.of(table, partition, inProgress.get(partition.id()), nodes);
    }

    private UnmovableReplicas ofVoters(TableInfo table, ProjectedPartition holding) {
        int present = 0;
        int places = 0;
        for (int node = 0; node < nodes.count(); node++) {
            boolean isVoter = holding.voters().contains(node);
            present += isVoter && !nodes.isLost(node) ? 1 : 0;
            places += canHave(node, isVoter) ? 1 : 0;
        }
        int needed = Math.min(holding.wanted(), present);
        if (table.isMeta()) {
            int enough = ReplicaRepair.enoughOfMeta(holding);
            needed = enough > 0 ? Math.min(needed, enough) : needed;
        }
        return new UnmovableReplicas(
                table.name(), Optional.empty(), Math.max(0, needed - places), holding.wanted(), places);
    }

    private UnmovableReplicas ofLearners(TableInfo table, ProjectedPartition holding, String zone) {
        int present = 0;
        int places = 0;
        for (int node = 0; node < nodes.count(); node++) {
            if (holding.learnerGroupOf(node).equals(zone) && !holding.voters().contains(node)) {
                boolean isLearner = holding.learners().contains(node);
                present += isLearner && !nodes.isLost(node) ? 1 : 0;
                places += canHave(node, isLearner) ? 1 : 0;
            }
        }
        int wanted = table.learners().get(zone);
        int missing = Math.max(0, Math.min(wanted, present) - places);
        return new UnmovableReplicas(table.name(), Optional.of(zone), missing, wanted, places);
    }

    /** Whether a node can hold a replica. A node that is temporarily down or has weight 0 can keep what it has. */
    private boolean canHave(int node, boolean hasIt) {
        return hasIt ? !nodes.isDraining(node) && !nodes.isLost(node) : nodes.mayGet(node);
    }
}
