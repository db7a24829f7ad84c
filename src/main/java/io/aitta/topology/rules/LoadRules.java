package io.aitta.topology.rules;

import io.aitta.proto.record.v1.Holders;
import io.aitta.proto.record.v1.LoadCommand;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.LoadMode;
import io.aitta.proto.v1.TableLoad;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.TopologyCommand.AbortSwitch;
import io.aitta.topology.TopologyCommand.ByAdmin;
import io.aitta.topology.TopologyCommand.CancelLoad;
import io.aitta.topology.legacy.LegacyTopology;
import java.util.Optional;

/**
 * The states of a load:
 *
 * <pre>
 * none -begin-&gt; loading -begin_switch-&gt; switching -commit_switch-&gt; none, and the new generation is the table
 *                       &lt;-abort_switch-
 * loading, switching -cancel-&gt; none, and the table is as it was
 * </pre>
 *
 * <p>Invariant: a table has at most one load, which is newer than the table. Invariant: a switch is committed only by the attempt
 * whose seals are still in force. An attempt has the number of the topology epoch in which it began, and so do its seals.
 * Repeating a command changes nothing. {@code LoadSupervisor} aborts and cancels what a dead command has left.
 */
final class LoadRules {
    private static final int MAX_DESCRIPTION_LENGTH = 200;
    private static final int MAX_SOURCE_LENGTH = 1_024;

    /** A new generation begins this many recovery epochs after the old one, which may still go through forced recoveries. */
    private static final int SKIPPED_RECOVERY_EPOCHS = 4;

    private LoadRules() {}

    static void addTo(AdminRules rules) {
        rules.add(LoadCommand.class, LoadRules::apply);
    }

    private static TopologyBuilder apply(Topology topology, LoadCommand command, ByAdmin now) {
        Validation.checkOrdinaryTableName(command.getTable());
        if (command.hasBegin()) {
            return begin(topology, command, now);
        }
        LoadInfo load = topology.load(command.getTable())
                .filter(found -> found.generation() == command.getGeneration())
                .orElse(null);
        if (load == null) {
            return afterTheEnd(topology, command);
        }
        return switch (command.getKindCase()) {
            case CANCEL -> topology.toBuilder().cancelLoads(load::equals, "an administrator has asked for it");
            case BEGIN_SWITCH -> beginSwitch(topology, load);
            case ABORT_SWITCH ->
                abortSwitch(topology, new AbortSwitch(load.name(), command.getAbortSwitch(), "an attempt has failed"));
            case COMMIT_SWITCH ->
                commitSwitch(topology, load, command.getCommitSwitch(), now)
                        .put(
                                load.isMerge()
                                        ? topology.lockPauses()
                                        : LockRules.afterLoss(topology, load.name(), holdersIn(command)));
            case DROP -> {
                TableInfo table = Validation.table(topology, load.name());
                boolean isSealed = command.getDrop() == load.switchEpoch() && !load.mayHaveLostSeal(table);
                yield TableRules.remove(topology, table, holdersIn(command).filter(held -> isSealed));
            }
            case BEGIN, HEARTBEAT, KIND_NOT_SET -> topology.toBuilder();
        };
    }

    private static Optional<Holders> holdersIn(LoadCommand command) {
        return Optional.of(command.getHolders()).filter(held -> command.hasHolders());
    }

    static TopologyBuilder cancel(Topology topology, CancelLoad cancel) {
        return topology.toBuilder().cancelLoads(load -> load.generation() == cancel.generation(), cancel.reason());
    }

    private static TopologyBuilder afterTheEnd(Topology topology, LoadCommand command) {
        boolean hasSwitched = topology.table(command.getTable())
                .filter(table -> table.createdEpoch().value() == command.getGeneration())
                .isPresent();
        conflictIf(
                command.hasCancel() == hasSwitched,
                hasSwitched
                        ? "the load of table '" + command.getTable() + "' is complete, and cannot be cancelled"
                        : LoadInfo.wasCancelled(command.getTable()));
        return topology.toBuilder();
    }

    static void requireNone(Topology topology, String table) {
        topology.load(table).ifPresent(load -> conflictIf(true, load.advice()));
    }

    private static void conflictIf(boolean condition, String message) {
        Validation.rejectIf(condition, ErrorReason.LOAD_CONFLICT, message);
    }

    // ---- beginning ----------------------------------------------------------------------------------------------

