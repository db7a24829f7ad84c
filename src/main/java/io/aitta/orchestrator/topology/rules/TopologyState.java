package io.aitta.orchestrator.topology.rules;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.topology.AdminCommand;
import io.aitta.orchestrator.topology.Epoch;
import io.aitta.orchestrator.topology.NodeInfo;
import io.aitta.orchestrator.topology.Rejection;
import io.aitta.orchestrator.topology.TableInfo;
import io.aitta.orchestrator.topology.Topology;
import io.aitta.orchestrator.topology.TopologyCommand;
import io.aitta.orchestrator.topology.TopologyCommand.ByAdmin;
import io.aitta.orchestrator.topology.TopologyEvent;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.stream.Collectors;

/**
 * The rules for changes of the topology. {@link #decide} returns the events of a command, and {@link #evolve} applies
 * them. Events are only valid for the topology on which they were decided, and there they can always be applied.
 *
 * <p>The rules themselves are in {@link TableRules}, {@link NodeRules}, {@link MoveRules} and {@link PrimaryRules}.
 */
public final class TopologyState {
    public static final String META_TABLE = PartitionId.META.table();
    public static final int MAX_PARTITIONS = 4_096;
    /** The maximum number of voters of a partition, and of its learners in one zone. */
    public static final int MAX_REPLICAS = 7;
    /**
     * The maximum number of tables. Together with the following two limits, this keeps an encoded topology below 800
     * kB.
     */
    public static final int MAX_TABLES = 1_000;
    /** The maximum number of partitions of all tables. */
    public static final int MAX_PARTITIONS_OF_CLUSTER = 32_768;
    /** The maximum number of wanted voters and learners of all partitions. */
    public static final int MAX_REPLICAS_OF_CLUSTER = 131_072;

    private interface CommandRule<O> {
        List<TopologyEvent> apply(Topology topology, O adminCommand, ByAdmin now);
    }

    private static final Map<Class<?>, BiFunction<Topology, TopologyCommand, List<TopologyEvent>>> RULES =
            new HashMap<>();
    private static final Map<Class<?>, CommandRule<AdminCommand>> COMMAND_RULES = new HashMap<>();

    static {
        rule(TopologyCommand.BootstrapCluster.class, TopologyState::bootstrap);
        rule(TopologyCommand.RegisterNode.class, NodeRules::register);
        rule(TopologyCommand.BeginMoves.class, MoveRules::begin);
        rule(TopologyCommand.AbortMove.class, (topology, move) -> MoveRules.cancel(topology, move.id(), true));
        rule(TopologyCommand.ReportPromoted.class, MoveRules::promoted);
        rule(TopologyCommand.EndMoves.class, MoveRules::end);
        rule(TopologyCommand.ReportBalanced.class, TableRules::balanced);
        rule(TopologyCommand.ReportPrimaries.class, PrimaryRules::report);
        rule(TopologyCommand.PreferPrimaries.class, PrimaryRules::prefer);
        rule(TopologyCommand.ReportRecovered.class, PrimaryRules::recovered);
        rule(
                ByAdmin.class,
                (topology, now) -> COMMAND_RULES.get(now.command().getClass()).apply(topology, now.command(), now));

        commandRule(AdminCommand.CreateTable.class, TableRules::create);
        commandRule(AdminCommand.AlterTable.class, TableRules::alter);
        commandRule(AdminCommand.DropTable.class, TableRules::drop);
        commandRule(AdminCommand.SetReplicas.class, TableRules::setReplicas);
        commandRule(AdminCommand.SetLearners.class, TableRules::setLearners);
        commandRule(AdminCommand.Rebalance.class, TableRules::rebalance);
        commandRule(AdminCommand.PauseBalancing.class, TableRules::pauseBalancing);
        commandRule(AdminCommand.SetNodeWeight.class, NodeRules::setWeight);
        commandRule(AdminCommand.SetNodeZone.class, NodeRules::setZone);
        commandRule(AdminCommand.DrainNode.class, NodeRules::drain);
        commandRule(AdminCommand.UndrainNode.class, NodeRules::undrain);
        commandRule(AdminCommand.RemoveNode.class, NodeRules::remove);
        commandRule(AdminCommand.MoveReplica.class, MoveRules::beginManual);
        commandRule(AdminCommand.CancelMove.class, (topology, move) -> MoveRules.cancel(topology, move.id(), false));
        commandRule(AdminCommand.PreferPrimary.class, PrimaryRules::preferOne);
        commandRule(AdminCommand.RecoverPartition.class, PrimaryRules::recover);
    }

