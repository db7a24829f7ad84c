package io.aitta.topology.rules;

import io.aitta.common.KeyHash;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.NodeRecord;
import io.aitta.proto.v1.Node;
import io.aitta.raft.Term;
import io.aitta.topology.Epoch;
import io.aitta.topology.Halving;
import io.aitta.topology.Move;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Primary;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The first topology of a cluster that is forced from one surviving node ({@code --force-new-cluster}). It is the
 * survivor's last topology without the other nodes. Each partition of which the survivor has data is in forced recovery,
 * as after {@code aitta partition recover}. The others are placed on {@link #LOST}, so that they reject requests instead of
 * looking empty, and the ids of the former nodes are free.
 *
 * @param sources for each partition with data on the survivor, the replica that has it: its own, or that of an ancestor
 *     which has missed the split and repeats it
 */
public record ForcedTopology(Topology topology, Map<PartitionId, PartitionId> sources) {
    /** A placeholder for all lost nodes. It is removed with its last partition. */
    public static final NodeId LOST = new NodeId("lost-disks");

    /** Clients ignore older epochs than they have seen, and the survivor may have missed some. */
    static final long SKIPPED_EPOCHS = 1_000_000;

    /**
     * What is left of a cluster.
     *
     * @param last the topology on the survivor's disk
     * @param slots the slots of each replica with data, once it has applied its whole log; also of children that its log
     *     splits off
     * @param contacts the cluster endpoints of former nodes that may be contacted
     */
    public record Survivor(NodeId id, Topology last, Map<PartitionId, SlotRange> slots, Set<String> contacts) {}

    /** @throws IllegalArgumentException if the survivor's replicas contradict its topology */
    public static ForcedTopology of(Survivor survivor, String clusterId, long nowMillis) {
        Topology last = survivor.last();
        for (TableInfo table : survivor.last().tables()) {
            last = withMissedSplits(last, table, survivor.slots());
        }
        var next = last.toBuilder().replaceCluster();
        for (Move move : last.moves().inProgress()) {
            MoveRules.restoreReplicasWanted(last, next, move);
            next.end(move, Move.Outcome.FAILED, "a new cluster was forced", nowMillis);
        }
        for (NodeInfo node : last.nodes()) {
            String endpoint = node.message().getClusterEndpoint();
            if (node.id().equals(survivor.id())) {
                next.put(node.reinstated());
            } else {
                next.leaveBehind(node.id(), survivor.contacts().contains(endpoint) ? endpoint : "");
            }
        }
        last.tables().forEach(table -> next.put(table.afterRecovery().withBalanceDue(!table.isMeta())));
        var sources = new TreeMap<PartitionId, PartitionId>();
        for (PartitionInfo partition : last.partitions()) {
            PartitionId id = partition.id();
            if (id.equals(PartitionId.META)) {
                next.update(id, meta -> PartitionInfo.bootstrapped(id, List.of(survivor.id())));
                continue;
            }
            sourceOf(partition, last, survivor.slots()).ifPresent(source -> sources.put(id, source));
            if (sources.containsKey(id)) {
                next.update(id, old -> onlyOn(survivor.id(), old));
            } else {
                next.put(placeholder(clusterId)
                                .withRelease(
                                        last.node(survivor.id()).orElseThrow().release()))
                        .update(id, ForcedTopology::lost);
            }
        }
        return new ForcedTopology(next.build(new Epoch(last.epoch().value() + SKIPPED_EPOCHS), clusterId), sources);
    }

    private static Optional<PartitionId> sourceOf(
            PartitionInfo partition, Topology topology, Map<PartitionId, SlotRange> slots) {
        PartitionInfo source = partition;
        while (!slots.containsKey(source.id()) && source.message().hasParent()) {
            source = topology.partition(source.id().sibling(source.message().getParent()))
                    .orElseThrow();
        }
        return Optional.of(source.id())
                .filter(id -> slots.containsKey(id) && slots.get(id).contains(partition.slots()));
    }

    private static PartitionInfo onlyOn(NodeId node, PartitionInfo partition) {
        return (partition.isHeldBy(node) ? partition : partition.with(ReplicaInfo.voter(node)))
                .recovering(Set.of(node));
    }

    /** It gets a term, because a child without one would count as an unfinished split, which keeps its parent from moving. */
    private static PartitionInfo lost(PartitionInfo partition) {
        var term = new Term(Math.max(1, partition.term().value()));
        return onlyOn(LOST, partition).withRecovering(false).withPrimary(new Primary(term, LOST));
    }

    private static NodeInfo placeholder(String clusterId) {
        var node = Node.newBuilder().setId(LOST.value()).setZone("default");
        return new NodeInfo(NodeRecord.newBuilder()
                        .setNode(node)
                        .setIncarnation("lost-before-" + clusterId)
                        .build())
                .declaredLost();
    }

    // ---- splits that the survivor's replicas know, but its topology does not ------------------------------------

    private static Topology withMissedSplits(Topology topology, TableInfo table, Map<PartitionId, SlotRange> all) {
        var slots = new TreeMap<Integer, SlotRange>();
        all.forEach((id, range) -> {
            if (id.sibling(0).equals(table.partition(0))) {
                slots.put(id.partition(), range);
            }
        });
        while (true) {
            List<PartitionInfo> partitions = topology.partitionsOf(table.name());
            Optional<Integer> first = firstSlotOfNextChild(partitions, slots);
            if (first.isEmpty()) {
                return topology;
            }
            PartitionInfo parent = partitions.stream()
                    .filter(partition -> partition.slots().contains(first.get()))
                    .filter(partition -> partition.slots().first() < first.get())
                    .findFirst()
                    .orElseThrow(() -> contradiction(partitions));
            TopologyBuilder next = topology.toBuilder();
            next.split(parent.id(), first.get());
            topology = next.preview();
        }
    }

    /** Partitions are numbered without gaps, so children that the survivor has never seen are made up. */
    private static Optional<Integer> firstSlotOfNextChild(
            List<PartitionInfo> partitions, TreeMap<Integer, SlotRange> slots) {
        if (slots.containsKey(partitions.size())) {
            return Optional.of(slots.get(partitions.size()).first());
        }
        var later = slots.tailMap(partitions.size()).values();
        var starts = Stream.concat(later.stream(), partitions.stream().map(PartitionInfo::slots))
                .map(SlotRange::first)
                .collect(Collectors.toSet());
        // A snapshot has taken a replica past a split, without the child.
        var departed = slots.values().stream()
                .map(range -> range.last() + 1)
                .filter(slot -> slot < KeyHash.SLOTS && !starts.contains(slot))
                .findFirst();
        if (departed.isPresent() || later.isEmpty()) {
            return departed;
        }
        // Another partition has split before, and any one can take its place.
        return Optional.of(partitions.stream()
                .map(PartitionInfo::slots)
                .filter(range -> Halving.buckets(range) > 1 && later.stream().noneMatch(range::overlaps))
                .min(Halving.WIDEST_FIRST)
                .map(range -> Halving.upperHalf(range).first())
                .orElseThrow(() -> contradiction(partitions)));
    }

    private static IllegalArgumentException contradiction(List<PartitionInfo> partitions) {
        return new IllegalArgumentException(
                "the slots of the replicas of table '" + partitions.get(0).id().table() + "' do not fit the topology");
    }
}
