package io.aitta.topology.rules;

import io.aitta.common.Feature;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.RemovedNodeRecord;
import io.aitta.proto.v1.DrainNodeRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.FinalizeUpgradeRequest;
import io.aitta.proto.v1.RemoveNodeRequest;
import io.aitta.proto.v1.SetNodeWeightRequest;
import io.aitta.proto.v1.SetNodeZoneRequest;
import io.aitta.proto.v1.UndrainNodeRequest;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.ByAdmin;
import io.aitta.topology.Upgrade;
import io.aitta.topology.balancer.UnmovableReplicas;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** Rules for nodes that join and leave, and for admin commands on nodes. */
final class NodeRules {
    private NodeRules() {}

    static void addTo(AdminRules rules) {
        rules.add(SetNodeWeightRequest.class, NodeRules::setWeight);
        rules.add(SetNodeZoneRequest.class, NodeRules::setZone);
        rules.add(DrainNodeRequest.class, NodeRules::drain);
        rules.add(UndrainNodeRequest.class, NodeRules::undrain);
        rules.add(RemoveNodeRequest.class, NodeRules::remove);
        rules.add(FinalizeUpgradeRequest.class, NodeRules::finalizeUpgrade);
    }

    static TopologyBuilder register(Topology topology, TopologyCommand.RegisterNode register) {
        NodeInfo node = register.node().withMaintenance(Optional.empty());
        node.release().problemWith("the cluster", topology.clusterVersion()).ifPresent(problem -> {
            throw new Validation.Rejected(ErrorReason.UNSUPPORTED_VERSION, problem);
        });
        for (RemovedNodeRecord removed : topology.removed()) {
            Validation.rejectIf(
                    removed.getIncarnation().equals(node.incarnation()),
                    ErrorReason.NODE_REMOVED,
                    "node " + removed.getNode() + " was removed from the cluster in epoch " + removed.getRemovedEpoch()
                            + ", and its data directory is out of date. To use the node again, delete the content of that"
                            + " directory and start it: it then joins as a new node");
        }
        NodeInfo known = topology.node(node.id()).orElse(null);
        if (known == null) {
            NodeInfo returned = topology.removed().stream()
                    .filter(removed -> removed.getNode().equals(node.id().value()))
                    .reduce((earlier, later) -> later)
                    .map(node::withOverridesOf)
                    .orElse(node);
            return register.uninformed().isEmpty()
                    ? withBalance(topology, add(topology.toBuilder(), returned), true)
                    : topology.toBuilder();
        }
        if (!known.incarnation().equals(node.incarnation())) {
            return RejoinRules.nextStep(topology, known, register);
        }
        var changed = node.withOverridesOf(known);
        var next = topology.toBuilder();
        if (!changed.release().equals(known.release())) {
            next.put(changed)
                    .describe(
                            "node %s runs release %s",
                            node.id(), changed.release().name());
        }
        if (known.hasLostDisk()) {
            next.put(changed).describe("node %s is back with its former data directory", node.id());
        } else if (!changed.withRelease(known.release()).equals(known)) {
            next.put(changed).describe("node %s changed its address, zone or weight", Descriptions.of(changed));
        }
        if (MaintenanceRules.hasRestarted(known, register.node())) {
            MaintenanceRules.end(next, changed, "with its restart");
        }
        return withBalance(topology, next, known.hasLostDisk() || affectsBalance(known, changed));
    }

    static TopologyBuilder add(TopologyBuilder next, NodeInfo node) {
        return next.put(node).describe("node %s joined", Descriptions.of(node));
    }

    private static TopologyBuilder setWeight(Topology topology, SetNodeWeightRequest set) {
        NodeId id = Validation.nodeId(topology, "node", set.getNode());
        Validation.rejectField(
                set.getWeight() < 0 || set.getWeight() > NodeInfo.MAX_WEIGHT,
                ErrorReason.BAD_WEIGHT,
                "weight",
                "a weight must be 0 to 10,000, not " + Integer.toUnsignedString(set.getWeight())
                        + "; 0 means that the node gets no replicas");
        NodeInfo node = Validation.node(topology, id);
        return overridden(topology, node, node.withWeight(set.getWeight()));
    }