    private static TopologyBuilder begin(Topology topology, LoadCommand command, ByAdmin now) {
        BeginLoadRequest begin = command.getBegin();
        String name = command.getTable();
        checkFields(begin);
        TableInfo defined = TableRules.define(
                topology, begin.getDefinition().toBuilder().setName(name).build(), now);
        var resumed = topology.load(name)
                .filter(load -> load.message().getMode() == begin.getMode()
                        && load.source().equals(begin.getSource()))
                .filter(load -> !load.isMerge() || load.table().partitions() == partitionsAfterMerge(begin));
        if (resumed.isPresent()) {
            // The command verifies the rows again, and the table must not stay sealed meanwhile.
            return abortSwitch(topology, new AbortSwitch(name, resumed.get().switchEpoch(), "the load was resumed"));
        }
        requireNone(topology, name);
        Optional<TableInfo> old = begin.getMode() == LoadMode.LOAD_MODE_MERGE
                ? Optional.of(Validation.table(topology, name))
                : topology.table(name);
        conflictIf(
                old.map(table -> table.createdEpoch().value()).orElse(0L) != begin.getReplacesEpoch()
                        || begin.getReplacesEpoch() > topology.epoch().value(),
                "table '" + name + "' was created, dropped or replaced just now; repeat the command");
        old.map(TableInfo::message)
                .filter(table -> table.hasMerge() && begin.getMode() != LoadMode.LOAD_MODE_OVERWRITE)
                .ifPresent(table -> conflictIf(true, LegacyTopology.unfinishedMerge(table)));
        TableInfo table = nextGeneration(topology, begin, defined, old, now);
        checkLimits(topology, table);
        var message = TableLoad.newBuilder()
                .setTable(table.message())
                .setMode(begin.getMode())
                .setDescription(begin.getDescription())
                .setStartedMillis(now.nowMillis())
                .setEstimatedBytes(begin.getEstimatedBytes())
                .build();
        var partitions = new LoadPlacement(table, begin.getEstimatedBytes(), command.getAvailableBytesMap())
                .on(TableRules.candidates(topology, now.up()));
        var load = LoadInfo.of(message, partitions, !begin.hasDefinition());
        return topology.toBuilder()
                .put(old.map(load::sealing).orElse(load))
                .describe("a load of table '%s' has begun: %s", name, begin.getDescription());
    }

    private static void checkFields(BeginLoadRequest begin) {
        Validation.rejectField(
                begin.getMode() == LoadMode.UNRECOGNIZED || begin.getModeValue() == 0,
                ErrorReason.BAD_OPTION,
                "mode",
                "it must be LOAD_MODE_OVERWRITE, LOAD_MODE_IF_EMPTY or LOAD_MODE_MERGE");
        Validation.rejectField(
                begin.getMode() == LoadMode.LOAD_MODE_MERGE && begin.hasDefinition(),
                ErrorReason.BAD_OPTION,
                "definition",
                "a merge has none");
        Validation.rejectField(
                begin.getMode() != LoadMode.LOAD_MODE_MERGE && begin.getPartitions() != 0,
                ErrorReason.BAD_OPTION,
                "partitions",
                "it is only for a merge; other loads take the number from the definition");
        Validation.rejectField(
                !begin.getDescription().matches("\\P{Cntrl}{1," + MAX_DESCRIPTION_LENGTH + "}"),
                ErrorReason.BAD_OPTION,
                "description",
                "it has 1 to " + MAX_DESCRIPTION_LENGTH + " printable characters");
        Validation.rejectField(
                begin.getSource().isEmpty() || begin.getSource().length() > MAX_SOURCE_LENGTH,
                ErrorReason.BAD_OPTION,
                "source",
                "it has 1 to " + MAX_SOURCE_LENGTH + " characters");
        Validation.rejectField(
                begin.getEstimatedBytes() < 0, ErrorReason.BAD_OPTION, "estimated_bytes", "it must be below 2^63");
    }

