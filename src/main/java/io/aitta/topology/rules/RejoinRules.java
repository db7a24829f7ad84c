package io.aitta.topology.rules;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.RemovedNodeRecord;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.TopologyCommand.RegisterNode;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;

/**
 * Rules for a node that comes back under its id with an empty data directory. It has forgotten its votes and
 * acknowledgements, so it must not take the place of its former replicas. It leaves all groups, and joins them again as a
 * learner. Each registration takes the next step that is possible:
 *
 * <ol>
 *   <li>The former directory is marked as lost, and repair removes its replicas from their groups. That needs a majority
 *       of each group without it, so no acknowledged write is lost. If the former directory returns, it continues with
 *       the replicas that it still has.
 *   <li>When the former directory holds no more replicas, it is removed from the cluster, and cannot return.
 *   <li>When all nodes with replicas have the topology epoch of that removal on disk, the new directory is registered.
 *       The wait is needed because Raft knows a member only by its node id. If the former process is still running, a
 *       voter with an older topology could count its vote as that of the new replica.
 * </ol>
 *
 * Until the second step, the other nodes ignore the new directory, and from then on they ignore the former directory
 * ({@link Topology#isFenced}).
 */
public final class RejoinRules {
    private static final int MAX_NAMED = 5;

    private RejoinRules() {}

    static TopologyBuilder nextStep(Topology topology, NodeInfo known, RegisterNode register) {
        NodeId id = known.id();
        var next = topology.toBuilder();
        if (!topology.partitionsOn(id).isEmpty()) {
            return known.hasLostDisk()
                    ? next
                    : next.put(known.withLostDisk())
                            .describe("node %s has a new data directory: the replicas in its former one are lost", id);
        }
        if (!topology.isRemoved(known.incarnation())) {
            return next.put(known.withLostDisk())
                    .removeDirectoryOf(id)
                    .describe("the former data directory of node %s was removed", id);
        }
        if (!register.uninformed().isEmpty()) {
            return next;
        }
        NodeInfo node = register.node().withOverridesOf(known.isDeclaredLost() ? known.undrained() : known);
        return TableRules.setBalanceDue(NodeRules.add(next, node), topology.tables(), true);
    }

    /**
     * The nodes that a rejoining node must wait for: those that hold replicas and may not know yet that the former data
     * directory of {@code id} was removed, so that they might still accept it. Lost nodes are not waited for.
     *
     * @param storedEpochs the newest topology epoch that each node is known to have on disk
     */
    public static Set<NodeId> uninformed(Topology topology, NodeId id, Map<NodeId, Long> storedEpochs) {
        long removedEpoch = topology.removed().stream()
                .filter(removed -> removed.getNode().equals(id.value()))
                .mapToLong(RemovedNodeRecord::getRemovedEpoch)
                .max()
                .orElse(0);
        return topology.nodes().stream()
                .filter(node ->
                        !node.lost() && !topology.partitionsOn(node.id()).isEmpty())
                .map(NodeInfo::id)
                .filter(other -> !other.equals(id) && storedEpochs.getOrDefault(other, 0L) < removedEpoch)
                .collect(Collectors.toCollection(TreeSet::new));
    }

    /**
     * A message that says why a node with a new data directory cannot rejoin yet, and what an operator can do. Empty if
     * nothing prevents the rejoin.
     *
     * @param up the nodes that can be reached
     */
    public static Optional<String> obstacle(Topology topology, RegisterNode register, Set<NodeId> up) {
        NodeId id = register.node().id();
        List<PartitionInfo> held = topology.partitionsOn(id);
        var blocked = topology.partitions().stream()
                .filter(partition -> partition.isHeldBy(id) || partition.id().equals(PartitionId.META))
                .filter(partition -> !hasMajorityWithout(id, partition, up))
                .toList();
        var lastCopies = blocked.stream()
                .filter(partition -> partition.replicas().size() == 1)
                .toList();
        if (!held.isEmpty()
                && blocked.stream().anyMatch(partition -> partition.id().equals(PartitionId.META))) {
            return Optional.of(withoutMeta(id));
        } else if (!held.isEmpty() && !lastCopies.isEmpty()) {
            return Optional.of(waits(
                    id,
                    "its former one had the only replica of " + names(lastCopies) + ". If that directory still exists,"
                            + " start the node with it. Otherwise "
                            + (lastCopies.stream()
                                            .allMatch(
                                                    partition -> partition.id().isCoordinator())
                                    ? "replace the coordinator, which holds no keys (docs/operating/recovery.md)"
                                    : "drop the table, and restore it from a backup")));
        } else if (!held.isEmpty() && !blocked.isEmpty()) {
            return Optional.of(waits(
                    id,
                    "there is no majority without its former one for " + names(blocked) + ". Start the nodes that are"
                            + " down. If their data is lost too, or there were only two replicas, see 'aitta partition"
                            + " recover --help'"));
        } else if (!held.isEmpty()) {
            return Optional.of(waits(id, "its former replicas are being removed from their groups"));
        } else if (!register.uninformed().isEmpty()) {
            return Optional.of(waits(
                    id,
                    register.uninformed() + " must first learn that its former one was removed. Start them if they"
                            + " are down; if one is gone for good: aitta node remove NODE --force"));
        }
        return Optional.empty();
    }

    /** The message for a node that cannot rejoin because {@code _meta} has no majority. */
    public static String withoutMeta(NodeId id) {
        return waits(
                id,
                "_meta has no majority without its former one. Start the nodes that still have their data. If most"
                        + " disks are lost, restart one surviving node with --force-new-cluster (docs/operating/recovery.md)");
    }

    /**
     * A partition that has fewer voters than it wants, and that could get one on this node; empty if there is none. A
     * node that has rejoined does not report itself as ready while there is such a partition.
     */
    public static Optional<PartitionId> awaitedReplica(Topology topology, NodeId id) {
        if (topology.node(id).filter(NodeInfo::takesReplicas).isEmpty()) {
            return Optional.empty();
        }
        return topology.partitions().stream()
                .filter(partition -> !partition.voters().contains(id) && !topology.hasLostAllReplicas(partition))
                .filter(partition -> partition.voters().size()
                        < topology.table(partition.id().table()).orElseThrow().replicasWantedOf(partition))
                // _meta grows only to an odd number of voters.
                .filter(partition -> !partition.id().equals(PartitionId.META)
                        || partition.voters().size() % 2 == 0)
                .map(PartitionInfo::id)
                .findFirst();
    }

    private static boolean hasMajorityWithout(NodeId id, PartitionInfo partition, Set<NodeId> up) {
        return MoveRules.isMajority(
                partition.voters(), up.stream().filter(node -> !node.equals(id)).collect(Collectors.toSet()));
    }

    private static String waits(NodeId id, String why) {
        return "node " + id + " has a new data directory, and waits to rejoin: " + why;
    }

    private static String names(Collection<PartitionInfo> partitions) {
        return partitions.stream()
                        .limit(MAX_NAMED)
                        .map(partition -> Descriptions.of(partition.id()))
                        .collect(Collectors.joining(", "))
                + (partitions.size() > MAX_NAMED ? " and " + (partitions.size() - MAX_NAMED) + " more" : "");
    }
}