    private static TopologyBuilder setZone(Topology topology, SetNodeZoneRequest set) {
        NodeId id = Validation.nodeId(topology, "node", set.getNode());
        Validation.checkZone(set.getZone());
        NodeInfo node = Validation.node(topology, id);
        return overridden(topology, node, node.withZone(set.getZone()));
    }

    private static TopologyBuilder drain(Topology topology, DrainNodeRequest drain, ByAdmin now) {
        NodeId id = Validation.nodeId(topology, "node", drain.getNode());
        Optional<NodeId> replacement = drain.getReplacement().isEmpty()
                ? Optional.empty()
                : Optional.of(Validation.nodeId(topology, "replacement", drain.getReplacement()));
        Validation.rejectField(
                replacement.equals(Optional.of(id)),
                ErrorReason.BAD_OPTION,
                "replacement",
                "node " + id + " cannot be replaced by itself; name another one");
        NodeInfo node = Validation.node(topology, id);
        replacement.ifPresent(other -> checkReplacement(topology, other, now.up()));
        boolean hasOtherUsableNode = topology.nodes().stream()
                .anyMatch(other -> !other.equals(node) && now.up().contains(other.id()) && other.takesReplicas());
        Validation.rejectIf(
                !hasOtherUsableNode,
                ErrorReason.NOT_ENOUGH_NODES,
                "node " + id + " is the last one that can hold replicas; start another one first, or undrain"
                        + " one (it must be up and have a weight above 0)");
        Topology after =
                topology.toBuilder().put(node.drained(Optional.empty())).preview();
        UnmovableReplicas.added(topology, after, now.up()).ifPresent(unmovable -> {
            throw new Validation.Rejected(ErrorReason.NOT_ENOUGH_NODES, unmovableMessage(id, unmovable));
        });
        return overridden(topology, node, node.drained(replacement));
    }

    private static void checkReplacement(Topology topology, NodeId replacement, Set<NodeId> up) {
        NodeInfo node = Validation.node(topology, replacement);
        Validation.requireUp(replacement, up);
        Validation.requireNotDraining(node);
        Validation.requireNotInMaintenance(node);
        Validation.rejectIf(
                node.weight() == 0,
                ErrorReason.NOT_ENOUGH_NODES,
                "node " + replacement + " has weight 0 and takes no replicas; give it a weight first, or choose"
                        + " another one");
    }

    /**
     * The error message for a drain that would leave replicas without a node to go to. Replicas that had no such node
     * before the drain are not counted.
     */
    private static String unmovableMessage(NodeId drained, UnmovableReplicas unmovable) {
        String table = unmovable.table();
        String wanted = "node " + drained + " cannot be drained: table '" + table + "' wants " + unmovable.wanted();
        boolean wouldBeEven = table.equals(TopologyState.META_TABLE) && unmovable.places() % 2 == 0;
        int fewer = wouldBeEven ? unmovable.places() - 1 : unmovable.places();
        return unmovable
                .zone()
                .map(zone -> wanted + " learner(s) of each partition in zone '" + zone + "', and " + unmovable.places()
                        + " node(s) there would be left for them (up, with a weight above 0 and without another"
                        + " replica of it); start another one there first, or lower the number: aitta table"
                        + " set-learners " + table + " " + zone + " " + unmovable.places())
                .orElseGet(() -> wanted + " replicas of each partition, and " + unmovable.places()
                        + " node(s) would be left that can hold them (up, not being drained and with a weight"
                        + " above 0); start another one first, or lower the number: aitta table set-replicas "
                        + table + " " + fewer);
    }

    private static TopologyBuilder undrain(Topology topology, UndrainNodeRequest undrain) {
        NodeInfo node = Validation.node(topology, Validation.nodeId(topology, "node", undrain.getNode()));
        return overridden(topology, node, node.undrained());
    }

