package io.aitta.topology.rules;

import io.aitta.common.KeyHash;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.common.Zones;
import io.aitta.proto.record.v1.NodeRecord;
import io.aitta.proto.v1.MoveCause;
import io.aitta.proto.v1.Node;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import io.aitta.topology.Epoch;
import io.aitta.topology.Halving;
import io.aitta.topology.Move;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Primary;
import io.aitta.topology.Regions;
import io.aitta.topology.ReplicaEnd;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The first topology of a cluster that is forced from surviving nodes: from one by {@code --force-new-cluster}, or from a
 * region by a failover. It is their last topology without the other nodes.
 *
 * <ul>
 *   <li>A partition whose voters have a majority among the survivors continues as it is.
 *   <li>Any other partition of which a survivor has data is in forced recovery, as after {@code aitta partition recover},
 *       on the survivor with the most complete log. The next best replica catches up from that log, and becomes a voter.
 *   <li>The rest is placed on {@link #LOST}, so that it rejects requests instead of looking empty, and the ids of the former
 *       nodes are free.
 * </ul>
 *
 * @param sources for each partition with data on a survivor, the replica that has it
 */
public record ForcedTopology(Topology topology, Map<PartitionId, Source> sources) {
    /** A placeholder for all lost nodes. It is removed with its last partition. */
    public static final NodeId LOST = new NodeId("lost-disks");

    /** Clients ignore older epochs than they have seen, and the survivors may have missed some. */
    static final long SKIPPED_EPOCHS = 1_000_000;

    /**
     * What is left of a cluster.
     *
     * @param last the newest topology that a survivor knows
     * @param ends for each survivor, its replicas with data, and the children that their logs split off
     * @param contacts the cluster endpoints of former nodes that may be contacted
     */
    public record Survivors(Topology last, Map<NodeId, Map<PartitionId, ReplicaEnd>> ends, Set<String> contacts) {}

    /**
     * The most complete replica with a partition's data.
     *
     * @param partition the partition itself, or an ancestor which has missed the split and repeats it
     * @param isComplete whether a majority of its voters has survived, so that no acknowledged write is lost
     */
    public record Source(PartitionId partition, NodeId node, ReplicaEnd end, boolean isComplete) {}

    /**
     * Like {@link #of}, with the voters in a region from now on.
     *
     * @throws IllegalArgumentException if the survivors' replicas contradict their topology
     */
    public static ForcedTopology inRegion(String region, Survivors survivors, String clusterId, long nowMillis) {
        Topology moved = RegionRules.failedOver(
                survivors.last(), region, survivors.ends().keySet());
        return of(new Survivors(moved, survivors.ends(), survivors.contacts()), clusterId, nowMillis);
    }

    /** @throws IllegalArgumentException if the survivors' replicas contradict their topology */
    public static ForcedTopology of(Survivors survivors, String clusterId, long nowMillis) {
        Map<PartitionId, Source> best = bestReplicas(survivors);
        var slots = new TreeMap<PartitionId, SlotRange>();
        best.forEach((id, source) -> slots.put(id, source.end().slots()));
        Topology last = survivors.last();
        for (TableInfo table : survivors.last().tables()) {
            last = withMissedSplits(last, table, slots);
        }
        TopologyBuilder next = withoutOtherNodes(last, survivors, nowMillis);
        NodeId first = firstOf(survivors);
        var sources = new TreeMap<PartitionId, Source>();
        for (PartitionInfo partition : last.partitions()) {
            PartitionId id = partition.id();
            if (id.equals(PartitionId.META)) {
                next.update(id, meta -> PartitionInfo.bootstrapped(id, List.of(first)));
                continue;
            }
            sourceOf(partition, last, slots).ifPresent(source -> sources.put(id, best.get(source)));
            if (sources.containsKey(id)) {
                next.update(id, old -> kept(old, sources.get(id), survivors));
            } else {
                next.put(placeholder(clusterId)
                                .withRelease(last.node(first).orElseThrow().release()))
                        .update(id, ForcedTopology::lost);
            }
        }
        promoteSecondReplicas(last, next, sources, survivors, nowMillis);
        return new ForcedTopology(next.build(new Epoch(last.epoch().value() + SKIPPED_EPOCHS), clusterId), sources);
    }

    /** The survivor that bootstraps the new {@code _meta}: one in the voter zones, if there is any. */
    private static NodeId firstOf(Survivors survivors) {
        List<String> zones = new Regions(survivors.last()).voterZones();
        return Collections.min(
                survivors.ends().keySet(),
                Comparator.comparing((NodeId node) ->
                                !Zones.allow(zones, survivors.last().zoneOf(node)))
                        .thenComparing(Comparator.naturalOrder()));
    }

    private static TopologyBuilder withoutOtherNodes(Topology last, Survivors survivors, long nowMillis) {
        var next = last.toBuilder().replaceCluster();
        for (Move move : last.moves().inProgress()) {
            MoveRules.restoreReplicasWanted(last, next, move);
            next.end(move, Move.Outcome.FAILED, "a new cluster was forced", nowMillis);
        }
        for (NodeInfo node : last.nodes()) {
            String endpoint = node.message().getClusterEndpoint();
            if (survivors.ends().containsKey(node.id())) {
                next.put(node.reinstated());
            } else {
                next.leaveBehind(node.id(), survivors.contacts().contains(endpoint) ? endpoint : "");
            }
        }
        last.tables().forEach(table -> next.put(table.afterRecovery().withBalanceDue(!table.isMeta())));
        return next;
    }

    // ---- the replicas that are kept -----------------------------------------------------------------------------

    private static Map<PartitionId, Source> bestReplicas(Survivors survivors) {
        var best = new HashMap<PartitionId, Source>();
        survivors.ends().values().forEach(ends -> ends.keySet()
                .forEach(partition -> best.computeIfAbsent(partition, id -> {
                    NodeId node = holders(id, survivors).get(0);
                    ReplicaEnd end = survivors.ends().get(node).get(id);
                    return new Source(id, node, end, hasMajority(id, end.membership(), survivors));
                })));
        return best;
    }

    /** The survivors with data of a partition, the most complete log first. */
    private static List<NodeId> holders(PartitionId id, Survivors survivors) {
        return survivors.ends().keySet().stream()
                .filter(node -> survivors.ends().get(node).containsKey(id))
                .sorted(Comparator.comparing(
                                (NodeId node) -> survivors.ends().get(node).get(id), ReplicaEnd.BY_LOG.reversed())
                        .thenComparing(Comparator.naturalOrder()))
                .toList();
    }

    /** Whether a group can elect a primary among survivors that the topology lists as its voters too. */
    private static boolean hasMajority(PartitionId id, Membership group, Survivors survivors) {
        return survivors
                .last()
                .partition(id)
                .filter(partition -> !partition.recovering())
                .filter(partition -> MoveRules.isMajority(
                        group.voters(),
                        holders(id, survivors).stream()
                                .filter(partition.voters()::contains)
                                .collect(Collectors.toSet())))
                .isPresent();
    }

    /** A group that keeps its majority loses its other members later, because the topology no longer lists them. */
    private static PartitionInfo kept(PartitionInfo partition, Source source, Survivors survivors) {
        if (!source.isComplete() || partition.voters().stream().noneMatch(survivors.ends()::containsKey)) {
            return onlyOn(source.node(), partition);
        }
        PartitionInfo kept = partition;
        for (ReplicaInfo replica : partition.replicas()) {
            kept = survivors.ends().containsKey(replica.node()) ? kept : kept.without(replica.node());
        }
        return kept;
    }

    /**
     * Spares a second survivor the snapshot. It is no voter at first, because it could be elected with its shorter log. A
     * partition that has a split to complete or to repeat cannot move.
     */
    private static void promoteSecondReplicas(
            Topology last,
            TopologyBuilder next,
            Map<PartitionId, Source> sources,
            Survivors survivors,
            long nowMillis) {
        var splitting = new HashSet<>(last.splitting().keySet());
        sources.forEach((id, source) -> {
            if (!source.partition().equals(id)) {
                splitting.addAll(List.of(id, source.partition()));
            }
        });
        sources.forEach((id, source) -> {
            PartitionInfo partition = last.partition(id).orElseThrow();
            TableInfo table = last.table(id.table()).orElseThrow();
            if (source.isComplete() || splitting.contains(id) || table.replicasWantedOf(partition) < 2) {
                return;
            }
            holders(id, survivors).stream()
                    .skip(1)
                    .filter(node -> partition.isHeldBy(node) && table.isVoterZone(last.zoneOf(node)))
                    .findFirst()
                    .ifPresent(second -> {
                        var promotion = PlannedMove.add(id, second, ReplicaInfo.Role.VOTER, MoveCause.MOVE_CAUSE_FILL);
                        next.update(id, recovering -> recovering.with(ReplicaInfo.learner(second)))
                                .begin(Move.begun(next.nextMoveId(), promotion.inPlace(true, false), nowMillis));
                    });
        });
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
