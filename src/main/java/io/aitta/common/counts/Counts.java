package io.aitta.common.counts;

import io.aitta.common.PartitionId;
import io.aitta.proto.v1.ClusterCounts;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.PartitionCount;
import io.aitta.proto.v1.PartitionState;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TableCounts;
import io.aitta.proto.v1.Topology;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;

/**
 * Counts nodes, partitions and replicas for the dashboard, the command line and the metrics, so that they all agree.
 * {@code ClusterCounts} in admin.proto defines each count.
 *
 * <p>Most counts follow from the topology and the states of the nodes. No other node is asked for them, so they are cheap
 * enough for every scrape of the metrics.
 */
public final class Counts {
    private final ClusterCounts.Builder counts = ClusterCounts.newBuilder();
    private final Set<String> up = new HashSet<>();
    private final Set<String> inMaintenance = new HashSet<>();

    private Counts(List<Node> nodes) {
        for (Node node : nodes) {
            if (isUp(node)) {
                up.add(node.getId());
            }
            if (node.hasMaintenance()) {
                inMaintenance.add(node.getId());
            } else if (isAbsent(node)) {
                counts.setNodesDown(counts.getNodesDown() + 1);
            }
        }
        counts.setNodes(nodes.size()).setNodesUp(up.size()).setNodesInMaintenance(inMaintenance.size());
    }

    /** @param topology a whole topology, with the states of its nodes */
    public static ClusterCounts of(Topology topology) {
        return of(topology.getNodesList(), topology.getTablesList(), topology.getPartitionsList());
    }

    /** @param partitions without the coordinators, which the tables have */
    public static ClusterCounts of(List<Node> nodes, List<Table> tables, List<Partition> partitions) {
        var all = new ArrayList<>(partitions);
        tables.stream().filter(Table::hasCoordinator).forEach(table -> all.add(table.getCoordinator()));
        return of(nodes, all);
    }

    /** @param partitions with the coordinators, and with or without their live state */
    public static ClusterCounts of(List<Node> nodes, List<Partition> partitions) {
        var counter = new Counts(nodes);
        var tables = new TreeMap<String, TableCounts.Builder>();
        for (Partition partition : partitions) {
            counter.count(partition, tables.computeIfAbsent(partition.getTable(), name -> TableCounts.newBuilder()));
        }
        tables.forEach((name, table) -> counter.counts.putTables(name, table.build()));
        return only(counter.counts.build(), table -> true);
    }

    /** Returns the counts of some tables, and their total. */
    public static ClusterCounts only(ClusterCounts all, Predicate<String> isWanted) {
        var some = all.toBuilder().clearTables().clearTotal();
        var total = some.getTotalBuilder();
        for (Map.Entry<String, TableCounts> entry : all.getTablesMap().entrySet()) {
            if (isWanted.test(entry.getKey())) {
                TableCounts table = entry.getValue();
                some.putTables(entry.getKey(), table);
                add(total.getPartitionsBuilder(), table.getPartitions());
                add(total.getUnderReplicatedBuilder(), table.getUnderReplicated());
                add(total.getWithoutQuorumBuilder(), table.getWithoutQuorum());
                add(total.getWithoutPrimaryBuilder(), table.getWithoutPrimary());
                total.setReplicas(total.getReplicas() + table.getReplicas())
                        .setReplicasDown(total.getReplicasDown() + table.getReplicasDown());
            }
        }
        return some.build();
    }

    public static boolean isUp(Node node) {
        return node.getState() == NodeState.NODE_STATE_UP || node.getState() == NodeState.NODE_STATE_DRAINING;
    }

    /** Whether the replica has failed, or has not reported. False if nobody has asked for its state. */
    public static boolean isDown(Replica replica) {
        return replica.hasState()
                && (!replica.getState().getKnown() || replica.getState().getFailed());
    }

    /**
     * Whether this many voters are too few. The tables of a single node want more replicas only in case the cluster
     * grows, so their voters are missing as soon as a second node is joining.
     */
    public static boolean areTooFew(long voters, Partition partition, int nodes) {
        return nodes > 1 && voters < partition.getReplicasWanted();
    }

    /** @param up the ids of the nodes that are up */
    public static boolean lacksQuorum(Partition partition, Set<String> up) {
        int surplus = 0;
        for (Replica replica : partition.getReplicasList()) {
            if (replica.getRole() != Role.ROLE_LEARNER) {
                surplus += up.contains(replica.getNode()) ? 1 : -1;
            }
        }
        return surplus <= 0;
    }

    /** Whether the node is down or unreachable, with or without maintenance. */
    public static boolean isAbsent(Node node) {
        return isAbsent(node.getState());
    }

    public static boolean isAbsent(NodeState state) {
        return state == NodeState.NODE_STATE_DOWN || state == NodeState.NODE_STATE_UNREACHABLE;
    }

    /** Returns the count that consists of this one partition. */
    public static PartitionCount one(String table, int partition) {
        boolean isInternal = table.equals(PartitionId.META.table()) || partition == PartitionId.COORDINATOR;
        return (isInternal
                        ? PartitionCount.newBuilder().setInternal(1)
                        : PartitionCount.newBuilder().setData(1))
                .build();
    }

    public static void add(PartitionCount.Builder sum, PartitionCount more) {
        sum.setData(sum.getData() + more.getData()).setInternal(sum.getInternal() + more.getInternal());
    }

    private void count(Partition partition, TableCounts.Builder table) {
        int expected = 0;
        for (Replica replica : partition.getReplicasList()) {
            boolean isUp = up.contains(replica.getNode());
            boolean isPlanned = inMaintenance.contains(replica.getNode());
            if (replica.getRole() != Role.ROLE_LEARNER) {
                expected += isUp || isPlanned ? 1 : 0;
            }
            if (isDown(replica) && !isPlanned) {
                table.setReplicasDown(table.getReplicasDown() + 1);
            }
        }
        var one = one(partition.getTable(), partition.getPartition());
        add(table.getPartitionsBuilder(), one);
        table.setReplicas(table.getReplicas() + partition.getReplicasCount());
        if (areTooFew(expected, partition, counts.getNodes())) {
            add(table.getUnderReplicatedBuilder(), one);
        }
        if (lacksQuorum(partition, up)) {
            add(table.getWithoutQuorumBuilder(), one);
        }
        boolean isSplitting = partition.hasParent() && partition.getTerm() == 0;
        if (partition.getState() == PartitionState.PARTITION_STATE_NO_PRIMARY && !isSplitting) {
            add(table.getWithoutPrimaryBuilder(), one);
        }
    }
}
