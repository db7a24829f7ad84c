package io.aitta.partition.watch;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.FakeReplicas;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.NodeResources;
import io.aitta.partition.replica.ReadingNode;
import io.aitta.partition.replica.Statuses;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.platform.health.FakeHealth;
import io.aitta.raft.Membership;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;

/** The part of a node that serves requests for changes. Several of them share an actor system and need no network. */
final class ChangeNode {
    /** Nodes that know each other. */
    static final class Cluster implements Placements {
        final Map<NodeId, ChangeNode> nodes = new ConcurrentHashMap<>();
        final List<NodeId> holders = new CopyOnWriteArrayList<>();
        final Set<NodeId> unreachable = ConcurrentHashMap.newKeySet();
        volatile boolean gone;
        volatile NodeId primary;

        /** Makes all replicas members of a working group with this primary. */
        void elect(ChangeNode node) {
            primary = node.id;
            nodes.values().forEach(each -> each.reachMajority(true));
        }

        void lose(ChangeNode node) {
            unreachable.add(node.id);
            nodes.values().forEach(each -> FakeReplicas.tellReachability(each.resources.replicas(), node.id, false));
        }

        @Override
        public Set<PartitionId> heldBy(NodeId node) {
            return Set.of();
        }

        @Override
        public boolean isHeldBy(NodeId node, PartitionId partition) {
            return holders.contains(node);
        }

        @Override
        public boolean isKnown(NodeId node) {
            return true;
        }

        @Override
        public boolean isElsewhere(NodeId node, PartitionId partition) {
            return !holders.contains(node);
        }

        @Override
        public List<NodeId> holdersOf(PartitionId partition) {
            return gone ? List.of() : List.copyOf(holders);
        }

        @Override
        public Optional<NodeId> primaryOf(PartitionId partition) {
            return Optional.ofNullable(gone ? null : primary);
        }

        @Override
        public Optional<Membership> initialVotersOf(PartitionId partition, NodeId node) {
            return Optional.empty();
        }

        @Override
        public boolean isGone(PartitionId partition) {
            return gone;
        }
    }

    static final PartitionId P = new PartitionId("t", 1, 0);

    final NodeId id;
    final NodeResources resources;
    final ChangeAccess access;
    private final Cluster cluster;
    private final ReadingNode node;
    private final List<LocalReplica> held = new ArrayList<>();

    ChangeNode(String name, Cluster cluster, ActorTestKit kit) {
        this(name, cluster, kit, Duration.ofMinutes(1));
    }

    /** @param unavailable time without any responding replica after which requests are rejected */
    ChangeNode(String name, Cluster cluster, ActorTestKit kit, Duration unavailable) {
        id = new NodeId(name);
        cluster.nodes.put(id, this);
        var health = FakeHealth.where(node -> cluster.nodes.containsKey(node) && !cluster.unreachable.contains(node));
        this.cluster = cluster;
        node = new ReadingNode(
                id,
                P,
                cluster,
                health,
                (partition, to) -> cluster.nodes.get(to).node.entity()::tell,
                kit);
        resources = node.resources;
        var timeouts = new ChangeTails.Timeouts(
                Duration.ofSeconds(1), Duration.ofMillis(20), unavailable, Duration.ofMillis(500));
        access = new ChangeTails(node.router, cluster, kit.system().executionContext(), resources.heap(), timeouts);
    }

    /** The first replica is the primary. */
    void hold(ReplicaStore store) {
        held.add(node.hold(store));
        if (cluster.primary == null) {
            cluster.primary = id;
        }
        reachMajority(true);
    }

    /** Lets the replicas know a primary and reach a majority, or neither. */
    void reachMajority(boolean reaches) {
        var inGroup = id.equals(cluster.primary) ? Statuses.primary(id, 0) : Statuses.secondaryOf(cluster.primary, 0);
        var status = reaches ? inGroup : Statuses.cutOff(0);
        held.forEach(replica -> FakeReplicas.publish(replica, status));
    }

    void failBinlogs() {
        held.forEach(FakeReplicas::withdraw);
    }

    /** Tells the node that its replicas have applied something. */
    void notifyProgress() {
        held.forEach(FakeReplicas::moved);
    }

    void drop() {
        node.drop();
        held.clear();
    }
}
