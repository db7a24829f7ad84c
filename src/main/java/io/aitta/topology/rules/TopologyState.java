package io.aitta.topology.rules;

import static java.util.Objects.requireNonNull;

import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Rejection;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.ByAdmin;
import io.aitta.topology.legacy.LegacyTopology;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.stream.Collectors;

/**
 * The rules for changes of the topology. {@link #decide} returns the topology that follows from a command.
 *
 * <p>The rules themselves are in {@link TableRules}, {@link NodeRules}, {@link UserRules}, {@link MoveRules},
 * {@link SplitRules}, {@link RegionRules} and {@link PrimaryRules}. Each adds those for admin commands to {@link AdminRules}.
 */
public final class TopologyState {
    public static final String META_TABLE = PartitionId.META.table();
    public static final int MAX_PARTITIONS = KeyHash.BUCKETS;
    /** The maximum number of voters of a partition, and of its learners in one zone. */
    public static final int MAX_REPLICAS = 7;

    private static final Map<Class<?>, BiFunction<Topology, TopologyCommand, TopologyBuilder>> RULES = new HashMap<>();

    static {
        rule(TopologyCommand.BootstrapCluster.class, TopologyState::bootstrap);
        rule(
                TopologyCommand.RegisterNode.class,
                (topology, register) -> LegacyTopology.convert(topology, NodeRules.register(topology, register)));
        rule(TopologyCommand.ExpireMaintenance.class, MaintenanceRules::expire);
        rule(TopologyCommand.EndLockPauses.class, LockRules::expire);
        rule(TopologyCommand.BeginMoves.class, MoveRules::beginPlanned);
        rule(TopologyCommand.BeginSplits.class, SplitRules::begin);
        rule(TopologyCommand.AbortMove.class, (topology, move) -> MoveRules.cancel(topology, move.id(), true));
        rule(TopologyCommand.AbortSwitch.class, LoadRules::abortSwitch);
        rule(TopologyCommand.CancelLoad.class, LoadRules::cancel);
        rule(TopologyCommand.ReportPromoted.class, MoveRules::promoted);
        rule(TopologyCommand.EndMoves.class, MoveRules::end);
        rule(TopologyCommand.ReportBalanced.class, TableRules::balanced);
        rule(
                TopologyCommand.ReportReturned.class,
                (topology, report) -> TableRules.setBalanceDue(topology.toBuilder(), topology.tables(), true));
        rule(TopologyCommand.ReportPrimaries.class, PrimaryRules::report);
        rule(TopologyCommand.PreferPrimaries.class, PrimaryRules::prefer);
        rule(TopologyCommand.ReportRecovered.class, PrimaryRules::recovered);
        rule(ByAdmin.class, AdminRules::apply);
    }

    private TopologyState() {}

    private static <C extends TopologyCommand> void rule(Class<C> kind, BiFunction<Topology, C, TopologyBuilder> rule) {
        RULES.put(kind, (topology, command) -> rule.apply(topology, kind.cast(command)));
    }

    static boolean knows(Class<?> kind) {
        return RULES.containsKey(kind);
    }

    private static TopologyBuilder apply(Topology topology, TopologyCommand command) {
        var rule = requireNonNull(RULES.get(command.getClass()), "the command has no rule");
        return rule.apply(topology, command);
    }

    /** Decides what a command changes. The given topology is not modified. */
    public static Decision decide(Topology topology, TopologyCommand command) {
        try {
            TopologyBuilder next = apply(topology, command);
            return next.changes().isEmpty()
                    ? new Decision.Unchanged()
                    : new Decision.Changed(next.build(), next.changes());
        } catch (Validation.Rejected rejected) {
            return new Decision.Rejected(rejected.rejection());
        }
    }

    /**
     * Combines several commands into one topology epoch. Each command is decided on the topology that results from the
     * commands before it.
     *
     * @param onRejected called for each rejected command, which is left out
     */
    public static Decision decideAll(
            Topology topology, List<TopologyCommand> commands, BiConsumer<TopologyCommand, Rejection> onRejected) {
        var changes = new ArrayList<String>();
        Topology working = topology;
        for (TopologyCommand command : commands) {
            try {
                TopologyBuilder next = apply(working, command);
                changes.addAll(next.changes());
                working = next.preview();
            } catch (Validation.Rejected rejected) {
                onRejected.accept(command, rejected.rejection());
            }
        }
        return changes.isEmpty()
                ? new Decision.Unchanged()
                : new Decision.Changed(working.toBuilder().build(), changes);
    }

    private static TopologyBuilder bootstrap(Topology topology, TopologyCommand.BootstrapCluster bootstrap) {
        if (topology.epoch().isNewerThan(Epoch.ZERO)) {
            throw new IllegalArgumentException("cluster '" + topology.clusterId() + "' is bootstrapped already");
        }
        var withNodes = new Topology(Epoch.ZERO, bootstrap.clusterId(), bootstrap.nodes(), Map.of())
                .toBuilder()
                        .setClusterVersion(bootstrap.nodes().stream()
                                .mapToInt(node -> node.release().maxVersion())
                                .min()
                                .orElseThrow())
                        .preview();
        var next = withNodes.toBuilder().describe("cluster %s was bootstrapped", bootstrap.clusterId());
        bootstrap.nodes().forEach(node -> NodeRules.add(next, node));
        TableRules.add(
                next,
                new TableInfo(META_TABLE, Epoch.ZERO, 1, bootstrap.metaReplicas()),
                List.of(bootstrap.metaMembers()));

        var up = bootstrap.nodes().stream().map(NodeInfo::id).collect(Collectors.toSet());
        if (decide(withNodes, new ByAdmin(bootstrap.firstTable(), up, bootstrap.defaultReplicas(), 0))
                instanceof Decision.Changed created) {
            created.next()
                    .tables()
                    .forEach(table -> next.put(table, created.next().groupsOf(table.name())));
            created.changes().forEach(change -> next.describe("%s", change));
        }
        return next;
    }
}
