package io.aitta.api.admin;

import com.google.common.collect.Maps;
import io.aitta.common.NodeId;
import io.aitta.common.counts.Counts;
import io.aitta.platform.metrics.Latency;
import io.aitta.platform.metrics.TrafficHistory;
import io.aitta.proto.record.v1.LoadReport;
import io.aitta.proto.record.v1.NodeSample;
import io.aitta.proto.record.v1.TableTraffic;
import io.aitta.proto.v1.ClusterCounts;
import io.aitta.proto.v1.LoadSample;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeStatus;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TableCounts;
import io.aitta.proto.v1.TableStatus;
import io.aitta.proto.v1.Traffic;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.ToLongFunction;

/**
 * Computes the response to {@code GetInfo} from the nodes' reports. Immutable.
 *
 * @param onlyTable the table to report on; empty for all tables
 * @param partitions the partitions of the selected tables, with their live state
 * @param loads the load reports of the nodes that responded
 */
record InfoReport(String onlyTable, List<Partition> partitions, Map<NodeId, LoadReport> loads) {
    Traffic traffic() {
        return traffic(loads.values(), this::isWanted);
    }

    private boolean isWanted(String table) {
        return onlyTable.isEmpty() || onlyTable.equals(table);
    }

    TableStatus table(Table table, ClusterCounts counts) {
        String name = table.getName();
        var withoutPrimary = counts.getTablesOrDefault(name, TableCounts.getDefaultInstance())
                .getWithoutPrimary();
        var status = TableStatus.newBuilder()
                .setTable(name)
                .setPartitions(table.getPartitions())
                .setReplicasWanted(table.getReplicas())
                .setUnderReplicated(table.getUnderReplicated())
                .setTraffic(traffic(loads.values(), name::equals))
                .setStoreBytes(loads.values().stream()
                        .flatMap(load -> load.getStatus().getTablesList().stream())
                        .filter(onNode -> onNode.getTable().equals(name))
                        .mapToLong(TableStatus::getStoreBytes)
                        .sum());
        var replicas = partitions.stream()
                .filter(partition -> partition.getTable().equals(name))
                .flatMap(partition -> partition.getReplicasList().stream())
                .toList();
        return status.setWithoutPrimary(withoutPrimary.getData() + withoutPrimary.getInternal())
                .setReplicasDown(down(replicas))
                .setMaxLag(maxLag(replicas))
                .build();
    }

    /** The status that the node has reported, with its traffic and the counts of its replicas. */
    NodeStatus node(Node node) {
        var status = NodeStatus.newBuilder();
        LoadReport load = loads.get(new NodeId(node.getId()));
        if (load != null) {
            status.mergeFrom(load.getStatus()).clearTables().setTraffic(traffic(List.of(load), this::isWanted));
            load.getStatus().getTablesList().stream()
                    .filter(table -> isWanted(table.getTable()))
                    .forEach(table -> status.addTables(
                            table.toBuilder().setTraffic(traffic(List.of(load), table.getTable()::equals))));
        }
        var held = partitions.stream()
                .flatMap(partition -> partition.getReplicasList().stream())
                .filter(replica -> replica.getNode().equals(node.getId()))
                .toList();
        if (node.hasMaintenance()) {
            status.setMaintenance(node.getMaintenance());
        }
        return status.setNode(node.getId())
                .setState(node.getState())
                .setRelease(node.getRelease())
                .setPrimaries(count(held, Role.ROLE_PRIMARY))
                .setSecondaries(count(held, Role.ROLE_SECONDARY))
                .setLearners(count(held, Role.ROLE_LEARNER))
                .setReplicasDown(down(held))
                .setMaxLag(maxLag(held))
                .setMaxLearnerLagMillis(held.stream()
                        .mapToLong(replica -> replica.getState().getLagMillis())
                        .max()
                        .orElse(0))
                .build();
    }

