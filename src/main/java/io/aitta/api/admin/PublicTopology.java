package io.aitta.api.admin;

import static java.util.Objects.requireNonNull;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Replica;
import io.aitta.topology.Move;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Regions;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;

/**
 * Converts the topology to the message that clients get, adding derived fields such as the number of primaries on each
 * node and the move in progress for each partition.
 */
final class PublicTopology {
    private PublicTopology() {}

    /**
     * Converts a whole topology. The states of the nodes (up or down) are left unset, because they are not part of it.
     */
    static io.aitta.proto.v1.Topology.Builder of(Topology topology) {
        var message = io.aitta.proto.v1.Topology.newBuilder()
                .setEpoch(topology.epoch().value())
                .setClusterId(topology.clusterId())
                .addAllFormerClusterIds(topology.formerClusterIds())
                .setClusterVersion(topology.knownClusterVersion())
                .setBalancingPaused(topology.moves().balancingPaused());
        var nodes = new LinkedHashMap<String, Node.Builder>();
        Set<NodeId> distant = new Regions(topology).distantNodes();
        topology.nodes()
                .forEach(node -> nodes.put(
                        node.id().value(), node.message().toBuilder().setDistant(distant.contains(node.id()))));
        Map<PartitionId, Move> moves = topology.moves().byPartition();
        for (TableInfo table : topology.tables()) {
            int underReplicated = 0;
            var entry = table.message().toBuilder();
            for (PartitionInfo info : topology.groupsOf(table.name())) {
                Partition partition = partition(topology, info, moves);
                if (info.id().isCoordinator()) {
                    entry.setCoordinator(partition);
                } else {
                    message.addPartitions(partition);
                }
                partition
                        .getReplicasList()
                        .forEach(replica -> count(replica, requireNonNull(nodes.get(replica.getNode()))));
                underReplicated += info.voters().size() < partition.getReplicasWanted() ? 1 : 0;
            }
            message.addTables(entry.setUnderReplicated(underReplicated));
        }
        nodes.values().forEach(message::addNodes);
        return message;
    }

    /** @param moves the moves in progress, by partition */
    static Partition partition(Topology topology, PartitionInfo partition, Map<PartitionId, Move> moves) {
        TableInfo table = topology.table(partition.id().table()).orElseThrow();
        Move move = moves.get(partition.id());
        return partition.message().toBuilder()
                .clearReplicas()
                .addAllReplicas(topology.routedLike(partition).message().getReplicasList())
                .setReplicasWanted(table.replicasWantedOf(partition))
                .setMigration(move == null ? 0 : move.id())
                .build();
    }

    private static void count(Replica replica, Node.Builder node) {
        switch (replica.getRole()) {
            case ROLE_PRIMARY -> node.setPrimaries(node.getPrimaries() + 1);
            case ROLE_LEARNER -> node.setLearners(node.getLearners() + 1);
            default -> node.setSecondaries(node.getSecondaries() + 1);
        }
    }
}
