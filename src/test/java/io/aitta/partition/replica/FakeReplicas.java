package io.aitta.partition.replica;

import io.aitta.common.HeapBudget;
import io.aitta.common.HeapShare;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.leases.LeaseRules;
import io.aitta.kv.space.WorkMemory;
import io.aitta.partition.replica.cold.ColdReads;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.partition.replica.reads.BulkReads;
import io.aitta.partition.replica.reads.ScanSettings;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.partition.routing.PartitionRouter;
import io.aitta.partition.transport.MessageBatch;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.platform.time.NodeClock;
import io.aitta.raft.Status;
import io.aitta.redis.DataCommands;
import io.aitta.storage.rocksdb.Corruption;
import io.aitta.storage.rocksdb.DiskLatency;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiConsumer;
import org.apache.pekko.actor.testkit.typed.javadsl.TestInbox;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;

/** Replicas of a node without a log. The test says when they change. For the tests of packages that use replicas. */
public final class FakeReplicas {
    private FakeReplicas() {}

    /** Returns a node without replicas, whose time the test controls. */
    public static NodeResources node(NodeClock clock) {
        return NodeResources.create(DataCommands.TABLE, clock, new HeapBudget(), fastDisk(), new Corruption());
    }

    public static NodeResources node() {
        return node(new NodeClock());
    }

    /** Never considers the disk slow. */
    static ColdReads fastDisk() {
        return new ColdReads(new DiskLatency(), 1);
    }

    public static BulkReads bulkReads(NodeResources node, ScanSettings settings, ActorSystem<?> system) {
        return new BulkReads(
                node.replicas(), node.coldReads(), node.clock(), node.stalls(), settings, system, BulkReader.NONE);
    }

    public static PartitionRouter router(
            NodeId self,
            NodeResources node,
            Placements placements,
            ReplicaRefs refs,
            BulkReads bulkReads,
            ClusterHealth health,
            ActorSystem<?> system) {
        return new PartitionRouter(
                self,
                DataCommands.TABLE,
                node.replicas(),
                node.clock(),
                node.stalls(),
                node.roundTrips(),
                node.counters(),
                placements,
                refs,
                bulkReads,
                health,
                system,
                new WorkMemory(HeapShare.LARGE_READS.bytes()),
                bug -> {});
    }

    static RaftTransport transport(NodeId self, NodeResources node, BiConsumer<NodeId, MessageBatch> network) {
        return new RaftTransport(
                self,
                node.replicas(),
                node.confirmer(),
                node.clock(),
                node.stalls(),
                node.roundTrips(),
                node.disks(),
                Set::of,
                network);
    }

    /** Returns a replica whose binlog is not open, and that its node does not know until {@link #register}. */
    public static LocalReplica create(
            NodeId self,
            PartitionId partition,
            ActorRef<Replica.Command> front,
            ReplicaStore store,
            NodeResources node) {
        var current =
                new Generation(false, () -> false, () -> false, epoch -> false, epoch -> false, LeaseRules.RUNNING);
        return ReplicaWiring.local(node, self, partition, front, store, current, () -> ClusterFacts.UNKNOWN);
    }

    public static void register(LocalReplicas node, LocalReplica replica) {
        node.add(replica);
    }

    /** @param front receives the requests; null if none are sent */
    public static LocalReplica add(
            NodeResources node,
            NodeId self,
            PartitionId partition,
            ActorRef<Replica.Command> front,
            ReplicaStore store) {
        var replica = create(
                self,
                partition,
                front != null ? front : TestInbox.<Replica.Command>create().getRef(),
                store,
                node);
        replica.changes().open(store instanceof FakeReplicaStore binlog ? binlog : new FakeReplicaStore());
        node.replicas().add(replica);
        return replica;
    }

    public static void publish(LocalReplica replica, Status status) {
        replica.progress().publish(new ReplicaStatus.Open(status, Long.MAX_VALUE, false, false, 0));
    }

    /** Withdraws the status, as a replica does when its binlog has failed. */
    public static void withdraw(LocalReplica replica) {
        replica.progress().withdraw();
    }

    public static void moved(LocalReplica replica) {
        replica.progress().notifyListeners();
    }

    public static void remove(LocalReplicas node, LocalReplica replica) {
        node.remove(replica);
    }

    /** Lets the node's journal hang, or respond again. */
    public static void stall(NodeResources node, boolean hangs) {
        node.stalls()
                .publish(Optional.of(new StallDetector.Stall("the test lets the journal hang", false))
                        .filter(stall -> hangs));
    }

    public static void tellReachability(LocalReplicas node, NodeId other, boolean reachable) {
        node.tellReachability(other, reachable);
    }
}
