package io.aitta.partition.replica;

import io.aitta.common.KeyHash;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.raft.Membership;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Topology;
import java.nio.charset.StandardCharsets;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** Placements that a test sets directly. Thread-safe. */
public final class Assignments implements Placements {
    final Map<PartitionId, List<NodeId>> holders = new ConcurrentHashMap<>();
    /** The holders in a newer topology that no node has acted on yet. */
    final Map<PartitionId, List<NodeId>> ahead = new ConcurrentHashMap<>();

    final Map<PartitionId, List<NodeId>> initialVoters = new ConcurrentHashMap<>();
    final Set<PartitionId> gone = ConcurrentHashMap.newKeySet();

    /** The primary of each partition, if one was reported. */
    public final Map<PartitionId, NodeId> primaries = new ConcurrentHashMap<>();

    /** Whether nodes know which replicas they hold. */
    volatile boolean known = true;

    private volatile Topology topology = Topology.EMPTY;

    private volatile List<PartitionInfo> table = List.of();

    /** Places the partitions of the one table that splits, and its coordinator. */
    void show(List<PartitionInfo> partitions) {
        table = partitions.stream().filter(each -> !each.id().isCoordinator()).toList();
        for (var partition : partitions) {
            initialVoters.put(partition.id(), partition.initialVoters());
            holders.put(partition.id(), partition.voters());
            partition.primary().ifPresent(primary -> primaries.put(partition.id(), primary.node()));
        }
    }

    PartitionId ownerOf(String key) {
        int slot = KeyHash.slotOf(key.getBytes(StandardCharsets.UTF_8));
        return table.stream()
                .filter(partition -> partition.slots().contains(slot))
                .findFirst()
                .orElseThrow()
                .id();
    }

    @Override
    public List<PartitionInfo> siblingsOf(PartitionId partition) {
        return table;
    }

    /** The topology that node agents see. Everything else depends only on the fields above. */
    public Topology topology() {
        return topology;
    }

    public void wants(Topology now) {
        topology = now;
    }

    public void found(PartitionId partition, NodeId... nodes) {
        initialVoters.put(partition, List.of(nodes));
        holders.put(partition, List.of(nodes));
    }

    /**
     * Makes these nodes the holders. Afterwards the partition has no initial voters, so it cannot be bootstrapped
     * again.
     */
    public void give(PartitionId partition, NodeId... nodes) {
        initialVoters.remove(partition);
        holders.put(partition, List.of(nodes));
    }

    @Override
    public Set<PartitionId> heldBy(NodeId node) {
        var held = new HashSet<PartitionId>();
        holders.forEach((partition, nodes) -> {
            if (nodes.contains(node)) {
                held.add(partition);
            }
        });
        return held;
    }

    @Override
    public boolean isHeldBy(NodeId node, PartitionId partition) {
        return holders.getOrDefault(partition, List.of()).contains(node);
    }

    @Override
    public boolean isKnown(NodeId node) {
        return known;
    }

    @Override
    public boolean isElsewhere(NodeId node, PartitionId partition) {
        return holders.containsKey(partition) && !isHeldBy(node, partition);
    }

    @Override
    public List<NodeId> holdersOf(PartitionId partition) {
        return holders.getOrDefault(partition, ahead.getOrDefault(partition, List.of()));
    }

    @Override
    public Optional<NodeId> primaryOf(PartitionId partition) {
        return Optional.ofNullable(primaries.get(partition));
    }

    @Override
    public Optional<Membership> initialVotersOf(PartitionId partition, NodeId node) {
        return Optional.ofNullable(initialVoters.get(partition))
                .filter(nodes -> nodes.contains(node))
                .map(nodes -> new Membership(nodes, List.of()));
    }

    @Override
    public boolean isGone(PartitionId partition) {
        return gone.contains(partition);
    }
}
