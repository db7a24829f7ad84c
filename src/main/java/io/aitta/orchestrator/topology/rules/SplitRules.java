package io.aitta.orchestrator.topology.rules;

import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.topology.AdminCommand;
import io.aitta.orchestrator.topology.PartitionInfo;
import io.aitta.orchestrator.topology.Splits;
import io.aitta.orchestrator.topology.TableInfo;
import io.aitta.orchestrator.topology.Topology;
import io.aitta.orchestrator.topology.TopologyBuilder;
import io.aitta.orchestrator.topology.TopologyCommand;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.raft.Term;
import java.util.List;
import java.util.OptionalLong;

/**
 * Rules for splits. One epoch shrinks the parent and adds the child on the same nodes. The parent's primary does the
 * rest, so a split that has begun needs no orchestrator, and cannot be cancelled.
 */
final class SplitRules {
    private SplitRules() {}

    static TopologyBuilder request(Topology topology, AdminCommand.SplitTable split) {
        String name = split.name();
        TableInfo table = Validation.ordinaryTable(topology, name, "split");
        int wanted = split.partitions().orElse(table.partitions());
        Validation.rejectIf(
                !table.isSharded(),
                ErrorReason.BAD_PARTITIONS,
                "table '" + name + "' is a single-partition table; convert it first: aitta table alter " + name
                        + " --sharded");
        Validation.rejectIf(
                wanted < table.partitions() || wanted > KeyHash.BUCKETS,
                ErrorReason.BAD_PARTITIONS,
                "table '" + name + "' can have " + table.partitions() + " to " + KeyHash.BUCKETS + " partitions, not "
                        + Integer.toUnsignedString(wanted) + "; partitions are never merged");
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
        for (var split : begin.splits()) {
            Topology now = next.preview();
            PartitionId id = split.partition();
            if (now.partition(id).filter(parent -> maySplit(now, parent)).isEmpty()) {
                continue;
            }
            PartitionInfo child = next.split(id);
            next.describe(
                    "%s was split %s: partition %d owns slots %d to %d",
                    Descriptions.of(id),
                    split.reason(),
                    child.id().partition(),
                    child.slots().first(),
                    child.slots().last());
            TableInfo table = now.table(id.table()).orElseThrow().afterSplit();
            // Moves would delay the remaining splits, and might have to be undone after them.
            if (begin.balance() && table.partitions() == table.partitionsWanted()) {
                TableRules.setBalanceDue(next, List.of(table), true);
            }
        }
        return next;
    }

    static boolean maySplit(Topology topology, PartitionInfo partition) {
        TableInfo table = topology.table(partition.id().table()).orElseThrow();
        return table.isSharded()
                && Splits.buckets(partition.slots()) > 1
                && partition.term().isNewerThan(Term.ZERO)
                && !partition.recovering()
                && !topology.splitting().containsKey(partition.id())
                && !topology.moves().byPartition().containsKey(partition.id())
                && TopologyState.isWithinLimits(topology, table.afterSplit());
    }
}
