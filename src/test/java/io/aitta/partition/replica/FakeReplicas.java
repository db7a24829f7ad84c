package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.partition.replica.snapshot.SnapshotTarget;
import io.aitta.partition.transport.NodeClock;
import io.aitta.raft.Status;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.Optional;
import org.apache.pekko.actor.testkit.typed.javadsl.TestInbox;
import org.apache.pekko.actor.typed.ActorRef;

/** Replicas of a node without a log. The test says when they change. For the tests of packages that use replicas. */
public final class FakeReplicas {
    private FakeReplicas() {}

    /** Returns a node without replicas, whose time the test controls. */
    public static LocalReplicas node(NodeClock clock) {
        return new LocalReplicas(clock);
    }

    /** Returns a replica whose binlog is not open, and that its node does not know until {@link #register}. */
    public static LocalReplica create(
            NodeId self,
            PartitionId partition,
            ActorRef<Replica.Command> front,
            ReplicaStore store,
            LocalReplicas node) {
        return new LocalReplica(self, partition, front, store, node);
    }

    public static void register(LocalReplicas node, LocalReplica replica) {
        node.add(replica);
    }

    /** @param front receives the requests; null if none are sent */
    public static LocalReplica add(
            LocalReplicas node,
            NodeId self,
            PartitionId partition,
            ActorRef<Replica.Command> front,
            ReplicaStore store) {
        var replica = new LocalReplica(self, partition, front, store, node);
        replica.logStarted(TestInbox.<ReplicaLog.Command>create().getRef());
        replica.changes().open(store instanceof FakeReplicaStore binlog ? binlog : new FakeReplicaStore());
        node.add(replica);
        return replica;
    }

    public static void publish(LocalReplica replica, Status status) {
        replica.progress().publish(new ReplicaStatus.Open(status, Long.MAX_VALUE, false, false, 0));
    }

    /** Returns the target of a snapshot fetch that tells {@code log} what it would tell the replica's log. */
    public static SnapshotTarget target(LocalReplica replica, ActorRef<ReplicaLog.Command> log) {
        return new IncomingSnapshot.Target(replica, log);
    }

    public static void moved(LocalReplica replica) {
        replica.progress().notifyListeners();
    }

    public static void remove(LocalReplicas node, LocalReplica replica) {
        node.remove(replica);
    }

    /** Lets the node's journal hang, or respond again. */
    public static void stall(LocalReplicas node, boolean hangs) {
        node.resources()
                .stalls()
                .publish(Optional.of(new StallDetector.Stall("the test lets the journal hang", false))
                        .filter(stall -> hangs));
    }

    public static void tellReachability(LocalReplicas node, NodeId other, boolean reachable) {
        node.tellReachability(other, reachable);
    }
}
