package io.aitta.topology.rules;

import static java.util.Objects.requireNonNull;

import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.SplitTableRequest;
import io.aitta.topology.ClusterLimits;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.TopologyCommand;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.OptionalLong;

/**
 * Rules for splits. A single topology epoch shrinks the parent and adds the child on the same nodes. The parent's
 * primary then carries out the split, so a split that has begun needs no orchestrator, and cannot be cancelled.
 */
final class SplitRules {
    private SplitRules() {}

    static void addTo(AdminRules rules) {
        rules.add(SplitTableRequest.class, SplitRules::request);
    }

    private static TopologyBuilder request(Topology topology, SplitTableRequest split) {
        String name = split.getName();
        Validation.checkOrdinaryTableName(name);
        Validation.rejectField(
                !split.hasPartitions() && !split.getCancel(),
                ErrorReason.BAD_PARTITIONS,
                "partitions",
                "set the number of partitions, or cancel");
        Validation.rejectField(
                Integer.compareUnsigned(split.getPartitions(), KeyHash.BUCKETS) > 0,
                ErrorReason.BAD_PARTITIONS,
                "partitions",
                "a table can have at most " + KeyHash.BUCKETS + " partitions, not "
                        + Integer.toUnsignedString(split.getPartitions()));
        TableInfo table = Validation.table(topology, name);
        int wanted = split.getCancel() ? table.partitions() : split.getPartitions();

        Validation.rejectIf(
                wanted < table.partitions(),
                ErrorReason.BAD_PARTITIONS,
                "table '" + name + "' can have " + table.partitions() + " to " + KeyHash.BUCKETS + " partitions, not "
                        + wanted + "; 'aitta table merge' lowers the number");
        TableInfo changed = table.withPartitionsWanted(wanted);
        TableRules.checkLimits(topology, changed, ErrorReason.BAD_PARTITIONS);
        var next = topology.toBuilder();
        if (changed.equals(table)) {
            return next;
        }
        next.put(changed).describe("table '%s' wants %s", name, Descriptions.count(wanted, "partition"));
        return wanted == table.partitions() ? TableRules.setBalanceDue(next, List.of(changed), true) : next;
    }

    static TopologyBuilder begin(Topology topology, TopologyCommand.BeginSplits begin) {
        Validation.requireEpoch(topology, OptionalLong.of(begin.expected().value()));
        var next = topology.toBuilder();
        var tables = new HashMap<String, TableInfo>();
        topology.tables().forEach(table -> tables.put(table.name(), table));
        var begun = new HashSet<PartitionId>();
        for (var split : begin.splits()) {
            PartitionId id = split.partition();
            if (topology.partition(id).filter(topology::maySplit).isEmpty() || !begun.add(id)) {
                continue;
            }
            TableInfo grown = requireNonNull(tables.get(id.table())).afterSplit();
            // Near the cluster's limits, the table grows as far as it can.
            if (!ClusterLimits.allow(tables.values(), grown)) {
                continue;
            }
            SlotRange slots = topology.partition(id).orElseThrow().slots();
            int bucket = split.bucket().orElse(0);
            PartitionInfo child = bucket > slots.firstBucket() && bucket <= slots.lastBucket()
                    ? next.split(id, bucket * KeyHash.SLOTS_PER_BUCKET)
                    : next.split(id);
            boolean isDue = grown.balanceDue() || begin.balance() && !grown.awaitsSplits();
            tables.put(grown.name(), grown.withBalanceDue(isDue));
            next.put(grown.withBalanceDue(isDue))
                    .describe(
                            "%s was split %s: partition %d owns slots %d to %d",
                            Descriptions.of(id),
                            split.reason(),
                            child.id().partition(),
                            child.slots().first(),
                            child.slots().last());
            // The parent's group has just been audited, and a majority of its voters is up.
            CoordinatorRules.addIfDue(next, grown, child::voters);
        }
        return next;
    }
}
