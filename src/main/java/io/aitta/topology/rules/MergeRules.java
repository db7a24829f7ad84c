package io.aitta.topology.rules;

import io.aitta.common.Feature;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.MergeStep;
import io.aitta.proto.v1.MergeStepKind;
import io.aitta.proto.v1.TableMerge;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.TopologyCommand.ByAdmin;
import java.util.List;

/**
 * Serves the {@code aitta table merge} of release 0.4.0 until an upgrade is finalized, and lets it complete a merge that it has
 * begun. {@link LoadRules} replaces this class, which goes with cluster version 4.
 *
 * <p>The states of a table during such a merge: in service, paused, replaced, and in service again.
 *
 * <p>Invariant: keys are deleted only by the command that has paused the table, and only if that pause has lasted since.
 * Invariant: a replaced table returns to service only when the command that restores it says so. Both follow from the
 * merge id, which is a fencing token. A replacement changes the id too, so that a node with an outdated topology does
 * not write restored keys to the former table.
 */
final class MergeRules {
    private static final int MAX_BACKUP_LENGTH = 128;

    private MergeRules() {}

    static TopologyBuilder apply(Topology topology, AlterTableRequest alter, ByAdmin now) {
        checkFields(alter);
        MergeStep step = alter.getMerge();
        TableInfo table = Validation.table(topology, alter.getName());
        return switch (step.getKind()) {
            case MERGE_STEP_KIND_PAUSE -> pause(topology, table, step);
            case MERGE_STEP_KIND_REPLACE -> replace(topology, table, step, now);
            default -> endPause(topology, table, step);
        };
    }

    private static void checkFields(AlterTableRequest alter) {
        MergeStep step = alter.getMerge();
        boolean isComplete =
                switch (step.getKind()) {
                    case MERGE_STEP_KIND_PAUSE -> step.getNextId() != 0;
                    case MERGE_STEP_KIND_REPLACE ->
                        step.getNextId() != 0
                                && step.getNextId() != step.getId()
                                && !step.getBackup().isEmpty()
                                && step.getBackup().length() <= MAX_BACKUP_LENGTH;
                    case MERGE_STEP_KIND_FINISH, MERGE_STEP_KIND_CANCEL -> true;
                    case MERGE_STEP_KIND_UNSPECIFIED, UNRECOGNIZED -> false;
                };
        Validation.rejectField(
                !isComplete || alter.hasOptions() || alter.getSharded() || alter.getManualSplits(),
                ErrorReason.BAD_OPTION,
                "merge",
                "a step needs a kind and the fields of that kind, and allows no other change; use 'aitta table merge'");
    }

    private static TopologyBuilder pause(Topology topology, TableInfo table, MergeStep step) {
        TableMerge merge = table.message().getMerge();
        Validation.rejectIf(
                !table.message().hasMerge() && Feature.LOADS.isEnabledAt(topology.clusterVersion()),
                ErrorReason.BAD_OPTION,
                "this cluster merges tables without a backup; use the 'aitta' command of release 0.5.0 or newer");
        if (merge.getId() == step.getNextId()
                || table.partitions() == 1 && !table.message().hasMerge()) {
            return topology.toBuilder();
        }
        return topology.toBuilder()
                .put(table.withMerge(merge.toBuilder().setId(step.getNextId()).build()))
                .describe("table '%s' was paused for a merge", table.name());
    }

    private static TopologyBuilder replace(Topology topology, TableInfo table, MergeStep step, ByAdmin now) {
        var merge = TableMerge.newBuilder()
                .setId(step.getNextId())
                .setBackup(step.getBackup())
                .build();
        if (table.message().getMerge().equals(merge)) {
            return topology.toBuilder();
        }
        requireId(table, step);
        // The epoch tells the two tables apart, and several commands may share an epoch.
        Validation.rejectIf(
                table.createdEpoch().isNewerThan(topology.epoch()),
                ErrorReason.MERGE_CONFLICT,
                "table '" + table.name() + "' was created just now");
        var next = topology.toBuilder().drop(table.name());
        var usable = TableRules.candidates(next.preview(), now.up());
        Validation.rejectIf(
                usable.isEmpty(),
                ErrorReason.NOT_ENOUGH_NODES,
                "no node can take table '" + table.name() + "': all are down, are being drained or have the weight 0");
        TableInfo merged =
                table.merged(topology.epoch().next()).withMerge(merge).withBalanceDue(true);
        var voters = TableRules.place(merged, 1, usable, Math.min(merged.replicas(), usable.size()))
                .get(0);
        return next.put(merged, List.of(merged.newPartition(0, voters).replacedOn(voters, merged)))
                .describe("table '%s' was replaced with an empty one of 1 partition, for a merge", table.name());
    }

    private static TopologyBuilder endPause(Topology topology, TableInfo table, MergeStep step) {
        if (!table.message().hasMerge()) {
            return topology.toBuilder();
        }
        boolean cancels = step.getKind() == MergeStepKind.MERGE_STEP_KIND_CANCEL;
        boolean isReplaced = !table.message().getMerge().getBackup().isEmpty();
        Validation.rejectIf(
                cancels == isReplaced,
                ErrorReason.MERGE_CONFLICT,
                "table '" + table.name()
                        + (isReplaced ? "' was replaced, and its keys are only in the backup" : "' is not merged yet")
                        + "; 'aitta table merge' with the same location completes the merge");
        if (!cancels || step.getId() != 0) {
            requireId(table, step);
        }
        return topology.toBuilder()
                .put(table.withoutMerge())
                .describe("the merge of table '%s' was %s", table.name(), cancels ? "cancelled" : "completed");
    }

    private static void requireId(TableInfo table, MergeStep step) {
        Validation.rejectIf(
                !table.message().hasMerge() || table.message().getMerge().getId() != step.getId(),
                ErrorReason.MERGE_CONFLICT,
                "another command has cancelled the merge of table '" + table.name() + "', or has taken it over");
    }
}
