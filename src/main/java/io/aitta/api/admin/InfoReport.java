package io.aitta.api.admin;

import io.aitta.common.NodeId;
import io.aitta.metrics.Latency;
import io.aitta.metrics.NodeStatistics;
import io.aitta.metrics.NodeStatistics.TableTraffic;
import io.aitta.partition.agent.NodeAgents.NodeReport;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeStatus;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.PartitionLoad;
import io.aitta.proto.v1.PartitionState;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.ReplicaState;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TableStatus;
import io.aitta.proto.v1.Traffic;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * Computes the response to {@code GetInfo} from the nodes' reports. Immutable.
 *
 * @param onlyTable empty: all tables
 * @param partitions the partitions of these tables, with their live state
 * @param statistics the reports of the nodes that responded
 */
record InfoReport(String onlyTable, List<Partition> partitions, Map<NodeId, NodeStatistics> statistics) {
    Traffic traffic() {
        return traffic(statistics.values(), this::isWanted);
    }

    private boolean isWanted(String table) {
        return onlyTable.isEmpty() || onlyTable.equals(table);
    }

    TableStatus table(Table table) {
        String name = table.getName();
        var status = TableStatus.newBuilder()
                .setTable(name)
                .setPartitions(table.getPartitions())
                .setReplicasWanted(table.getReplicas())
                .setUnderReplicated(table.getUnderReplicated())
                .setTraffic(traffic(statistics.values(), name::equals))
                .setStoreBytes(statistics.values().stream()
                        .mapToLong(ofNode -> ofNode.storeBytes().getOrDefault(name, 0L))
                        .sum());
        var own = partitions.stream()
                .filter(partition -> partition.getTable().equals(name))
                .toList();
        own.stream()
                .map(Partition::getLoad)
                .filter(PartitionLoad::hasHotSlot)
                .forEach(load -> status.addHotSlots(load.getHotSlot()));
        status.setCrossSlotRequests(statistics.values().stream()
                .mapToLong(ofNode -> ofNode.crossSlotRequests().getOrDefault(name, 0L))
                .sum());
        status.setWithoutPrimary((int) own.stream()
                .filter(partition -> partition.getState() == PartitionState.PARTITION_STATE_NO_PRIMARY)
                .count());
        var replicas = own.stream()
                .flatMap(partition -> partition.getReplicasList().stream())
                .map(Replica::getState)
                .toList();
        return status.setReplicasDown(down(replicas))
                .setMaxLag(maxLag(replicas))
                .build();
    }

    NodeStatus node(Node node, Optional<NodeReport> reported) {
        var status = NodeStatus.newBuilder().setNode(node.getId()).setState(node.getState());
        var held = partitions.stream()
                .flatMap(partition -> partition.getReplicasList().stream())
                .filter(replica -> replica.getNode().equals(node.getId()))
                .toList();
        var health = held.stream().map(Replica::getState).toList();
        status.setPrimaries(count(held, Role.ROLE_PRIMARY))
                .setSecondaries(count(held, Role.ROLE_SECONDARY))
                .setLearners(count(held, Role.ROLE_LEARNER))
                .setReplicasDown(down(health))
                .setMaxLag(maxLag(health));
        reported.ifPresent(report -> status.setKeysReadPerSecond(report.readsPerSecond())
                .setOperationsPerSecond(report.writesPerSecond())
                .setStoreBytes(report.storeBytes())
                .setJournalBytes(report.journalBytes())
                .setUptimeMillis(report.uptimeMillis()));
        var load = statistics.get(new NodeId(node.getId()));
        if (load != null) {
            put(status, load);
        }
        return status.setResponded(load != null && reported.isPresent()).build();
    }

    private void put(NodeStatus.Builder status, NodeStatistics load) {
        status.setTraffic(traffic(List.of(load), this::isWanted))
                .setDiskBytes(load.diskBytes())
                .setDiskFreeBytes(load.diskFreeBytes())
                .setRequestsInFlight(load.requestsInFlight());
        load.storeBytes().keySet().stream()
                .filter(this::isWanted)
                .sorted()
                .forEach(table -> status.addTables(TableStatus.newBuilder()
                        .setTable(table)
                        .setStoreBytes(load.storeBytes().get(table))
                        .setTraffic(traffic(List.of(load), table::equals))));
    }

    private static int count(List<Replica> held, Role role) {
        return (int) held.stream().filter(replica -> replica.getRole() == role).count();
    }

    private static int down(Collection<ReplicaState> replicas) {
        return (int) replicas.stream()
                .filter(state -> !state.getKnown() || state.getFailed())
                .count();
    }

    private static long maxLag(Collection<ReplicaState> replicas) {
        return replicas.stream().mapToLong(ReplicaState::getLag).max().orElse(0);
    }

    /** Adds up the traffic of several nodes. The rates of each node are computed for its own window. */
    private static Traffic traffic(Collection<NodeStatistics> statistics, Predicate<String> tables) {
        var traffic = Traffic.newBuilder();
        long[] reads = {};
        long[] writes = {};
        for (NodeStatistics ofNode : statistics) {
            double perSecond = ofNode.windowNanos() == 0 ? 0 : 1e9 / ofNode.windowNanos();
            for (TableTraffic of : ofNode.traffic()) {
                if (!tables.test(of.table())) {
                    continue;
                }
                reads = plus(reads, of.reads());
                writes = plus(writes, of.writes());
                traffic.setReadsPerSecond(traffic.getReadsPerSecond()
                                + Arrays.stream(of.reads()).sum() * perSecond)
                        .setWritesPerSecond(traffic.getWritesPerSecond()
                                + Arrays.stream(of.writes()).sum() * perSecond)
                        .setFailuresPerSecond(traffic.getFailuresPerSecond() + of.failures() * perSecond);
            }
        }
        return traffic.setReadP50Millis(Latency.quantileMillis(reads, 0.5))
                .setReadP99Millis(Latency.quantileMillis(reads, 0.99))
                .setWriteP50Millis(Latency.quantileMillis(writes, 0.5))
                .setWriteP99Millis(Latency.quantileMillis(writes, 0.99))
                .build();
    }

    private static long[] plus(long[] sums, long[] more) {
        var all = Arrays.copyOf(sums, Math.max(sums.length, more.length));
        for (int i = 0; i < more.length; i++) {
            all[i] += more[i];
        }
        return all;
    }
}
