package io.aitta.core.topology.rules;

import io.aitta.core.NodeId;
import io.aitta.core.PartitionId;
import io.aitta.core.topology.Epoch;
import io.aitta.core.topology.NodeInfo;
import io.aitta.core.topology.Order;
import io.aitta.core.topology.Refusal;
import io.aitta.core.topology.TableInfo;
import io.aitta.core.topology.Topology;
import io.aitta.core.topology.TopologyCommand;
import io.aitta.core.topology.TopologyCommand.Ordered;
import io.aitta.core.topology.TopologyEvent;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.stream.Collectors;

/**
 * The rules for changes of the topology. {@link #decide} returns the events of a command, and {@link #evolve} applies them.
 * Events are only valid for the topology on which they were decided, and there they can always be applied.
 *
 * <p>The rules themselves are in {@link TableRules}, {@link NodeRules}, {@link MoveRules} and {@link PrimaryRules}.
 */
public final class TopologyState {
    public static final String META_TABLE = PartitionId.META.table();
    public static final int MAX_PARTITIONS = 4_096;
    /** The maximum number of voters of a partition, and of its learners in one zone. */
    public static final int MAX_REPLICAS = 7;
    /** The maximum number of tables. Together with the following two limits, this keeps an encoded topology below 800 kB. */
    public static final int MAX_TABLES = 1_000;
    /** The maximum number of partitions of all tables. */
    public static final int MAX_PARTITIONS_OF_CLUSTER = 32_768;
    /** The maximum number of wanted voters and learners of all partitions. */
    public static final int MAX_REPLICAS_OF_CLUSTER = 131_072;

    private interface OrderRule<O> {
        List<TopologyEvent> apply(Topology topology, O order, Ordered now);
    }

    private static final Map<Class<?>, BiFunction<Topology, TopologyCommand, List<TopologyEvent>>> RULES =
            new HashMap<>();
    private static final Map<Class<?>, OrderRule<Order>> ORDER_RULES = new HashMap<>();

    static {
        rule(TopologyCommand.FoundCluster.class, TopologyState::found);
        rule(TopologyCommand.RegisterNode.class, NodeRules::register);
        rule(TopologyCommand.BeginMoves.class, MoveRules::begin);
        rule(TopologyCommand.GiveUpMove.class, (topology, move) -> MoveRules.cancel(topology, move.id(), true));
        rule(TopologyCommand.ReportPromoted.class, MoveRules::promoted);
        rule(TopologyCommand.EndMoves.class, MoveRules::end);
        rule(TopologyCommand.ReportBalanced.class, TableRules::balanced);
        rule(TopologyCommand.ReportPrimaries.class, PrimaryRules::report);
        rule(TopologyCommand.PreferPrimaries.class, PrimaryRules::prefer);
        rule(TopologyCommand.ReportRecovered.class, PrimaryRules::recovered);
        rule(
                Ordered.class,
                (topology, now) -> ORDER_RULES.get(now.order().getClass()).apply(topology, now.order(), now));

        order(Order.CreateTable.class, TableRules::create);
        order(Order.AlterTable.class, TableRules::alter);
        order(Order.DropTable.class, TableRules::drop);
        order(Order.SetReplicas.class, TableRules::setReplicas);
        order(Order.SetLearners.class, TableRules::setLearners);
        order(Order.Rebalance.class, TableRules::rebalance);
        order(Order.PauseBalancing.class, TableRules::pauseBalancing);
        order(Order.SetNodeWeight.class, NodeRules::setWeight);
        order(Order.SetNodeZone.class, NodeRules::setZone);
        order(Order.DrainNode.class, NodeRules::drain);
        order(Order.UndrainNode.class, NodeRules::undrain);
        order(Order.RemoveNode.class, NodeRules::remove);
        order(Order.MoveReplica.class, MoveRules::order);
        order(Order.CancelMove.class, (topology, move) -> MoveRules.cancel(topology, move.id(), false));
        order(Order.PreferPrimary.class, PrimaryRules::preferOne);
        order(Order.RecoverPartition.class, PrimaryRules::recover);
    }

