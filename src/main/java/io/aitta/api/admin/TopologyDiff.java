package io.aitta.api.admin;

import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/**
 * Computes the difference between two topologies, as a message with only what has changed. With it, a client that has
 * the older topology can build the newer one.
 */
public final class TopologyDiff {
    private TopologyDiff() {}

    /**
     * @param base the older topology. Both must be sorted: nodes by id, tables by name, partitions by table and number
     * @return the changes, with {@code base_epoch}; or the whole of {@code now} if {@code base} has epoch 0 or belongs
     *     to another cluster
     */
    public static Topology between(Topology base, Topology now) {
        if (base.getEpoch() == 0 || !base.getClusterId().equals(now.getClusterId())) {
            return now;
        }
        var changes = Topology.newBuilder()
                .setEpoch(now.getEpoch())
                .setBaseEpoch(base.getEpoch())
                .setClusterId(now.getClusterId())
                .addAllFormerClusterIds(now.getFormerClusterIdsList())
                .setClusterVersion(now.getClusterVersion())
                .setFiltered(now.getFiltered())
                .setOrchestratorNode(now.getOrchestratorNode())
                .setBalancingPaused(now.getBalancingPaused());
        Map<String, Node> nodes = by(base.getNodesList(), Node::getId);
        for (Node node : now.getNodesList()) {
            if (!node.equals(nodes.remove(node.getId()))) {
                changes.addNodes(node);
            }
        }
        nodes.keySet().stream().sorted().forEach(changes::addRemovedNodes);
        Map<String, Table> tables = by(base.getTablesList(), Table::getName);
        var created = new HashSet<String>();
        for (Table table : now.getTablesList()) {
            Table before = tables.remove(table.getName());
            if (before == null || before.getCreatedEpoch() != table.getCreatedEpoch()) {
                created.add(table.getName());
            }
            if (before != null && created.contains(table.getName())) {
                changes.addRemovedTables(table.getName());
            }
            if (!table.equals(before)) {
                changes.addTables(table);
            }
        }
        tables.keySet().stream().sorted().forEach(changes::addRemovedTables);
        addPartitions(changes, base.getPartitionsList(), now.getPartitionsList(), created);
        return changes.build();
    }

    /** Adds the partitions that differ. Both lists have the same order, so one pass is enough. */
    private static void addPartitions(
            Topology.Builder changes, List<Partition> base, List<Partition> now, HashSet<String> created) {
        int at = 0;
        for (Partition partition : now) {
            while (at < base.size() && compare(base.get(at), partition) < 0) {
                at++;
            }
            boolean same = at < base.size() && base.get(at).equals(partition);
            if (!same || created.contains(partition.getTable())) {
                changes.addPartitions(partition);
            }
        }
    }

    private static int compare(Partition first, Partition other) {
        int byTable = first.getTable().compareTo(other.getTable());
        return byTable != 0 ? byTable : Integer.compareUnsigned(first.getPartition(), other.getPartition());
    }

    private static <T> Map<String, T> by(List<T> all, Function<T, String> name) {
        var byName = new HashMap<String, T>();
        all.forEach(item -> byName.put(name.apply(item), item));
        return byName;
    }
}
