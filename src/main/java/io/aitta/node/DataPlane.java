package io.aitta.node;

import io.aitta.common.HeapShare;
import io.aitta.partition.agent.NodeAgentClient;
import io.aitta.partition.replica.LogWiring;
import io.aitta.partition.replica.RaftTransport;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.ReplicaWiring;
import io.aitta.partition.replica.host.ExpirySweeper;
import io.aitta.partition.replica.host.HostWiring;
import io.aitta.partition.replica.host.ReplicaHost;
import io.aitta.partition.replica.reads.BulkReads;
import io.aitta.partition.replica.remote.RequestTransport;
import io.aitta.partition.replica.retention.Checkpointer;
import io.aitta.partition.replica.snapshot.ClientDelays;
import io.aitta.partition.replica.snapshot.SnapshotLimits;
import io.aitta.partition.replica.snapshot.SnapshotServer;
import io.aitta.partition.replica.snapshot.SnapshotSettings;
import io.aitta.partition.replica.snapshot.SnapshotTransport;
import io.aitta.partition.routing.PartitionRouter;
import io.aitta.partition.transport.NodeRpcClient;
import io.aitta.redis.pubsub.PubSub;
import io.aitta.storage.rocksdb.Store;
import java.util.OptionalLong;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.DispatcherSelector;

/**
 * The part of a node that stores and replicates data: the replicas, the router and the transports that lead to them, and
 * their background tasks. It runs until the actor system of its {@link Environment} terminates.
 */
public record DataPlane(
        PartitionRouter router,
        NodeRpcClient calls,
        PubSub pubSub,
        BulkReads bulkReads,
        ReplicaWiring wiring,
        ActorRef<ReplicaHost.Command> host) {

    public static DataPlane start(Environment environment, DataPlaneOptions options, DataPlaneServices services) {
        var self = environment.self();
        var system = environment.system();
        var resources = environment.resources();
        var replicas = resources.replicas();
        var clock = resources.clock();
        var health = environment.health();
        var data = environment.network().data();
        var placements = services.placements();
        newestWriteMillis(environment.disk().store()).ifPresent(clock::startAfter);

        var requests = new RequestTransport(data, replicas, clock, environment.entities()::tell);
        var calls = new NodeRpcClient(self, health, system);
        health.onNodeChanged(calls::onHealthChanged);
        var bulkReads = new BulkReads(
                replicas,
                resources.coldReads(),
                clock,
                resources.stalls(),
                options.scans(),
                system,
                services.searches());
        var router = newRouter(environment, services, requests, bulkReads);
        requests.start(router.responses(), router::connectionLost);
        var pubSub = PubSub.start(system, data, health, Replica.BULK_DISPATCHER, clock, placements::isGone);
        var snapshotLimits = snapshotLimits(environment, options.snapshots());
        var snapshots = startSnapshots(environment, snapshotLimits);
        // This starts the network, so it comes after all listeners of the data transport.
        var raft = startRaft(environment);

        var disk = environment.disk();
        var wiring = new ReplicaWiring(
                self,
                resources,
                placements,
                services.cluster(),
                new ReplicaWiring.Tuning(options.replication(), environment.random(), options.limits(), snapshotLimits),
                new ReplicaWiring.Storage(disk.store(), disk.binlogs(), bulkReads),
                new ReplicaWiring.Peers(health, requests, raft, snapshots),
                services.observers());
        startBackgroundTasks(environment, options, router);
        var logs = services.logs().apply(new LogWiring(wiring, router, pubSub.committed()));
        var host = NodeSystem.spawn(system, new HostWiring(wiring).host(environment.entities(), logs), "replica-host");
        return new DataPlane(router, calls, pubSub, bulkReads, wiring, host);
    }

    /** Starts and removes replicas. Call it whenever the placements may have changed. */
    public void review() {
        host.tell(ReplicaHost.Review.INSTANCE);
    }

    public NodeAgentClient agents() {
        return new NodeAgentClient(wiring.self(), calls);
    }

    private static OptionalLong newestWriteMillis(Store store) {
        return store.partitions().stream()
                .flatMap(partition -> store.find(partition).stream())
                .mapToLong(replica -> replica.applyState().getTimestampMillis())
                .filter(millis -> millis > 0)
                .max();
    }

    private static PartitionRouter newRouter(
            Environment environment, DataPlaneServices services, RequestTransport requests, BulkReads bulkReads) {
        var resources = environment.resources();
        return new PartitionRouter(
                environment.self(),
                resources.commands(),
                resources.replicas(),
                resources.clock(),
                resources.stalls(),
                resources.roundTrips(),
                resources.counters(),
                services.placements(),
                requests,
                bulkReads,
                environment.health(),
                environment.system(),
                environment.disk().store().workMemory(),
                services.onLaneBug());
    }

    private static RaftTransport startRaft(Environment environment) {
        var resources = environment.resources();
        var raft = new RaftTransport(
                environment.self(),
                resources.replicas(),
                resources.confirmer(),
                resources.clock(),
                resources.stalls(),
                resources.roundTrips(),
                resources.disks(),
                environment.health()::nodes,
                environment.network()::send);
        raft.start(environment.health(), environment.network(), environment.system(), environment.random());
        environment.disk().onSpaceChecked(raft::report);
        return raft;
    }

    private static SnapshotLimits snapshotLimits(Environment environment, SnapshotSettings settings) {
        var resources = environment.resources();
        var disk = environment.disk();
        var threads = environment.system().dispatchers().lookup(DispatcherSelector.fromConfig(Replica.DISPATCHER));
        var clients = new ClientDelays(resources.clock(), resources.counters(), disk::journalBusyNanos, threads);
        return new SnapshotLimits(settings, disk::hasSpaceForSnapshot, clients);
    }

    private static SnapshotTransport startSnapshots(Environment environment, SnapshotLimits limits) {
        var system = environment.system();
        var resources = environment.resources();
        var replicas = resources.replicas();
        long heapBytes = resources.heap().limitBytes(HeapShare.SNAPSHOTS);
        var server = NodeSystem.spawn(
                system, SnapshotServer.create(replicas::get, resources.clock(), heapBytes, limits), "snapshot-server");
        return SnapshotTransport.start(environment.network().data(), environment.health(), server::tell);
    }

    private static void startBackgroundTasks(
            Environment environment, DataPlaneOptions options, PartitionRouter router) {
        var system = environment.system();
        var resources = environment.resources();
        var replicas = resources.replicas();
        var disk = environment.disk();
        var store = disk.store();
        resources
                .stalls()
                .start(
                        environment.self(),
                        system,
                        disk::journalBusyNanos,
                        options.stallLimit(),
                        () -> environment.health().isStarved(environment.self()));
        Checkpointer.start(
                system,
                store,
                replicas,
                resources.clock(),
                resources.counters().bytesApplied()::sum,
                disk.retention(),
                options.checkpointInterval(),
                options.checkpointBytes());
        resources.pacer().start(system, store);
        var sweeper =
                ExpirySweeper.create(replicas, resources.clock(), resources.coldReads(), router, options.sweeper());
        NodeSystem.spawn(system, sweeper, "expiry-sweeper");
    }
}