    private TopologyState() {}

    private static <C extends TopologyCommand> void rule(
            Class<C> kind, BiFunction<Topology, C, List<TopologyEvent>> rule) {
        RULES.put(kind, (topology, command) -> rule.apply(topology, kind.cast(command)));
    }

    private static <O extends Order> void order(Class<O> kind, OrderRule<O> rule) {
        ORDER_RULES.put(kind, (topology, order, now) -> rule.apply(topology, kind.cast(order), now));
    }

    private static <O extends Order> void order(Class<O> kind, BiFunction<Topology, O, List<TopologyEvent>> rule) {
        order(kind, (topology, order, now) -> rule.apply(topology, order));
    }

    static boolean knows(Class<?> kind) {
        return RULES.containsKey(kind) || ORDER_RULES.containsKey(kind);
    }

    /** Decides what a command changes. The topology itself stays as it is. */
    public static Decision decide(Topology topology, TopologyCommand command) {
        var rule = RULES.get(command.getClass());
        if (rule == null) {
            throw new IllegalArgumentException("unknown command " + command);
        }
        try {
            return new Decision.Accepted(rule.apply(topology, command));
        } catch (Checks.Refused refused) {
            return new Decision.Refused(refused.refusal());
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
        var next = new TopologyDraft(topology);
        events.forEach(next::apply);
        return next.finished(epoch);
    }

    /**
     * Combines several commands into one epoch. Each is decided on the result of those before it.
     *
     * @param onRefused called for each refused command, which is left out
     */
    public static Decision.Accepted decideAll(
            Topology topology, List<TopologyCommand> commands, BiConsumer<TopologyCommand, Refusal> onRefused) {
        var events = new ArrayList<TopologyEvent>();
        Topology draft = topology;
        for (TopologyCommand command : commands) {
            Decision decision = decide(draft, command);
            if (decision instanceof Decision.Refused refused) {
                onRefused.accept(command, refused.refusal());
            } else if (decision instanceof Decision.Accepted accepted
                    && !accepted.events().isEmpty()) {
                events.addAll(accepted.events());
                // The draft keeps the old epoch, so that no command sees an epoch of its own.
                draft = evolve(draft, accepted.events(), topology.epoch());
            }
        }
        return new Decision.Accepted(events);
    }

    /** The message for a node whose data directory is not the one that the cluster knows. */
    public static String nodeIdInUse(NodeId id) {
        return "the cluster knows node " + id + " with another data directory; start it with that directory, or with"
                + " another --node-id: it will be used as a new node";
    }

    private static List<TopologyEvent> found(Topology topology, TopologyCommand.FoundCluster found) {
        if (topology.epoch().isNewerThan(Epoch.ZERO)) {
            throw new IllegalArgumentException("cluster '" + topology.clusterId() + "' is founded already");
        }
        var events = new ArrayList<TopologyEvent>();
        events.add(new TopologyEvent.ClusterFounded(found.clusterId()));
        for (NodeInfo node : found.nodes()) {
            events.add(new TopologyEvent.NodeRegistered(
                    node.withRegisteredEpoch(topology.epoch().next())));
        }
        events.add(new TopologyEvent.TableCreated(
                new TableInfo(META_TABLE, Epoch.ZERO, 1, found.metaReplicas(), true), List.of(found.metaMembers())));
        // The first table is created in the same epoch as the cluster. So the order is decided with the old epoch, but
        // with the new nodes.
        var withNodes = new Topology(topology.epoch(), found.clusterId(), found.nodes(), Map.of());
        var up = found.nodes().stream().map(NodeInfo::id).collect(Collectors.toSet());
        if (decide(withNodes, new Ordered(found.firstTable(), up, found.defaults(), 0))
                instanceof Decision.Accepted table) {
            events.addAll(table.events());
        }
        return events;
    }
}
