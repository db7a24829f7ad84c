package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.host.TestEntity;
import io.aitta.partition.replica.reads.ScanSettings;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.partition.routing.PartitionRouter;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.platform.metrics.ReplicaMetrics;
import io.aitta.raft.Input;
import io.aitta.storage.journal.NoBinlogs;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.Store;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.Optional;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * The real read path of a node for one partition: its router, its replica's actor and its bulk reads. There is no Raft:
 * the test changes the store, and publishes the replica's status.
 */
public final class ReadingNode {
    public final NodeResources resources = FakeReplicas.node();
    public final LocalReplicas replicas = resources.replicas();
    public final PartitionRouter router;

    /** Runs when the replica asks its log to renew the lease. */
    public volatile Runnable onLeaseRequest = () -> {};

    private final ActorTestKit kit;
    private final PartitionId partition;
    private final ReplicaWiring wiring;
    private volatile ReplicaStore rows;
    private volatile TestEntity entity;

    public ReadingNode(
            NodeId id,
            PartitionId partition,
            Placements placements,
            ClusterHealth health,
            ReplicaRefs others,
            ActorTestKit kit) {
        this.kit = kit;
        this.partition = partition;
        ReplicaRefs refs = (asked, node) -> node.equals(id) ? entity.ref()::tell : others.of(asked, node);
        var bulkReads = FakeReplicas.bulkReads(resources, new ScanSettings(Duration.ofSeconds(30), 2), kit.system());
        router = FakeReplicas.router(id, resources, placements, refs, bulkReads, health, kit.system());
        // A replica's actor asks the store only for its rows.
        var store = (Store) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {Store.class}, (proxy, method, arguments) -> rows);
        var limits = new ReplicaLimits(1, 100, 1, 1, Duration.ofSeconds(5)::toNanos);
        wiring = new ReplicaWiring(
                id,
                resources,
                placements,
                () -> ClusterFacts.UNKNOWN,
                new ReplicaWiring.Tuning(null, bound -> 0, limits, null),
                new ReplicaWiring.Storage(store, new NoBinlogs(), bulkReads),
                new ReplicaWiring.Peers(health, refs, null, null),
                new ReplicaWiring.Observers((same, term) -> {}, ReplicaMetrics.none()));
        entity = TestEntity.spawn(kit, wiring, partition, null);
    }

    /** Receives the partition's requests on this node. */
    public ActorRef<Replica.Command> entity() {
        return entity.ref();
    }

    public LocalReplica hold(ReplicaStore store) {
        rows = store;
        var log = new FakeLog(message -> {
            if (message.equals(new ReplicaLog.Decide(new Input.ConfirmLease()))) {
                onLeaseRequest.run();
            }
        });
        entity = TestEntity.spawn(kit, wiring, partition, (actor, local, writes) -> log);
        var replica = kit.createTestProbe()
                .awaitAssert(
                        Duration.ofSeconds(20),
                        Duration.ofMillis(1),
                        () -> Optional.ofNullable(replicas.get(partition)).orElseThrow());
        replica.changes().open(store instanceof FakeReplicaStore binlog ? binlog : new FakeReplicaStore());
        return replica;
    }

    public void drop() {
        var stopping = entity;
        entity = TestEntity.spawn(kit, wiring, partition, null);
        stopping.stop();
    }
}
