package io.aitta.core.topology.rules;

import io.aitta.core.NodeId;
import io.aitta.core.PartitionId;
import io.aitta.core.topology.NodeInfo;
import io.aitta.core.topology.NodeOrders;
import io.aitta.core.topology.Order;
import io.aitta.core.topology.Refusal.Reason;
import io.aitta.core.topology.RemovedNode;
import io.aitta.core.topology.Topology;
import io.aitta.core.topology.TopologyCommand;
import io.aitta.core.topology.TopologyCommand.Ordered;
import io.aitta.core.topology.TopologyEvent;
import io.aitta.core.topology.planner.UnmovableReplicas;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/** Rules for nodes that join and leave, and for the orders that they can get. */
final class NodeRules {
    private static final Pattern ZONE = Pattern.compile("[a-zA-Z0-9_.-]{1,64}");

    private NodeRules() {}

    /** Whether the node's weight and its orders allow that replicas are placed on it. */
    static boolean takesReplicas(NodeInfo node) {
        return node.weight() > 0 && !node.orders().draining() && !node.orders().lost();
    }

    static void checkZone(String zone) {
        Checks.refuseIf(
                !ZONE.matcher(zone).matches(),
                Reason.BAD_ZONE,
                "zone '" + zone + "' is not 1 to 64 characters of a-z, A-Z, 0-9, '-', '_' and '.'");
    }

    static List<TopologyEvent> register(Topology topology, TopologyCommand.RegisterNode register) {
        NodeInfo node = register.node();
        for (RemovedNode removed : topology.removed()) {
            Checks.refuseIf(
                    removed.incarnation().equals(node.incarnation()),
                    Reason.NODE_REMOVED,
                    "node " + removed.id() + " was removed from the cluster in epoch " + removed.removedEpoch()
                            + " and its data directory is out of date; to use it again, start it with an empty data"
                            + " directory");
        }
        NodeInfo known = topology.node(node.id()).orElse(null);
        if (known == null) {
            var registered = node.withRegisteredEpoch(topology.epoch().next());
            return withBalance(topology, new TopologyEvent.NodeRegistered(registered), true);
        }
        Checks.refuseIf(
                !known.incarnation().equals(node.incarnation()),
                Reason.NODE_ID_IN_USE,
                TopologyState.nodeIdInUse(node.id()));
        var changed = node.withRegisteredEpoch(known.registeredEpoch()).withOrders(known.orders());
        return changed.equals(known)
                ? List.of()
                : withBalance(topology, new TopologyEvent.NodeChanged(changed), countsOtherwise(known, changed));
    }

    static List<TopologyEvent> setWeight(Topology topology, Order.SetNodeWeight set) {
        NodeInfo node = Checks.node(topology, set.node());
        Checks.refuseIf(
                set.weight() < 0 || set.weight() > NodeInfo.MAX_WEIGHT,
                Reason.BAD_WEIGHT,
                "a node has a weight of 0 to " + NodeInfo.MAX_WEIGHT + ", not "
                        + Integer.toUnsignedString(set.weight()));
        return ordered(topology, node, node.orders().withWeight(set.weight()));
    }

    static List<TopologyEvent> setZone(Topology topology, Order.SetNodeZone set) {
        NodeInfo node = Checks.node(topology, set.node());
        checkZone(set.zone());
        return ordered(topology, node, node.orders().withZone(set.zone()));
    }

    static List<TopologyEvent> drain(Topology topology, Order.DrainNode drain, Ordered now) {
        NodeInfo node = Checks.node(topology, drain.node());
        drain.replacement().ifPresent(replacement -> checkReplacement(topology, drain, replacement, now.up()));
        boolean somebody = topology.nodes().stream()
                .anyMatch(other -> !other.equals(node) && now.up().contains(other.id()) && takesReplicas(other));
        Checks.refuseIf(
                !somebody,
                Reason.NOT_ENOUGH_NODES,
                "node " + drain.node() + " is the last one that can hold replicas; start another one first, or undrain"
                        + " one (it must be up and have a weight above 0)");
        var drained = new TopologyEvent.NodeOrdered(node.id(), node.orders().drained(Optional.empty()));
        Topology after = TopologyState.evolve(topology, List.of(drained));
        UnmovableReplicas.added(topology, after, now.up()).ifPresent(room -> {
            throw new Checks.Refused(Reason.NOT_ENOUGH_NODES, noRoomLeft(drain.node(), room));
        });
        return ordered(topology, node, node.orders().drained(drain.replacement()));
    }

