package io.aitta.partition.agent;

import io.aitta.common.SlotRange;
import io.aitta.platform.metrics.CrossPartitionMeter;
import io.aitta.proto.record.v1.CrossPartitionQuery;
import io.aitta.proto.record.v1.CrossPartitionReport;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.record.v1.UsageReport;
import io.aitta.proto.v1.CrossPartitionTraffic;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.SplitPoints;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import java.util.Collection;
import java.util.Map;
import java.util.Objects;

/** Puts the measurements of a {@link CrossPartitionMeter} into a node's reports, and combines those of several nodes. */
public record CrossPartitionReports(CrossPartitionMeter meter, Topology topology) {
    /** Keeps a report within one message. */
    private static final int MAX_PARTITIONS = 2_000;

    CrossPartitionReport report(CrossPartitionQuery query) {
        var report = CrossPartitionReport.newBuilder();
        for (TableInfo table : topology.tables()) {
            String name = table.name();
            if (query.getTable().isEmpty()
                    ? topology.coordinatorOf(name).isPresent()
                    : query.getTable().equals(name)) {
                var traffic = query.getFirstSlotsCount() == 0
                        ? meter.measured(table.partition(0))
                        : meter.estimated(table.partition(0), query.getFirstSlotsList(), query.getOrdersPipelines());
                if (!traffic.equals(CrossPartitionTraffic.getDefaultInstance())) {
                    report.putTables(name, traffic);
                }
            }
        }
        return report.build();
    }

    /** Adds what the split policy needs to know: how many requests would cross partitions if a partition were halved. */
    void addTo(UsageReport.Builder usage) {
        for (TableInfo table : topology.tables()) {
            long requests =
                    table.isSharded() ? meter.measured(table.partition(0)).getRequests() : 0;
            if (requests == 0) {
                continue;
            }
            usage.putTableRequests(table.name(), requests);
            Map<SlotRange, Double> spans = meter.spans(table.partition(0));
            for (PartitionInfo partition : topology.partitionsOf(table.name())) {
                long straddling = spans.isEmpty() ? 0 : straddling(partition.slots(), spans);
                if (straddling > 0 && usage.getStraddlingRequestsCount() < MAX_PARTITIONS) {
                    usage.putStraddlingRequests(partition.id().encoded(), straddling);
                }
            }
        }
    }

    private static long straddling(SlotRange owned, Map<SlotRange, Double> spans) {
        int middle = SplitPoints.upperHalf(owned).first();
        return Math.round(spans.entrySet().stream()
                .filter(span -> owned.contains(span.getKey()))
                .filter(span -> span.getKey().first() < middle
                        && middle <= span.getKey().last())
                .mapToDouble(Map.Entry::getValue)
                .sum());
    }

    /** A table's traffic through all of these nodes. */
    public static CrossPartitionTraffic combined(String table, Collection<NodeReport> reports) {
        return CrossPartitionMeter.sum(reports.stream()
                .map(report -> report.getCrossPartition().getTablesMap().get(table))
                .filter(Objects::nonNull)
                .toList());
    }
}
