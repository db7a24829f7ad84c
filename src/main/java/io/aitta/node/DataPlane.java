package io.aitta.node;

import io.aitta.api.pubsub.PubSub;
import io.aitta.partition.agent.NodeAgentClient;
import io.aitta.partition.replica.RaftTransport;
import io.aitta.partition.replica.ReplicaContext;
import io.aitta.partition.replica.host.CriticalActors;
import io.aitta.partition.replica.host.ExpirySweeper;
import io.aitta.partition.replica.host.ReplicaHost;
import io.aitta.partition.replica.reads.BulkReads;
import io.aitta.partition.replica.remote.RequestTransport;
import io.aitta.partition.replica.retention.Checkpointer;
import io.aitta.partition.replica.snapshot.ClientDelays;
import io.aitta.partition.replica.snapshot.SnapshotLimits;
import io.aitta.partition.replica.snapshot.SnapshotServer;
import io.aitta.partition.replica.snapshot.SnapshotTransport;
import io.aitta.partition.routing.PartitionRouter;
import io.aitta.partition.transport.NodeRpcClient;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.Props;

/**
 * The part of a node that stores and replicates data: the replicas, the router and the transports that lead to them, and
 * their background tasks. It runs until the actor system of its {@link Environment} terminates.
 */
public record DataPlane(
        PartitionRouter router,
        NodeRpcClient calls,
        PubSub pubSub,
        ReplicaContext context,
        ActorRef<ReplicaHost.Command> host) {

    public static DataPlane start(Environment environment, DataPlaneOptions options, DataPlaneServices services) {
        var self = environment.self();
        var system = environment.system();
        var replicas = environment.replicas();
        var health = environment.health();
        var data = environment.network().data();
        var placements = services.placements();

        var requests = new RequestTransport(data, replicas, environment.entities()::tell);
        var calls = new NodeRpcClient(self, health, system);
        replicas.onLost(calls::lost);
        var bulkReads = new BulkReads(replicas, options.scans(), system, services.searches());
        var router = new PartitionRouter(
                self,
                replicas,
                placements,
                requests,
                bulkReads,
                calls,
                environment.disk().store().workMemory(),
                services.onLaneBug());
        var onReplicaThreads = Props.empty().withDispatcherFromConfig(ReplicaContext.DISPATCHER);
        var responses = CriticalActors.start(system, router.behavior(), "partition-router", onReplicaThreads);
        requests.start(router.setResponseHandler(responses), router::connectionLost);
        var pubSub = PubSub.start(
                system, data, health, ReplicaContext.BULK_DISPATCHER, replicas.clock(), placements::isGone);
        replicas.handlePublicationsWith(pubSub.committed());
        var snapshots = startSnapshots(environment, options.snapshots());
        // This starts the network, so it comes after all listeners of the data transport.
        var raft = RaftTransport.start(replicas, health, environment.network());

        var disk = environment.disk();
        disk.onSpaceChecked(raft::report);
        var context = new ReplicaContext(
                self,
                replicas,
                placements,
                new ReplicaContext.Tuning(
                        options.replication(), environment.random(), options.limits(), options.snapshots()),
                new ReplicaContext.Storage(disk.store(), disk.binlogs(), bulkReads),
                new ReplicaContext.Peers(health, requests, raft, snapshots),
                services.observers());
        startBackgroundTasks(environment, options, router);
        var host = NodeSystem.spawn(system, ReplicaHost.create(context, environment.entities()), "replica-host");
        return new DataPlane(router, calls, pubSub, context, host);
    }

    /** Starts and removes replicas. Call it whenever the placements may have changed. */
    public void review() {
        host.tell(ReplicaHost.Review.INSTANCE);
    }

    public NodeAgentClient agents() {
        return new NodeAgentClient(context.self(), calls);
    }

    private static SnapshotTransport startSnapshots(Environment environment, SnapshotLimits limits) {
        var system = environment.system();
        var replicas = environment.replicas();
        var replicaThreads = system.dispatchers().lookup(DispatcherSelector.fromConfig(ReplicaContext.DISPATCHER));
        limits.yieldTo(new ClientDelays(replicas.resources(), environment.disk()::journalBusyNanos, replicaThreads));
        limits.limitBy(environment.disk()::hasSpaceForSnapshot);
        var server = NodeSystem.spawn(
                system, SnapshotServer.create(replicas::get, replicas.resources(), limits), "snapshot-server");
        return SnapshotTransport.start(environment.network().data(), environment.health(), server::tell);
    }

    private static void startBackgroundTasks(
            Environment environment, DataPlaneOptions options, PartitionRouter router) {
        var system = environment.system();
        var replicas = environment.replicas();
        var disk = environment.disk();
        var store = disk.store();
        replicas.resources().stalls().start(environment.self(), system, disk::journalBusyNanos, options.stallLimit());
        Checkpointer.start(
                system, store, replicas, disk.retention(), options.checkpointInterval(), options.checkpointBytes());
        replicas.resources().pacer().start(system, store);
        NodeSystem.spawn(system, ExpirySweeper.create(replicas, router, options.sweeper()), "expiry-sweeper");
    }
}