    /**
     * Removes a node that holds no replicas. With {@code force}, a node that is down and still holds replicas is
     * declared lost, and is removed when all its replicas have been replaced.
     */
    private static TopologyBuilder remove(Topology topology, RemoveNodeRequest remove, ByAdmin now) {
        NodeId id = Validation.nodeId(topology, "node", remove.getNode());
        NodeInfo node = Validation.node(topology, id);
        Validation.rejectIf(
                topology.nodes().size() == 1,
                ErrorReason.NOT_ENOUGH_NODES,
                "node " + id + " is the last one of the cluster and cannot be removed");
        for (LoadInfo load : topology.loads()) {
            Validation.rejectIf(
                    load.isOn(id) && !remove.getForce(),
                    ErrorReason.NODE_NOT_EMPTY,
                    "node " + id + " holds replicas of a load: " + load.advice());
        }
        int held = topology.partitionsOn(id).size();
        if (held == 0) {
            return withBalance(topology, topology.toBuilder().remove(id).describe("node %s was removed", id), true);
        }
        Validation.rejectIf(
                !remove.getForce(),
                ErrorReason.NODE_NOT_EMPTY,
                "node " + id + " holds " + held + " replica(s); drain it and wait until it is empty, or use --force if"
                        + " it is gone for good");
        Validation.rejectIf(
                now.up().contains(id),
                ErrorReason.NODE_IS_UP,
                "node " + id + " is up and holds " + held + " replica(s); drain it and remove it when it is empty, or"
                        + " stop it first");
        Validation.rejectIf(
                topology.partition(PartitionId.META)
                        .filter(meta -> meta.voters().equals(List.of(id)))
                        .isPresent(),
                ErrorReason.NOT_ENOUGH_NODES,
                "node " + id + " alone holds the topology (table '_meta'); without it the cluster cannot be changed any"
                        + " more: start it again");
        return overridden(topology, node, node.declaredLost());
    }

    /**
     * Raises the cluster version. Node registrations and this command are decided one at a time, so a concurrent
     * downgrade of a node is safe: either the command or the node's registration is rejected.
     */
    private static TopologyBuilder finalizeUpgrade(Topology topology, FinalizeUpgradeRequest request, ByAdmin now) {
        int version = request.getClusterVersion();
        Validation.rejectField(
                version < 1,
                ErrorReason.BAD_OPTION,
                "cluster_version",
                Integer.toUnsignedString(version)
                        + " is not a cluster version; 'aitta upgrade status' prints the next one");
        new Upgrade(topology).obstacleTo(version, now.up()).ifPresent(obstacle -> {
            throw new Validation.Rejected(obstacle.reason(), obstacle.message());
        });
        var next = topology.toBuilder();
        if (version == topology.clusterVersion()) {
            return next;
        }
        if (!Feature.LEASE_TIMERS.isEnabledAt(topology.clusterVersion()) && Feature.LEASE_TIMERS.isEnabledAt(version)) {
            next.put(topology.lockPauses().withOldRecords(true));
        }
        next.setClusterVersion(version).describe("the upgrade to cluster version %d was finalized", version);

        return next;
    }

    // ---- what follows -------------------------------------------------------------------------------------------

    private static TopologyBuilder overridden(Topology topology, NodeInfo node, NodeInfo after) {
        if (after.equals(node)) {
            return topology.toBuilder();
        }

        boolean isBack = node.draining() && !after.draining();
        var next = topology.toBuilder().put(after).describe("node %s: %s", node.id(), Descriptions.overrides(after));
        return withBalance(topology, next, isBack || affectsBalance(node, after));
    }

    private static boolean affectsBalance(NodeInfo before, NodeInfo after) {
        return before.weight() != after.weight() || !before.zone().equals(after.zone());
    }

    private static TopologyBuilder withBalance(Topology topology, TopologyBuilder next, boolean due) {
        return due ? TableRules.setBalanceDue(next, topology.tables(), true) : next;
    }
}
