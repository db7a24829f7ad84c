package io.aitta.topology.rules;

import static java.util.Objects.requireNonNull;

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
import io.aitta.topology.LockPauses;
import io.aitta.topology.Move;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Primary;
import io.aitta.topology.Regions;
import io.aitta.topology.ReplicaEnd;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.SplitPoints;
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
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The first topology of a cluster that is forced from surviving nodes: from one node by {@code --force-new-cluster}, or
 * from a region by a failover. It is the survivors' last topology without the other nodes.
 *
 * <ul>
 *   <li>A partition whose voters have a majority among the survivors continues as it is.
 *   <li>Any other partition of which a survivor has data is in forced recovery, as after {@code aitta partition recover},
 *       on the survivor with the most complete log. The next best replica catches up from that log, and becomes a voter.
 *   <li>A coordinator of which no survivor has data is replaced with an empty one.
 *   <li>All remaining partitions are placed on {@link #LOST}, so that they reject requests instead of looking empty,
 *       and so that the ids of the former nodes can be reused.
 * </ul>
 *
 * @param sources for each partition with data on a survivor, the replica from which the partition continues
 */
public record ForcedTopology(Topology topology, Map<PartitionId, Source> sources) {
    /** A placeholder node that stands for all lost nodes. It is removed when it holds no more partitions. */
    public static final NodeId LOST = new NodeId("lost-disks");

    /**
     * How far the topology epoch jumps. Clients ignore epochs older than the newest that they have seen, and that may
     * be an epoch that the survivors have missed.
     */
    static final long SKIPPED_EPOCHS = 1_000_000;

    /**
     * How far the versions of all tables jump, in recovery epochs. The lost nodes may have replaced, dropped or recovered a table in the
     * topology epochs that the survivors have missed, and clients may have seen its versions. This covers four loads or eight drops.
     */
    static final int SKIPPED_RECOVERY_EPOCHS = 16;

    /**
     * The surviving nodes of a cluster, and their data.
     *
     * @param last the newest topology that a survivor knows
     * @param ends for each surviving node, the final state of each of its replicas that has data. This includes the
     *     children of splits in the replicas' logs
     * @param contacts the cluster endpoints of former nodes that may be contacted
     */
    public record Survivors(Topology last, Map<NodeId, Map<PartitionId, ReplicaEnd>> ends, Set<String> contacts) {
        Map<PartitionId, ReplicaEnd> endsOn(NodeId survivor) {
            return requireNonNull(ends.get(survivor), "the node is not a survivor");
        }
    }

    /**
     * The surviving replica with the most complete copy of a partition's data.
     *
     * @param partition the partition of that replica: the partition itself, or an ancestor whose replica has missed the
     *     split and will repeat it
     * @param isComplete whether a majority of the partition's voters has survived, so that no acknowledged write is
     *     lost
     */
    public record Source(PartitionId partition, NodeId node, ReplicaEnd end, boolean isComplete) {}

    /**
     * Like {@link #of}, but for a failover: it also makes {@code region} the place of the cluster's voters.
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
        TopologyBuilder next = withoutOtherNodes(last, survivors, nowMillis)
                .put(last.versionFloors().raisedBy(SKIPPED_RECOVERY_EPOCHS));
        LockPauses pauses = last.lockPauses();
        for (TableInfo table : last.tables()) {
            pauses = pauses.withLost(table.name(), SlotRange.ALL, last.epoch().next());
        }
        next.put(pauses);
        Map<String, TableInfo> tables = withMissedRecoveries(last, best);
        tables.values().forEach(table -> next.put(table.afterRecovery().withBalanceDue(!table.isMeta())));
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
            } else if (id.isCoordinator()) {
                TableInfo table = requireNonNull(tables.get(id.table())).afterReplacedCoordinator();
                next.put(table.withBalanceDue(true)).update(id, old -> old.replacedOn(List.of(first), table));
            } else {
                next.put(placeholder(clusterId)
                                .withRelease(last.node(first).orElseThrow().release()))
                        .update(id, ForcedTopology::lost);
            }
        }
        promoteSecondReplicas(last, next, sources, survivors, nowMillis);
        return new ForcedTopology(next.build(new Epoch(last.epoch().value() + SKIPPED_EPOCHS), clusterId), sources);
    }

    /**
     * The coordinators that the first topology of a forced cluster has replaced with empty ones. Forcing counts as a
     * recovery of every table, so no other group has a term in its table's newest recovery epoch yet.
     */
    public static List<PartitionId> replacedCoordinators(Topology forced) {
        return forced.tables().stream()
                .flatMap(table -> forced
                        .coordinatorOf(table.name())
                        .filter(group -> group.term()
                                .equals(Term.firstOfRecoveryEpoch(
                                        table.message().getRecoveries())))
                        .stream())
                .map(PartitionInfo::id)
                .toList();
    }

    /**
     * The tables by name, with the recoveries that the survivors' topology does not know. Otherwise versions could repeat, and a
     * coordinator could continue below the fence of a partition, which would then stay locked.
     */
    private static Map<String, TableInfo> withMissedRecoveries(Topology last, Map<PartitionId, Source> best) {
        var tables = new TreeMap<String, TableInfo>();
        last.tables().forEach(table -> tables.put(table.name(), table));
        best.forEach((id, source) -> {
            if (last.partition(id.sibling(0)).isPresent()) {
                long seen = source.end().newestRecoveryEpoch();
                tables.computeIfPresent(id.table(), (name, table) -> table.withRecoveriesAtLeast(seen));
            }
        });
        tables.replaceAll((name, table) -> table.isMeta()
                ? table
                : table.withRecoveriesAtLeast((long) table.message().getRecoveries() + SKIPPED_RECOVERY_EPOCHS));
        return tables;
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
        return next;
    }

    // ---- the replicas that are kept -----------------------------------------------------------------------------

    private static Map<PartitionId, Source> bestReplicas(Survivors survivors) {
        var best = new HashMap<PartitionId, Source>();
        survivors
                .ends()
                .values()
                .forEach(ends -> ends.keySet()
                        .forEach(partition -> best.computeIfAbsent(partition, id -> {
                            NodeId node = holders(id, survivors).get(0);
                            ReplicaEnd end =
                                    requireNonNull(survivors.endsOn(node).get(id));
                            return new Source(id, node, end, hasMajority(id, end.membership(), survivors));
                        })));
        return best;
    }

    /** The survivors with data of a partition, the most complete log first. */
    private static List<NodeId> holders(PartitionId id, Survivors survivors) {
        return survivors.ends().keySet().stream()
                .filter(node -> survivors.endsOn(node).containsKey(id))
                .sorted(Comparator.comparing(
                                (NodeId node) -> survivors.endsOn(node).get(id), ReplicaEnd.BY_LOG.reversed())
                        .thenComparing(Comparator.naturalOrder()))
                .toList();
    }

    /**
     * Whether the Raft group can still elect a primary: a majority of its voters have survived with their data,
     * counting only those that the topology lists as voters too.
     */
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

    /**
     * The partition as it is in the new cluster. Without a surviving majority, it is in forced recovery on the source's
     * node. Otherwise it keeps its surviving replicas, and the Raft group removes the other members later, because the
     * topology no longer lists them.
     */
    private static PartitionInfo kept(PartitionInfo partition, Source source, Survivors survivors) {
        if (!source.isComplete() || partition.voters().stream().noneMatch(survivors.ends()::containsKey)) {
            return partition.recovering(source.node());
        }
        PartitionInfo kept = partition;
        for (ReplicaInfo replica : partition.replicas()) {
            kept = survivors.ends().containsKey(replica.node()) ? kept : kept.without(replica.node());
        }
        return kept;
    }

    /**
     * For each partition in forced recovery, keeps the second best surviving replica as a learner and begins a move
     * that promotes it, which saves a snapshot transfer. That replica is not a voter from the start, because it could
     * be elected with its shorter log. Partitions that have a split to complete or to repeat are skipped, because they
     * cannot move.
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

    /**
     * Places a partition without a surviving replica on {@link #LOST}. The partition gets a term above 0, because a
     * child without a term would count as an unfinished split, which keeps its parent from moving.
     */
    private static PartitionInfo lost(PartitionInfo partition) {
        var term = new Term(Math.max(1, partition.term().value()));
        return partition.recovering(LOST).withRecovering(false).withPrimary(new Primary(term, LOST));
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
            if (!id.isCoordinator() && id.sibling(0).equals(table.partition(0))) {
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

    /**
     * The first slot of the next child to add to a table whose replicas have seen more splits than the topology; empty
     * if no child is missing. Partitions are numbered without gaps, so a child that no survivor has seen must be
     * invented.
     */
    private static Optional<Integer> firstSlotOfNextChild(
            List<PartitionInfo> partitions, TreeMap<Integer, SlotRange> slots) {
        if (slots.containsKey(partitions.size())) {
            return Optional.of(slots.get(partitions.size()).first());
        }
        var later = slots.tailMap(partitions.size()).values();
        var starts = Stream.concat(later.stream(), partitions.stream().map(PartitionInfo::slots))
                .map(SlotRange::first)
                .collect(Collectors.toSet());
        // Look for slots that a replica has lost to an unknown child. This happens if the replica was caught up past a
        // split by a snapshot, and so never created the child.
        var departed = slots.values().stream()
                .map(range -> range.last() + 1)
                .filter(slot -> slot < KeyHash.SLOTS && !starts.contains(slot))
                .findFirst();
        if (departed.isPresent() || later.isEmpty()) {
            return departed;
        }
        // A child with a higher number is known, so some other partition split earlier. It is not known which one, and
        // any partition will do to fill the gap in the numbers. If every partition has a later child, any bucket
        // outside those children will do. There is such a bucket: the missing child began before the later ones were
        // split off.
        return Optional.of(partitions.stream()
                .map(PartitionInfo::slots)
                .filter(range ->
                        SplitPoints.buckets(range) > 1 && later.stream().noneMatch(range::overlaps))
                .min(SplitPoints.WIDEST_FIRST)
                .map(range -> SplitPoints.upperHalf(range).first())
                .or(() -> IntStream.range(0, KeyHash.BUCKETS)
                        .mapToObj(bucket -> bucket * KeyHash.SLOTS_PER_BUCKET)
                        .filter(slot -> !starts.contains(slot))
                        .filter(slot -> later.stream().noneMatch(range -> range.contains(slot)))
                        .findFirst())
                .orElseThrow(() -> contradiction(partitions)));
    }

    private static IllegalArgumentException contradiction(List<PartitionInfo> partitions) {
        return new IllegalArgumentException(
                "the slots of the replicas of table '" + partitions.get(0).id().table() + "' do not fit the topology");
    }
}