    private static void checkReplacement(Topology topology, Order.DrainNode drain, NodeId replacement, Set<NodeId> up) {
        NodeInfo node = Checks.node(topology, replacement);
        Checks.refuseIf(
                replacement.equals(drain.node()),
                Reason.NOT_ENOUGH_NODES,
                "node " + replacement + " cannot take its own place; name another node, or none");
        Checks.requireUp(replacement, up);
        Checks.requireNotDraining(node);
        Checks.refuseIf(
                node.weight() == 0,
                Reason.NOT_ENOUGH_NODES,
                "node " + replacement + " has weight 0 and takes no replicas; give it a weight first, or choose"
                        + " another one");
    }

    /** The message for a drain that would leave replicas without a place. Replicas that had none before do not count. */
    private static String noRoomLeft(NodeId drained, UnmovableReplicas room) {
        String table = room.table();
        String wanted = "node " + drained + " cannot be drained: table '" + table + "' wants " + room.wanted();
        boolean wouldBeEven = table.equals(TopologyState.META_TABLE) && room.places() % 2 == 0;
        int fewer = wouldBeEven ? room.places() - 1 : room.places();
        return room.zone()
                .map(zone -> wanted + " learner(s) of each partition in zone '" + zone + "', and " + room.places()
                        + " node(s) there would be left for them (up, with a weight above 0 and without another"
                        + " replica of it); start another one there first, or lower the number: aitta table"
                        + " set-learners " + table + " " + zone + " " + room.places())
                .orElseGet(() -> wanted + " replicas of each partition, and " + room.places()
                        + " node(s) would be left that can hold them (up, not being drained and with a weight"
                        + " above 0); start another one first, or lower the number: aitta table set-replicas "
                        + table + " " + fewer);
    }

    static List<TopologyEvent> undrain(Topology topology, Order.UndrainNode undrain) {
        NodeInfo node = Checks.node(topology, undrain.node());
        return ordered(topology, node, node.orders().undrained());
    }

    static List<TopologyEvent> remove(Topology topology, Order.RemoveNode remove, Ordered now) {
        NodeId id = remove.node();
        NodeInfo node = Checks.node(topology, id);
        Checks.refuseIf(
                topology.nodes().size() == 1,
                Reason.NOT_ENOUGH_NODES,
                "node " + id + " is the last one of the cluster and cannot be removed");
        int held = topology.partitionsOn(id).size();
        if (held == 0) {
            return withBalance(topology, new TopologyEvent.NodeRemoved(id), true);
        }
        Checks.refuseIf(
                !remove.force(),
                Reason.NODE_NOT_EMPTY,
                "node " + id + " holds " + held + " replica(s); drain it and wait until it is empty, or use --force if"
                        + " it is gone for good");
        Checks.refuseIf(
                now.up().contains(id),
                Reason.NODE_IS_UP,
                "node " + id + " is up and holds " + held + " replica(s); drain it and remove it when it is empty, or"
                        + " stop it first");
        Checks.refuseIf(
                topology.partition(PartitionId.META)
                        .filter(meta -> meta.voters().equals(List.of(id)))
                        .isPresent(),
                Reason.NOT_ENOUGH_NODES,
                "node " + id + " alone holds the topology (table '_meta'); without it the cluster cannot be changed any"
                        + " more: start it again");
        return ordered(topology, node, node.orders().givenUp());
    }

    // ---- what follows -------------------------------------------------------------------------------------------

    private static List<TopologyEvent> ordered(Topology topology, NodeInfo node, NodeOrders orders) {
        if (orders.equals(node.orders())) {
            return List.of();
        }
        NodeInfo after = node.withOrders(orders);
        boolean isBack = node.orders().draining() && !orders.draining();
        return withBalance(
                topology, new TopologyEvent.NodeOrdered(node.id(), orders), isBack || countsOtherwise(node, after));
    }

    private static boolean countsOtherwise(NodeInfo before, NodeInfo after) {
        return before.weight() != after.weight() || !before.zone().equals(after.zone());
    }

    private static List<TopologyEvent> withBalance(Topology topology, TopologyEvent event, boolean due) {
        var events = new ArrayList<TopologyEvent>(List.of(event));
        if (due) {
            events.addAll(TableRules.balanceDue(topology));
        }
        return events;
    }
}
