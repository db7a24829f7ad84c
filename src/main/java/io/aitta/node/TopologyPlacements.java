package io.aitta.node;

import com.google.protobuf.ByteString;
import io.aitta.common.Feature;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.common.Zones;
import io.aitta.kv.leases.LeaseRules;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Primary;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.KnownCluster;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;

/**
 * Provides replica placements from the topology. Because the topology itself is stored in {@code _meta}, the nodes that
 * hold {@code _meta} are also recorded on local disk.
 */
public final class TopologyPlacements implements Placements {
    private final Supplier<Topology> topology;
    /** The newest topology on disk: the same as {@link #topology}, or older. */
    private final Supplier<Topology> onDisk;

    private final String incarnation;
    private final Map<PartitionId, Term> discarded;
    private volatile Optional<KnownCluster> cluster;

    /**
     * @param onDisk the newest topology on disk
     * @param incarnation the id of this node's data directory
     * @param cluster the record of the cluster on disk; empty if this node has not joined one yet
     * @param discarded see {@link Rebuild#terms}
     */
    public TopologyPlacements(
            Supplier<Topology> topology,
            Supplier<Topology> onDisk,
            String incarnation,
            Optional<KnownCluster> cluster,
            Map<PartitionId, Term> discarded) {
        this.discarded = discarded;
        this.topology = topology;
        this.onDisk = onDisk;
        this.incarnation = incarnation;
        this.cluster = cluster;
    }

    /** Uses a new record of the cluster. The caller must have made the record durable. */
    void clusterChanged(KnownCluster now) {
        cluster = Optional.of(now);
    }

    @Override
    public Set<PartitionId> heldBy(NodeId node) {
        var held = new HashSet<PartitionId>();
        var now = onDisk.get();
        if (knowsThisNode(now, node)) {
            now.partitionsOn(node).forEach(partition -> held.add(partition.id()));
            now.loads().stream()
                    .flatMap(load -> load.partitions().stream())
                    .filter(partition -> partition.isHeldBy(node))
                    .forEach(partition -> held.add(partition.id()));
        }
        if (isHeldBy(node, PartitionId.META)) {
            held.add(PartitionId.META);
        } else {
            held.remove(PartitionId.META);
        }
        return held;
    }

    @Override
    public boolean isHeldBy(NodeId node, PartitionId partition) {
        if (isMeta(partition)) {
            return holdsMeta(node);
        }
        var now = onDisk.get();
        return knowsThisNode(now, node)
                && now.group(partition).filter(info -> info.isHeldBy(node)).isPresent();
    }

    @Override
    public boolean isKnown(NodeId node) {
        return knowsThisNode(onDisk.get(), node);
    }

    @Override
    public boolean isElsewhere(NodeId node, PartitionId partition) {
        if (isMeta(partition)) {
            return cluster.isPresent() && !holdsMeta(node);
        }
        var now = onDisk.get();
        return knowsThisNode(now, node)
                && now.group(partition).filter(info -> !info.isHeldBy(node)).isPresent();
    }

    private static boolean isMeta(PartitionId partition) {
        return partition.equals(PartitionId.META);
    }

    /**
     * Whether this node holds a replica of {@code _meta}. This is decided by the node's own record on disk, because
     * after a restart the replica may be needed to read the topology. A node with the same id but another data
     * directory does not count, because it has forgotten its votes.
     */
    private boolean holdsMeta(NodeId node) {
        return cluster.filter(known -> known.meta().stream()
                        .anyMatch(member -> member.node().equals(node)
                                && member.incarnation().equals(incarnation)))
                .isPresent();
    }

    /** Whether the topology says that the node's replica is a learner. */
    boolean isLearner(NodeId node, PartitionId partition) {
        return topology.get()
                .group(partition)
                .filter(info -> info.learners().contains(node))
                .isPresent();
    }

    /** Whether the topology has the node with the id of this data directory. */
    boolean isRegistered(NodeId node) {
        return knowsThisNode(topology.get(), node);
    }

    /** Whether the topology has this node with its current data directory, not with an earlier one. */
    private boolean knowsThisNode(Topology now, NodeId node) {
        return now.node(node)
                .filter(known -> known.incarnation().equals(incarnation))
                .isPresent();
    }

    @Override
    public List<NodeId> holdersOf(PartitionId partition) {
        var now = topology.get();
        var known = cluster;
        if (isMeta(partition)
                && known.isPresent()
                && (now.group(partition).isEmpty() || known.get().asOf().isNewerThan(now.epoch()))) {
            return known.get().metaMembers();
        }
        return now.group(partition)
                .map(info -> info.replicas().stream().map(ReplicaInfo::node).toList())
                .orElse(List.of());
    }

    @Override
    public List<NodeId> nearestHoldersOf(PartitionId partition, NodeId node) {
        var now = topology.get();
        String zone = now.node(node).map(NodeInfo::zone).orElse("");
        var voters = now.group(partition).map(PartitionInfo::voters).orElse(List.of());
        // Among equally near nodes, a voter goes first: the learner of a move may have no data yet.
        return holdersOf(partition).stream()
                .sorted(Comparator.comparingInt((NodeId holder) -> Zones.distance(
                                zone, now.node(holder).map(NodeInfo::zone).orElse("")))
                        .thenComparing(holder -> !voters.contains(holder)))
                .toList();
    }

    @Override
    public List<NodeId> votersOf(PartitionId partition) {
        return topology.get().group(partition).map(PartitionInfo::voters).orElse(List.of());
    }

