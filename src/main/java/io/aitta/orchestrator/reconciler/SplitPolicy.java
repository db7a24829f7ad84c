package io.aitta.orchestrator.reconciler;

import io.aitta.orchestrator.topology.PartitionInfo;
import io.aitta.orchestrator.topology.Splits;
import io.aitta.orchestrator.topology.TableInfo;
import io.aitta.orchestrator.topology.Topology;
import io.aitta.orchestrator.topology.TopologyCommand.PlannedSplit;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/** Decides which partitions should split. */
final class SplitPolicy {
    private SplitPolicy() {}

    static Stream<PlannedSplit> wanted(Topology topology) {
        return topology.tables().stream().flatMap(table -> requested(table, topology.partitionsOf(table.name())));
    }

    /** Only the widest partitions, so that the result does not depend on which of them have to wait. */
    private static Stream<PlannedSplit> requested(TableInfo table, List<PartitionInfo> partitions) {
        var next = partitions.stream()
                .sorted(Comparator.comparing(PartitionInfo::slots, Splits.WIDEST_FIRST))
                .limit(table.partitionsWanted() - table.partitions())
                .toList();
        return next.stream()
                .filter(partition -> Splits.buckets(partition.slots())
                        == Splits.buckets(next.get(0).slots()))
                .map(partition -> new PlannedSplit(partition.id(), "on request"));
    }
}