    private static int count(List<Replica> held, Role role) {
        return (int) held.stream().filter(replica -> replica.getRole() == role).count();
    }

    private static int down(List<Replica> replicas) {
        return (int) replicas.stream().filter(Counts::isDown).count();
    }

    private static long maxLag(List<Replica> replicas) {
        return replicas.stream()
                .mapToLong(replica -> replica.getState().getLag())
                .max()
                .orElse(0);
    }

    /**
     * Combines the histories of several nodes, the oldest sample first. Nodes sample at different times, so each point
     * of the result combines each node's sample that is nearest in time.
     */
    static List<LoadSample> history(Map<NodeId, List<NodeSample>> byNode) {
        long step = TrafficHistory.INTERVAL.toMillis();
        var history = new ArrayList<LoadSample>();
        for (long age = TrafficHistory.MAX_SAMPLES * step; age > 0; age -= step) {
            var combined = LoadSample.newBuilder().setAgeMillis(age);
            var counted = new ArrayList<TableTraffic>();
            byNode.forEach((node, samples) -> nearest(samples, combined.getAgeMillis(), step)
                    .ifPresent(sample -> {
                        counted.add(sample.getTraffic());
                        combined.putNodes(node.value(), sample.getProcess())
                                .setMaxLag(Math.max(combined.getMaxLag(), sample.getMaxLag()));
                    }));
            if (!counted.isEmpty()) {
                history.add(combined.setTraffic(traffic(counted)).build());
            }
        }
        return history;
    }

    private static Optional<NodeSample> nearest(List<NodeSample> samples, long ageMillis, long withinMillis) {
        ToLongFunction<NodeSample> distance = sample -> Math.abs(sample.getAgeMillis() - ageMillis);
        return samples.stream()
                .filter(sample -> distance.applyAsLong(sample) < withinMillis)
                .min(Comparator.comparingLong(distance));
    }

    private static Traffic traffic(Collection<LoadReport> loads, Predicate<String> tables) {
        return traffic(loads.stream()
                .flatMap(load -> Maps.filterKeys(load.getTrafficMap(), tables::test).values().stream())
                .toList());
    }

    /**
     * Adds up the traffic of several nodes. Each node's counts are divided by the length of its own sampling window.
     */
    private static Traffic traffic(List<TableTraffic> counted) {
        long[] reads = byBucket(counted, TableTraffic::getReadsList);
        long[] writes = byBucket(counted, TableTraffic::getWritesList);
        return Traffic.newBuilder()
                .setReadsPerSecond(perSecond(counted, table -> sum(table.getReadsList()) + table.getBlockedReads()))
                .setWritesPerSecond(perSecond(counted, table -> sum(table.getWritesList()) + table.getBlockedWrites()))
                .setFailuresPerSecond(perSecond(counted, TableTraffic::getFailures))
                .setReadP50Millis(Latency.quantileMillis(reads, 0.5))
                .setReadP99Millis(Latency.quantileMillis(reads, 0.99))
                .setWriteP50Millis(Latency.quantileMillis(writes, 0.5))
                .setWriteP99Millis(Latency.quantileMillis(writes, 0.99))
                .build();
    }

    private static double perSecond(List<TableTraffic> counted, ToLongFunction<TableTraffic> count) {
        return counted.stream()
                .filter(table -> table.getWindowNanos() > 0)
                .mapToDouble(table -> count.applyAsLong(table) * (1e9 / table.getWindowNanos()))
                .sum();
    }

    private static long sum(List<Long> counts) {
        return counts.stream().mapToLong(Long::longValue).sum();
    }

    private static long[] byBucket(List<TableTraffic> counted, Function<TableTraffic, List<Long>> counts) {
        var sums = new long[Latency.CLASSES];
        counted.stream().map(counts).forEach(more -> Arrays.setAll(sums, i -> sums[i] + more.get(i)));
        return sums;
    }
}