    @Override
    public List<PartitionInfo> siblingsOf(PartitionId partition) {
        return siblingsIn(topology.get(), partition);
    }

    private static List<PartitionInfo> siblingsIn(Topology topology, PartitionId partition) {
        var named = topology.loadOf(partition)
                .map(LoadInfo::partitions)
                .orElseGet(() -> topology.partitionsOf(partition.table()));
        return named.isEmpty() || named.get(0).id().tableEpoch() == partition.tableEpoch() ? named : List.of();
    }

    @Override
    public Optional<NodeId> primaryOf(PartitionId partition) {
        var now = topology.get();
        return now.group(partition)
                .map(now::routedLike)
                .flatMap(PartitionInfo::primary)
                .map(Primary::node);
    }

    @Override
    public Term initialTermOf(PartitionId partition) {
        // The child of a split continues its parent's log, and a coordinator may have been replaced.
        var now = onDisk.get();
        return now.group(partition)
                .filter(group -> !group.message().hasParent() && !partition.isCoordinator())
                .flatMap(group -> now.generationOf(partition))
                .map(table -> Term.firstOfRecoveryEpoch(table.message().getInitialRecoveries()))
                .orElseGet(() -> Placements.super.initialTermOf(partition));
    }

    @Override
    public Term termOf(PartitionId partition) {
        var reported = topology.get().group(partition).map(PartitionInfo::term).orElse(Term.ZERO);
        var confirmed = discarded.getOrDefault(partition, Term.ZERO);
        return confirmed.isNewerThan(reported) ? confirmed : reported;
    }

    @Override
    public Optional<Membership> initialVotersOf(PartitionId partition, NodeId node) {
        var now = onDisk.get();
        if (hasDiscarded(partition, now)) {
            return Optional.empty();
        }
        var initialVoters = isMeta(partition)
                ? cluster.filter(known -> holdsMeta(node)).map(KnownCluster::initialVoters)
                : now.group(partition).filter(info -> knowsThisNode(now, node)).map(PartitionInfo::initialVoters);
        var learners = now.group(partition).map(PartitionInfo::initialLearners).orElse(List.of());
        return initialVoters.filter(nodes -> nodes.contains(node)).map(nodes -> new Membership(nodes, learners));
    }

    /** A coordinator that was replaced since the rebuild is another Raft group, in which this node has lost no vote. */
    private boolean hasDiscarded(PartitionId partition, Topology now) {
        Term then = discarded.get(partition);
        return then != null
                && now.group(partition)
                        .filter(group -> partition.isCoordinator() && then.isOfEarlierRecoveryEpochThan(group.term()))
                        .isEmpty();
    }

    @Override
    public boolean hasOrderedIndex(PartitionId partition) {
        return topology.get()
                .generationOf(partition)
                .filter(table -> table.message().getOptions().getOrderedIndex())
                .isPresent();
    }

    @Override
    public SlotRange initialSlotsOf(PartitionId partition) {
        var now = topology.get();
        var own = now.group(partition).map(PartitionInfo::slots).orElse(SlotRange.ALL);
        var family = new HashSet<>(Set.of(partition.partition()));
        int last = own.last();
        // A child has a higher id than its parent, and higher slots.
        for (var other : siblingsIn(now, partition)) {
            if (other.message().hasParent() && family.contains(other.message().getParent())) {
                family.add(other.id().partition());
                last = Math.max(last, other.slots().last());
            }
        }
        return new SlotRange(own.first(), last);
    }

    @Override
    public boolean isGone(PartitionId partition) {
        var now = onDisk.get();
        return !isMeta(partition)
                && now.epoch().value() >= partition.tableEpoch()
                && now.epoch().value() > 0
                // A replica may apply a split before this node's topology shows the child. So a partition is gone only
                // if its whole table is.
                && siblingsIn(now, partition).isEmpty();
    }

    @Override
    public boolean isReplaced(PartitionId partition) {
        return topology.get()
                .table(partition.table())
                .filter(table -> TableInfo.hasReplaced(table.message(), partition.tableEpoch()))
                .isPresent();
    }

    @Override
    public boolean isHidden(PartitionId partition) {
        return topology.get().loadOf(partition).isPresent();
    }

    @Override
    public LeaseRules leaseRulesOf(PartitionId partition) {
        return new LeaseRules() {
            @Override
            public boolean isRunning() {
                Topology now = topology.get();
                return Feature.LEASE_TIMERS.isEnabledAt(now.clusterVersion())
                        && now.partition(partition.sibling(0)).isPresent();
            }

            @Override
            public boolean mayHold(ByteString mutex, String claim) {
                return topology.get().lockPauses().millisOf(partition.table(), mutex.toByteArray(), claim) == 0;
            }
        };
    }

    @Override
    public boolean isSealWithdrawn(PartitionId partition, long sealEpoch) {
        return topology.get().isSealWithdrawn(partition, sealEpoch);
    }

    @Override
    public boolean isFirstSplitWithdrawn(PartitionId partition, long splitEpoch) {
        return topology.get().isFirstSplitWithdrawn(partition, splitEpoch);
    }

    @Override
    public boolean beginsWithLoad(PartitionId partition) {
        return !partition.isCoordinator()
                && onDisk.get()
                        .generationOf(partition)
                        .filter(TableInfo::beginsWithLoad)
                        .isPresent();
    }
}