    private static TableInfo nextGeneration(
            Topology topology, BeginLoadRequest begin, TableInfo defined, Optional<TableInfo> old, ByAdmin now) {
        int recoveryEpoch = TableRules.firstRecoveryEpoch(
                topology,
                defined.name(),
                SKIPPED_RECOVERY_EPOCHS
                        + Math.max(
                                Integer.toUnsignedLong(begin.getAboveRecoveryEpoch()),
                                old.map(table -> table.message().getRecoveries())
                                        .orElse(0)),
                ErrorReason.LOAD_CONFLICT);
        TableInfo like = old.map(table -> begin.hasDefinition()
                        ? defined.withReplicas(replicasOf(table, defined, now)).placedLike(table)
                        : table)
                .orElse(defined);
        int partitions = begin.getMode() == LoadMode.LOAD_MODE_MERGE ? partitionsAfterMerge(begin) : like.partitions();
        Validation.rejectField(
                Integer.compareUnsigned(partitions, like.partitions()) > 0,
                ErrorReason.BAD_PARTITIONS,
                "partitions",
                "a merge can leave the table with 1 to " + like.partitions() + " partitions, not "
                        + Integer.toUnsignedString(partitions) + "; 'aitta table split' adds partitions");
        return like.generation(defined.createdEpoch(), partitions, recoveryEpoch, begin.getSource());
    }

    /**
     * A table keeps a number of replicas that was chosen for it. The cluster's default, such as that of the first table of a new
     * cluster, must not lower the number in a backup.
     */
    private static int replicasOf(TableInfo old, TableInfo defined, ByAdmin now) {
        return old.replicas() == now.defaultReplicas() ? Math.max(old.replicas(), defined.replicas()) : old.replicas();
    }

    private static int partitionsAfterMerge(BeginLoadRequest begin) {
        return begin.getPartitions() == 0 ? 1 : begin.getPartitions();
    }

    /** Counts each table with a load as it will be after its switch. */
    private static void checkLimits(Topology topology, TableInfo table) {
        var switched = topology.toBuilder();
        topology.loads()
                .forEach(load ->
                        switched.removeLoad(load.name()).drop(load.name()).put(load.table(), load.partitions()));
        TableRules.checkLimits(switched.preview(), table, ErrorReason.BAD_PARTITIONS);
    }

    // ---- switching ----------------------------------------------------------------------------------------------

    private static TopologyBuilder beginSwitch(Topology topology, LoadInfo load) {
        if (load.isSwitching()) {
            return topology.toBuilder();
        }
        LoadInfo sealing = topology.table(load.name())
                .filter(old -> !load.isMerge())
                .map(load::sealing)
                .orElse(load);
        return topology.toBuilder()
                .put(sealing.withSwitchEpoch(topology.epoch().next().value()))
                .describe("table '%s' is being sealed for the switch to its next generation", load.name());
    }

    static TopologyBuilder abortSwitch(Topology topology, AbortSwitch abort) {
        var next = topology.toBuilder();
        topology.load(abort.table())
                .filter(load -> load.isSwitching() && load.switchEpoch() == abort.switchEpoch())
                .ifPresent(load -> next.put(load.withSwitchEpoch(0))
                        .describe("the switch of table '%s' was aborted: %s", load.name(), abort.reason()));
        return next;
    }

    private static TopologyBuilder commitSwitch(Topology topology, LoadInfo load, long attempt, ByAdmin now) {
        String name = load.name();
        Optional<TableInfo> old = topology.table(name);
        boolean mayHaveLostSeal = old.filter(load::mayHaveLostSeal).isPresent();
        conflictIf(
                mayHaveLostSeal && load.isMerge(),
                "table '" + name + "' went through a forced recovery during its merge; run 'aitta table cancel-load "
                        + name + "', and merge it again");
        Validation.rejectIf(
                attempt == 0 || attempt != load.switchEpoch() || mayHaveLostSeal,
                ErrorReason.TABLE_PAUSED,
                "the switch of table '" + name + "' was aborted; try again");
        TableInfo table = old.map(replaced -> successorOf(replaced, load, now).reachedLike(replaced))
                .orElse(load.table())
                .withBalanceDue(true);
        var next = topology.toBuilder()
                .removeLoad(name)
                .drop(name)
                .put(table, load.partitions())
                .describe(
                        "table '%s' was switched to its next generation, of %s",
                        name, Descriptions.count(table.partitions(), "partition"));
        CoordinatorRules.addIfDue(next, table, () -> CoordinatorRules.place(next.preview(), table, now.up()));
        return next;
    }

    /** The new generation, with what administrators have changed during the load. */
    private static TableInfo successorOf(TableInfo old, LoadInfo load, ByAdmin now) {
        int replicas = load.keepsOptions() ? old.replicas() : replicasOf(old, load.table(), now);
        TableInfo table = load.table().withReplicas(replicas).placedLike(old);
        if (load.isMerge()) {
            return table.withOptionsOf(table.partitions() == 1 ? old.withManualSplits() : old);
        }
        return load.keepsOptions() ? table.withOptionsOf(old).withPartitionsWanted(old.partitionsWanted()) : table;
    }
}