    private TopologyState() {}

    private static <C extends TopologyCommand> void rule(
            Class<C> kind, BiFunction<Topology, C, List<TopologyEvent>> rule) {
        RULES.put(kind, (topology, command) -> rule.apply(topology, kind.cast(command)));
    }

    private static <O extends AdminCommand> void commandRule(Class<O> kind, CommandRule<O> rule) {
        COMMAND_RULES.put(kind, (topology, adminCommand, now) -> rule.apply(topology, kind.cast(adminCommand), now));
    }

    private static <O extends AdminCommand> void commandRule(
            Class<O> kind, BiFunction<Topology, O, List<TopologyEvent>> rule) {
        commandRule(kind, (topology, adminCommand, now) -> rule.apply(topology, adminCommand));
    }

    static boolean knows(Class<?> kind) {
        return RULES.containsKey(kind) || COMMAND_RULES.containsKey(kind);
    }

    /** Decides what a command changes. The topology itself stays as it is. */
    public static Decision decide(Topology topology, TopologyCommand command) {
        var rule = RULES.get(command.getClass());
        if (rule == null) {
            throw new IllegalArgumentException("unknown command " + command);
        }
        try {
            return new Decision.Accepted(rule.apply(topology, command));
        } catch (Validation.Rejected rejected) {
            return new Decision.Rejected(rejected.rejection());
        }
    }

    /**
     * The topology one epoch later.
     *
     * @throws IllegalArgumentException if the events do not fit the topology
     */
    public static Topology evolve(Topology topology, List<TopologyEvent> events) {
        return evolve(topology, events, topology.epoch().next());
    }

    private static Topology evolve(Topology topology, List<TopologyEvent> events, Epoch epoch) {
        var next = new TopologyBuilder(topology);
        events.forEach(next::apply);
        return next.finished(epoch);
    }

    /**
     * Combines several commands into one epoch. Each is decided on the result of those before it.
     *
     * @param onRejected called for each rejected command, which is left out
     */
    public static Decision.Accepted decideAll(
            Topology topology, List<TopologyCommand> commands, BiConsumer<TopologyCommand, Rejection> onRejected) {
        var events = new ArrayList<TopologyEvent>();
        Topology working = topology;
        for (TopologyCommand command : commands) {
            Decision decision = decide(working, command);
            if (decision instanceof Decision.Rejected rejected) {
                onRejected.accept(command, rejected.rejection());
            } else if (decision instanceof Decision.Accepted accepted
                    && !accepted.events().isEmpty()) {
                events.addAll(accepted.events());
                // The working copy keeps the old epoch, so that no command sees an epoch of its own.
                working = evolve(working, accepted.events(), topology.epoch());
            }
        }
        return new Decision.Accepted(events);
    }

    /** The message for a node whose data directory is not the one that the cluster knows. */
    public static String nodeIdInUse(NodeId id) {
        return "the cluster knows node " + id + " with another data directory; start it with that directory, or with"
                + " another --node-id: it will be used as a new node";
    }

    private static List<TopologyEvent> bootstrap(Topology topology, TopologyCommand.BootstrapCluster bootstrap) {
        if (topology.epoch().isNewerThan(Epoch.ZERO)) {
            throw new IllegalArgumentException("cluster '" + topology.clusterId() + "' is bootstrapped already");
        }
        var events = new ArrayList<TopologyEvent>();
        events.add(new TopologyEvent.ClusterBootstrapped(bootstrap.clusterId()));
        for (NodeInfo node : bootstrap.nodes()) {
            events.add(new TopologyEvent.NodeRegistered(
                    node.withRegisteredEpoch(topology.epoch().next())));
        }
        events.add(new TopologyEvent.TableCreated(
                new TableInfo(META_TABLE, Epoch.ZERO, 1, bootstrap.metaReplicas(), true),
                List.of(bootstrap.metaMembers())));
        // The first table is created in the same epoch as the cluster. So its command is decided with the old epoch,
        // but with the new nodes.
        var withNodes = new Topology(topology.epoch(), bootstrap.clusterId(), bootstrap.nodes(), Map.of());
        var up = bootstrap.nodes().stream().map(NodeInfo::id).collect(Collectors.toSet());
        if (decide(withNodes, new ByAdmin(bootstrap.firstTable(), up, bootstrap.defaults(), 0))
                instanceof Decision.Accepted table) {
            events.addAll(table.events());
        }
        return events;
    }
}
