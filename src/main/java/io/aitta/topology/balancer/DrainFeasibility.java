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

    /**
     * @param up nodes that can be reached now. An unreachable node counts as lost only if the topology marks it as lost
     */
    DrainFeasibility(Topology topology, Set<NodeId> up) {
        this.topology = topology;
        nodes = new PlanNodes(topology, new Planner.Conditions(up, Set.of()));
        inProgress = topology.moves().byPartition();
    }

    /**
     * Finds replicas that have a node to go to in this topology, but not in {@code after}. Returns those of the worst
     * affected partition of the first affected table; empty if there are none.
     */
    Optional<UnmovableReplicas> lostIn(DrainFeasibility after) {
        for (TableInfo table : topology.tables()) {
            UnmovableReplicas worst = null;
            for (PartitionInfo partition : topology.groupsOf(table.name())) {
                List<UnmovableReplicas> was = unmovable(table, partition);
                List<UnmovableReplicas> is = after.unmovable(table, partition);
                for (int i = 0; i < is.size(); i++) {
                    boolean hasLostPlace = is.get(i).replicas() > was.get(i).replicas();
                    boolean isWorse = worst == null || is.get(i).replicas() > worst.replicas();
                    worst = hasLostPlace && isWorse ? is.get(i) : worst;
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
            ProjectedPartition projected = projected(table, partition);
            String zone = projected.learnerGroupOf(position);
            boolean isVoter = projected.voters().contains(position);
            boolean isLearner =
                    projected.learners().contains(position) && table.learners().containsKey(zone);
            if (projected.hasMajority() && (isVoter || isLearner)) {
                UnmovableReplicas ofAll = isVoter ? ofVoters(table, projected) : ofLearners(table, projected, zone);
                if (ofAll.replicas() > 0) {
                    found.merge(List.of(ofAll.table(), ofAll.zone()), ofAll.ofOneNode(), UnmovableReplicas::and);
                }
            }
        }
        return List.copyOf(found.values());
    }

    private List<UnmovableReplicas> unmovable(TableInfo table, PartitionInfo partition) {
        ProjectedPartition projected = projected(table, partition);
        var all = new ArrayList<UnmovableReplicas>(List.of(ofVoters(table, projected)));
        table.learners().keySet().forEach(zone -> all.add(ofLearners(table, projected, zone)));
        return all;
    }

    private ProjectedPartition projected(TableInfo table, PartitionInfo partition) {
        return ProjectedPartition.of(table, partition, inProgress.get(partition.id()), nodes);
    }

    private UnmovableReplicas ofVoters(TableInfo table, ProjectedPartition projected) {
        int present = 0;
        int places = 0;
        for (int node = 0; node < nodes.count(); node++) {
            boolean isVoter = projected.voters().contains(node);
            present += isVoter && !nodes.isLost(node) ? 1 : 0;
            places += canHave(node, isVoter) ? 1 : 0;
        }
        int needed = Math.min(projected.wanted(), present);
        if (table.isMeta()) {
            int enough = ReplicaRepair.metaVoterTarget(projected);
            needed = enough > 0 ? Math.min(needed, enough) : needed;
        }
        return new UnmovableReplicas(
                table.name(), Optional.empty(), Math.max(0, needed - places), projected.wanted(), places);
    }

    private UnmovableReplicas ofLearners(TableInfo table, ProjectedPartition projected, String zone) {
        int present = 0;
        int places = 0;
        for (int node = 0; node < nodes.count(); node++) {
            if (projected.learnerGroupOf(node).equals(zone)
                    && !projected.voters().contains(node)) {
                boolean isLearner = projected.learners().contains(node);
                present += isLearner && !nodes.isLost(node) ? 1 : 0;
                places += canHave(node, isLearner) ? 1 : 0;
            }
        }
        int wanted = table.learners().getOrDefault(zone, 0);
        int missing = Math.max(0, Math.min(wanted, present) - places);
        return new UnmovableReplicas(table.name(), Optional.of(zone), missing, wanted, places);
    }

    /**
     * Whether a node can hold a replica: keep the one that it has, or else get a new one. A node that is temporarily
     * down or has weight 0 can keep a replica, but cannot get one.
     */
    private boolean canHave(int node, boolean hasReplica) {
        return hasReplica ? !nodes.isDraining(node) && !nodes.isLost(node) : nodes.canAcceptReplicas(node);
    }
}
